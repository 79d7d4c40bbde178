// Turns overdue slots into log entries, after a quorum round that began after the deadline (lease
// rule 2). An overdue check fails. An overdue instance is removed, or kept as unhealthy for a
// protected service or by the expiry brake, in which case its next heartbeat restores it.
import type { Revision } from '../../../shared/lib/ids.ts';
import { CONNECTION_LEVEL } from '../../../shared/model/levels/command-levels.ts';
import { TTL_EXPIRED } from '../../../shared/model/health/condition.ts';
import {
  type CheckResultItem,
  type CommandBody,
  type Expire,
  type FailureRef,
  isElectionLease,
  type MissedTtlItem,
} from '../../registry/index.ts';
import type { ConnectionTable } from './connection-table.ts';
import type { LeaseExtensions } from './lease-extensions.ts';
import type { LeaseHandle, LeaseSlots } from './lease-slots.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Applier } from '../state/applier.ts';
import type { Proposals } from '../requests/proposals.ts';
import type { QuorumRounds } from '../runtime/rounds.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';
import type { RegistryTime } from '../runtime/registry-time.ts';
import type { LeaseTime } from './lease-time.ts';
import type { LeaseWheel } from './lease-wheel.ts';
import type { HeartbeatRounds } from './heartbeat-rounds.ts';
import type { ExpiryBrake } from './expiry-brake.ts';

/** The lease state that exists while this node leads in one term. */
export interface LeaseState {
  readonly time: LeaseTime;
  readonly slots: LeaseSlots;
  readonly wheel: LeaseWheel;
  readonly rounds: HeartbeatRounds;
  readonly brake: ExpiryBrake;
  readonly extensions: LeaseExtensions;
  readonly connections: ConnectionTable;
  /**
   * Returns the lease slot of an instance. If a new leader has not yet granted that instance's
   * lease, grants it first.
   */
  readonly find: (namespace: string, instanceId: string) => number | undefined;
}

interface Context extends Pick<Environment, 'clock' | 'registry'> {
  readonly core: RaftHandle;
  readonly applier: Applier;
  readonly proposals: Proposals;
  readonly rounds: QuorumRounds;
  readonly registryTime: RegistryTime;
}

/** An overdue lease, and the start of the later round that confirmed the leadership. */
interface OverdueLease {
  readonly handle: LeaseHandle;
  readonly roundBeganMs: number;
  /**
   * The last log index when the round began. An entry up to this index may be a registration that
   * renews the lease, so the expiry waits until this index is applied.
   */
  readonly logEnd: number;
}
/** A crash or a recovery. Unlike an expiry, it needs no quorum round before it is proposed. */
interface Transition {
  readonly handle: LeaseHandle;
  readonly item: MissedTtlItem;
}
interface ProposedLease {
  readonly handle: LeaseHandle;
  readonly generation: Revision;
}

const MAX_ITEMS_PER_ENTRY = 1000;
const MAX_ENTRIES_IN_FLIGHT = 4;
/** How often the removal of a last resort is considered again. */
const LAST_RESORT_POLL_MS = 5000;

/**
 * Proposes expiries while this node leads in one term. Call `stop` when it steps down. Its queues
 * hold leases, so the size of the lease table bounds them.
 */
export class LeaseExpirer {
  readonly #node: Context;
  readonly #leadership: LeaseState;
  readonly #slots: LeaseSlots;
  /** Overdue leases that wait for a quorum round. */
  #unconfirmed: LeaseHandle[] = [];
  /** Overdue leases whose quorum round has succeeded, waiting to be proposed. */
  #confirmed: OverdueLease[] = [];
  #transitions: Transition[] = [];
  #roundInFlight = false;
  #entriesInFlight = 0;
  #stopped = false;

  constructor(node: Context, leadership: LeaseState) {
    this.#node = node;
    this.#leadership = leadership;
    this.#slots = leadership.slots;
  }

  /**
   * Proposes the recovery of a silent instance. Call once a quorum round has begun after its
   * heartbeat.
   */
  revive(slot: number): void {
    this.#addTransition(slot, { ...this.#refTo(slot), removeAtMs: undefined });
  }

