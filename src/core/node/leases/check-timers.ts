// The TTL timers of reported checks. Like leases, they exist only in the leader's memory, run on
// lease time, and expire only after a quorum round that began after the deadline (ARCHITECTURE.md,
// "Life of a heartbeat"). An expiry fails the check; the instance stays registered. A failing check
// has no timer.
import { TTL_EXPIRED } from '../../../shared/model/condition.ts';
import type { Change, CheckResultItem, CheckState, InstanceRecord } from '../../registry/index.ts';
import type { Proposals } from '../requests/proposals.ts';
import type { Environment } from '../runtime/environment.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';
import type { QuorumRounds } from '../runtime/rounds.ts';
import type { LeaseTime } from './lease-time.ts';
import { LeaseWheel } from './lease-wheel.ts';

interface Context extends Pick<Environment, 'clock' | 'registry'> {
  readonly core: RaftHandle;
  readonly proposals: Proposals;
  readonly rounds: QuorumRounds;
}

interface Timer {
  readonly slot: number;
  readonly ref: Pick<CheckResultItem, 'namespace' | 'instanceId' | 'generation' | 'check'>;
  readonly ttlMs: number;
  deadlineMs: number;
  /** Its expiry is in the log, or about to be. */
  isExpiring: boolean;
}

const INITIAL_CAPACITY = 1024;
const MAX_ITEMS_PER_ENTRY = 1000;

/** The timers of one leadership. Call `stop` when it ends. */
export class CheckTimers {
  readonly #node: Context;
  readonly #time: LeaseTime;
  readonly #wheel: LeaseWheel;
  readonly #bySlot: (Timer | undefined)[] = [];
  readonly #freeSlots: number[] = [];
  #capacity = INITIAL_CAPACITY;
  readonly #byKey = new Map<string, Timer>();
  readonly #overdue = new Set<Timer>();
  /** A batch of overdue timers is waiting for its quorum round or its log entry. */
  #isInFlight = false;
  #isStopped = false;

  constructor(node: Context, time: LeaseTime, startMs: number) {
    this.#node = node;
    this.#time = time;
    this.#wheel = new LeaseWheel({ startMs, capacity: INITIAL_CAPACITY });
  }

