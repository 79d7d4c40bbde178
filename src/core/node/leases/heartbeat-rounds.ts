// Handles heartbeat calls on the leader. A call carries one beat (lease renewal) per instance. Each
// is acknowledged only after a quorum round that began after it arrived
// (docs/design/health.md#ttls, rule 1). At low rates every call gets a round immediately. At higher
// rates calls share rounds, which start up to 100 ms apart, because rounds dominate the cost and
// heartbeat latency does not matter. A call for an instance with a proposed expiry waits for the
// outcome (rule 3).
import type { NodeId } from '../../../shared/lib/ids.ts';
import type { LeaseHandle, LeaseSlots } from './lease-slots.ts';
import type { LeaseTime } from './lease-time.ts';
import { RecentCounts } from './recent-counts.ts';
import type { Beat, BeatFailure, HeartbeatOutcome } from '../../ports/peer-protocol.ts';
import { awaitsHeartbeat, heartbeatInterval, resourceOf } from '../../registry/index.ts';
import type { Environment } from '../runtime/environment.ts';
import type { LeaseExtensions } from './lease-extensions.ts';
import type { QuorumRounds } from '../runtime/rounds.ts';

interface Context extends Pick<Environment, 'clock' | 'registry' | 'quorumMs'> {
  readonly rounds: QuorumRounds;
}

export interface LeaseLimits {
  /** Maximum beats awaiting acknowledgement. Further calls fail with resourceExhausted. */
  readonly maxPendingBeats: number;
}

/** The parts of the leader's lease state that heartbeats use. */
interface LeaseAccess {
  readonly slots: LeaseSlots;
  readonly time: LeaseTime;
  readonly extensions: LeaseExtensions;
  readonly find: (namespace: string, instanceId: string) => number | undefined;
  /**
   * Handles a heartbeat for an instance that the expiry brake holds: proposes its recovery, and
   * calls `HeartbeatRounds.onProposalOutcome` once the proposal has an outcome.
   */
  readonly revive: (slot: number) => void;
}

interface Call {
  readonly beats: readonly Beat[];
  readonly via: NodeId;
  /** For each beat, the handle of the lease that it renewed on arrival, or NONE. */
  readonly handles: Float64Array;
  /** Lease time and Unix time of the arrival. */
  readonly arrivedMs: number;
  readonly arrivedUnixMs: number;
  /** The call's deadline, in monotonic time. */
  readonly timeoutAtMs: number;
  readonly done: (outcome: HeartbeatOutcome) => void;
}

const NONE: LeaseHandle = -1;
/**
 * Maximum batching interval between round starts. It is small compared with the minimum TTL of 2 s.
 */
const ROUND_GAP_MS = 100;
/** Up to this many calls per second, rounds start without delay. */
const BATCHING_RATE = 20;

/** Serves heartbeats while this node leads in one term. Call `stop` when it steps down. */
export class HeartbeatRounds {
  readonly #node: Context;
  readonly #slots: LeaseSlots;
  readonly #leases: LeaseAccess;
  readonly #limits: LeaseLimits;
  /** Calls that wait for the next quorum round to begin. */
  #arriving: Call[] = [];
  // All unanswered calls, in arrival order.
  readonly #pending = new Set<Call>();
  // Calls whose round has finished and that await the outcome of a proposal.
  readonly #awaitingProposal = new Set<Call>();
  #pendingBeats = 0;
  readonly #recentCalls = new RecentCounts(1000);
  /** When the last round began. */
  #lastRoundMs = Number.NEGATIVE_INFINITY;
  #stopped = false;

  constructor(node: Context, leases: LeaseAccess, limits: LeaseLimits) {
    this.#node = node;
    this.#slots = leases.slots;
    this.#leases = leases;
    this.#limits = limits;
  }

  /** The number of beats awaiting a response. */
  get waiting(): number {
    return this.#pendingBeats;
  }

