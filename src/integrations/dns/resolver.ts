// Resolves a QNAME and QTYPE to records, NODATA or NXDOMAIN. Results are cached per name until the
// service changes.
import { canSee, canSeeAllIn, canSeeAnyIn, type View } from '../../core/registry/index.ts';
import type { ClientScope } from './client-access.ts';
import { wireAddress } from './endpoint.ts';
import {
  addressRecords,
  type Answer,
  ANY_RECORDS,
  nameRecord,
  NO_RECORDS,
  srvRecords,
} from './records.ts';
import type { Reply } from './reply.ts';
import type { CacheEntry, ServiceCache } from './service-cache.ts';
import type { Lookup } from './thread-messages.ts';
import { RCODE, HEADER_BYTES, RR_TYPE } from './wire.ts';
import { reverseZoneBytes, type ParsedName, VIRTUAL_LABEL, type Zone } from './zone.ts';

/** A cache miss: the query has to wait until the node's main thread has served `lookup`. */
export interface Pending {
  readonly lookup: Lookup;
  /** The CNAME targets that were already chosen. The next attempt continues from the last. */
  readonly aliases?: readonly string[];
}

/**
 * `refused`: the name is outside the zone. `denied`: the client's grant does not cover it, which
 * gets SERVFAIL. After NXDOMAIN a load balancer drops its instances, and after REFUSED glibc skips
 * the rest of its search list.
 */
export type Outcome = Reply | Pending | 'refused' | 'denied' | 'failed';

export interface Query {
  /** In wire format and lower case. */
  readonly name: string;
  readonly type: number;
  /** The local address that received the query; '' if unknown. */
  readonly localAddress: string;
  /** The client's address. Without it, the lookup is not recorded. */
  readonly address?: string;
}

type ReverseName = Extract<ParsedName, { readonly kind: 'address' }>;
type ServiceName = Extract<ParsedName, { readonly namespace: string }>;

interface CachedName {
  readonly qname: ServiceName;
  readonly lookup: Lookup;
  readonly byType: Map<number, Reply>;
}

const MAX_CACHED_NAMES = 50_000;
/** QTYPE and QCLASS, which follow QNAME in the question section. */
const TYPE_AND_CLASS_BYTES = 4;
const CACHED_TYPES: ReadonlySet<number> = new Set([RR_TYPE.a, RR_TYPE.aaaa, RR_TYPE.srv]);

export const NODATA: Reply = { code: RCODE.noError, answer: NO_RECORDS, soa: 'authority' };
export const NXDOMAIN: Reply = { code: RCODE.nameError, answer: NO_RECORDS, soa: 'authority' };
export const SOA: Reply = { code: RCODE.noError, answer: NO_RECORDS, soa: 'answer' };

export class Resolver {
  readonly #zone: Zone;
  readonly #services: ServiceCache;
  readonly #names = new Map<string, CachedName>();

  constructor(zone: Zone, services: ServiceCache) {
    this.#zone = zone;
    this.#services = services;
    services.onInvalidated = (name) => void this.#names.delete(name);
  }

  find(query: Query, nowMs: number, scope: ClientScope): Outcome {
    if (scope === 'denied') return 'refused';
    const { name, type } = query;
    // A client with a restricted scope bypasses the cache of parsed names. Otherwise the response
    // time would reveal whether other clients have queried the name.
    const qname = (scope ? undefined : this.#names.get(name))?.qname ?? this.#zone.parseName(name);
    switch (qname.kind) {
      case 'outside':
        return 'refused';
      case 'unknown':
        return NXDOMAIN;
      case 'subzone':
        return NODATA;
      case 'zone':
        return this.#apexReply(query);
      case 'server':
        return toReply(type, addressRecords(type, [{ address: localAddressOf(query) }]));
      case 'address':
        return this.#reverseReply(qname, query, nowMs, scope);
      case 'parent':
      case 'service':
      case 'port':
      case 'instance':
        return (
          (scope && hiddenReply(qname, scope)) ?? this.#serviceReply(qname, query, nowMs, scope)
        );
    }
  }

  #apexReply(query: Query): Reply {
    const { type } = query;
    if (type === RR_TYPE.soa || type === RR_TYPE.any) return SOA;
    if (type !== RR_TYPE.ns) return NODATA;
    return toReply(type, nameRecord(type, this.#zone.serverName, localAddressOf(query)));
  }

  #serviceReply(
    qname: ServiceName,
    { name, type, address }: Query,
    nowMs: number,
    view: View | undefined,
  ): Reply | 'failed' | Pending {
    const cached = this.#names.get(name) ?? newCachedName(qname);
    const entry = this.#services.find(cached.lookup.key, nowMs);
    if (entry === undefined) return { lookup: cached.lookup };
    this.#services.queried.add(address, cached.lookup, entry.exists);
    if (view && entry.endpoints.size === 0 && hasHiddenChildren(qname, view)) return NODATA;
    if (entry.isUnknown === true) return 'failed';
    const start = answerOffset(name);
    const reply = cached.byType.get(type) ?? toReply(type, answerOf(qname, entry, type, start));
    if (reply !== NXDOMAIN && CACHED_TYPES.has(type)) {
      if (cached.byType.size === 0) this.#cache(name, cached, entry);
      cached.byType.set(type, reply);
      if (reply !== NODATA) entry.lastServedMs = nowMs;
    }
    return reply;
  }

  #cache(name: string, cached: CachedName, entry: CacheEntry): void {
    if (this.#names.size >= MAX_CACHED_NAMES) this.#names.clear();
    this.#names.set(name, cached);
    (entry.names ??= new Set()).add(name);
  }

  #reverseReply(
    { octets, isExact }: ReverseName,
    query: Query,
    nowMs: number,
    view: View | undefined,
  ): Outcome {
    const lookup = { kind: 'address', key: `address ${octets.join('.')}`, octets } as const;
    const entry = this.#services.find(lookup.key, nowMs);
    if (entry === undefined) return { lookup };
    const { exists, virtual, endpoints, zoneOctets = 0 } = entry;
    const zoneBytes = reverseZoneBytes(octets.slice(0, zoneOctets));
    const isVisible = virtual !== undefined && canSee(view, virtual.namespace, virtual.serviceName);
    if (!exists && !isVisible) return 'refused';
    if (view && !isVisible && isExact && octets.length === 4) return 'denied';
    const target = isVisible ? endpoints.healthy[0]?.target : undefined;
    const { type } = query;
    let reply = NXDOMAIN;
    if (isExact && target !== undefined) {
      reply = toReply(type, type === RR_TYPE.ptr ? nameRecord(type, target) : NO_RECORDS);
    } else if (isExact && octets.length < 4) {
      reply = octets.length === zoneOctets ? this.#apexReply(query) : NODATA;
    }
    return { ...reply, zoneBytes };
  }
}

