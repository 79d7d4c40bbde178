// --virtual-cidr: the range from which services get virtual addresses.
import { isIPv6 } from 'node:net';
import { z } from 'zod';
import {
  DEFAULT_VIRTUAL_RANGE,
  type Ipv4Range,
  ipv4Number,
  isWithin,
  rangeText,
  rangeSize,
} from '../net/address/ipv4.ts';
import { parseWholeNumber } from '../model/values/whole-number.ts';

export const DEFAULT_VIRTUAL_CIDR = rangeText(DEFAULT_VIRTUAL_RANGE);
/**
 * Allowed prefix lengths. A /8 has 16 million addresses, over ten times what a cluster can use; a
 * /28 has 14 usable ones.
 */
const MIN_PREFIX = 8;
const MAX_PREFIX = 28;

const USAGE = `use an IPv4 range, such as ${DEFAULT_VIRTUAL_CIDR}`;

/** Ranges that must not be assigned to services. */
const RESERVED: readonly (readonly [text: string, what: string])[] = [
  ['0.0.0.0/8', 'unspecified addresses'],
  ['127.0.0.0/16', 'the localhost addresses'],
  ['169.254.0.0/16', 'link-local addresses'],
  ['224.0.0.0/3', 'multicast and reserved addresses'],
];

export function virtualRange() {
  return z.string({ error: USAGE }).transform((text, context): Ipv4Range => {
    const range = parseRange(text.trim());
    if (typeof range !== 'string') return range;
    context.addIssue({ code: 'custom', message: range });
    return z.NEVER;
  });
}

/** Returns the range, or an error message with a suggested fix. */
function parseRange(text: string): Ipv4Range | string {
  const [address = '', prefix, ...rest] = text.split('/');
  if (isIPv6(address.replace(/^\[|\]$/g, ''))) return `is IPv6: ${USAGE}`;
  const number = ipv4Number(address);
  if (number === undefined || rest.length > 0) return `is not a valid range: ${USAGE}`;
  if (prefix === undefined) return `is a single address: ${USAGE}`;
  const bits = /^\d+$/.test(prefix) ? parseWholeNumber(prefix) : undefined;
  if (bits === undefined || bits > 32)
    return `needs a prefix length of 0 to 32 after the slash: ${USAGE}`;
  const limits = `use /${MIN_PREFIX} to /${MAX_PREFIX}, such as ${DEFAULT_VIRTUAL_CIDR}`;
  if (bits > MAX_PREFIX) return `has too few addresses (${rangeSize({ bits })}): ${limits}`;
  if (bits < MIN_PREFIX) return `has too many addresses: ${limits}`;
  const range = { first: number - (number % rangeSize({ bits })), bits };
  if (range.first !== number) {
    return `does not start at a /${bits} boundary: use ${rangeText(range)}`;
  }
  const reserved = RESERVED.find(([other]) => overlap(range, other));
  if (reserved === undefined) return range;
  return `contains ${reserved[1]} (${reserved[0]}): use an unused range, such as ${DEFAULT_VIRTUAL_CIDR}`;
}

function overlap(range: Ipv4Range, text: string): boolean {
  const [address = '', bits] = text.split('/');
  const other = { first: ipv4Number(address) ?? 0, bits: Number(bits) };
  return isWithin(range, other.first) || isWithin(other, range.first);
}

/** Returns the first host that is an IP address within the range. */
export const hostWithin = (range: Ipv4Range, hosts: readonly string[]): string | undefined =>
  hosts.find((host) => {
    const number = ipv4Number(host);
    return number !== undefined && isWithin(range, number);
  });
