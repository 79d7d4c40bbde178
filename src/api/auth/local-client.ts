// Detects clients on this host by their socket address. By default, only they may change the
// cluster while access control is off.
import { BlockList, isIP } from 'node:net';
import { networkInterfaces } from 'node:os';

/**
 * True for loopback and this host's own addresses. The host's own addresses count because their
 * traffic never leaves the host, and a node that listens only on one of them cannot be reached over
 * loopback. `peer` is in grpc-js's `address:port` format, with no brackets around IPv6. IPv4-mapped
 * addresses count as IPv4.
 */
export function isThisHost(peer: string, hostIps: readonly string[] = localIps()): boolean {
  const address = peer.replace(/:\d+$/, '');
  const family = familyOf(address);
  if (family === undefined) return false;
  const local = new BlockList();
  local.addSubnet('127.0.0.0', 8, 'ipv4');
  local.addAddress('::1', 'ipv6');
  for (const ip of hostIps) {
    const ipFamily = familyOf(ip);
    if (ipFamily !== undefined) local.addAddress(ip, ipFamily);
  }
  return local.check(address, family);
}

/** Returns undefined for an invalid address or a link-local one with a zone (fe80::1%eth0). */
function familyOf(address: string): 'ipv4' | 'ipv6' | undefined {
  if (address.includes('%')) return undefined;
  const version = isIP(address);
  if (version === 0) return undefined;
  return version === 4 ? 'ipv4' : 'ipv6';
}

const localIps = (): readonly string[] =>
  Object.values(networkInterfaces()).flatMap((all) => all?.map(({ address }) => address) ?? []);