  /** Calls back exactly once; synchronously only with a failure. */
  heartbeat(beats: readonly Beat[], done: (outcome: HeartbeatOutcome) => void, via: NodeId): void {
    const { clock, quorumMs } = this.#node;
    const { maxPendingBeats } = this.#limits;
    if (this.#stopped) return done(NOT_LEADER);
    // The call itself counts as one, so that empty calls are limited too.
    if (this.#pendingBeats + beats.length + 1 > maxPendingBeats) {
      return done(tooManyBeats(maxPendingBeats));
    }
    const call: Call = {
      beats,
      via,
      handles: new Float64Array(beats.length),
      arrivedMs: this.#leases.time.now(),
      arrivedUnixMs: clock.unixNow(),
      timeoutAtMs: clock.now() + quorumMs,
      done,
    };
    // Extend deadlines on arrival, so that a round in flight cannot expire an instance that has
    // just sent a heartbeat.
    for (const [position, beat] of beats.entries())
      call.handles[position] = this.#renewOnArrival(beat, call);
    this.#pendingBeats += beats.length + 1;
    this.#pending.add(call);
    this.#arriving.push(call);
    this.#recentCalls.add('', 1, clock.now());
    if (this.#arriving.length === 1) this.#scheduleRound();
  }

  /** Completes the calls that were waiting for a proposal's outcome. */
  onProposalOutcome(): void {
    for (const call of this.#awaitingProposal) this.#settle(call);
  }

  /** Times out calls. `nowMs` is monotonic. */
  tick(nowMs: number): void {
    for (const call of this.#pending) {
      // Calls are in arrival order and share one timeout, so the rest are not due either.
      if (call.timeoutAtMs > nowMs) break;
      this.#finish(call, NO_QUORUM);
    }
  }

  /** Ends the leadership: pending and later calls fail with notLeader. */
  stop(): void {
    this.#stopped = true;
    for (const call of this.#pending) this.#finish(call, NOT_LEADER);
  }

  #scheduleRound(): void {
    const { clock } = this.#node;
    const begin = (): void => this.#beginRound();
    const waitMs = this.#lastRoundMs + this.#gapMs() - clock.now();
    // Always deferred, so that other calls of this iteration share the round.
    if (waitMs > 0) clock.after(waitMs, begin);
    else clock.defer(begin);
  }

  /**
   * The minimum time between round starts. It grows gradually above BATCHING_RATE, so that one
   * extra call does not incur the full delay.
   */
  #gapMs(): number {
    const excess = this.#recentCalls.total(this.#node.clock.now()) - BATCHING_RATE;
    return ROUND_GAP_MS * Math.min(1, Math.max(0, excess / BATCHING_RATE));
  }

  #beginRound(): void {
    const calls = this.#arriving;
    this.#arriving = [];
    if (this.#stopped) return;
    this.#lastRoundMs = this.#node.clock.now();
    this.#node.rounds.confirmLeadership((confirmed) => {
      for (const call of calls) {
        if (confirmed) this.#settle(call);
        else this.#finish(call, NO_QUORUM);
      }
    });
  }

  #settle(call: Call): void {
    if (!this.#pending.has(call)) return;
    const outcome = this.#outcomeOf(call);
    if (outcome === undefined) this.#awaitingProposal.add(call);
    else this.#finish(call, outcome);
  }

  #finish(call: Call, outcome: HeartbeatOutcome): void {
    if (!this.#pending.delete(call)) return;
    this.#awaitingProposal.delete(call);
    this.#pendingBeats -= call.beats.length + 1;
    // After an error, the client may try another member.
    if (outcome.kind === 'failed') this.#leases.extensions.onDisrupted(call.via);
    call.done(outcome);
  }

