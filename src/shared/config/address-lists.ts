// Schemas for list-valued settings: initial members, join addresses, IP ranges, CORS origins and
// host names.
import { isIP } from 'node:net';
import { LABEL } from '../model/values/label.ts';
import { z } from 'zod';
import { type AddressRange, parseAddressRange } from '../net/address/address-range.ts';
import { formatAddress, isWildcard } from '../net/address/address.ts';
import { parseAddress } from './address.ts';

export const DEFAULT_CLUSTER = 'rollcall';
export const MAX_CLUSTER_SIZE = 7;
/** The --join addresses are tried in turn, so a longer list would only add delay. */
export const MAX_JOIN_ADDRESSES = 16;
export const MAX_ORIGINS = 64;

const distinct = (values: readonly string[]): boolean => new Set(values).size === values.length;

/** Comma-separated text. A file may use a list instead. */
const commaList = (error: string) =>
  z.union([z.string(), z.array(z.string())], { error }).transform((raw) => [raw].flat().join(','));

export interface InitialMember {
  readonly nodeId: string;
  readonly peerAddress: string;
}

export function initialMembers() {
  const usage = 'must be n1=host:port,n2=host:port,…';
  return commaList(usage).transform((text, context): readonly InitialMember[] => {
    const fail = (problem: string): typeof z.NEVER => {
      context.addIssue({ code: 'custom', message: problem });
      return z.NEVER;
    };
    const members: InitialMember[] = [];
    for (const part of text.split(',')) {
      const [nodeId = '', peer = '', ...rest] = part.trim().split('=');
      const parsed = parseAddress(peer);
      if (rest.length > 0 || !LABEL.test(nodeId) || parsed === undefined || parsed.port === 0) {
        return fail(`${usage}, and "${part.trim()}" is not of that form`);
      }
      if (isWildcard(parsed.host))
        return fail(`${part.trim()} is not an address that other nodes can connect to`);
      members.push({ nodeId, peerAddress: formatAddress(parsed) });
    }
    if (!distinct(members.map((member) => member.nodeId)))
      return fail('contains a duplicate node id');
    if (!distinct(members.map((member) => member.peerAddress)))
      return fail('contains a duplicate address');
    if (members.length > MAX_CLUSTER_SIZE) {
      return fail(`${members.length} members, limit ${MAX_CLUSTER_SIZE}`);
    }
    return members.toSorted((a, b) => (a.nodeId < b.nodeId ? -1 : 1));
  });
}

/**
 * The --join list: client addresses of existing members. The member that responds forwards the join
 * request to the leader.
 */
export function joinAddresses() {
  const usage = 'must be host:port,host:port,…';
  return commaList(usage).transform((text, context): readonly string[] => {
    const fail = (problem: string): typeof z.NEVER => {
      context.addIssue({ code: 'custom', message: problem });
      return z.NEVER;
    };
    const addresses: string[] = [];
    for (const part of text.split(',')) {
      const parsed = parseAddress(part.trim());
      if (parsed === undefined || parsed.port === 0) {
        return fail(`${usage}, and "${part.trim()}" is not of that form`);
      }
      if (isWildcard(parsed.host))
        return fail(`${part.trim()} is not an address that this node can connect to`);
      addresses.push(formatAddress(parsed));
    }
    if (addresses.length > MAX_JOIN_ADDRESSES) {
      return fail(`${addresses.length} addresses, limit ${MAX_JOIN_ADDRESSES}`);
    }
    return [...new Set(addresses)];
  });
}

/** IP addresses, each with an optional port. */
export function dnsServers() {
  const error = 'must be IP addresses with optional ports, as in 10.0.0.2,10.0.0.3:5353';
  return commaList(error)
    .transform((text): readonly string[] => text.split(',').map((part) => part.trim()))
    .refine((servers) => servers.every(isDnsServer), { error });
}

function isDnsServer(text: string): boolean {
  const { host = '', port = 0 } = parseAddress(text) ?? {};
  return isIP(text) !== 0 || (isIP(host) !== 0 && port > 0);
}

/** IP address ranges, comma-separated or, in a file, as a list. */
export function addressRanges() {
  const usage = 'use ranges such as 10.0.0.0/8,192.168.1.7,2001:db8::/32';
  return z
    .union([z.string(), z.array(z.string())], { error: usage })
    .transform((raw, context): readonly AddressRange[] => {
      const parts = typeof raw === 'string' ? raw.split(',') : raw;
      if (parts.length === 0) context.addIssue({ code: 'custom', message: `is empty: ${usage}` });
      return parts.map((part) => {
        const range = parseAddressRange(part.trim());
        if (range !== undefined) return range;
        const what =
          part.trim() === '' ? 'has an empty part' : `"${part.trim()}" is not a valid range`;
        context.addIssue({ code: 'custom', message: `${what}: ${usage}` });
        return z.NEVER;
      });
    });
}

/** CORS origins as browsers send them: scheme, host and any non-default port. */
export function origins() {
  const usage = 'must be https://host,http://host:port,…';
  return commaList(usage).transform((text, context): readonly string[] => {
    const parts = text.split(',').map((part) => part.trim());
    const found = parts.filter((part) => part !== '').map((part) => originOf(part) ?? '');
    if (found.includes('') || found.length > MAX_ORIGINS) {
      const problem = found.includes('') ? usage : `${found.length} origins, limit ${MAX_ORIGINS}`;
      context.addIssue({ code: 'custom', message: problem });
      return z.NEVER;
    }
    return found;
  });
}

export const MAX_HOSTS = 64;

/** Host names in lower case, each optionally with a leading `*.`. A port is ignored. */
export function hostNames() {
  const usage = 'must be host names, as in registry.example.com,*.internal';
  return commaList(usage).transform((text, context): readonly string[] => {
    const names = text
      .split(',')
      .map((part) =>
        part
          .trim()
          .toLowerCase()
          .replace(/\.?(?::\d{1,5})?$/, ''),
      )
      .filter((name) => name !== '');
    const isValid = names.every((name) => /^(?:\*\.)?\w[\w.-]*$/.test(name));
    if (isValid && names.length <= MAX_HOSTS) return names;
    const message = isValid ? `${names.length} hosts, limit ${MAX_HOSTS}` : usage;
    context.addIssue({ code: 'custom', message });
    return z.NEVER;
  });
}

/** Returns undefined unless the text is an HTTP(S) origin without credentials, path or query. */
function originOf(text: string): string | undefined {
  if (!/^https?:\/\/[^/?#@]+\/?$/i.test(text) || !URL.canParse(text)) return undefined;
  return new URL(text).origin;
}

/** Keeps the longest service and instance names within the 255-byte limit of DNS. */
export const MAX_ZONE_LENGTH = 100;

/** Normalizes the domain to lower case without a trailing dot. */
export function domain() {
  const usage = `must be a domain of at most ${MAX_ZONE_LENGTH} characters, such as cluster.local`;
  return z
    .string({ error: usage })
    .transform((text) => text.toLowerCase().replace(/\.$/, ''))
    .refine((text) => text.length <= MAX_ZONE_LENGTH && text.split('.').every(isLabel), {
      error: usage,
    });
}

const isLabel = (text: string): boolean => LABEL.test(text);
