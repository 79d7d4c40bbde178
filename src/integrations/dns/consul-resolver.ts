// Resolves queries in the `consul.` zone, which presents the default namespace as Consul would.
import { DEFAULT_NAMESPACE } from '../../shared/model/values/label.ts';
import { canSee, canSeeAllIn, canSeeAnyIn, type View } from '../../core/registry/index.ts';
import { MEMBER_SERVICE } from '../consul/api/members.ts';
import {
  type ConsulName,
  type ConsulZone,
  parseConsulName,
  reverseAddress,
} from './consul-names.ts';
import {
  CONSUL_TTL_SECONDS,
  consulSrvRecords,
  hostRecords,
  wireHostName,
} from './consul-records.ts';
import type { EndpointSet } from './endpoint-set.ts';
import { addressRecords, type Answer, nameRecord, NO_RECORDS, typeOf } from './records.ts';
import type { Reply } from './reply.ts';
import {
  localAddressOf,
  NODATA,
  NXDOMAIN,
  type Outcome,
  type Pending,
  type Query,
  SOA,
} from './resolver.ts';
import type { CacheEntry, ServiceCache } from './service-cache.ts';
import { type Lookup, reverseKey } from './thread-messages.ts';
import { RCODE, RR_TYPE } from './wire.ts';
import { labelsOf, Zone } from './zone.ts';

type ServiceName = Extract<ConsulName, { readonly kind: 'service' }>;

/** The replies built from one version of a service. */
interface CachedReplies {
  readonly updateId: number | undefined;
  readonly replies: Map<string, Reply>;
}

const MAX_REPLIES_PER_SERVICE = 64;

export class ConsulResolver {
  readonly zone: Zone;
  readonly #names: ConsulZone;
  readonly #services: ServiceCache;
  /** By service rather than by name, because one service has any number of spellings. */
  readonly #cached = new WeakMap<CacheEntry, CachedReplies>();

  constructor(domain: string, datacenter: string, services: ServiceCache) {
    this.zone = new Zone(domain);
    this.#names = { datacenter, domain: domain.split('.') };
    this.#services = services;
  }

  find(query: Query, nowMs: number, view?: View): Outcome {
    const { type } = query;
    const qname = parseConsulName(query.name, this.#names);
    switch (qname.kind) {
      case 'outside':
        return 'refused';
      case 'otherDatacenter':
        return 'failed';
      case 'unknown':
        return NXDOMAIN;
      case 'parent':
        return NODATA;
      case 'zone':
        if (type === RR_TYPE.soa || type === RR_TYPE.any) return SOA;
        if (type !== RR_TYPE.ns) return NODATA;
        return toReply(
          nameRecord(type, this.zone.serverName, localAddressOf(query), CONSUL_TTL_SECONDS),
        );
      case 'server':
        return addressReply(type, localAddressOf(query));
      case 'address':
        return addressReply(type, qname.address);
      case 'node': {
        if (!canSeeAnyIn(view, DEFAULT_NAMESPACE)) return 'denied';
        const reply = this.#nodeReply(nodeLookup(qname.node, view), type, nowMs);
        return reply === NXDOMAIN && !canSeeAllIn(view, DEFAULT_NAMESPACE) ? 'denied' : reply;
      }
      case 'service':
        if (!canSee(view, DEFAULT_NAMESPACE, qname.service)) return 'denied';
        return this.#serviceReply(qname, query, nowMs);
    }
  }

  /** The name of the node at an address. Any other query is refused, as outside of the zone. */
  findReverse({ name, type }: Query, nowMs: number, view?: View): Reply | 'refused' | Pending {
    const address = type === RR_TYPE.ptr ? reverseAddress(name) : undefined;
    if (address === undefined || !canSeeAnyIn(view, DEFAULT_NAMESPACE)) return 'refused';
    const lookup = nodeLookup(reverseKey(address), view);
    const entry = this.#services.find(lookup.key, nowMs);
    if (entry === undefined) return { lookup };
    const [node] = entry.endpoints.healthy;
    const { datacenter, domain } = this.#names;
    const target = node && wireHostName([node.id, 'node', datacenter, ...domain].join('.'));
    return target ? toReply(nameRecord(type, target, '', CONSUL_TTL_SECONDS)) : 'refused';
  }

  /** The addresses that the recursors have for a name. */
  findExternal({ name, type }: Query, nowMs: number): Reply | Pending {
    const host = labelsOf(name).join('.');
    const family = type === RR_TYPE.aaaa ? 6 : 4;
    const key = `external ${family} ${host}`;
    return this.#nodeReply({ kind: 'external', key, host, family }, type, nowMs);
  }

  #nodeReply(lookup: Lookup, type: number, nowMs: number): Reply | Pending {
    const entry = this.#services.find(lookup.key, nowMs);
    if (entry === undefined) return { lookup };
    return entry.exists ? toReply(hostRecords(type, entry.endpoints.healthy)) : NXDOMAIN;
  }

