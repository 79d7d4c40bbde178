// An instance's history until it was taken out of rotation: the states in which a watcher may
// have seen it as healthy.
import type { Revision } from '../../../shared/lib/ids.ts';
import type { RecentChanges } from '../../ports/watch-hub.ts';
import {
  type Change,
  type RevisionChanges,
  type InstanceRecord,
  matches,
  canSee,
  canSeeAllIn,
  canSeeAnyIn,
  type Selector,
  type View,
} from '../../registry/index.ts';

export interface InstanceName {
  readonly namespace: string;
  readonly instanceId: string;
}

interface PastState {
  readonly record: InstanceRecord;
  /** The revision that ended this state. */
  readonly until: Revision;
}

/**
 * Limit on the past states collected, because a frequently changing instance can fill the ring
 * buffer. Older states count as unknown.
 */
const MAX_STATES = 64;

/** One instance as of a revision at which it is out of rotation. */
export class InstanceHistory {
  /** The services that the instance is known to have been in; empty if unknown. */
  readonly services: ReadonlySet<string>;
  readonly #namespace: string;
  /** Newest first. */
  readonly #states: readonly PastState[];
  /** States below this revision are unknown. */
  readonly #knownFrom: number;

  constructor(
    { namespace }: InstanceName,
    states: readonly PastState[],
    knownFrom: number,
    current?: InstanceRecord,
  ) {
    this.#namespace = namespace;
    this.#states = states;
    this.#knownFrom = knownFrom;
    const known = states.map(({ record }) => record.serviceName);
    this.services = new Set(current === undefined ? known : [...known, current.serviceName]);
  }

  /**
   * A watcher acting on a state before the returned revision may consider the instance healthy.
   * Returns 0 if no watcher with this selector can.
   */
  healthyUntil(selector: Selector): number {
    const last = this.#states.find(
      ({ record }) => record.status === 'healthy' && matches(selector, record),
    );
    return last?.until ?? (this.mayMatch(selector) ? this.#knownFrom : 0);
  }

  /**
   * Whether the selector may have matched the instance in one of its unknown states. It may have
   * had any status, tag or zone then, but is unlikely to have been in another service.
   */
  mayMatch({ namespace, services, view }: Selector): boolean {
    if (namespace !== '*' && namespace !== this.#namespace) return false;
    if (!this.isVisibleIn(view)) return false;
    if (services.length === 0 || this.services.size === 0) return true;
    return services.some((service) => this.services.has(service));
  }

  /** Whether `view` covers every service that the instance may have been in. */
  isWithin(view: View | undefined): boolean {
    if (this.services.size === 0) return canSeeAllIn(view, this.#namespace);
    return this.services.values().every((service) => canSee(view, this.#namespace, service));
  }

  /** Whether the instance was ever in a service visible in `view`, as far as is known. */
  isVisibleIn(view: View | undefined): boolean {
    if (this.services.size === 0) return canSeeAnyIn(view, this.#namespace);
    return this.services.values().some((service) => canSee(view, this.#namespace, service));
  }
}

/**
 * The history of an instance as of `revision`, which this node has applied. `record` is the current
 * record, which may be newer.
 */
export function buildHistory(
  name: InstanceName,
  revision: Revision,
  changes: RecentChanges,
  record: InstanceRecord | undefined,
): InstanceHistory {
  let change = changeIn(changes.at(revision), name);
  let at: Revision | undefined = revision;
  if (change === undefined) {
    at = record?.revision ?? changes.removedAt(name.namespace, name.instanceId);
    // The instance does not exist and was not removed recently, so it can only have existed in
    // states older than the ring buffer.
    if (at === undefined)
      return new InstanceHistory(name, [], Math.min(changes.evictedRevision, revision));
    // Skip changes after the revision.
    while (at !== undefined && at > revision) at = changeIn(changes.at(at), name)?.before?.revision;
    if (at === undefined) return new InstanceHistory(name, [], revision, record);
    change = changeIn(changes.at(at), name);
  }
  const states: PastState[] = [];
  let knownFrom = at;
  while (change?.before !== undefined && states.length < MAX_STATES) {
    states.push({ record: change.before, until: knownFrom });
    knownFrom = change.before.revision;
    change = changeIn(changes.at(knownFrom), name);
  }
  return new InstanceHistory(name, states, knownFrom, record);
}

function changeIn(group: RevisionChanges | undefined, name: InstanceName): Change | undefined {
  return group?.changes.find(({ before, after }) => {
    const record = after ?? before;
    return record?.instanceId === name.instanceId && record.namespace === name.namespace;
  });
}
