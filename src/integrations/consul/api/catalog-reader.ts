// Builds the responses of the Catalog and Health routes at a pinned revision. A response is cached
// until its services change, and concurrent identical queries share one build.
import type { HealthEntry } from '../format/entry-types.ts';
import { defined } from '../../../shared/lib/assert.ts';
import type { Revision } from '../../../shared/lib/ids.ts';
import { singleStep, type Steps } from '../../../shared/scheduling/time-slicing.ts';
import { NODE_SERVICE } from '../../../shared/model/consul/stored-node.ts';
import type { Member } from '../../../core/ports/peer-protocol.ts';
import type { ServiceScope } from '../../../core/ports/watch-hub.ts';
import {
  canSee,
  canSeeAnyIn,
  type Change,
  type InstanceRecord,
  selectAll,
  type View,
} from '../../../core/registry/index.ts';
import { ListCache } from '../../../api/handlers/list-cache.ts';
import { parseNamespace } from '../../../shared/model/values/text.ts';
import { type CachedEntry, EntryCache, visibleEntry } from './entry-cache.ts';
import { indexOf } from './entry-index.ts';
import { joinedBytes } from './joined-entry.ts';
import type { JsonBody } from './json-body.ts';
import { MEMBER_SERVICE, memberEntry } from './members.ts';
import { viewKey } from './read-barrier.ts';
import type { ConsulContext } from './route.ts';
import { type Requester, Requesters, runQuery } from '../../../api/handlers/run-query.ts';

/** A query, independent of its client. */
export interface CatalogQuery {
  /** Equal for queries with the same result. */
  readonly key: string;
  readonly namespace: string;
  /** The label of the only service that the result depends on; undefined for all services. */
  readonly service: string | undefined;
  /** Set if only the instances with this term in the EntryIndex can be in the result. */
  readonly term?: string | undefined;
  /** Whether the result also covers stored nodes, which need not have a service. */
  readonly listsNodes?: boolean;
  /** Set if the result depends only on what is registered, and not on its health. */
  readonly ignoresHealth?: boolean;
  /** The node to list first, in lower case. Queries that differ only in it share their result. */
  readonly near?: string;
  build(source: CatalogSource): Steps<JsonBody>;
}

/** The part of the registry that a query covers and its client may see, at one revision. */
export interface CatalogSource {
  readonly entryOf: ReturnType<EntryCache['entriesFor']>;
  /** Visits the instances and the members. */
  forEach(visit: (item: CachedEntry) => Steps<void>): Steps<void>;
  /** One entry of each service, with the tags of all its instances. */
  services(): Steps<readonly { readonly entry: HealthEntry; readonly tags: readonly string[] }[]>;
}

export interface CatalogResult {
  readonly body: JsonBody;
  /** The revision of the last change in the query's scope, or `revision` if that is not known. */
  readonly changedAt: Revision;
  /** The result reflects this revision. */
  readonly revision: Revision;
}

interface Build {
  readonly revision: Revision;
  readonly result: Promise<CatalogResult>;
  readonly requesters: Requesters;
}

const NO_LIMIT = { count: Number.POSITIVE_INFINITY, bytes: Number.POSITIVE_INFINITY };
const FIRST = { count: 1, bytes: Number.POSITIVE_INFINITY };
/** The record bytes that one step presents. A small record counts as `MIN_RECORD_BYTES`. */
const STEP_BYTES = 16 * 1024;
const MIN_RECORD_BYTES = 512;
const MAX_CACHED_RECORDS = 5000;
const STEP_COST = 128;
const MAX_NAMESPACES = 10_000;

const changesRegistration = ({ before, after }: Change): boolean =>
  before?.generation !== after?.generation;

/** Whether a change in the query's scope can alter its result. */
export const affects = (query: CatalogQuery, change: Change): boolean =>
  !query.ignoresHealth || changesRegistration(change);

export const scopeOf = ({ namespace, service }: CatalogQuery, view?: View): ServiceScope => ({
  namespace,
  services: service === undefined ? [] : [service],
  view,
});

export class CatalogReader {
  readonly entries: EntryCache;
  readonly #context: ConsulContext;
  readonly #defaultNamespace: string;
  readonly #cache: ListCache<JsonBody & { readonly items: { readonly length: number } }>;
  readonly #building = new Map<string, Build>();
  readonly #registeredAt = new Map<string, Revision>();
  #trackedSince: Revision;

  constructor(context: ConsulContext) {
    const { node, limits, settings } = context;
    this.#context = context;
    this.#defaultNamespace = parseNamespace('ns', '', limits.labelBytes);
    this.#cache = new ListCache(node.watches, limits.listCacheBytes);
    this.entries = new EntryCache(node.registry, settings, limits.listCacheBytes);
    node.watches.subscribe(
      { namespace: '*', services: [] },
      {
        changed: (record, change) => {
          this.entries.delete(record);
          if (!changesRegistration(change)) return;
          if (this.#registeredAt.size >= MAX_NAMESPACES) this.#forgetRegistrations();
          this.#registeredAt.set(record.namespace, node.registry.revision);
        },
        reset: () => this.#forgetRegistrations(),
      },
    );
    this.#trackedSince = node.registry.revision;
  }

  #forgetRegistrations(): void {
    this.#registeredAt.clear();
    this.#trackedSince = this.#context.node.registry.revision;
  }

