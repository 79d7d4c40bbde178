// IPv4 addresses and ranges as integers, for arithmetic and storage.
import { isIPv4 } from 'node:net';

/** A CIDR range. The host bits of `first` are 0. */
export interface Ipv4Range {
  readonly first: number;
  /** The prefix length, 0 to 32. */
  readonly bits: number;
}

const OCTET = 256;

/** 127.64.0.0/12: every Linux host can bind these addresses, and nothing else uses them. */
export const DEFAULT_VIRTUAL_RANGE: Ipv4Range = { first: 0x7f_40_00_00, bits: 12 };

/** Returns undefined unless the text is a dotted-decimal IPv4 address. */
export function ipv4Number(text: string): number | undefined {
  if (!isIPv4(text)) return undefined;
  return text.split('.').reduce((number, octet) => number * OCTET + Number(octet), 0);
}

export function ipv4Text(address: number): string {
  return [24, 16, 8, 0].map((shift) => (address >>> shift) & (OCTET - 1)).join('.');
}

export const rangeText = ({ first, bits }: Ipv4Range): string => `${ipv4Text(first)}/${bits}`;

/** The number of addresses in the range, including the first and the last. */
export const rangeSize = ({ bits }: Pick<Ipv4Range, 'bits'>): number => 2 ** (32 - bits);

export const isWithin = (range: Ipv4Range, address: number): boolean =>
  address >= range.first && address < range.first + rangeSize(range);
