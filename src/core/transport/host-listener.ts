// Listens on one port at every address that a host name resolves to. For example, clients may reach
// localhost at either 127.0.0.1 or ::1.
import { lookup } from 'node:dns/promises';
import type { Server } from 'node:net';
import { retryEphemeral } from '../../shared/net/sockets/ephemeral-port.ts';
import { errorCode } from '../../shared/lib/errors.ts';

/**
 * In a shorter accept queue, a burst of HTTP clients has to retransmit for seconds. In a longer one,
 * an overloaded node reaches each connection only after its client has given up
 * (docs/design/overload.md).
 */
const BACKLOG = 1024;

export interface HostListener {
  readonly port: number;
  /** Resolves once the port is free and every connection has ended. */
  close(): Promise<void>;
}

/**
 * Port 0 picks a free port, the same for all addresses. Skips addresses that this machine lacks,
 * such as ::1 without IPv6. Closes all listeners and rejects if any address is in use or none is
 * available.
 */
export async function listenAtHost(
  {
    host,
    port,
    backlog = BACKLOG,
  }: { readonly host: string; readonly port: number; readonly backlog?: number },
  create: () => Server,
  resolve: (host: string) => Promise<readonly { readonly address: string }[]> = resolveAll,
): Promise<HostListener> {
  const addresses = new Set((await resolve(host)).map(({ address }) => address));
  return retryEphemeral(port, () => listenOnAll(addresses, port, backlog, create));
}

async function listenOnAll(
  addresses: ReadonlySet<string>,
  port: number,
  backlog: number,
  create: () => Server,
): Promise<HostListener> {
  const servers: Server[] = [];
  const close = async (): Promise<void> => {
    await Promise.all(servers.map(closeServer));
  };
  let bound = port;
  let lastError: unknown;
  for (const address of addresses) {
    try {
      const server = create();
      bound = await listen(server, address, bound, backlog);
      servers.push(server);
    } catch (error) {
      lastError = error;
      if (isUnavailable(error)) continue;
      await close();
      throw error;
    }
  }
  if (servers.length === 0) throw lastError;
  return { port: bound, close };
}

const resolveAll = (host: string): Promise<readonly { readonly address: string }[]> =>
  lookup(host, { all: true });

function listen(server: Server, host: string, port: number, backlog: number): Promise<number> {
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen({ host, port, exclusive: true, backlog }, () => {
      server.off('error', reject);
      const address = server.address();
      resolve(typeof address === 'object' && address !== null ? address.port : port);
    });
  });
}

const closeServer = (server: Server): Promise<void> =>
  new Promise((resolve) => void server.close(() => resolve()));

const isUnavailable = (error: unknown): boolean =>
  ['EADDRNOTAVAIL', 'EAFNOSUPPORT'].includes(errorCode(error));