  /** Starts the timers that the record needs and does not have yet, with their full TTL. */
  grant(record: InstanceRecord, fromMs: number): void {
    const { namespace, instanceId, generation, health } = record;
    for (const state of health?.checks ?? []) {
      const { name: check, ttlMs = 0 } = state;
      if (!needsTimer(state) || this.#byKey.has(keyOf(record, check))) continue;
      const slot = this.#takeSlot();
      const ref = { namespace, instanceId, generation, check };
      const timer = { slot, ref, ttlMs, deadlineMs: fromMs + ttlMs, isExpiring: false };
      this.#bySlot[slot] = timer;
      this.#byKey.set(keyOf(record, check), timer);
      this.#wheel.arm(slot, timer.deadlineMs);
    }
  }

  /** A new registration restarts all of its timers, and a new status that of its check. */
  applied({ before, after }: Change): void {
    if (before?.health === undefined && after?.health === undefined) return;
    const isSameRegistration = before?.generation === after?.generation;
    for (const [position, { name, result }] of before?.health?.checks.entries() ?? []) {
      const isSame = isSameRegistration && after?.health?.checks[position]?.result === result;
      if (!isSame && before !== undefined) this.#remove(keyOf(before, name));
    }
    if (after !== undefined) this.grant(after, this.#time.now());
  }

  /**
   * Restarts the timer of one check, or of all checks of the instance. Returns false if an expiry
   * is already in the log, in which case the request must follow it there.
   */
  renew(namespace: string, instanceId: string, check?: string): boolean {
    if (this.#byKey.size === 0) return true;
    const checks = this.#node.registry.get(namespace, instanceId)?.health?.checks ?? [];
    let isRenewed = true;
    for (const { name } of checks) {
      if (check !== undefined && name !== check) continue;
      const timer = this.#byKey.get(keyOf({ namespace, instanceId }, name));
      if (timer === undefined) continue;
      timer.deadlineMs = this.#time.now() + timer.ttlMs;
      isRenewed &&= !timer.isExpiring;
    }
    return isRenewed;
  }

  tick(nowLeaseMs: number): void {
    this.#wheel.advance(nowLeaseMs, (slot) => {
      const timer = this.#bySlot[slot];
      // Lazy re-arming: a report only updates the deadline.
      if (timer !== undefined && this.#keepIfOverdue(timer, nowLeaseMs)) this.#overdue.add(timer);
    });
    if (this.#overdue.size === 0 || this.#isInFlight) return;
    this.#isInFlight = true;
    // Deferred, so that reports already in the socket buffers are read first.
    this.#node.clock.defer(() => this.#confirm());
  }

  /** How long `tick` will have nothing to do, up to `maxMs`; undefined while timers are overdue. */
  idleMs(nowLeaseMs: number, maxMs: number): number | undefined {
    if (this.#overdue.size > 0) return undefined;
    return this.#byKey.size === 0 ? maxMs : this.#wheel.idleMs(nowLeaseMs, maxMs);
  }

  stop(): void {
    this.#isStopped = true;
  }

  #takeSlot(): number {
    const slot = this.#freeSlots.pop() ?? this.#bySlot.length;
    if (slot >= this.#capacity) this.#wheel.grow((this.#capacity *= 2));
    return slot;
  }

  #remove(key: string): void {
    const timer = this.#byKey.get(key);
    if (timer === undefined) return;
    this.#byKey.delete(key);
    this.#overdue.delete(timer);
    this.#wheel.disarm(timer.slot);
    this.#bySlot[timer.slot] = undefined;
    this.#freeSlots.push(timer.slot);
  }

  /** Returns whether the deadline had passed by `byMs`. Otherwise re-arms the timer. */
  #keepIfOverdue(timer: Timer, byMs: number): boolean {
    if (timer.deadlineMs <= byMs) return true;
    this.#overdue.delete(timer);
    this.#wheel.arm(timer.slot, timer.deadlineMs);
    return false;
  }

  #confirm(): void {
    if (this.#isStopped) return;
    const beganMs = this.#time.now();
    const { core, rounds } = this.#node;
    // An entry that is in the log but not yet applied may restart a timer.
    rounds.joinAfterLog(({ kind }) => {
      const isConfirmed = kind === 'confirmed' && core.isReadyLeader && !this.#isStopped;
      const timers = isConfirmed ? this.#takeExpired(beganMs) : [];
      if (timers.length === 0) this.#isInFlight = false;
      else this.#propose(timers);
    });
  }

  #takeExpired(roundBeganMs: number): readonly Timer[] {
    // A pause detected since the round began may have moved the deadlines into the future.
    const byMs = Math.min(roundBeganMs, this.#time.now());
    const timers: Timer[] = [];
    for (const timer of this.#overdue) {
      if (this.#keepIfOverdue(timer, byMs) && timers.push(timer) === MAX_ITEMS_PER_ENTRY) break;
    }
    const { registry } = this.#node;
    return registry.definitions.batchOf(timers, ({ ref }) =>
      registry.get(ref.namespace, ref.instanceId),
    );
  }

  /** Applying the entry removes the timers. If it is not applied, they stay overdue. */
  #propose(timers: readonly Timer[]): void {
    const unixMs = this.#node.clock.unixNow();
    const times = { sinceMs: unixMs, checkedAtMs: unixMs };
    const result = { status: 'unhealthy', output: TTL_EXPIRED, ...times, nodeId: '' } as const;
    for (const timer of timers) timer.isExpiring = true;
    const items = timers.map(({ ref }) => ({ ...ref, ...result }));
    this.#node.proposals.propose({ kind: 'recordChecks', items }, () => {
      for (const timer of timers) timer.isExpiring = false;
      this.#isInFlight = false;
    });
  }
}

const needsTimer = ({ ttlMs = 0, result }: CheckState): boolean =>
  ttlMs > 0 && result?.status !== 'unhealthy';

const keyOf = (
  { namespace, instanceId }: Pick<InstanceRecord, 'namespace' | 'instanceId'>,
  check: string,
): string => `${namespace}/${instanceId}/${check}`;
