// Settings of the Consul-compatible API, and the schemas of their values.
import { z } from 'zod';
import { parseDuration } from '../model/values/duration.ts';
import type { AddressRange } from '../net/address/address-range.ts';
import { addressRanges, dnsServers, domain } from './address-lists.ts';
import { oneOf, withHelp } from './field-help.ts';
import { flag } from './value-schemas.ts';

export interface ConsulDnsSettings {
  /** The main domain, then any alternative one. */
  readonly domains: readonly string[];
  /** Leaves out instances with a warning. */
  readonly onlyPassing: boolean;
  /** The DNS servers that resolve the host names of instances. */
  readonly recursors: readonly string[];
}

export interface ConsulSettings {
  /** The version of Consul that agent/self reports. */
  readonly version: string;
  /** What a KV read returns without an upstream: 404 or 501. */
  readonly kvReads: 'empty' | 'fail';
  readonly datacenter: string;
  /** Reverse proxies whose X-Forwarded-For header is trusted. */
  readonly proxies: readonly AddressRange[];
  /** Whether each client address is an agent of its own, or all clients share one agent. */
  readonly agents: 'per-address' | 'one';
  /** The deregistration timeout of checks that do not set one; 0 means never. */
  readonly reapAfterMs: number;
  /** The origin of a Consul agent that serves the unsupported routes. */
  readonly upstream: string | undefined;
  /** This node's advertised host. It is the agent address of clients that connect over loopback. */
  readonly advertisedHost: string;
}

/** The native DNS zone takes precedence over `consul.`, so it must not contain that zone's names. */
export function hidesConsulZone(
  dnsZone: string,
  datacenterName: string,
  consulDomain = 'consul',
): boolean {
  if (`.${consulDomain}`.endsWith(`.${dnsZone}`)) return true;
  const reserved = ['service', 'node', 'addr', 'dc', datacenterName];
  return reserved.some((label) => `.${dnsZone}`.endsWith(`.${label}.${consulDomain}`));
}

/** Consul treats datacenter names as case-insensitive. */
function datacenter() {
  const error = 'must be 1 to 63 characters of a-z, 0-9, - and _';
  return z
    .string({ error })
    .transform((text) => text.toLowerCase())
    .refine((text) => /^[\w-]{1,63}$/.test(text), { error });
}

const MIN_REAP_MS = 60_000;
const MAX_REAP_MS = 30 * 86_400_000;

/** Parses to milliseconds, and `never` to 0. */
function reapTimeout() {
  const error = 'must be never or a duration from 1m to 30d, such as 72h';
  return z
    .string({ error })
    .transform((text) => (text.toLowerCase() === 'never' ? 0 : parseDuration(text) || Number.NaN))
    .refine((ms) => ms === 0 || (ms >= MIN_REAP_MS && ms <= MAX_REAP_MS), { error });
}

/** Parses to an origin. The scheme defaults to http, as in CONSUL_HTTP_ADDR. */
function upstreamUrl() {
  const error = 'must be a URL without credentials or a path, such as http://10.0.0.5:8500';
  return z
    .string({ error })
    .transform((text) => (text.includes('://') ? text : `http://${text}`))
    .refine((text) => /^https?:\/\/[^/?#@]+\/?$/i.test(text) && URL.canParse(text), { error })
    .transform((text) => new URL(text).origin);
}

const VERSION_ERROR = 'must be a version such as 1.22.0';

export const consulFields = {
  consul_datacenter: withHelp(
    datacenter().prefault('dc1'),
    'NAME',
    'text',
    '1 to 63 of a-z, 0-9, - and _',
    'datacenter name in the Consul-compatible API; use the same value on all nodes',
  ),
  consul_proxies: withHelp(
    addressRanges().optional(),
    'RANGES',
    'CIDR,…',
    'ranges of IP addresses',
    'reverse proxies whose X-Forwarded-For header the Consul-compatible API trusts',
  ),
  consul_agents: withHelp(
    oneOf(['per-address', 'one']).prefault('per-address'),
    'MODE',
    'word',
    'per-address, one',
    'per-address: each client IP address is a Consul agent with its own service ids; one: all ' +
      'clients share one agent. Use the same value on all nodes',
  ),
  consul_reap_after: withHelp(
    reapTimeout().prefault('never'),
    'TIME',
    'duration',
    'never, or 1m to 30d',
    'DeregisterCriticalServiceAfter for Consul checks that do not set it',
  ),
  consul_version: withHelp(
    z
      .string({ error: VERSION_ERROR })
      .regex(/^\d+\.\d+\.\d+$/, { error: VERSION_ERROR })
      .prefault('1.22.0'),
    'VERSION',
    'text',
    'MAJOR.MINOR.PATCH',
    'Consul version that agent/self reports, for clients that require a minimum version',
  ),
  consul_kv_reads: withHelp(
    oneOf(['fail', 'empty']).prefault('fail'),
    'MODE',
    'word',
    'fail, empty',
    'result of Consul KV reads without --consul-upstream: fail (501), or empty (404) if no client ' +
      'needs a key',
  ),
  consul_domain: withHelp(
    domain().prefault('consul'),
    'DOMAIN',
    'text',
    'a domain',
    'domain of the Consul DNS zone',
  ),
  consul_alt_domain: withHelp(
    domain().optional(),
    'DOMAIN',
    'text',
    'a domain',
    'second domain of the Consul DNS zone',
  ),
  consul_only_passing: withHelp(
    flag().prefault(false),
    'BOOL',
    'flag',
    'true, false',
    'omit instances with a warning from the Consul DNS zone',
  ),
  consul_recursors: withHelp(
    dnsServers().optional(),
    'ADDRS',
    'IP[:port],…',
    'IP addresses',
    'DNS servers that resolve CNAME targets of the Consul DNS zone; no other query is forwarded',
  ),
  consul_upstream: withHelp(
    upstreamUrl().optional(),
    'URL',
    'URL',
    'http:// or https://',
    'Consul agent to which requests for KV, sessions and other unsupported features are forwarded',
  ),
};
