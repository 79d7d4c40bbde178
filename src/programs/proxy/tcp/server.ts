// The listener of one service in TCP mode: splices each client connection to a new connection to an
// instance.
import { createServer, type Server } from 'node:net';
import { type Affinity, clientAddress, sourceKey } from '../affinity.ts';
import type { Connections } from '../connections.ts';
import { KEEP_ALIVE } from '../dial.ts';
import type { Route } from '../route.ts';
import { reset } from '../splice.ts';
import { TcpConnection } from './connection.ts';

export interface ServerParts {
  readonly connections: Connections;
  /** How long one instance may take to accept a connection. */
  readonly connectMs: number;
  readonly affinity?: Affinity | undefined;
  /** Ends a request or connection that transfers nothing for this long. Default: never. */
  readonly inactivityMs?: number | undefined;
}

/** The client's data waits in the kernel until an instance is connected. */
export const TCP_OPTIONS = {
  allowHalfOpen: true,
  pauseOnConnect: true,
  noDelay: true,
  ...KEEP_ALIVE,
};

export function tcpServer(route: Route, parts: ServerParts): Server {
  const { connections, connectMs, affinity, inactivityMs = 0 } = parts;
  return createServer(TCP_OPTIONS, (socket) => {
    if (!connections.admit(socket)) return;
    route.connections += 1;
    if (route.admit(socket) !== undefined) return reset(socket.on('error', () => undefined));
    const key = affinity === undefined ? undefined : sourceKey(clientAddress(socket));
    new TcpConnection(socket, { route, connectMs, inactivityMs, key }).start();
  });
}
