// What a drain waits for: an instance, and the copies that service definitions have made of it.
import { parseCopyId } from '../../../shared/model/routing/copy-id.ts';
import type { Revision } from '../../../shared/lib/ids.ts';
import { ALL_IN_USE } from '../../../shared/model/protocol/instances-in-use.ts';
import type { RecentChanges } from '../../ports/watch-hub.ts';
import { canSeeAnyIn, type Registry, type Selector } from '../../registry/index.ts';
import { buildHistory, type InstanceHistory, type InstanceName } from './instance-history.ts';

const coversNamespace = (selector: Selector, namespace: string): boolean =>
  (selector.namespace === '*' || selector.namespace === namespace) &&
  canSeeAnyIn(selector.view, namespace);

/**
 * Caches `originalsOf`, because every pending drain checks the same set of in-use ids that a
 * watcher reported.
 */
const originals = new WeakMap<ReadonlySet<string>, ReadonlySet<string>>();

/** For each copy id in `ids`, returns the id of the instance that it is a copy of. */
function originalsOf(ids: ReadonlySet<string>): ReadonlySet<string> {
  return originals.getOrInsertComputed(
    ids,
    () => new Set([...ids].flatMap((id) => parseCopyId(id)?.originalId ?? [])),
  );
}

/** An instance and its copies as of a revision at which it is out of rotation. */
export class DrainSubject {
  readonly #name: InstanceName;
  readonly #registry: Registry;
  /** The history of the instance, and of each copy that exists or was removed recently. */
  readonly #histories: readonly InstanceHistory[];
  /** The ring buffer has no record of copies that were removed at or before this revision. */
  readonly #evictedUpTo: number;
  /** The cached results of `healthyUntil`, because thousands of watchers share a selector. */
  readonly #healthyUntil = new Map<Selector, number>();
  /** The services that have listed the instance or a copy. */
  readonly #services: ReadonlySet<string>;
  /** The namespace's deleted definitions that the audit log still has. Built on first use. */
  #deletedNames: ReadonlySet<string> | undefined;

  constructor(name: InstanceName, revision: Revision, changes: RecentChanges, registry: Registry) {
    const { namespace, instanceId } = name;
    const ids = new Set([
      instanceId,
      ...registry.definitions.copiesOf(namespace, instanceId),
      ...changes.removedCopies(namespace, instanceId),
    ]);
    this.#name = name;
    this.#registry = registry;
    this.#histories = Array.from(ids, (id) =>
      buildHistory({ namespace, instanceId: id }, revision, changes, registry.get(namespace, id)),
    );
    // If the history of the instance or a copy is unknown, so are its services.
    const isKnown = this.#histories.every(({ services }) => services.size > 0);
    this.#services = new Set(
      isKnown ? this.#histories.flatMap(({ services }) => [...services]) : [],
    );
    this.#evictedUpTo = Math.min(changes.evictedRevision, revision);
  }

  /**
   * A watcher acting on a state before the returned revision may consider the instance or a copy
   * healthy. Returns 0 if no watcher with this selector can.
   */
  healthyUntil(selector: Selector): number {
    let until = this.#healthyUntil.get(selector);
    if (until === undefined) {
      until = this.#histories.reduce(
        (latest, history) => Math.max(latest, history.healthyUntil(selector)),
        this.#selectsDefinedService(selector) ? this.#evictedUpTo : 0,
      );
      // There may be a selector for every service, and most cannot concern the instance.
      if (until > 0 || selector.services.length !== 1) this.#healthyUntil.set(selector, until);
    }
    return until;
  }

  /**
   * Whether a watcher reports in-flight requests to the instance or a copy. The report counts only
   * if the watcher's selector may match them.
   */
  isInUse(inUse: ReadonlySet<string>, selector: Selector): boolean {
    const { namespace, instanceId } = this.#name;
    // A copy's id contains the id of its original, so the match needs no history.
    if (originalsOf(inUse).has(instanceId) && coversNamespace(selector, namespace)) return true;
    const isNamed = inUse.has(instanceId) || inUse.has(ALL_IN_USE);
    return isNamed && this.#histories.some((history) => history.mayMatch(selector));
  }

  /**
   * Whether the callers of these services have no instance to move to, also by failover. An empty
   * list means all services.
   */
  isLastFor(services: readonly string[] = []): boolean {
    const { namespace } = this.#name;
    const registry = this.#registry;
    let isLast = false;
    for (const name of services.length === 0 ? this.#services : services) {
      if (!this.#services.has(name)) continue;
      if (registry.hasHealthy(namespace, name) || registry.definitions.isPending(namespace, name))
        return false;
      isLast = true;
    }
    return isLast;
  }

  /** A service whose definition was deleted counts too, because it may have had copies. */
  #selectsDefinedService(selector: Selector): boolean {
    const { namespace } = this.#name;
    if (!coversNamespace(selector, namespace)) return false;
    const { definitions } = this.#registry;
    const deleted = (this.#deletedNames ??= new Set(
      definitions
        .changes()
        .filter(({ isDeleted, definition }) => isDeleted && definition.namespace === namespace)
        .map(({ definition }) => definition.name),
    ));
    return selector.services.some(
      (name) => deleted.has(name) || definitions.get(namespace, name) !== undefined,
    );
  }
}
