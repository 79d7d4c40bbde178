// The leader removes instances whose checks have failed for their `deregister_after_ms`. Every node
// runs the countdown, so that a leader change does not reset it. Time during which no node could
// probe does not count.
import { ThresholdLimit } from '../../../shared/scheduling/dynamic-threshold.ts';
import type { Revision } from '../../../shared/lib/ids.ts';
import { addCount } from '../../../shared/scheduling/owner-counts.ts';
import { type RemovalTimeout, removalTimeoutOf } from '../../registry/index.ts';
import type { CheckedInstance } from './check-task.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Proposals } from '../requests/proposals.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';

interface Context extends Pick<Environment, 'registry'> {
  readonly core: RaftHandle;
  readonly proposals: Proposals;
}

/** Resolves with whether a second member sees the instance fail (docs/design/health.md). */
type Confirm = (instance: CheckedInstance) => Promise<boolean>;

const INTERVAL_MS = 200;
/** How long a confirmation counts, and how long after a denial the next one is requested. */
const CONFIRMATION_MS = 2000;
/** For one namespace. */
const MAX_CONFIRMING = 500;
/**
 * A longer gap between ticks is a pause of this node. The excess does not count, because the
 * instance may not have been probed.
 */
const MAX_TICK_GAP_MS = 1000;
/** The countdown continues for this long without a check assignment, as during a leader change. */
const HANDOVER_MS = 5000;
/** The maximum number of removals in one log entry. */
const MAX_ITEMS = 1000;
/**
 * Mass-removal protection for the timeouts of single checks. If most instances of a namespace fail
 * at once, a network failure is more likely than a crash of them all, so their removal is delayed.
 */
const MASS_FAILURE_MIN = 10;
const MASS_FAILURE_DELAY_MS = 120_000;

interface FailurePeriod extends RemovalTimeout {
  /** When the countdown started, on the `#activeMs` clock. */
  readonly fromMs: number;
  /** When an unchanged registration last restarted the countdowns, on the same clock. */
  readonly renewedMs: number;
}

export class Removals {
  readonly #node: Context;
  readonly #failing = new Map<CheckedInstance, FailurePeriod>();
  /** The instances that have a removal timeout, failing or not. */
  readonly #timed = new Set<CheckedInstance>();
  readonly #timedByNamespace = new Map<string, number>();
  /** The total time for which this node was running and instances were being probed. */
  #activeMs = 0;
  #lastTickMs: number | undefined;
  /** The last time at which a check assignment was in effect. */
  #assignedMs = Number.NEGATIVE_INFINITY;
  /** The start of the current period in which instances can be probed, on the `#activeMs` clock. */
  #probedFromMs = 0;
  #nextPollMs = Number.NEGATIVE_INFINITY;
  /** The term of the removal proposal in flight, if there is one. */
  #proposedTerm: number | undefined;
  /** The instances that the proposal in flight removes, each with its generation. */
  #removing: ReadonlyMap<CheckedInstance, Revision> = new Map();
  readonly #confirm: Confirm;
  readonly #confirming = new Set<CheckedInstance>();
  readonly #confirmingLimit = new ThresholdLimit(MAX_CONFIRMING);
  /** The latest response for each instance that is due, on the `#activeMs` clock. */
  readonly #confirmations = new WeakMap<
    CheckedInstance,
    { readonly isConfirmed: boolean; readonly untilMs: number }
  >();

  constructor(node: Context, confirm: Confirm) {
    this.#node = node;
    this.#confirm = confirm;
  }

