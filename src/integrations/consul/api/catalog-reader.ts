// Builds the responses of the Catalog and Health routes at a pinned revision. A response is cached
// until its services change, and concurrent identical queries share one build.
import { defined } from '../../../shared/lib/assert.ts';
import type { Revision } from '../../../shared/lib/ids.ts';
import { singleStep, type Steps } from '../../../shared/scheduling/time-slicing.ts';
import { identityOf } from '../../../shared/model/consul/details.ts';
import { NODE_SERVICE } from '../../../shared/model/consul/stored-node.ts';
import type { Member } from '../../../core/ports/peer-protocol.ts';
import type { ServiceScope } from '../../../core/ports/watch-hub.ts';
import {
  canSee,
  canSeeAllIn,
  canSeeAnyIn,
  type Change,
  decodeOrigin,
  type InstanceRecord,
  selectAll,
  type View,
} from '../../../core/registry/index.ts';
import { ListCache } from '../../../api/handlers/list-cache.ts';
import { parseNamespace } from '../../../shared/model/values/text.ts';
import { EntryCache, type EntrySource, type Presenter } from './entry-cache.ts';
import { indexOf, metaTerm } from './entry-index.ts';
import { joinedBytes, nodeCheckOf } from './joined-entry.ts';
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
  /** For a query across services: a `key:value` pair that the node of every result has. */
  readonly nodeMeta?: string | undefined;
  /** Set if the result depends only on the nodes, so that one instance can stand for each. */
  readonly isNodeList?: boolean;
  /** Pairs that every instance in the result has. */
  readonly metadata?: ReadonlyMap<string, string>;
  /** Tests an undecoded record. False only if it cannot be in the result. */
  readonly mayMatch?: ((record: InstanceRecord) => boolean) | undefined;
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
  /** For encoders that outlive the build. It adds nothing to the cache. */
  readonly uncached: Presenter;
  /** Visits the instances and the members. */
  forEach(visit: (source: EntrySource, presenter: Presenter) => Steps<void>): Steps<void>;
  /** Each service's name as its first instance spells it, and the tags of all its instances. */
  services(): Steps<readonly { readonly name: string; readonly tags: readonly string[] }[]>;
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
const STEP_COST = 128;
/** `mayMatch` is this much cheaper than presenting a record. */
const TESTS_PER_RECORD = 16;
const MAX_NAMESPACES = 10_000;

const changesRegistration = ({ before, after }: Change): boolean =>
  before?.generation !== after?.generation;

/** Whether a change in the query's scope can alter its result. */
export const affects = (query: CatalogQuery, change: Change): boolean =>
  !query.ignoresHealth || changesRegistration(change);

/** An instance follows a change of its stored node in a change of its own. */
const changesNode = (change: Change): boolean =>
  changesRegistration(change) ||
  nodeCheckOf(change.before)?.result?.output !== nodeCheckOf(change.after)?.result?.output;

/** The changes that outdate a cached result. Undefined means all. */
function outdatingTest(query: CatalogQuery): ((change: Change) => boolean) | undefined {
  if (query.isNodeList) return changesNode;
  return query.ignoresHealth ? changesRegistration : undefined;
}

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
    const isOutdatedBy = outdatingTest(query);
    const finish = this.#cache.beginBuild(key, revision, scopeOf(query, view), isOutdatedBy);
    const end = (body?: JsonBody): void => {
      // The cache counts items twice, but nothing holds a copy of a body.
      finish(body && { ...body, items: { length: body.retainedBytes / 2 } });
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
    { term, nodeMeta, isNodeList, listsNodes, metadata, mayMatch }: CatalogQuery,
  ): CatalogSource {
    const { node, settings } = this.#context;
    const { entries } = this;
    const pinned = defined(
      node.watches.pin(node.registry.revision, scope),
      'the current revision must be pinnable',
    );
    const queries = node.registry.at(pinned);
    const lookUp = (): Steps<InstanceRecord[] | undefined> | undefined => {
      const { namespace, view } = scope;
      const index = () => indexOf(node, namespace);
      if (term !== undefined && canSeeAnyIn(view, namespace))
        return index().find(term, pinned, view);
      // The duration of these searches would reveal the number of hidden instances.
      if (!canSeeAllIn(view, namespace)) return undefined;
      if (isNodeList) return index().onePerNode(pinned);
      return nodeMeta === undefined ? undefined : index().find(metaTerm(nodeMeta), pinned);
    };
    const selector = { ...selectAll(scope.namespace), ...scope, ...(metadata && { metadata }) };
    const memberEntries = members.map((member) => memberEntry(member, settings.datacenter));
    return {
      uncached: entries.presenter(scope.view, Infinity),
      *forEach(visit) {
        const search = lookUp();
        const candidates =
          (search && (yield* search)) ??
          (yield* queries.list(selector, undefined, NO_LIMIT)).records;
        const records = mayMatch ? yield* filterRecords(candidates, mayMatch) : candidates;
        const presenter = entries.presenter(scope.view, records.length);
        const present = (source: EntrySource): Steps<void> => visit(source, presenter);
        for (const entry of memberEntries) yield* present(entry);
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
          .map(({ Service: service }) => ({ name: service.Service, tags: service.Tags }));
        for (const { serviceName, tags } of services) {
          if (serviceName === NODE_SERVICE) continue;
          const one = { ...selector, services: [serviceName] };
          const [record] = (yield* queries.list(one, undefined, FIRST)).records;
          if (record !== undefined) found.push({ name: consulNameOf(record), tags });
          yield 4;
        }
        return found;
      },
    };
  }
}

const consulNameOf = ({ serviceName, instanceId, encoded }: InstanceRecord): string =>
  identityOf({ serviceName, instanceId, origin: decodeOrigin(encoded) })?.name ?? serviceName;

function* filterRecords(
  records: readonly InstanceRecord[],
  test: (record: InstanceRecord) => boolean,
): Steps<InstanceRecord[]> {
  const matches: InstanceRecord[] = [];
  let bytes = 0;
  for (const record of records) {
    if (test(record)) matches.push(record);
    bytes += Math.max(MIN_RECORD_BYTES, record.encoded.length);
    if (bytes < TESTS_PER_RECORD * STEP_BYTES) continue;
    bytes = 0;
    yield STEP_COST;
  }
  return matches;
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