  /** No instance of the namespace was registered or removed after this revision. */
  registrationRevision(namespace: string): Revision {
    return this.#registeredAt.get(namespace) ?? this.#trackedSince;
  }

  /** Undefined for a query across services, and for a service that is absent or hidden. */
  serviceRevision({ namespace, service }: CatalogQuery, view?: View): Revision | undefined {
    if (service === undefined || !canSee(view, namespace, service)) return undefined;
    return this.#context.node.registry.revisionOf(namespace, service);
  }

  /** Returns a result that includes every change applied so far. */
  read(
    query: CatalogQuery,
    view: View | undefined,
    requester: Requester,
  ): CatalogResult | Promise<CatalogResult> {
    const { node } = this.#context;
    const { revision } = node.registry;
    const changedAt = query.ignoresHealth
      ? this.registrationRevision(query.namespace)
      : (this.serviceRevision(query, view) ?? revision);
    const members = this.#members(query, view);
    // Membership changes do not advance the revision.
    const membership = members.map(({ nodeId, peerAddress }) => `${nodeId}=${peerAddress}`).join();
    const key = `${viewKey(view)}\n${membership}\n${query.key}`;
    const cached = this.#cache.get(key, revision);
    if (cached !== undefined) return { body: cached, changedAt, revision };
    const running = this.#building.get(key);
    if (
      running !== undefined &&
      running.revision >= changedAt &&
      running.requesters.join(requester)
    ) {
      return running.result.then(({ body }) => ({ body, changedAt, revision }));
    }
    const finish = this.#cache.beginBuild(key, revision, scopeOf(query, view));
    const end = (body?: JsonBody): void => {
      finish(body && { ...body, items: { length: body.sizeBytes } });
      if (this.#building.get(key)?.result === result) this.#building.delete(key);
    };
    const source = this.#source(scopeOf(query, view), members, query);
    const requesters = new Requesters(requester);
    const steps = query.build(source);
    const result: Promise<CatalogResult> = runQuery(this.#context, requesters, steps).then(
      (body) => {
        end(body);
        return { body, changedAt, revision };
      },
      (error: unknown) => {
        end();
        throw error;
      },
    );
    this.#building.set(key, { revision, result, requesters });
    return result;
  }

  #members({ namespace, service = MEMBER_SERVICE }: CatalogQuery, view?: View): readonly Member[] {
    const isCovered = service === MEMBER_SERVICE && namespace === this.#defaultNamespace;
    return isCovered && canSee(view, namespace, service) ? this.#context.node.status().members : [];
  }

  #source(
    scope: ServiceScope,
    members: readonly Member[],
    { term, listsNodes }: CatalogQuery,
  ): CatalogSource {
    const { node, settings } = this.#context;
    const { entries } = this;
    const pinned = defined(
      node.watches.pin(node.registry.revision, scope),
      'the current revision must be pinnable',
    );
    const queries = node.registry.at(pinned);
    const isIndexed = term !== undefined && canSeeAnyIn(scope.view, scope.namespace);
    const lookUp = () =>
      isIndexed ? indexOf(node, scope.namespace).find(term, pinned, scope.view) : undefined;
    const selector = { ...selectAll(scope.namespace), ...scope };
    const memberEntries = members.map((member) => memberEntry(member, settings.datacenter));
    return {
      entryOf: entries.entriesFor(scope.view),
      *forEach(visit) {
        for (const entry of memberEntries) yield* visit({ source: entry, entry, json: undefined });
        const search = lookUp();
        const records =
          (search && (yield* search)) ??
          (yield* queries.list(selector, undefined, NO_LIMIT)).records;
        // A long list would only evict the other entries, and slow down garbage collection.
        const isCached = records.length <= MAX_CACHED_RECORDS;
        const present = (record: InstanceRecord): Steps<void> =>
          visit(
            visibleEntry(isCached ? entries.get(record) : entries.uncached(record), scope.view),
          );
        const nodes: InstanceRecord[] = [];
        yield* forEachRecord(records, (record) =>
          record.serviceName === NODE_SERVICE
            ? singleStep(() => void nodes.push(record))
            : present(record),
        );
        // Last, because the serfHealth of a mirror's copy is more accurate than the implied one.
        if (listsNodes) yield* forEachRecord(nodes, present);
      },
      *services() {
        const { namespace, view } = scope;
        const { services } = yield* queries.services(namespace, undefined, NO_LIMIT.count, view);
        const found = memberEntries
          .slice(0, 1)
          .map((entry) => ({ entry, tags: entry.Service.Tags }));
        for (const { serviceName, tags } of services) {
          if (serviceName === NODE_SERVICE) continue;
          const one = { ...selector, services: [serviceName] };
          const [record] = (yield* queries.list(one, undefined, FIRST)).records;
          if (record !== undefined) found.push({ entry: entries.get(record).entry, tags });
          yield 4;
        }
        return found;
      },
    };
  }
}

/** Visits the records in steps of similar cost. */
export function* forEachRecord(
  records: Iterable<InstanceRecord>,
  visit: (record: InstanceRecord) => Steps<void>,
): Steps<void> {
  let bytes = 0;
  for (const record of records) {
    yield* visit(record);
    bytes += Math.max(MIN_RECORD_BYTES, joinedBytes(record));
    if (bytes < STEP_BYTES) continue;
    bytes = 0;
    yield STEP_COST;
  }
}