  /** Called when the instance's record changes. */
  track(instance: CheckedInstance): void {
    const timeout = removalTimeoutOf(instance.record, instance.deregisterAfterMs);
    this.#setTimed(instance, hasTimeout(instance));
    if (timeout === undefined) return void this.#failing.delete(instance);
    const { sinceMs, afterMs } = timeout;
    const known = this.#failing.get(instance);
    if (known?.sinceMs === sinceMs) return void this.#failing.set(instance, { ...known, afterMs });
    // This node may not have seen the failure begin, so count the registry time since then.
    const failingForMs = this.#node.registry.registryTimeMs - sinceMs;
    const renewedMs = known?.renewedMs ?? Number.NEGATIVE_INFINITY;
    const fromMs = Math.max(this.#activeMs - failingForMs, renewedMs);
    this.#failing.set(instance, { sinceMs, afterMs, fromMs, renewedMs });
  }

  /**
   * Restarts the countdown on an unchanged re-registration, as a registration written to the Raft
   * log would. Returns false if the removal was already proposed.
   */
  renew(instance: CheckedInstance): boolean {
    const failing = this.#failing.get(instance);
    const restarted = { fromMs: this.#activeMs, renewedMs: this.#activeMs };
    if (failing !== undefined) this.#failing.set(instance, { ...failing, ...restarted });
    const inFlight =
      this.#proposedTerm !== undefined && this.#proposedTerm === this.#node.core.raftStatus?.term;
    return !inFlight || this.#removing.get(instance) !== instance.record.generation;
  }

  forget(instance: CheckedInstance): void {
    this.#setTimed(instance, false);
    this.#failing.delete(instance);
  }

  /** `isAssigned` is whether every instance is currently assigned to a node that could reach it. */
  tick(nowMs: number, isAssigned: boolean): void {
    this.#advanceClock(nowMs, isAssigned);
    const { core } = this.#node;
    if (nowMs < this.#nextPollMs || this.#failing.size === 0 || !core.isReadyLeader || !isAssigned)
      return;
    this.#nextPollMs = nowMs + INTERVAL_MS;
    if (this.#proposedTerm === core.raftStatus?.term) return;
    const failing = new Map<string, number>();
    for (const { record } of this.#failing.keys()) addCount(failing, record.namespace, 1);
    const delayOf = ({ record: { namespace } }: CheckedInstance): number => {
      const count = failing.get(namespace) ?? 0;
      const isMost = 2 * count > (this.#timedByNamespace.get(namespace) ?? 0);
      return count >= MASS_FAILURE_MIN && isMost ? MASS_FAILURE_DELAY_MS : 0;
    };
    const due = [...this.#failing]
      .filter(([one, period]) => this.#isDue(one, period, delayOf(one)) && this.#isConfirmed(one))
      .slice(0, MAX_ITEMS)
      .map(([instance]) => instance);
    if (due.length > 0)
      this.#remove(this.#node.registry.definitions.batchOf(due, ({ record }) => record));
  }

  #setTimed(instance: CheckedInstance, isTimed: boolean): void {
    if (this.#timed.has(instance) === isTimed) return;
    if (isTimed) this.#timed.add(instance);
    else this.#timed.delete(instance);
    addCount(this.#timedByNamespace, instance.record.namespace, isTimed ? 1 : -1);
  }

  /** Requests a confirmation if there is no recent one. */
  #isConfirmed(instance: CheckedInstance): boolean {
    const known = this.#confirmations.get(instance);
    if (known !== undefined && this.#activeMs < known.untilMs) return known.isConfirmed;
    const { namespace } = instance.record;
    if (this.#confirming.has(instance) || !this.#confirmingLimit.fits(namespace)) return false;
    this.#confirming.add(instance);
    this.#confirmingLimit.adjust(namespace, 1);
    void this.#confirm(instance).then((isConfirmed) => {
      this.#confirming.delete(instance);
      this.#confirmingLimit.adjust(namespace, -1);
      this.#confirmations.set(instance, { isConfirmed, untilMs: this.#activeMs + CONFIRMATION_MS });
      if (isConfirmed) this.#nextPollMs = Number.NEGATIVE_INFINITY;
    });
    return false;
  }

  #advanceClock(nowMs: number, isAssigned: boolean): void {
    const elapsedMs = nowMs - (this.#lastTickMs ?? nowMs);
    this.#lastTickMs = nowMs;
    const isHandover = nowMs <= this.#assignedMs + HANDOVER_MS;
    if (isHandover) this.#activeMs += Math.min(MAX_TICK_GAP_MS, elapsedMs);
    if (!isAssigned) return;
    if (!isHandover) this.#probedFromMs = this.#activeMs;
    this.#assignedMs = nowMs;
  }

  #isDue(
    { record, deregisterAfterMs, recoveryMs }: CheckedInstance,
    { fromMs, afterMs }: FailurePeriod,
    massFailureDelayMs: number,
  ): boolean {
    const delayMs = deregisterAfterMs === 0 ? massFailureDelayMs : 0;
    // An instance in maintenance mode is expected to fail.
    if (record.maintenance || this.#activeMs < fromMs + afterMs + delayMs) return false;
    if (this.#node.registry.protection.mustKeep(record)) return false;
    // The instance may have recovered while no node could probe it.
    return this.#activeMs >= this.#probedFromMs + Math.min(afterMs, recoveryMs);
  }

  /** An instance whose checks pass again by the time the entry is applied is not removed. */
  #remove(instances: readonly CheckedInstance[]): void {
    const { core, proposals } = this.#node;
    const items = instances.map(({ record: { namespace, instanceId, generation } }) => ({
      namespace,
      instanceId,
      generation,
    }));
    this.#proposedTerm = core.raftStatus?.term;
    this.#removing = new Map(instances.map((one) => [one, one.record.generation]));
    proposals.propose({ kind: 'expire', items, reason: 'checks_failed' }, () => {
      this.#proposedTerm = undefined;
      this.#removing = new Map();
    });
  }
}

const hasTimeout = ({ record, deregisterAfterMs }: CheckedInstance): boolean =>
  deregisterAfterMs > 0 ||
  record.health?.checks.some(({ removal }) => removal !== undefined) === true;
