// Which instances xDS clients can receive. One unusable endpoint would make them reject the others.
import { isIP, SocketAddress } from 'node:net';

/**
 * The most instances in one resource. It keeps the resource below gRPC's default message limit of
 * 4 MiB, and the sum of its weights below 2^31.
 */
export const MAX_XDS_INSTANCES = 25_000;

/**
 * Returns the canonical form of an IP address, so that duplicates can be merged. Undefined for a
 * host name, and for an address with an IPv6 zone.
 */
export function xdsHost(host: string): string | undefined {
  const family = isIP(host);
  if (family === 4) return host;
  if (family === 0 || host.includes('%')) return undefined;
  return new SocketAddress({ family: 'ipv6', address: host }).address.replace(
    /^::ffff:(?=\d+\.)/,
    '',
  );
}
