// The state at an older revision, as an overlay on the present state. The overlay is built
// incrementally, so one revision can be read across loop iterations while writes continue.
import { addTags } from '../instance/tag-counts.ts';
import type { Revision } from '../../../shared/lib/ids.ts';
import { singleStep, type Steps } from '../../../shared/scheduling/time-slicing.ts';
import { canSee, type View } from '../model/view.ts';
import { insert, type SortedList, sortedList } from './sorted-list.ts';
import type { Change, RevisionChanges, InstanceRecord } from '../instance/types.ts';

/** A revision that a query keeps reading while the catalogue changes. */
export interface PinnedRevision {
  /**
   * Returns the overlay that undoes all changes since the pinned revision, or undefined if nothing
   * has changed. It is valid until the next yield. Throws a `behind` error if the revision is no
   * longer available.
   */
  undoOverlay(): Steps<UndoOverlay | undefined>;
}

/** The part of the catalogue that will be read at a pinned revision. */
export interface PinScope {
  /** '*' means all namespaces. */
  readonly namespace: string;
  /** Empty: every service. */
  readonly services: readonly string[];
  /** Absent: every instance. */
  readonly instanceId?: string | undefined;
  readonly view?: View | undefined;
}

type InstanceName = Pick<InstanceRecord, 'namespace' | 'instanceId'>;
type ServiceName = Pick<InstanceRecord, 'namespace' | 'serviceName'>;

/** A service that has changed since the pinned revision. */
export interface OverlayService {
  readonly name: string;
  /** The old records of the instances that have changed since the pinned revision. */
  readonly records: SortedList<InstanceRecord>;
  /** Add these to the current counts to get the counts at the pinned revision. */
  readonly delta: { total: number; healthy: number; readonly tags: Map<string, number> };
  /** The service's revision at the pinned revision; undefined if the changes did not record it. */
  readonly revision: Revision | undefined;
}

interface OverlayNamespace {
  readonly name: string;
  /** For each changed instance, its record at the revision and its latest one. */
  readonly instances: Map<string, { readonly before: Change['before']; after: Change['after'] }>;
  readonly services: Map<string, OverlayService>;
  readonly sortedServices: SortedList<OverlayService>;
}

const nameOf = ({ name }: { readonly name: string }): string => name;
const idOf = ({ instanceId }: InstanceRecord): string => instanceId;

export function isInScope(
  scope: PinScope,
  { namespace, serviceName, instanceId }: InstanceName & ServiceName,
): boolean {
  if (scope.namespace !== '*' && scope.namespace !== namespace) return false;
  if (scope.services.length > 0 && !scope.services.includes(serviceName)) return false;
  return (
    (scope.instanceId ?? instanceId) === instanceId && canSee(scope.view, namespace, serviceName)
  );
}

export class UndoOverlay {
  readonly namespaces = new Map<string, OverlayNamespace>();
  readonly sortedNamespaces = sortedList<OverlayNamespace>(nameOf);
  #size = 0;

  /** Number of instances that have changed since the revision. */
  get size(): number {
    return this.#size;
  }

  /** Returns undefined if the instance has not changed since the revision. */
  changeOf({ namespace, instanceId }: InstanceName): Pick<Change, 'before'> | undefined {
    return this.namespaces.get(namespace)?.instances.get(instanceId);
  }

  /**
   * Adds a change. Changes must be added in the order in which they were applied. Only the first
   * `before` of each instance is kept.
   */
  add(change: Omit<Change, 'reason' | 'actor'>): void {
    const { before, after } = change;
    const record = before ?? after;
    if (record === undefined) return;
    const namespace = this.#namespace(record.namespace);
    const oldService = before && ensureService(namespace, before, change.beforeServiceRevision);
    if (after !== undefined)
      adjustCounts(ensureService(namespace, after, change.afterServiceRevision), after, -1);
    const known = namespace.instances.get(record.instanceId);
    if (known !== undefined) {
      const replaced = known.after;
      if (replaced !== undefined)
        adjustCounts(ensureService(namespace, replaced, undefined), replaced, 1);
      known.after = after;
      return;
    }
    namespace.instances.set(record.instanceId, { before, after });
    this.#size++;
    if (before === undefined || oldService === undefined) return;
    insert(oldService.records, before);
    adjustCounts(oldService, before, 1);
  }

  /**
   * Records that an instance did not exist at the revision. Otherwise, a removal that is added later
   * would count as its first change, and restore it.
   */
  addAbsent({ namespace, instanceId }: InstanceName): void {
    this.#namespace(namespace).instances.set(instanceId, { before: undefined, after: undefined });
    this.#size++;
  }

  /** Records that a service has changed since the revision, so its own revision no longer applies. */
  addChangedService(service: ServiceName): void {
    ensureService(this.#namespace(service.namespace), service, undefined);
  }

  #namespace(name: string): OverlayNamespace {
    const known = this.namespaces.get(name);
    if (known !== undefined) return known;
    const sortedServices = sortedList<OverlayService>(nameOf);
    const namespace = { name, instances: new Map(), services: new Map(), sortedServices };
    this.namespaces.set(name, namespace);
    insert(this.sortedNamespaces, namespace);
    return namespace;
  }
}

/**
 * Returns the service's overlay, creating it if necessary. The first change that touches a service
 * supplies its old revision.
 */
function ensureService(
  namespace: OverlayNamespace,
  { serviceName: name }: ServiceName,
  revision: Revision | undefined,
): OverlayService {
  const known = namespace.services.get(name);
  if (known !== undefined) return known;
  const delta = { total: 0, healthy: 0, tags: new Map<string, number>() };
  const service = { name, records: sortedList(idOf), delta, revision };
  namespace.services.set(name, service);
  insert(namespace.sortedServices, service);
  return service;
}

function adjustCounts({ delta }: OverlayService, record: InstanceRecord, difference: 1 | -1): void {
  delta.total += difference;
  if (record.status === 'healthy') delta.healthy += difference;
  addTags(delta.tags, record, difference);
}

/**
 * Pins a revision for a query that runs without yielding. `groups` holds all changes since that
 * revision, oldest first.
 */
export function pinFromChanges(groups: readonly RevisionChanges[] = []): PinnedRevision {
  const overlay = groups.length === 0 ? undefined : new UndoOverlay();
  for (const { changes } of groups) for (const change of changes) overlay?.add(change);
  return { undoOverlay: () => singleStep(() => overlay) };
}
