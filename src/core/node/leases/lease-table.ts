// The lease table: the TTLs of instances and of their reported checks. Renewals exist only in the
// leader's memory (ARCHITECTURE.md, "Life of a heartbeat"). The log records only the expiries.
import type { NodeId } from '../../../shared/lib/ids.ts';
import type { Steps } from '../../../shared/scheduling/time-slicing.ts';
import { isCopyId } from '../../../shared/model/routing/copy-id.ts';
import { type Change, type InstanceRecord, removalTimeOf } from '../../registry/index.ts';
import { ConnectionTable } from './connection-table.ts';
import { ExpiryBrake } from './expiry-brake.ts';
import { HeartbeatRounds, type LeaseLimits } from './heartbeat-rounds.ts';
import { LeaseExpirer, type LeaseState } from './lease-expirer.ts';
import { LeaseExtensions } from './lease-extensions.ts';
import { LeaseSlots } from './lease-slots.ts';
import { LeaseTime } from './lease-time.ts';
import { LeaseWheel } from './lease-wheel.ts';
import type { Beat, HeartbeatOutcome } from '../../ports/peer-protocol.ts';
import type { HeldInstances } from '../../ports/registry-node.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Applier } from '../state/applier.ts';
import type { Proposals } from '../requests/proposals.ts';
import type { RegistryTime } from '../runtime/registry-time.ts';
import type { QuorumRounds } from '../runtime/rounds.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';

/** The state that is discarded when a leadership ends. */
interface Leadership extends LeaseState {
  readonly expirer: LeaseExpirer;
}

interface Context
  extends Pick<
    Environment,
    'clock' | 'registry' | 'log' | 'self' | 'slicer' | 'options' | 'quorumMs'
  > {
  readonly registryTime: RegistryTime;
  readonly core: RaftHandle;
  readonly applier: Applier;
  readonly proposals: Proposals;
  readonly rounds: QuorumRounds;
}

/** Tick interval while work is in flight. */
const BUSY_TICK_MS = 100;

/** Leases that a new leader grants in one step. */
const LEASES_PER_STEP = 2048;

const DEFAULT_LIMITS: LeaseLimits = { maxPendingBeats: 200_000 };

