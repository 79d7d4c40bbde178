// Decides at which address and port a client can call an instance.
import { isIP, SocketAddress } from 'node:net';

/**
 * The most instances in one xDS resource. It keeps the resource below gRPC's default message limit
 * of 4 MiB, and the sum of its weights below 2^31.
 */
export const MAX_XDS_INSTANCES = 25_000;

interface Ports {
  readonly port: number;
  readonly ports: ReadonlyMap<string, number> | Readonly<Record<string, number>>;
}

const isMap = (ports: Ports['ports']): ports is ReadonlyMap<string, number> => ports instanceof Map;

/** The named port, or the main port without a name. Undefined if the instance lacks it. */
export function portOf({ port, ports }: Ports, name?: string): number | undefined {
  if (name === undefined) return port || undefined;
  if (isMap(ports)) return ports.get(name) || undefined;
  return Object.hasOwn(ports, name) ? ports[name] : undefined;
}

/**
 * The address for clients that cannot resolve names, in the form of RFC 5952 and without an IPv4
 * mapping, so that duplicates are equal. Undefined for a host name, and with an IPv6 zone.
 */
export function canonicalIp(host: string): string | undefined {
  const family = isIP(host);
  if (family === 4) return host;
  if (family === 0 || host.includes('%')) return undefined;
  const { address } = new SocketAddress({ family: 'ipv6', address: host });
  return address.replace(/^::ffff:(?=\d+\.)/, '');
}

/** The IPv4 address for an IPv4-mapped one, as a dual-stack socket reports it. Otherwise `host`. */
export function unmappedHost(host: string): string {
  const address = host.includes(':') && /ffff:/i.test(host) ? canonicalIp(host) : undefined;
  return address === undefined || address.includes(':') ? host : address;
}

/** One spelling for each host: a name in lower case, or the `canonicalIp` without an IPv6 zone. */
export const canonicalHost = (host: string): string =>
  canonicalIp(host.replace(/%.*/, '')) ?? host.toLowerCase();
