// The network lookups behind endpoint selection: the addresses of a name, and whether one accepts
// connections.
import { lookup } from 'node:dns/promises';
import { connect, isIP } from 'node:net';
import { formatAddress, splitAddress } from '../../../shared/net/address/address.ts';

const MAX_ADDRESSES = 64;

export const hasHostName = (endpoint: string): boolean => isIP(splitAddress(endpoint).host) === 0;

/**
 * The nodes behind a name: its IPv4 addresses, or else its IPv6 addresses, if there are several.
 * One address of each family is one node, so the result is empty. Undefined if the lookup fails.
 */
export async function nodesBehind(endpoint: string): Promise<readonly string[] | undefined> {
  const { host, port } = splitAddress(endpoint);
  const found = await lookup(host, { all: true }).catch(() => undefined);
  if (found === undefined) return undefined;
  const families = [4, 6].map((family) => [
    ...new Set(found.filter((one) => one.family === family).map(({ address }) => address)),
  ]);
  const addresses = families.find(({ length }) => length > 1) ?? [];
  return addresses
    .toSorted()
    .slice(0, MAX_ADDRESSES)
    .map((address) => formatAddress({ host: address, port }));
}

export type DialResult = 'accepted' | 'failed' | 'timeout';

/**
 * Tests whether an address accepts connections. A gRPC channel would keep dialling one that drops
 * packets, and keep the process alive meanwhile. This leaves nothing behind.
 */
export function tryConnect(endpoint: string, timeoutMs: number): Promise<DialResult> {
  const signal = AbortSignal.timeout(timeoutMs);
  const connected = new Promise<DialResult>((resolve, reject) => {
    const socket = connect({ ...splitAddress(endpoint), signal });
    socket.unref().on('error', reject);
    socket.on('connect', () => {
      socket.destroy();
      resolve('accepted');
    });
  });
  // Also covers an advertised address that is malformed.
  return connected.catch(() => (signal.aborted ? 'timeout' : 'failed'));
}
