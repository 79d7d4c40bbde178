// The listener of one service in TCP mode: splices each client connection to a new connection to an
// instance.
import { createServer, type Server, type Socket } from 'node:net';
import { type Affinity, clientAddress, sourceKey } from './affinity.ts';
import type { Connections } from './connections.ts';
import { dial, KEEP_ALIVE } from './dial.ts';
import type { Reuse } from './http-pool.ts';
import type { Route } from './route.ts';
import { reset, splice } from './splice.ts';

export interface ServerParts {
  readonly connections: Connections;
  /** How long one instance may take to accept a connection. */
  readonly connectMs: number;
  readonly affinity?: Affinity | undefined;
  /** Ends a request or connection that transfers nothing for this long. Default: never. */
  readonly inactivityMs?: number | undefined;
  /** HTTP only. Default: `always`. */
  readonly reuse?: Reuse | undefined;
}

/** The client's data waits in the kernel until an instance is connected. */
export const TCP_OPTIONS = {
  allowHalfOpen: true,
  pauseOnConnect: true,
  noDelay: true,
  ...KEEP_ALIVE,
};

export function tcpServer(route: Route, parts: ServerParts): Server {
  return createServer(TCP_OPTIONS, (socket) => {
    if (parts.connections.admit(socket)) void forward(socket, route, parts);
  });
}

async function forward(socket: Socket, route: Route, parts: ServerParts): Promise<void> {
  route.connections += 1;
  // A client error during `dial` is detected through `socket.destroyed` below.
  socket.on('error', () => undefined);
  try {
    const key = parts.affinity === undefined ? undefined : sourceKey(clientAddress(socket));
    const { socket: instance, picked } = await dial(route.balancer, parts.connectMs, key);
    instance.once('close', () => picked[Symbol.dispose]());
    route.recordSuccess();
    if (socket.destroyed) reset(instance);
    else splice(socket.setTimeout(parts.inactivityMs ?? 0), instance);
  } catch (error) {
    route.recordFailure(error);
    reset(socket);
  }
}
