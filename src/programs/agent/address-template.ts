// The common go-sockaddr templates of Consul's `bind_addr` and `advertise_addr`.
import { isIP } from 'node:net';
import {
  parseAddressRange,
  parseCidrs,
  rangeMatcher,
} from '../../shared/net/address/address-range.ts';

export interface InterfaceAddress {
  readonly name: string;
  readonly address: string;
}

type Filter = (one: InterfaceAddress) => boolean;

const inRanges = (...ranges: string[]): Filter => {
  const matches = rangeMatcher(parseCidrs(ranges));
  return ({ address }) => matches(address);
};
const isLinkLocal = inRanges('169.254.0.0/16', 'fe80::/10');
const isLoopback = inRanges('127.0.0.0/8', '::1');
const isPrivate = inRanges(
  '10.0.0.0/8',
  '172.16.0.0/12',
  '192.168.0.0/16',
  '100.64.0.0/10',
  '198.18.0.0/15',
  'fc00::/7',
);
const isPublic: Filter = (one) => !isPrivate(one) && !isLoopback(one);

const SOURCES = new Map<string, Filter>([
  ['GetAllInterfaces', () => true],
  ['GetPrivateInterfaces', isPrivate],
  ['GetPublicInterfaces', isPublic],
]);

function selector(field: string, value: string): Filter | undefined {
  if (field === 'network') return parseAddressRange(value) && inRanges(value);
  if (field === 'type' && /^ipv[46]$/i.test(value))
    return ({ address }) => value.endsWith(String(isIP(address)));
  if (field !== 'name' && field !== 'address') return undefined;
  try {
    const pattern = new RegExp(value);
    return (one) => pattern.test(one[field]);
  } catch {
    return undefined;
  }
}

/** Returns a test for the addresses that the template selects, or undefined if it is not supported. */
export function parseAddressTemplate(text: string): Filter | undefined {
  const pipeline = (/^\s*\{\{-?(.*?)-?\}\}\s*$/s.exec(text)?.[1] ?? '')
    .trim()
    .replaceAll('`', '"')
    .replace(/^Get(Private|Public)IP$/, 'Get$1Interfaces | attr "address"')
    .replace(
      /^GetInterfaceIP\s+("[^"]*")$/,
      'GetAllInterfaces | include "name" $1 | attr "address"',
    );
  const [, source = '', stages = ''] = /^(\w+)(.*)\|\s*attr\s+"address"$/s.exec(pipeline) ?? [];
  const stage = /\|\s*(include|exclude)\s+"(\w+)"\s+"([^"\\]*)"/g;
  if (!/^\s*(?:\|\s*limit\s+1\s*)?$/.test(stages.replaceAll(stage, ''))) return undefined;
  const filters = [SOURCES.get(source)];
  for (const [, action, field = '', value = ''] of stages.matchAll(stage)) {
    const selects = selector(field, value);
    filters.push(selects && ((one) => selects(one) === (action === 'include')));
  }
  if (filters.includes(undefined)) return undefined;
  return (one) => !isLinkLocal(one) && filters.every((filter) => filter?.(one));
}
