// Sorted iteration over services and their instances, at the current or an older revision.
import { prefixOf, coversName } from '../../../shared/model/access/name-pattern.ts';
import type { NamePattern } from '../model/access-rule.ts';
import type { UndoOverlay, OverlayService } from './pinned-revision.ts';
import { type Catalog, findService, type InstanceEntry, type ServiceEntry } from './catalog.ts';
import type { ListPosition, ServicePosition } from './contract.ts';
import { type Cursor, cursorFrom, type SortedList } from './sorted-list.ts';
import type { InstanceRecord, Status } from '../instance/types.ts';
import { NODE_SERVICE } from '../../../shared/model/consul/stored-node.ts';
import { visibleNamespaces, canSee, visibleServices, type View } from '../model/view.ts';

/** A service's current state, its state at the older revision, or both. */
export interface ServiceAtRevision {
  readonly namespace: string;
  readonly name: string;
  /** The current state. Undefined if the service has no instances now. */
  readonly entry: ServiceEntry | undefined;
  /** What differed at the older revision. Undefined if the service has not changed since. */
  readonly past: OverlayService | undefined;
}

interface Named {
  readonly name: string;
}

/** The services to iterate over. */
export interface Scope {
  /** '*' means all namespaces. */
  readonly namespace: string;
  /** Sorted, distinct; empty: every service. */
  readonly services: readonly string[];
  /** The client's visible scope; absent means everything. */
  readonly view?: View | undefined;
}

/** Sorts after every instance id, because ids are ASCII. */
export const AFTER_ALL_IDS = '\uffff';

/** The order of lists. Names and ids are ASCII, so `<` gives byte order. */
export function compareListed(one: ListPosition, other: ListPosition): number {
  for (const part of ['namespace', 'serviceName', 'instanceId'] as const)
    if (one[part] !== other[part]) return one[part] < other[part] ? -1 : 1;
  return 0;
}

/**
 * Yields the services in scope, sorted by (namespace, name), starting at `from`. Some may have been
 * empty at the older revision.
 */
export function* serviceViews(
  catalog: Catalog,
  scope: Scope,
  from: ServicePosition | undefined,
  overlay: UndoOverlay | undefined,
): Generator<ServiceAtRevision> {
  for (const namespace of namespacesInScope(catalog, scope, from, overlay)) {
    const fromName = from?.namespace === namespace ? from.serviceName : undefined;
    for (const name of servicesInScope(catalog, namespace, scope, fromName, overlay)) {
      const entry = findService(catalog, namespace, name);
      yield {
        namespace,
        name,
        entry,
        past: overlay?.namespaces.get(namespace)?.services.get(name),
      };
    }
  }
}

export function namespacesInScope(
  catalog: Catalog,
  scope: Scope,
  from: ServicePosition | undefined,
  overlay: UndoOverlay | undefined,
): Iterable<string> {
  const first = from?.namespace;
  const { view } = scope;
  if (scope.namespace === '*') {
    const all = (at: string | undefined): Iterable<string> =>
      sortedUnion(catalog.sortedNamespaces, overlay?.sortedNamespaces, at);
    return view === undefined ? all(first) : matchingNames(visibleNamespaces(view), first, all);
  }
  return first === undefined || scope.namespace >= first ? [scope.namespace] : [];
}

function servicesInScope(
  catalog: Catalog,
  namespace: string,
  scope: Scope,
  from: string | undefined,
  overlay: UndoOverlay | undefined,
): Iterable<string> {
  const { services, view } = scope;
  if (services.length > 0) {
    if (from === undefined && view === undefined) return services;
    return services.filter((name) => name >= (from ?? '') && canSee(view, namespace, name));
  }
  const present = catalog.namespaces.get(namespace)?.sortedServices;
  const all = (at: string | undefined): Iterable<string> =>
    sortedUnion(present, overlay?.namespaces.get(namespace)?.sortedServices, at);
  return view === undefined
    ? all(from)
    : matchingNames(
        visibleServices(view, namespace),
        from,
        all,
        (name) => name === NODE_SERVICE && !canSee(view, namespace, name),
      );
}

