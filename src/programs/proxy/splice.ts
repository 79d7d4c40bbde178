// Joins two connections: forwards data, half-closes and resets both ways, with backpressure.
import type { Socket } from 'node:net';

/** How long to wait for pending writes to be sent before resetting a connection. */
const FLUSH_MS = 30_000;

/**
 * If `client` has an inactivity timeout, it resets both connections. Returns a function that
 * separates them again, and leaves them open and paused.
 */
export function splice(client: Socket, instance: Socket): () => void {
  const onClientClose = (): void => forwardReset(client, instance);
  const onInstanceClose = (): void => forwardReset(instance, client);
  const onTimeout = (): void => {
    reset(client);
    reset(instance);
  };
  client.pipe(instance).pipe(client);
  // The `close` event follows every error, and handles it.
  client.on('error', ignore).once('close', onClientClose).once('timeout', onTimeout);
  instance.on('error', ignore).once('close', onInstanceClose);
  return () => {
    client.unpipe(instance).off('error', ignore);
    client.off('close', onClientClose).off('timeout', onTimeout);
    instance.unpipe(client).off('close', onInstanceClose);
  };
}

const ignore = (): void => undefined;

/** `pipe` has forwarded an orderly end. Any other close is forwarded as a reset. */
function forwardReset(from: Socket, to: Socket): void {
  if (!from.readableEnded || !from.writableFinished || from.errored !== null) resetAfterWrites(to);
}

/**
 * Calls back once pending writes have reached the kernel. The callback may never run if the socket
 * fails.
 */
export function afterWrites(socket: Socket, callback: () => void): void {
  if (socket.writableEnded) socket.once('finish', callback);
  else socket.write('', callback);
}

export function resetAfterWrites(socket: Socket): void {
  if (socket.destroyed || socket.writableLength === 0) return reset(socket);
  const timer = setTimeout(() => reset(socket), FLUSH_MS);
  // Keep reading and discard the input, because an UpstreamSocket reports a failed write only at
  // the end of its input.
  socket.once('close', () => clearTimeout(timer)).resume();
  afterWrites(socket, () => reset(socket));
}

export function reset(socket: Socket): void {
  if (socket.destroyed) return;
  // libuv rejects a reset while a shutdown is pending, and Node then never closes the socket.
  const isShuttingDown =
    socket.writableEnded && !socket.writableFinished && socket.writableLength === 0;
  if (isShuttingDown) socket.destroy();
  else socket.resetAndDestroy();
}
