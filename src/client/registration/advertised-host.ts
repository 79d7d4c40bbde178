// Chooses the advertised host: the local address on the route to the registry. Uses loopback only
// if all nodes are on loopback.
import { createSocket } from 'node:dgram';
import { lookup } from 'node:dns/promises';
import { isWildcard, splitAddress } from '../../shared/net/address/address.ts';
import { isLoopback } from '../../shared/net/address/address-range.ts';
import { ClientError } from '../core/errors/client-error.ts';
import type { RegistryCalls } from '../core/registry-api.ts';

const STATUS_TIMEOUT_MS = 1000;

interface Route {
  /** The registry's address. */
  readonly address: string;
  /** The local address on the route to it. */
  readonly local: string;
}

/**
 * Returns the host to advertise for a server that listens on `bound`. Rejects with a TypeError if
 * clients could not reach that address, and with a ClientError if the member list is unavailable.
 */
export async function advertisedHost(bound: string, calls: RegistryCalls): Promise<string> {
  if (!isWildcard(bound) && !isLoopback(bound)) return bound;
  const endpointRoute = await firstRoute(calls.endpoints);
  const remoteRoute = isLoopback(endpointRoute.local)
    ? await remoteMemberRoute(calls)
    : endpointRoute;
  if (remoteRoute === undefined) return isLoopback(bound) ? bound : endpointRoute.local;
  if (isLoopback(bound)) {
    throw new TypeError(
      `the server listens on ${bound}, where the registry at ${remoteRoute.address} cannot reach it: listen on 0.0.0.0, or pass host`,
    );
  }
  if (bound === '0.0.0.0' && remoteRoute.local.includes(':')) {
    throw new TypeError(
      `the server listens on IPv4 only, but this host reaches the registry from ${remoteRoute.local}: listen on ::, or pass host`,
    );
  }
  return remoteRoute.local;
}

async function firstRoute(addresses: readonly string[]): Promise<Route> {
  const results = await Promise.allSettled(addresses.map(routeTo));
  for (const one of results) if (one.status === 'fulfilled') return one.value;
  const [first] = results;
  const cause: unknown = first?.status === 'rejected' ? first.reason : undefined;
  const why = cause instanceof Error ? cause.message : 'no endpoint';
  const parts = { fate: 'retry', status: 'UNAVAILABLE', unreachable: true, cause } as const;
  throw new ClientError(`no route to the registry: ${why}`, parts);
}

/** Finds a remote member, since a loopback endpoint may be one node of a larger cluster. */
async function remoteMemberRoute(calls: RegistryCalls): Promise<Route | undefined> {
  const results = await Promise.allSettled(
    calls.endpoints.map((endpoint) => calls.status(endpoint, STATUS_TIMEOUT_MS)),
  );
  const statuses = results.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []));
  if (statuses.length === 0) {
    const [first] = results;
    throw first?.status === 'rejected'
      ? first.reason
      : new TypeError('endpoints: must not be empty');
  }
  const addresses = statuses.flatMap(({ members }) => members.map((one) => one.client_address));
  const others = [...new Set(addresses)].filter((one) => {
    const { host } = splitAddress(one);
    return host !== '' && !isLoopback(host) && !isWildcard(host);
  });
  const routes = await Promise.allSettled(others.map(routeTo));
  return routes
    .flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []))
    .find(({ local }) => !isLoopback(local));
}

/** Connecting a UDP socket sends nothing, but makes the OS choose a route and a local address. */
export async function routeTo(address: string): Promise<Route> {
  const { host, port } = splitAddress(address);
  const { address: remote, family } = await lookup(host);
  const socket = createSocket(family === 6 ? 'udp6' : 'udp4');
  try {
    await new Promise<void>((resolve, reject) => {
      socket.once('error', reject);
      // A callback would receive the error, in place of the listener.
      socket.once('connect', resolve).connect(port, remote);
    });
    return { address, local: socket.address().address };
  } finally {
    socket.close();
  }
}