/**
 * Yields the names that match the patterns, by seeking to each prefix. Hidden names in between are
 * never iterated over, so their number cannot leak through timing.
 */
function* matchingNames(
  patterns: readonly NamePattern[],
  from: string | undefined,
  namesFrom: (at: string) => Iterable<string>,
  isExcluded?: (name: string) => boolean,
): Generator<string> {
  for (const pattern of patterns) {
    const prefix = prefixOf(pattern);
    for (const name of namesFrom(from !== undefined && from > prefix ? from : prefix)) {
      if (!coversName(pattern, name)) break;
      if (isExcluded?.(name) !== true) yield name;
    }
  }
}

/** Yields the sorted union of the names in both lists, starting at `from`. */
function* sortedUnion<T extends Named, U extends Named>(
  left: SortedList<T> | undefined,
  right: SortedList<U> | undefined,
  from: string | undefined,
): Generator<string> {
  const nextLeft = left && cursorFrom(left, from, false);
  const nextRight = right && cursorFrom(right, from, false);
  let leftName = nextLeft?.()?.name;
  let rightName = nextRight?.()?.name;
  for (;;) {
    const name =
      leftName === undefined || (rightName !== undefined && rightName < leftName)
        ? rightName
        : leftName;
    if (name === undefined) return;
    if (leftName === name) leftName = nextLeft?.()?.name;
    if (rightName === name) rightName = nextRight?.()?.name;
    yield name;
  }
}

/** The service's instances with one of the statuses, sorted by id, after `afterId`. */
export function recordCursor(
  service: ServiceAtRevision,
  statuses: readonly Status[],
  afterId: string | undefined,
  overlay: UndoOverlay | undefined,
): Cursor<InstanceRecord> {
  const sources: Cursor<InstanceRecord>[] = [];
  for (const status of statuses) {
    const list = service.entry?.byStatus.get(status);
    if (list === undefined || list.size === 0) continue;
    const cursor = cursorFrom(list, afterId, true);
    sources.push(
      service.past === undefined ? currentRecords(cursor) : unchangedRecords(cursor, overlay),
    );
  }
  if (service.past !== undefined) sources.push(oldRecords(service.past, statuses, afterId));
  const [only] = sources;
  return sources.length === 1 && only !== undefined ? only : mergedById(sources);
}

function currentRecords(cursor: Cursor<InstanceEntry>): Cursor<InstanceRecord> {
  return () => cursor()?.record;
}

function unchangedRecords(
  cursor: Cursor<InstanceEntry>,
  overlay: UndoOverlay | undefined,
): Cursor<InstanceRecord> {
  return () => {
    let record = cursor()?.record;
    while (record !== undefined && overlay?.changeOf(record) !== undefined)
      record = cursor()?.record;
    return record;
  };
}

function oldRecords(
  past: OverlayService,
  statuses: readonly Status[],
  afterId: string | undefined,
): Cursor<InstanceRecord> {
  const cursor = cursorFrom(past.records, afterId, true);
  return () => {
    let record = cursor();
    while (record !== undefined && !statuses.includes(record.status)) record = cursor();
    return record;
  };
}

/** Merges sources that are each sorted by id and have no id in common. */
function mergedById(sources: readonly Cursor<InstanceRecord>[]): Cursor<InstanceRecord> {
  const heads = sources.map((source) => source());
  return () => {
    let first = -1;
    let lowest: InstanceRecord | undefined;
    for (const [position, head] of heads.entries()) {
      if (head === undefined) continue;
      if (lowest === undefined || head.instanceId < lowest.instanceId) {
        lowest = head;
        first = position;
      }
    }
    if (lowest !== undefined) heads[first] = sources[first]?.();
    return lowest;
  };
}

/** Yields the instances of an agent in id order, optionally only those after `afterId`. */
export function* instancesOfAgent(
  catalog: Catalog,
  namespace: string,
  agent: string,
  afterId?: string,
): Generator<InstanceRecord> {
  const list = catalog.namespaces.get(namespace)?.agents.get(agent);
  if (list === undefined) return;
  const next = cursorFrom(list, afterId, true);
  for (let entry = next(); entry !== undefined; entry = next()) yield entry.record;
}