  /** The instance stays registered for a TTL, so a wrong verdict never shortens its lease (G7). */
  markCrashed(slot: number): void {
    if (this.#slots.hasPendingProposal(slot)) return;
    const removeAtMs = this.#node.registryTime.now() + this.#slots.ttl(slot);
    this.#addTransition(slot, { ...this.#refTo(slot), removeAtMs, connection: 'crashed' });
  }

  /** Whether a tick may have work to do. */
  get busy(): boolean {
    return this.#unconfirmed.length > 0 || this.#confirmed.length > 0;
  }

  /** Proposes confirmed expiries and starts a quorum round for newly overdue leases. */
  tick(nowLeaseMs: number): void {
    this.#leadership.wheel.advance(nowLeaseMs, (slot) => {
      if (this.#isOverdue(slot, nowLeaseMs)) this.#unconfirmed.push(this.#slots.handle(slot));
    });
    if (this.#confirmed.length > 0) this.#propose();
    if (this.#unconfirmed.length === 0 || this.#roundInFlight) return;
    this.#roundInFlight = true;
    // Deferred, so that heartbeats already in the socket buffers are read first (rule 5).
    this.#node.clock.defer(() => this.#beginRound());
  }

  stop(): void {
    this.#stopped = true;
    this.#unconfirmed = [];
    this.#confirmed = [];
    this.#transitions = [];
  }

  #addTransition(slot: number, item: MissedTtlItem): void {
    this.#slots.setPendingProposal(slot, true);
    // Deferred, so that all transitions of this iteration share one entry.
    if (this.#transitions.push({ handle: this.#slots.handle(slot), item }) === 1)
      this.#node.clock.defer(() => this.#propose());
  }

  #beginRound(): void {
    if (this.#stopped) return;
    const roundBeganMs = this.#leadership.time.now();
    const logEnd = this.#node.core.raftStatus?.lastIndex ?? 0;
    const unconfirmed = this.#unconfirmed.filter(
      (handle) => this.#overdue(handle, roundBeganMs) !== undefined,
    );
    this.#unconfirmed = [];
    this.#roundInFlight = unconfirmed.length > 0;
    if (!this.#roundInFlight) return;
    this.#node.rounds.confirmLeadership((isConfirmed) => {
      if (this.#stopped) return;
      this.#roundInFlight = false;
      if (isConfirmed) {
        for (const handle of unconfirmed) this.#confirmed.push({ handle, roundBeganMs, logEnd });
        this.#propose();
      } else {
        this.#unconfirmed = this.#unconfirmed.concat(unconfirmed);
      }
    });
  }

  /** Returns the slot if it was overdue at `byMs`. */
  #overdue(handle: LeaseHandle, byMs: number): number | undefined {
    const slot = this.#slots.resolve(handle);
    return slot !== undefined && this.#isOverdue(slot, byMs) ? slot : undefined;
  }

