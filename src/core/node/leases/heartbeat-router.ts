// Routes heartbeats to the leader; runs on every node. A leader passes the beats (one lease renewal
// each) to its own lease table. A follower batches the calls of one event loop iteration into one
// frame and splits the response (ARCHITECTURE.md, "Life of a heartbeat"). A heartbeat is
// acknowledged only after the leader's quorum round, and resending a heartbeat is harmless. Calls
// therefore wait through an election and are resent if their response can no longer arrive.
import type { NodeId } from '../../../shared/lib/ids.ts';
import type { ErrorCode } from '../../../shared/model/protocol/registry-error.ts';
import { heartbeatInterval } from '../../registry/index.ts';
import type {
  Beat,
  BeatFailure,
  HeartbeatOutcome,
  HeartbeatRelay,
  HeartbeatRelayResponse,
} from '../../ports/peer-protocol.ts';
import type { Component, LeaderChange } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Leases } from './lease-table.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';
import { expiredCertificate } from '../runtime/expired-certificate.ts';

interface Context
  extends Pick<
    Environment,
    'clock' | 'options' | 'registry' | 'self' | 'transport' | 'quorumMs' | 'firstId' | 'counters'
  > {
  readonly leases: Leases;
  readonly core: RaftHandle;
}

interface Call {
  readonly beats: readonly Beat[];
  readonly timeoutAtMs: number;
  readonly done: (outcome: HeartbeatOutcome) => void;
}

const MAX_BEATS_PER_FRAME = 10_000;
const MAX_PENDING_BEATS = 200_000;

export class HeartbeatRouter implements Component {
  readonly #node: Context;
  readonly #maxPendingBeats: number;
  // All unanswered calls in arrival order, those not yet sent, and the sent ones by frame id.
  readonly #pending = new Set<Call>();
  #unsent: Call[] = [];
  readonly #sent = new Map<number, readonly Call[]>();
  #pendingBeats = 0;
  #nextId: number;
  #flushDeferred = false;
  #stopped = false;

  /** Calls fail with resourceExhausted once more than `maxPendingBeats` beats would be waiting. */
  constructor(node: Context, maxPendingBeats = MAX_PENDING_BEATS) {
    this.#node = node;
    this.#maxPendingBeats = maxPendingBeats;
    this.#nextId = node.firstId;
  }

  /** The number of beats waiting on this node for the leader. */
  get waiting(): number {
    return this.#pendingBeats;
  }