/** The offset of the answer section in the response to a query for this name. */
const answerOffset = (name: string): number => HEADER_BYTES + name.length + TYPE_AND_CLASS_BYTES;

export const localAddressOf = ({ localAddress }: Query): string => wireAddress(localAddress);

/**
 * The reply for a name outside the client's visible scope, or undefined if the name is visible. It
 * ignores the registry's content, so that it reveals nothing.
 */
function hiddenReply(qname: ServiceName, view: View): Reply | 'denied' | undefined {
  const { namespace, service } = qname;
  // NXDOMAIN for a namespace would deny the services below it (RFC 8020).
  if (service === undefined) return canSeeAllIn(view, namespace) ? undefined : NODATA;
  if (canSee(view, namespace, service)) return undefined;
  return hasHiddenChildren(qname, view) ? NODATA : 'denied';
}

/**
 * Whether the name is a namespace (or its `virtual` subdomain) in which the client may see only
 * some services. Such a name is always reported as existing: NXDOMAIN would deny the visible names
 * below it (RFC 8020), or reveal hidden ones.
 */
function hasHiddenChildren(qname: ServiceName, view: View): boolean {
  const { namespace, service } = qname;
  const isVirtualLabel = qname.kind === 'service' && !qname.isVirtual && service === VIRTUAL_LABEL;
  if (service !== undefined && !isVirtualLabel) return false;
  return canSeeAnyIn(view, namespace) && !canSeeAllIn(view, namespace);
}

function newCachedName(qname: ServiceName): CachedName {
  return { qname, lookup: lookupOf(qname), byType: new Map() };
}

/** Spaces can separate the parts of a key, because `Zone.parseName` rejects labels with spaces. */
function lookupOf(qname: ServiceName): Lookup {
  const { namespace, service } = qname;
  if (service === undefined) return { kind: 'namespace', key: `namespace ${namespace}`, namespace };
  const kind = 'isVirtual' in qname && qname.isVirtual ? 'virtual' : 'service';
  return { kind, key: `${kind} ${namespace} ${service}`, namespace, service };
}

/** Returns NXDOMAIN if `answer` is undefined. */
function toReply(type: number, answer: Answer | undefined): Reply {
  if (answer === undefined) return NXDOMAIN;
  if (type === RR_TYPE.any) return { code: RCODE.noError, answer: ANY_RECORDS, soa: 'none' };
  return answer.records.ends.length === 0 ? NODATA : { code: RCODE.noError, answer, soa: 'none' };
}

/** Returns undefined if the name does not exist. `start` is the offset of the answer section. */
function answerOf(
  qname: ServiceName,
  { exists, endpoints }: CacheEntry,
  type: number,
  start: number,
): Answer | undefined {
  if (!exists) return undefined;
  const isAddressType = type === RR_TYPE.a || type === RR_TYPE.aaaa;
  switch (qname.kind) {
    case 'parent':
      // The parent of a service's instance names exists only while the service has instances.
      return qname.service === undefined || endpoints.size > 0 ? NO_RECORDS : undefined;
    case 'service':
      if (type === RR_TYPE.srv) return srvRecords(start, endpoints.healthy, undefined);
      return isAddressType ? addressRecords(type, endpoints.healthy) : NO_RECORDS;
    case 'port': {
      const { port } = qname;
      if (port === undefined ? endpoints.size === 0 : !endpoints.hasPort(port)) return undefined;
      return type === RR_TYPE.srv ? srvRecords(start, endpoints.healthy, port) : NO_RECORDS;
    }
    case 'instance': {
      const endpoint = endpoints.withLabel(qname.label);
      if (endpoint === undefined || endpoint.address === '') return undefined;
      return isAddressType && endpoint.healthy ? addressRecords(type, [endpoint]) : NO_RECORDS;
    }
  }
}
