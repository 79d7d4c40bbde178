// CIDR ranges, such as 10.0.0.0/8 or 2001:db8::/32. A bare address is a single-address range.
import { BlockList, isIP, SocketAddress } from 'node:net';
import { defined } from '../../lib/assert.ts';

export interface AddressRange {
  readonly address: string;
  /** The prefix length. */
  readonly bits: number;
}

/** Returns undefined for an invalid range. Host bits are ignored, as in 10.1.2.3/8. */
export function parseAddressRange(text: string): AddressRange | undefined {
  const [address = '', bits, ...rest] = text.split('/');
  const family = isIP(address);
  if (family === 0 || address.includes('%') || rest.length > 0) return undefined;
  const maxBits = family === 4 ? 32 : 128;
  if (bits === undefined) return asIpv4({ address, bits: maxBits });
  return /^\d{1,3}$/.test(bits) && Number(bits) <= maxBits
    ? asIpv4({ address, bits: Number(bits) })
    : undefined;
}

/** The prefix length of IPv4-mapped IPv6 addresses, such as ::ffff:10.0.0.1. */
const MAPPED_BITS = 96;

/** Converts an IPv4-mapped IPv6 range to the equivalent IPv4 range. */
function asIpv4(range: AddressRange): AddressRange {
  const { address, bits } = range;
  if (isIP(address) === 4 || bits < MAPPED_BITS) return range;
  const { address: canonical } = new SocketAddress({ family: 'ipv6', address });
  const inner = /^::ffff:(\d+\.\d+\.\d+\.\d+)$/.exec(canonical)?.[1];
  return inner === undefined ? range : { address: inner, bits: bits - MAPPED_BITS };
}

const mappedRange = new BlockList();
mappedRange.addSubnet('::ffff:0:0', MAPPED_BITS, 'ipv6');

/**
 * Returns a predicate for membership in any of the ranges. An IPv4-mapped address (::ffff:10.0.0.1)
 * matches only IPv4 ranges.
 */
export function rangeMatcher(ranges: readonly AddressRange[]): (address: string) => boolean {
  // Separate lists, because ::/0 in a BlockList also matches every IPv4 address.
  const ipv4 = new BlockList();
  const ipv6 = new BlockList();
  for (const { address, bits } of ranges) {
    if (isIP(address) === 4) ipv4.addSubnet(address, bits, 'ipv4');
    else ipv6.addSubnet(address, bits, 'ipv6');
  }
  return (address) => {
    if (isIP(address) === 4) return ipv4.check(address, 'ipv4');
    return (mappedRange.check(address, 'ipv6') ? ipv4 : ipv6).check(address, 'ipv6');
  };
}

/** Parses ranges that are known to be valid, such as constants. */
export const parseCidrs = (texts: readonly string[]): readonly AddressRange[] =>
  texts.map((text) => defined(parseAddressRange(text), `${text} is a valid CIDR range`));

const inLoopbackRange = rangeMatcher(parseCidrs(['127.0.0.0/8', '::1']));

/** `host` is a listen or dial address without its port. */
export const isLoopback = (host: string): boolean => host === 'localhost' || inLoopbackRange(host);
