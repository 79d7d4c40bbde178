// Parses a QNAME in the `consul.` zone. As in Consul, the labels below the apex are an optional
// datacenter, a keyword, and the subject of the query.
import { serviceLabel } from '../../shared/model/consul/names.ts';
import { canonicalIp } from '../../shared/model/routing/endpoint.ts';
import { wireLabels } from './wire.ts';
import { labelsBelow, labelsOf, SERVER } from './zone.ts';

export const CONSUL_ZONE = 'consul';

export interface ConsulZone {
  readonly datacenter: string;
  /** The labels of the apex. */
  readonly domain: readonly string[];
}

export type ConsulName =
  /** `service` is Rollcall's name of the service. An undefined tag selects all instances. */
  | { readonly kind: 'service'; readonly service: string; readonly tag: string | undefined }
  | { readonly kind: 'node'; readonly node: string }
  /** `address` has 4 or 16 bytes. */
  | { readonly kind: 'address'; readonly address: string }
  /** An empty non-terminal that exists regardless of the registry's content. */
  | { readonly kind: 'parent' }
  | { readonly kind: 'otherDatacenter' }
  /** These mean the same as in `ParsedName`. */
  | { readonly kind: 'zone' | 'server' | 'unknown' | 'outside' };

const PARENT: ConsulName = { kind: 'parent' };
const UNKNOWN: ConsulName = { kind: 'unknown' };

const ADDRESSES = 'addr';
const KEYWORDS: ReadonlySet<string> = new Set(['service', 'node', ADDRESSES]);
/** Printable ASCII other than a dot, so that labels can be joined without ambiguity. */
const TEXT_LABEL = /^[!-\-/-~]+$/;
const SERVICE_NAME = /^[\w-]+$/;
const HEX_ADDRESS = /^(?:[\da-f]{8}|[\da-f]{32})$/;

/** The SRV target for an address of 4 or 16 bytes, in wire format. */
export function addressName(address: string, { datacenter, domain }: ConsulZone): string {
  const hex = Buffer.from(address, 'latin1').toString('hex');
  return `${wireLabels([hex, ADDRESSES, datacenter, ...domain])}\0`;
}

/** `name` is in wire format and lower case. */
export function parseConsulName(name: string, { datacenter, domain }: ConsulZone): ConsulName {
  const labels = labelsBelow(labelsOf(name), domain);
  if (labels === undefined) return { kind: 'outside' };
  const [first, second] = labels;
  if (first === undefined) return { kind: 'zone' };
  if (!labels.every((label) => TEXT_LABEL.test(label))) return UNKNOWN;
  if (second === undefined && first === SERVER) return { kind: 'server' };
  if (second === undefined && first === 'dc') return PARENT;
  if (first !== datacenter && startsSubject(first)) return parseSubject(labels);
  // Both `dc1.consul` and `dc1.dc.consul` name a datacenter.
  const isLongForm = first === 'dc' && second !== undefined && !startsSubject(second);
  const [named, ...rest] = isLongForm ? labels.slice(1) : labels;
  const subject = parseSubject(rest);
  if (named === datacenter) return subject;
  return rest.length === 0 || subject === UNKNOWN ? UNKNOWN : { kind: 'otherDatacenter' };
}

/** The canonical IP address of a complete name under in-addr.arpa or ip6.arpa. */
export function reverseAddress(name: string): string | undefined {
  const [family, ...parts] = labelsBelow(labelsOf(name), ['arpa']) ?? [];
  if (family === 'in-addr' && parts.length === 4) return canonicalIp(parts.join('.'));
  if (family !== 'ip6' || !/^(?:[\da-f],){31}[\da-f]$/.test(parts.join())) return undefined;
  return canonicalIp(parts.join('').replaceAll(/.{4}(?!$)/g, '$&:'));
}

const startsSubject = (label: string): boolean => KEYWORDS.has(label) || label.startsWith('_');

/** Takes the labels below the datacenter, from the top down. */
function parseSubject(labels: readonly string[]): ConsulName {
  const [keyword, ...rest] = labels;
  if (keyword === undefined) return PARENT;
  if (keyword.startsWith('_')) return parseUnderscored(labels) ?? UNKNOWN;
  if (!KEYWORDS.has(keyword)) return UNKNOWN;
  const [first, ...others] = rest;
  if (first === undefined) return PARENT;
  if (keyword === 'node') return { kind: 'node', node: dotted(rest) };
  if (keyword === 'service') {
    return parseUnderscored(rest) ?? serviceName(first, dotted(others) || undefined);
  }
  if (others.length > 0 || !HEX_ADDRESS.test(first)) return UNKNOWN;
  return { kind: 'address', address: Buffer.from(first, 'hex').toString('latin1') };
}

/** Parses `_name._tag` (RFC 2782) and its parent `_tag`; undefined for any other form. */
function parseUnderscored(labels: readonly string[]): ConsulName | undefined {
  if (labels.length > 2 || !labels.every((label) => label.startsWith('_'))) return undefined;
  const [tag, name] = labels.map((label) => label.slice(1));
  return name === undefined ? PARENT : serviceName(name, tag === 'tcp' ? undefined : tag);
}

const serviceName = (name: string, tag: string | undefined): ConsulName =>
  SERVICE_NAME.test(name) ? { kind: 'service', service: serviceLabel(name), tag } : UNKNOWN;

const dotted = (labels: readonly string[]): string => labels.toReversed().join('.');