export class Leases {
  readonly connections = new ConnectionTable(({ namespace, instanceId }) => {
    const slot = this.#current?.find(namespace, instanceId);
    if (slot === undefined || this.#current === undefined) return undefined;
    const { slots } = this.#current;
    return { atMs: slots.lastHeartbeat(slot), via: slots.via(slot) };
  });
  readonly #node: Context;
  readonly #limits: LeaseLimits;
  readonly #time: LeaseTime;
  #current: Leadership | undefined;
  /**
   * True while a new leader is still granting leases to the existing instances. Nothing expires
   * meanwhile, because the brake needs to count them all.
   */
  #isGranting = false;
  /** True if this node was elected during its startup, while clients could not connect to it. */
  #awaitsListeners = false;

  constructor(node: Context, limits = DEFAULT_LIMITS) {
    this.#node = node;
    this.#limits = limits;
    this.#time = new LeaseTime(node);
  }

  /**
   * Called once this leader has applied its own no-op. Gives every lease a full TTL (rule 4), in
   * steps if there are many. `nowMs` is monotonic time, and excludes any process pause that has not
   * been reported yet.
   */
  onElected(nowMs: number): void {
    this.stepDown();
    const nowLeaseMs = this.#time.reportedUpTo(nowMs);
    const leadership = this.#newLeadership(nowLeaseMs);
    this.#current = leadership;
    this.#isGranting = true;
    this.#awaitsListeners = !this.#isListening;
    if (this.#awaitsListeners) return;
    const steps = this.#grantAll(leadership, nowLeaseMs);
    if (steps.next().done !== true) void this.#node.slicer.run(steps, { isUrgent: true });
  }

  get #isListening(): boolean {
    return this.#node.options.isListening?.() ?? true;
  }

  /**
   * Grants a lease to every existing instance, in steps. Instances that change or send a heartbeat
   * meanwhile get their lease at the time of that change or heartbeat.
   */
  *#grantAll(leadership: Leadership, startMs: number): Steps<void> {
    let fromMs = startMs;
    let visited = 0;
    for (const record of this.#node.registry.records()) {
      grantOnce(leadership, record, fromMs);
      if (++visited % LEASES_PER_STEP !== 0) continue;
      yield LEASES_PER_STEP;
      if (this.#current !== leadership) return;
      fromMs = this.#time.now();
    }
    this.#isGranting = false;
    this.#node.log.info({ event: 'leases_granted', leases: leadership.slots.size });
  }

  /**
   * Fails pending calls with notLeader and drops unproposed expiries (rule 2). No-op on a follower.
   */
  stepDown(): void {
    const ended = this.#current;
    // Cleared first, so that callbacks see a node that no longer leads.
    this.#current = undefined;
    ended?.expirer.stop();
    ended?.rounds.stop();
  }

  get leading(): boolean {
    return this.#current !== undefined;
  }

  /** The number of leases; 0 on a node that does not lead. */
  get size(): number {
    return this.#current?.slots.size ?? 0;
  }

  /** The number of beats awaiting this leader's response. */
  get waiting(): number {
    return this.#current?.rounds.waiting ?? 0;
  }

  /**
   * The instances whose removal the expiry brake is delaying; undefined if there are none or this
   * node does not lead.
   */
  get held(): HeldInstances | undefined {
    return this.#current?.brake.held;
  }

  /** The number of TTLs that are extended because their clients are still reconnecting. */
  get reconnecting(): number {
    return this.#current?.extensions.reconnecting(this.#time.at(this.#node.clock.now())) ?? 0;
  }

  /** The member is overloaded or disconnected, so its clients' renewals may wait at any member. */
  onDisrupted(member: NodeId): void {
    // Every renewal passes through the leader.
    this.#current?.extensions.onDisrupted(member === this.#node.self.nodeId ? undefined : member);
  }

  /** Called right after each change is applied. A new registration gets a full TTL. */
  applied(change: Change): void {
    const { before, after } = change;
    const current = this.#current;
    if (current === undefined || isCopyId((after ?? before)?.instanceId ?? '')) return;
    if (this.#isGranting && before !== undefined) grantOnce(current, before, this.#time.now());
    current.brake.applied({ before, after });
    if (before !== undefined) endTtls(current, before, after);
    if (after === undefined) return;
    if (after.health !== undefined) grantChecks(current, after, this.#time.now());
    if (before?.generation === after.generation) {
      // A status change is not a heartbeat: update the record but keep the deadline.
      const slot = current.slots.put(after);
      if (removalTimeOf(before) !== removalTimeOf(after)) arm(current, slot, this.#time.now());
    } else {
      grant(current, after, this.#time.now());
      this.noteGrant(after, this.#node.registry.grants.byName(change.actor)?.number);
    }
  }

  /**
   * Renews all TTLs of an unchanged registration, or that of one `check`, for a write that arrived at
   * the member `via`. Returns false if an expiry of one is already in the log (rule 3). The
   * acknowledgement would then be wrong, so the caller must propose the write instead.
   */
  renew(namespace: string, instanceId: string, via?: NodeId, check?: string): boolean {
    const lease = this.#current?.find(namespace, instanceId);
    if (this.#current === undefined || lease === undefined) return true;
    const { slots, extensions } = this.#current;
    const record = slots.record(lease);
    const names = check === undefined ? record.health?.checks.map(({ name }) => name) : [check];
    const renewed = names?.flatMap((name) => slots.findCheck(record, name) ?? []) ?? [];
    if (check === undefined) renewed.push(lease);
    const nowMs = this.#time.now();
    for (const slot of renewed) {
      extensions.onRenewal(slot, nowMs, via);
      extend(slots, slot, nowMs);
      slots.setLastHeartbeat(slot, this.#node.clock.unixNow());
    }
    return !renewed.some((slot) => slots.hasPendingProposal(slot));
  }

  /** Proposes that the instance has crashed. Its next heartbeat undoes that. */
  markCrashed({ namespace, instanceId }: InstanceRecord): void {
    const slot = this.#current?.find(namespace, instanceId);
    if (slot !== undefined) this.#current?.expirer.markCrashed(slot);
  }

  /** Records the grant with which a client has registered an instance or reported its check. */
  noteGrant(
    { namespace, instanceId }: Pick<InstanceRecord, 'namespace' | 'instanceId'>,
    grantNumber: number | undefined,
  ): void {
    if (grantNumber === undefined) return;
    const slot = this.#current?.slots.find(namespace, instanceId);
    if (slot !== undefined) this.#current?.slots.setGrant(slot, grantNumber);
  }

  /** The instances with a TTL that were last renewed with these grants, under this leader. */
  renewedBy(grantNumbers: ReadonlySet<number>): readonly InstanceRecord[] {
    return (this.#current?.slots.recordsOfGrants(grantNumbers) ?? []).filter(
      ({ ttlMs, health }) => ttlMs > 0 || health?.checks.some((one) => one.ttlMs !== undefined),
    );
  }

  /**
   * Calls back exactly once, within `quorumMs` or at the first tick after that. Only failures are
   * synchronous. `from` is the member that relayed the call.
   */
  heartbeat(
    beats: readonly Beat[],
    done: (outcome: HeartbeatOutcome) => void,
    from?: NodeId,
  ): void {
    if (this.#current === undefined) done(NOT_LEADING);
    else this.#current.rounds.heartbeat(beats, done, from ?? this.#node.self.nodeId);
  }

  /**
   * The Unix time in milliseconds of the last heartbeat that this leader received, or of the
   * instance's last change if there was none since. undefined if this node has no such lease.
   */
  lastHeartbeat(namespace: string, instanceId: string): number | undefined {
    const slot = this.#current?.find(namespace, instanceId);
    return slot === undefined ? undefined : this.#current?.slots.lastHeartbeat(slot);
  }

  /**
   * Advances the timing wheel. Call within `idleMs`, after pending input has been read (rule 5).
   * `nowMs` is the monotonic time up to which all pauses have been reported. A later time would
   * advance the wheel across a pause, and nothing would expire until lease time caught up
   * (guarantee G8). `overloadMs` is the current grace period for overload (rule 4).
   */
  tick(nowMs: number, overloadMs = 0): void {
    const nowLeaseMs = this.#time.reportedUpTo(nowMs);
    if (this.#current === undefined) return;
    // Starts again, so that the leases that were granted meanwhile also get a full TTL.
    if (this.#awaitsListeners && this.#isListening) return this.onElected(nowMs);
    const { extensions, rounds, expirer, brake } = this.#current;
    if (this.#isGranting) return rounds.tick(nowMs);
    extensions.overloadMs = overloadMs;
    expirer.tick(nowLeaseMs);
    rounds.tick(nowMs);
    brake.tick(nowMs);
  }

  /** How long `tick` will have nothing to do, in milliseconds, up to `maxMs`. */
  idleMs(nowMs: number, maxMs: number): number {
    if (this.#current === undefined) return maxMs;
    const { rounds, expirer, wheel } = this.#current;
    const isBusy = this.#isGranting || rounds.waiting > 0 || expirer.busy;
    return isBusy ? Math.min(maxMs, BUSY_TICK_MS) : wheel.idleMs(this.#time.at(nowMs), maxMs);
  }

  /** Records that the node sleeps until `untilMs` (monotonic) unless input arrives. */
  sleepUntil(untilMs: number): void {
    this.#time.sleepUntil(untilMs);
  }

  /**
   * Reports a pause of this process. Every deadline moves by its length in O(1), unless the pause
   * was short enough for clients to wait out. Call before the next tick.
   */
  pause(lengthMs: number, sleptMs = 0): void {
    this.#time.pause(lengthMs, sleptMs);
  }

  #newLeadership(startMs: number): Leadership {
    const capacity = Math.max(1024, this.#node.registry.instanceCount * 2);
    const wheel = new LeaseWheel({ startMs, capacity });
    const slots = new LeaseSlots(capacity, wheel);
    const find: Leadership['find'] = (namespace, instanceId) => {
      const record = this.#isGranting && this.#node.registry.get(namespace, instanceId);
      if (record && !isCopyId(instanceId)) grantOnce(leadership, record, this.#time.now());
      return slots.find(namespace, instanceId);
    };
    const extensions = new LeaseExtensions(slots, startMs);
    const base = {
      time: this.#time,
      wheel,
      slots,
      find,
      extensions,
      connections: this.connections,
    };
    const brake = new ExpiryBrake(this.#node);
    const revive = (slot: number): void => expirer.revive(slot);
    const rounds = new HeartbeatRounds(this.#node, { ...base, revive }, this.#limits);
    const expirer = new LeaseExpirer(this.#node, { ...base, rounds, brake });
    const leadership = { ...base, rounds, expirer, brake };
    return leadership;
  }
}

const NOT_LEADING: HeartbeatOutcome = {
  kind: 'failed',
  code: 'notLeader',
  message: 'this node is not the leader; nothing was acknowledged',
};

/** Grants a lease to an instance registered before this leadership, unless it already has one. */
function grantOnce(leadership: Leadership, record: InstanceRecord, fromMs: number): void {
  if (leadership.slots.find(record.namespace, record.instanceId) !== undefined) return;
  const granted = [grant(leadership, record, fromMs), ...grantChecks(leadership, record, fromMs)];
  for (const slot of granted) leadership.extensions.onInherited(slot, fromMs);
  leadership.brake.applied({ before: undefined, after: record });
}

/**
 * Gives a registration its full TTL, or an instance held by the expiry brake the time left until
 * its removal. Returns the slot.
 */
function grant(leadership: Leadership, record: InstanceRecord, fromMs: number): number {
  const { slots } = leadership;
  const slot = slots.put(record);
  slots.setPendingProposal(slot, false);
  slots.setLastHeartbeat(slot, record.lastHeartbeatMs);
  arm(leadership, slot, fromMs);
  return slot;
}

/** Starts the TTL of each reported check that has none and is not failing. Returns the new slots. */
function grantChecks(leadership: Leadership, record: InstanceRecord, fromMs: number): number[] {
  return (record.health?.checks ?? []).flatMap((check) => {
    if ((check.ttlMs ?? 0) === 0 || check.result?.status === 'unhealthy') return [];
    const isNew = leadership.slots.findCheck(record, check.name) === undefined;
    const slot = leadership.slots.put(record, check);
    if (!isNew) return [];
    leadership.slots.setLastHeartbeat(slot, check.result?.checkedAtMs ?? record.lastHeartbeatMs);
    arm(leadership, slot, fromMs);
    return slot;
  });
}

/** Sets the slot's deadline and schedules it on the wheel. A lease without a TTL never expires. */
function arm({ slots, wheel, brake }: Leadership, slot: number, fromMs: number): void {
  const record = slots.record(slot);
  if (slots.awaitsRemoval(slot)) slots.setDeadline(slot, fromMs + brake.holdLeftMs(record));
  else extend(slots, slot, fromMs);
  if (slots.ttl(slot) > 0) wheel.arm(slot, slots.deadline(slot));
  else wheel.disarm(slot);
}

/** The end of a registration ends all of its TTLs, and a new result that of its check. */
function endTtls(leadership: Leadership, before: InstanceRecord, after?: InstanceRecord): void {
  const { slots, wheel, extensions } = leadership;
  const end = (slot: number | undefined, isRemoved: boolean): void => {
    if (slot === undefined) return;
    extensions.onEnded(slot);
    wheel.disarm(slot);
    if (isRemoved) slots.remove(slot);
  };
  const isEnded = before.generation !== after?.generation;
  if (isEnded) end(slots.find(before.namespace, before.instanceId), after === undefined);
  for (const [position, { name, result }] of before.health?.checks.entries() ?? []) {
    if (isEnded || after?.health?.checks[position]?.result !== result)
      end(slots.findCheck(before, name), true);
  }
}

/** Sets the deadline one TTL after `fromMs` (lease time). */
function extend(slots: LeaseSlots, slot: number, fromMs: number): void {
  const ttlMs = slots.ttl(slot);
  slots.setDeadline(slot, ttlMs > 0 ? fromMs + ttlMs : Number.POSITIVE_INFINITY);
}
