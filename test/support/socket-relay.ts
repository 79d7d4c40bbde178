// A TCP relay that can reset or stall connections and simulate latency and limited bandwidth.
import { connect, createServer, type Socket } from 'node:net';
import { forward, type Link } from './delay-line.ts';
import { freeAddress } from './free-ports.ts';

export interface SocketRelay extends AsyncDisposable {
  /** host:port to dial instead of the target. */
  readonly address: string;
  /** The number of connections accepted so far. */
  readonly accepted: () => number;
  /** The connections that have closed, numbered from 1 in the order of their acceptance. */
  readonly closed: () => readonly number[];
  /** Resets every connection; new ones are relayed as before. */
  cut(): void;
  /** Closes every connection without a reset; new ones are relayed as before. */
  closeAll(): void;
  /** Resets the most recently accepted connection. */
  cutNewest(): void;
  /** From now on no byte passes in either direction, as in a partition; connections stay open. */
  stall(): void;
  /** Like `stall`, but new connections get no response either, until `heal`. */
  partition(): void;
  /** Ends a partition, and resets the connections that it stalled. */
  heal(): void;
}

/**
 * `target` is host:port, or returns it for each connection. If it is undefined, connections are
 * accepted but get no response.
 */
export async function startSocketRelay(
  target: string | (() => string) | undefined,
  { delayMs = 0, bytesPerMs = Number.POSITIVE_INFINITY }: Partial<Link> = {},
): Promise<SocketRelay> {
  const address = await freeAddress();
  const line: Link = { delayMs, bytesPerMs };
  const [host = '', port = ''] = address.split(':');
  const stops = new Set<() => void>();
  const sockets = new Set<Socket>();
  let accepted = 0;
  const closed: number[] = [];
  let isPartitioned = false;
  let newest: Socket | undefined;
  const track = (socket: Socket): Socket => {
    sockets.add(socket);
    socket.on('error', () => socket.destroy());
    socket.on('close', () => sockets.delete(socket));
    return socket;
  };
  const server = createServer({ noDelay: true }, (inbound) => {
    const position = ++accepted;
    inbound.on('close', () => closed.push(position));
    newest = inbound;
    track(inbound);
    if (target === undefined || isPartitioned) return;
    const [targetHost = '', targetPort = ''] = (
      typeof target === 'string' ? target : target()
    ).split(':');
    const outbound = track(connect({ port: Number(targetPort), host: targetHost, noDelay: true }));
    const directions = [forward(inbound, outbound, line), forward(outbound, inbound, line)];
    for (const stop of directions) stops.add(stop);
    inbound.on('close', () => {
      for (const stop of directions) stops.delete(stop);
      outbound.destroy();
    });
    outbound.on('close', () => inbound.destroy());
  });
  await new Promise<void>((resolve) => server.listen(Number(port), host, resolve));
  const cut = (): void => {
    for (const socket of sockets) socket.resetAndDestroy();
  };
  const closeAll = (): void => {
    for (const socket of sockets) socket.destroy();
  };
  const stall = (): void => {
    for (const stop of stops) stop();
    for (const socket of sockets) socket.pause();
  };
  return {
    address,
    accepted: () => accepted,
    closed: () => closed,
    cut,
    closeAll,
    cutNewest: () => newest?.resetAndDestroy(),
    stall,
    partition: () => {
      isPartitioned = true;
      stall();
    },
    heal: () => {
      isPartitioned = false;
      cut();
    },
    [Symbol.asyncDispose]: async () => {
      closeAll();
      await new Promise<void>((resolve) => server.close(() => resolve()));
    },
  };
}
