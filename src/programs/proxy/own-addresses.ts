// Loop detection: tracks the addresses on which this process listens. If an instance is registered
// at one of these addresses, the proxy would connect to itself until it ran out of connections.
import { networkInterfaces } from 'node:os';
import type { ListenAddress } from './events.ts';

const addresses = new Set<string>();
const keyOf = ({ host, port }: ListenAddress): string => `${host}:${port}`;

/** Records a listen address. Returns a function that removes it. */
export function addOwnAddress(at: ListenAddress): () => void {
  const key = keyOf(at);
  addresses.add(key);
  return () => addresses.delete(key);
}

const ALL_ADDRESSES = ['0.0.0.0', '::'];

/** Returns an ELOOP error if the address belongs to this proxy, otherwise undefined. */
export function loopError({ host, port }: ListenAddress): Error | undefined {
  const address = host === 'localhost' ? '127.0.0.1' : host;
  const isOwn =
    addresses.has(keyOf({ host: address, port })) ||
    (ALL_ADDRESSES.some((all) => addresses.has(keyOf({ host: all, port }))) &&
      isLocalAddress(address));
  if (!isOwn) return undefined;
  const error = new Error(
    `${host}:${port} is this proxy itself: the service and the proxy must listen on different addresses`,
  );
  return Object.assign(error, { code: 'ELOOP' });
}

const isLocalAddress = (address: string): boolean =>
  address.startsWith('127.') ||
  Object.values(networkInterfaces()).some((found) => found?.some((one) => one.address === address));