  /** Re-arms a slot that is not overdue, because a renewal only updates the deadline. */
  #isOverdue(slot: number, byMs: number): boolean {
    const nextMs = this.#leadership.extensions.nextCheck(slot, byMs);
    if (nextMs !== undefined) this.#leadership.wheel.arm(slot, nextMs);
    return nextMs === undefined;
  }

  #propose(): void {
    while (this.#transitions.length > 0 && this.#entriesInFlight < MAX_ENTRIES_IN_FLIGHT) {
      const next = this.#transitions.slice(0, MAX_ITEMS_PER_ENTRY);
      const taken = this.#batchOf(next, ({ handle }) => handle);
      this.#transitions = this.#transitions.slice(taken.length);
      // A new registration keeps the slot, but has ended the pending proposal.
      const current = taken.flatMap(({ handle, item }) => {
        const slot = this.#slots.resolve(handle);
        const isCurrent = slot !== undefined && this.#refTo(slot).generation === item.generation;
        return isCurrent ? { slot, item } : [];
      });
      if (current.length < taken.length) this.#leadership.rounds.onProposalOutcome();
      this.#proposeEntry(
        { kind: 'markMissedTtl', items: current.map(({ item }) => item) },
        current.map(({ slot }) => slot),
      );
    }
    while (this.#entriesInFlight < MAX_ENTRIES_IN_FLIGHT) {
      const taken = this.#takeConfirmed();
      if (taken.length === 0) return;
      const overdue = taken.flatMap((one) => this.#expirable(one) ?? []);
      const checks = overdue.filter((slot) => this.#slots.check(slot) !== undefined);
      this.#expire(overdue.filter((slot) => this.#slots.check(slot) === undefined));
      const items = checks.map((slot) => this.#failureOf(slot));
      this.#proposeEntry({ kind: 'recordChecks', items }, checks);
    }
  }

  /**
   * Takes up to one entry's worth of confirmed leases whose `logEnd` is applied. The list is
   * ordered by round, so these leases are at its start.
   */
  #takeConfirmed(): readonly OverdueLease[] {
    const { index } = this.#node.applier;
    const next = this.#confirmed.slice(0, MAX_ITEMS_PER_ENTRY);
    const taken = this.#batchOf(
      next.filter(({ logEnd }) => logEnd <= index),
      ({ handle }) => handle,
    );
    this.#confirmed = this.#confirmed.slice(taken.length);
    return taken;
  }

  /** The first items that one entry can change together with their derived work. */
  #batchOf<T>(items: readonly T[], handleOf: (item: T) => LeaseHandle): readonly T[] {
    return this.#node.registry.definitions.batchOf(items, (item) => {
      const slot = this.#slots.resolve(handleOf(item));
      return slot === undefined ? undefined : this.#slots.record(slot);
    });
  }

  #expirable({ handle, roundBeganMs }: OverdueLease): number | undefined {
    // A pause detected since the round began may have moved the deadline into the future.
    const slot = this.#overdue(handle, Math.min(roundBeganMs, this.#leadership.time.now()));
    if (slot === undefined || !this.#slots.hasPendingProposal(slot)) return slot;
    // The instance's recovery is being proposed. Check it again after the outcome.
    this.#unconfirmed.push(handle);
    return undefined;
  }

  #expire(overdue: readonly number[]): void {
    const expired: number[] = [];
    const held: number[] = [];
    const items: MissedTtlItem[] = [];
    const { registry, registryTime } = this.#node;
    for (const slot of overdue) {
      const record = this.#slots.record(slot);
      // Its holder has stopped by now, so keeping the record would only delay the successor.
      if (isElectionLease(record)) {
        expired.push(slot);
        continue;
      }
      if (this.#slots.awaitsRemoval(slot) && registry.protection.mustKeep(record)) {
        const { time, wheel } = this.#leadership;
        this.#slots.setDeadline(slot, time.now() + Math.min(record.ttlMs, LAST_RESORT_POLL_MS));
        wheel.arm(slot, this.#slots.deadline(slot));
        continue;
      }
      // If the rest of its service follows within one TTL, the instance becomes a last resort.
      const evidence = this.#evidenceOf(slot);
      const removeAtMs = registry.protection.retains(record, evidence.connection !== undefined)
        ? registryTime.now() + record.ttlMs
        : this.#leadership.brake.holdUntil(record);
      if (removeAtMs === undefined) {
        expired.push(slot);
      } else {
        held.push(slot);
        items.push({ ...this.#refTo(slot), ...evidence, removeAtMs });
      }
    }
    this.#proposeEntry(
      { kind: 'expire', items: expired.map((slot) => this.#refTo(slot)) },
      expired,
    );
    this.#proposeEntry({ kind: 'markMissedTtl', items }, held);
  }

  #failureOf(slot: number): CheckResultItem {
    const sinceMs = this.#node.clock.unixNow();
    const result = { status: 'unhealthy', output: TTL_EXPIRED, sinceMs, nodeId: '' } as const;
    const check = this.#slots.check(slot) ?? '';
    return {
      ...this.#refTo(slot),
      ...this.#evidenceOf(slot),
      check,
      ...result,
      checkedAtMs: sinceMs,
    };
  }

  #evidenceOf(slot: number): Pick<FailureRef, 'aliveAtMs' | 'connection'> {
    const { level } = this.#node.registry;
    const connection =
      level >= CONNECTION_LEVEL && this.#leadership.connections.stateOf(this.#slots.record(slot));
    const aliveAtMs = Math.floor(this.#slots.lastHeartbeat(slot));
    return { aliveAtMs, ...(connection && { connection }) };
  }

  #refTo(slot: number): Expire['items'][number] {
    const { namespace, instanceId, generation } = this.#slots.record(slot);
    return { namespace, instanceId, generation };
  }

  #proposeEntry(body: CommandBody, slots: readonly number[]): void {
    if (slots.length === 0) return;
    const proposed = slots.map((slot): ProposedLease => {
      this.#slots.setPendingProposal(slot, true);
      return { handle: this.#slots.handle(slot), generation: this.#slots.record(slot).generation };
    });
    this.#entriesInFlight++;
    this.#node.proposals.propose(body, ({ kind }) => {
      this.#finish(proposed, { isApplied: kind === 'applied', isExpiry: body.kind === 'expire' });
    });
  }

  /**
   * Called once the entry is applied and the leases are updated, or once it definitely will not be
   * applied under this leadership. An unknown outcome means that the leadership has ended.
   */
  #finish(
    proposed: readonly ProposedLease[],
    { isApplied, isExpiry }: { readonly isApplied: boolean; readonly isExpiry: boolean },
  ): void {
    if (this.#stopped) return;
    this.#entriesInFlight--;
    for (const { handle, generation } of proposed) {
      const slot = this.#slots.resolve(handle);
      // Removed, or re-registered meanwhile and therefore skipped by the entry (guarantee G10).
      if (slot === undefined || this.#slots.record(slot).generation !== generation) continue;
      this.#slots.setPendingProposal(slot, false);
      // An applied expiry has skipped the instance if it has become a last resort meanwhile.
      if (isApplied && !isExpiry) continue;
      if (isExpiry) this.#leadership.brake.undoExpiry(this.#slots.record(slot));
      // If the lease was renewed meanwhile, the next check re-arms it.
      this.#unconfirmed.push(handle);
    }
    this.#leadership.rounds.onProposalOutcome();
    this.#propose();
  }
}