  /**
   * Handles a client's call, on a leader or a follower. Calls back exactly once, within `quorumMs`
   * or at the first tick after that.
   */
  heartbeat(beats: readonly Beat[], done: (outcome: HeartbeatOutcome) => void): void {
    if (this.#stopped) return done(SHUTTING_DOWN);
    this.#node.counters.heartbeats += beats.length;
    if (this.#node.leases.leading) return this.#node.leases.heartbeat(beats, done);
    if (this.#pendingBeats + beats.length + 1 > this.#maxPendingBeats) {
      const message = `too many heartbeats waiting for the leader, limit ${this.#maxPendingBeats}`;
      return done(failed('resourceExhausted', message));
    }
    const call = { beats, timeoutAtMs: this.#node.clock.now() + this.#node.quorumMs, done };
    this.#pending.add(call);
    this.#pendingBeats += beats.length + 1;
    this.#unsent.push(call);
    if (this.#flushDeferred) return;
    this.#flushDeferred = true;
    this.#node.clock.defer(() => {
      this.#flushDeferred = false;
      this.flush();
    });
  }

  /**
   * Sends the unsent calls. Called when a leader becomes known or reachable, or this node starts
   * leading.
   */
  flush(): void {
    if (this.#stopped || this.#unsent.length === 0) return;
    const waiting = this.#unsent.filter((call) => this.#pending.has(call));
    this.#unsent = [];
    if (this.#node.leases.leading) {
      for (const call of waiting) {
        this.#node.leases.heartbeat(call.beats, (outcome) => this.#finish(call, outcome));
      }
      return;
    }
    for (let from = 0; from < waiting.length;) {
      const calls = callsForFrame(waiting, from);
      const id = this.#nextId++;
      const beats = calls.flatMap((call) => call.beats);
      if (!this.#send({ kind: 'heartbeatRelay', id, beats })) {
        this.#unsent = waiting.slice(from);
        return;
      }
      this.#sent.set(id, calls);
      from += calls.length;
    }
  }

  /**
   * Requeues unanswered calls for the next flush, after a leader change or a broken stream to or
   * from the leader.
   */
  requeue(): void {
    this.#unsent = [...[...this.#sent.values()].flat(), ...this.#unsent];
    this.#sent.clear();
  }

  /** Handles the leader's response. Ignores a response that is no longer awaited. */
  onResponse({ id, outcome }: HeartbeatRelayResponse): void {
    const calls = this.#sent.get(id);
    if (calls === undefined) return;
    this.#sent.delete(id);
    let from = 0;
    for (const call of calls) {
      this.#finish(call, calls.length === 1 ? outcome : this.#outcomeFor(call, from, outcome));
      from += call.beats.length;
    }
  }

  /** Answers a follower's frame from this node's leases, or with notLeader. */
  serve(from: NodeId, frame: HeartbeatRelay, reply: (frame: HeartbeatRelayResponse) => void): void {
    const done = (outcome: HeartbeatOutcome): void =>
      reply({ kind: 'heartbeatRelayResponse', id: frame.id, outcome });
    this.#node.leases.heartbeat(frame.beats, done, from);
  }

  get busy(): boolean {
    return this.waiting > 0;
  }

  onLeaderChange({ leader, isNew }: LeaderChange): void {
    if (leader === undefined) return;
    // Resend only to a different leader. One that was only briefly unreachable still has the frames
    // that it received, and will respond.
    if (isNew) this.requeue();
    this.flush();
  }

  /**
   * Retries unsent calls and handles timeouts. `nowMs` is monotonic; call at least every 100 ms.
   */
  tick(nowMs: number): void {
    this.flush();
    for (const call of this.#pending) {
      if (call.timeoutAtMs > nowMs) break;
      const cause = expiredCertificate(this.#node) ?? 'no leader responded in time';
      this.#finish(call, failed('noQuorum', `${cause}; nothing was acknowledged`));
    }
    // Forget frames whose calls have all completed.
    for (const [id, calls] of this.#sent) {
      if (calls.some((call) => this.#pending.has(call))) break;
      this.#sent.delete(id);
    }
  }

  /** Fails pending and later calls with shuttingDown. */
  stop(): void {
    this.#stopped = true;
    this.#unsent = [];
    this.#sent.clear();
    for (const call of this.#pending) this.#finish(call, SHUTTING_DOWN);
  }

  /** Returns false if no leader is known or reachable, or its send queue is full. */
  #send(frame: HeartbeatRelay): boolean {
    const { core, self, transport } = this.#node;
    const { leader } = core;
    return leader !== undefined && leader !== self.nodeId && transport.send(leader, [frame]);
  }

  #finish(call: Call, outcome: HeartbeatOutcome): void {
    if (!this.#pending.delete(call)) return;
    this.#pendingBeats -= call.beats.length + 1;
    call.done(outcome);
  }

  /**
   * Extracts one call's part of a frame's response. The response's heartbeat interval reflects the
   * smallest TTL of all its calls, so the call's own interval is recomputed.
   */
  #outcomeFor(call: Call, from: number, outcome: HeartbeatOutcome): HeartbeatOutcome {
    if (outcome.kind === 'failed') return outcome;
    const to = from + call.beats.length;
    const failures: BeatFailure[] = outcome.failures
      .filter(({ position }) => position >= from && position < to)
      .map(({ position, reason }) => ({ position: position - from, reason }));
    const failedAt = new Set(failures.map(({ position }) => position));
    let smallestTtlMs = Number.POSITIVE_INFINITY;
    for (const [position, { namespace, instanceId }] of call.beats.entries()) {
      const ttlMs = this.#node.registry.get(namespace, instanceId)?.ttlMs ?? 0;
      if (ttlMs > 0 && !failedAt.has(position)) smallestTtlMs = Math.min(smallestTtlMs, ttlMs);
    }
    return { ...outcome, failures, heartbeatIntervalMs: heartbeatInterval(smallestTtlMs) };
  }
}

/** The calls from position `from` on that fit into one frame; at least one. */
function callsForFrame(calls: readonly Call[], from: number): readonly Call[] {
  let to = from;
  let beats = 0;
  for (const call of calls.slice(from)) {
    beats += call.beats.length;
    if (to > from && beats > MAX_BEATS_PER_FRAME) break;
    to++;
  }
  return calls.slice(from, to);
}

function failed(code: ErrorCode, message: string): HeartbeatOutcome {
  return { kind: 'failed', code, message };
}

const SHUTTING_DOWN = failed('shuttingDown', 'this node is stopping; nothing was acknowledged');