  /**
   * Returns the response, or undefined while a proposal about one of the call's instances is
   * pending.
   */
  #outcomeOf(call: Call): HeartbeatOutcome | undefined {
    const failures: BeatFailure[] = [];
    let awaitsProposal = false;
    let smallestTtlMs = Number.POSITIVE_INFINITY;
    for (const [position, beat] of call.beats.entries()) {
      const slot = this.#slots.resolve(call.handles[position] ?? NONE) ?? this.#find(beat);
      if (slot === undefined) {
        failures.push({ position, reason: 'unknown' });
        continue;
      }
      const record = this.#slots.record(slot);
      const { generation, ttlMs } = record;
      if (beat.generation !== 0 && beat.generation !== generation) {
        // A generation above the stored one was issued by a cluster whose state has since been
        // lost. Reporting it as unknown makes the client register again.
        failures.push({ position, reason: beat.generation > generation ? 'unknown' : 'fenced' });
        continue;
      }
      // Before the heartbeat of an instance that missed its TTL is acknowledged, its recovery must
      // be in the log, so that every later leader sees it as healthy too.
      if (awaitsHeartbeat(record) && !this.#slots.hasPendingProposal(slot))
        this.#leases.revive(slot);
      if (this.#slots.hasPendingProposal(slot)) {
        awaitsProposal = true;
        continue;
      }
      this.#renew(slot, ttlMs, call);
      if (ttlMs > 0 && ttlMs < smallestTtlMs) smallestTtlMs = ttlMs;
    }
    if (awaitsProposal) return undefined;
    return {
      kind: 'acknowledged',
      revision: this.#node.registry.revision,
      failures,
      heartbeatIntervalMs: heartbeatInterval(smallestTtlMs),
    };
  }

  #renewOnArrival(beat: Beat, call: Call): LeaseHandle {
    const slot = this.#find(beat);
    if (slot === undefined) return NONE;
    const { generation, ttlMs } = this.#slots.record(slot);
    if (beat.generation !== 0 && beat.generation !== generation) return NONE;
    this.#leases.extensions.onRenewal(slot, call.arrivedMs, call.via);
    this.#slots.setGrant(slot, beat.grant);
    this.#renew(slot, ttlMs, call);
    return this.#slots.handle(slot);
  }

  /**
   * Returns the instance's lease slot. Returns undefined if there is none or the client lacks
   * permission to renew it; both cases are reported as `unknown`.
   */
  #find({ namespace, instanceId, grant }: Beat): number | undefined {
    const slot = this.#leases.find(namespace, instanceId);
    if (slot === undefined) return undefined;
    const resource = resourceOf(this.#slots.record(slot));
    const { grants } = this.#node.registry;
    return grants.allow(grant, 'register', namespace, resource) ? slot : undefined;
  }

  /**
   * An acknowledged lease lasts a full TTL from the call's arrival (guarantee G7), even if the
   * lease was created after the call arrived.
   */
  #renew(slot: number, ttlMs: number, call: Call): void {
    const deadlineMs = call.arrivedMs + ttlMs;
    const isLatest = ttlMs > 0 && this.#slots.deadline(slot) < deadlineMs;
    if (isLatest) this.#slots.setDeadline(slot, deadlineMs);
    // The known time may be from a wall clock that was ahead, and would then hide a crash.
    if (isLatest || this.#slots.lastHeartbeat(slot) < call.arrivedUnixMs) {
      this.#slots.setLastHeartbeat(slot, call.arrivedUnixMs);
    }
  }
}

const NOT_LEADER: HeartbeatOutcome = {
  kind: 'failed',
  code: 'notLeader',
  message: 'the leader changed during the request; nothing was acknowledged',
};
const NO_QUORUM: HeartbeatOutcome = {
  kind: 'failed',
  code: 'noQuorum',
  message: 'the leader could not reach a majority in time; nothing was acknowledged',
};

function tooManyBeats(limit: number): HeartbeatOutcome {
  return {
    kind: 'failed',
    code: 'resourceExhausted',
    message: `too many heartbeats waiting for an acknowledgement, limit ${limit}`,
  };
}