  #serviceReply(
    { service, tag }: ServiceName,
    query: Query,
    nowMs: number,
  ): Reply | 'failed' | Pending {
    const lookup = serviceLookup(service);
    const entry = this.#services.find(lookup.key, nowMs);
    if (entry === undefined) return { lookup };
    this.#services.queried.add(query.address, lookup, entry.exists);
    if (entry.isUnknown === true) return 'failed';
    const { endpoints, updateId } = entry;
    const negative = negativeReply(endpoints, tag);
    if (negative !== undefined) return negative;
    let cached = this.#cached.get(entry);
    if (cached === undefined || cached.updateId !== updateId) {
      cached = { updateId, replies: new Map() };
      this.#cached.set(entry, cached);
    }
    const { type } = query;
    const key = `${type} ${tag ?? ''}`;
    const known = cached.replies.get(key);
    if (known !== undefined) return known;
    const { healthy } = endpoints;
    const matches = tag === undefined ? healthy : healthy.filter(({ tags }) => tags?.includes(tag));
    const reply = toReply(
      type === RR_TYPE.srv ? consulSrvRecords(matches, this.#names) : hostRecords(type, matches),
    );
    if (cached.replies.size >= MAX_REPLIES_PER_SERVICE) cached.replies.clear();
    cached.replies.set(key, reply);
    return reply;
  }
}

/** Returns undefined if a healthy instance matches. */
function negativeReply(endpoints: EndpointSet, tag: string | undefined): Reply | undefined {
  if (tag === undefined) return endpoints.healthy.length === 0 ? NXDOMAIN : undefined;
  if (endpoints.hasHealthyTag(tag)) return undefined;
  // With the tag `v1.2`, `2.web.service.consul` is an empty non-terminal (RFC 8020).
  const suffix = `.${tag}`;
  for (const other of endpoints.healthyTags()) if (other.endsWith(suffix)) return NODATA;
  return NXDOMAIN;
}

function serviceLookup(service: string): Lookup {
  const key = `consul-service ${DEFAULT_NAMESPACE} ${service}`;
  if (service === MEMBER_SERVICE) return { kind: 'members', key };
  return { kind: 'consulService', key, namespace: DEFAULT_NAMESPACE, service };
}

/** Clients with different visible scopes do not share results. */
function nodeLookup(node: string, view: View | undefined): Lookup {
  if (view === undefined || canSeeAllIn(view, DEFAULT_NAMESPACE)) {
    return { kind: 'node', key: `node ${node}`, node, view: undefined };
  }
  return { kind: 'node', key: `node ${node} ${JSON.stringify(view.scopes)}`, node, view };
}

function addressReply(type: number, address: string): Reply {
  const ownType = typeOf(address);
  const isMatch = type === ownType || type === RR_TYPE.any;
  return toReply(isMatch ? addressRecords(ownType, [{ address }], CONSUL_TTL_SECONDS) : NO_RECORDS);
}

const toReply = (answer: Answer): Reply =>
  answer.records.ends.length === 0 && answer.targets === undefined
    ? NODATA
    : { code: RCODE.noError, answer, soa: 'none' };
