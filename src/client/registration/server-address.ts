// The servers that can be registered, and the address that they listen on.
import type { Server } from 'node:net';
import { isThisHost } from '../../shared/net/address/this-host.ts';
import { parsePort } from '../core/options/number-field.ts';

/** Describes a server that is not a Node `net.Server`, such as a gRPC server. */
export interface OtherServer {
  readonly port: number;
  /** The listen address. Default: all interfaces. */
  readonly host?: string;
  /** Closes the server gracefully. If omitted, the application must close it. */
  readonly close?: () => unknown;
  /** Asks clients to close their connections while the server keeps listening (GOAWAY). */
  readonly drain?: () => unknown;
}

export interface BoundAddress {
  readonly host: string;
  readonly port: number;
}

/** Checked at run time: untyped code may pass a framework's app instead of its server. */
export const isServer = (server: Server | OtherServer): server is Server =>
  typeof (server as Partial<Server> | undefined)?.address === 'function';

/** Whether the server runs in this process. A bare port and host may describe another machine. */
export const isOwnServer = (server: Server | OtherServer, advertisedHost: string): boolean =>
  isServer(server) || server.close !== undefined || isThisHost(advertisedHost);

/** Resolves once the server is listening. Rejects if it closes first or has no port. */
export async function untilListening(server: Server | OtherServer): Promise<BoundAddress> {
  if (!isServer(server)) {
    const { port, host = '::' } = Object(server) as Partial<OtherServer>;
    if (port !== undefined) return { host, port: parsePort('port', port) };
    const remedy = 'pass the server that http.createServer returns, or { port: 8080 }';
    throw new TypeError(`server: is not a Node.js server and has no port: ${remedy}`);
  }
  if (!server.listening) {
    await new Promise<void>((resolve, reject) => {
      const closed = (): void => reject(new Error('the server closed before it started listening'));
      server.once('error', reject).once('close', closed);
      server.once('listening', () => {
        server.off('error', reject).off('close', closed);
        resolve();
      });
    });
  }
  const bound = server.address();
  if (typeof bound === 'object' && bound !== null) return { host: bound.address, port: bound.port };
  throw new TypeError(`the server listens on ${bound ?? 'nothing'}, not on a port`);
}
