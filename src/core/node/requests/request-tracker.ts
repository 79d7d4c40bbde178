// Tracks writes and membership changes until they have an outcome. The leader appends them to its
// own log, and other nodes forward them to the leader. A request waits for a leader, is retried if
// nothing was written, and eventually times out. Guarantee G3: it is reported as failed only if it
// definitely was never appended or definitely was overwritten.
import type { NodeId } from '../../../shared/lib/ids.ts';
import type { ErrorCode } from '../../../shared/model/protocol/registry-error.ts';
import type { Environment } from '../runtime/environment.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';
import type { QuorumDiagnosis } from '../runtime/request-error.ts';

/** A request from a client of this node, or forwarded by a peer for one of its clients. */
export interface TrackedCall<Success> {
  readonly origin: 'client' | 'peer';
  /** Monotonic milliseconds, or Infinity if there is no deadline. */
  readonly deadlineMs: number;
  /** The node to forward to while no leader is known. Default: none. */
  readonly via?: NodeId | undefined;
  /** Called once, with the outcome. */
  readonly done: (outcome: Success | Failure) => void;
}

export interface Failure {
  readonly kind: 'failed';
  readonly code: ErrorCode;
  readonly message: string;
  /** Set on `resourceExhausted` if the cause is a lack of disk space. */
  readonly exhausted?: 'diskSpace';
}

/** The behaviour that differs between request types. */
export interface RetryPolicy<Call> {
  /** Whether the request is idempotent: applied once, however often it is sent. */
  readonly isIdempotent: (call: Call) => boolean;
  /** Whether an earlier attempt of the same request is in this node's log without an outcome. */
  readonly hasPendingAttempt: (call: Call) => boolean;
  /**
   * After the leader is lost, how long to wait for the next leader to commit its entries, as a
   * fraction of the quorum timeout.
   */
  readonly lostLeaderWaitFraction: number;
  /** Error messages for an unknown outcome, and for a leader change with nothing written. */
  readonly unknownMessage: string;
  readonly leaderChangedMessage: string;
}

export interface PendingRequest<Call> {
  readonly call: Call;
  /** Correlation id, used when the request is forwarded to the leader. */
  readonly id: number;
  /**
   * `handling` means that this node is handling the request as leader and it is not in any log yet.
   */
  stage: 'waiting' | 'handling' | 'appended' | 'forwarded';
  /** The error on timeout if nothing was appended; undefined means noQuorum. */
  rejection: Failure | undefined;
  /** An earlier attempt may have been appended, so the only possible failure is outcomeUnknown. */
  uncertain: boolean;
  forwardedTo: NodeId | undefined;
  retryAtMs: number;
  /** The deadline while the request is definitely not in any log. */
  queueDeadlineMs: number;
  /**
   * The deadlines once the request may be in a log. `commitDeadlineMs` is in effect: it equals
   * `maxCommitDeadlineMs` unless the loss of the leader has shortened it.
   */
  readonly maxCommitDeadlineMs: number;
  commitDeadlineMs: number;
}

interface Context extends Pick<Environment, 'clock' | 'self' | 'quorumMs' | 'firstId'> {
  readonly core: RaftHandle;
  readonly quorumDiagnosis: QuorumDiagnosis;
}

/**
 * With a quorum, the time to commit an appended entry depends on the disks. After this timeout its
 * outcome is reported as unknown.
 */
const APPENDED_TIMEOUT_MS = 10_000;
export const RETRY_MS = 20;

export class RequestTracker<Call extends TrackedCall<Success>, Success> {
  readonly #node: Context;
  readonly #policy: RetryPolicy<Call>;
  readonly #pending = new Map<number, PendingRequest<Call>>();
  // Requests not yet routed, in arrival order.
  readonly #waiting = new Set<PendingRequest<Call>>();
  #nextId: number;
  #clientCount = 0;

  constructor(node: Context, policy: RetryPolicy<Call>) {
    this.#node = node;
    this.#policy = policy;
    this.#nextId = node.firstId;
  }

  get count(): number {
    return this.#pending.size;
  }

  /** The number of pending requests from this node's clients; the rest came from peers. */
  get clientCount(): number {
    return this.#clientCount;
  }
  get fromPeersCount(): number {
    return this.#pending.size - this.#clientCount;
  }

  /** Whether any request is waiting for a response or a timeout. */
  get busy(): boolean {
    return this.#pending.size > 0;
  }

  begin(call: Call): PendingRequest<Call> {
    const { clock, quorumMs } = this.#node;
    const now = clock.now();
    const maxCommitDeadlineMs = Math.min(
      call.deadlineMs,
      now + Math.max(APPENDED_TIMEOUT_MS, quorumMs),
    );
    const request: PendingRequest<Call> = {
      call,
      id: this.#nextId++,
      stage: 'waiting',
      rejection: undefined,
      uncertain: false,
      forwardedTo: undefined,
      retryAtMs: 0,
      queueDeadlineMs: Math.min(call.deadlineMs, now + quorumMs),
      maxCommitDeadlineMs,
      commitDeadlineMs: maxCommitDeadlineMs,
    };
    this.#pending.set(request.id, request);
    this.#waiting.add(request);
    this.#count(request, 1);
    return request;
  }

  has({ id }: PendingRequest<Call>): boolean {
    return this.#pending.has(id);
  }

  all(): Iterable<PendingRequest<Call>> {
    return this.#pending.values();
  }

  /** Yields the waiting requests that are due for an attempt. */
  *due(): Generator<PendingRequest<Call>> {
    if (this.#waiting.size === 0) return;
    const now = this.#node.clock.now();
    for (const request of this.#waiting) if (request.retryAtMs <= now) yield request;
  }

  /**
   * Returns the node that handles the request: this node if it leads, or the node to forward it to.
   * Returns undefined if the request keeps waiting or has failed.
   */
  route(request: PendingRequest<Call>): NodeId | undefined {
    const { core, self } = this.#node;
    if (core.isReadyLeader) return self.nodeId;
    const { origin, via } = request.call;
    const leader = core.leader ?? via;
    // A new leader holds requests briefly until it has applied its own no-op.
    if (leader === self.nodeId) return undefined;
    if (origin === 'peer') {
      this.redirect(request);
      return undefined;
    }
    if (leader === undefined) return undefined;
    this.#leaveQueue(request, 'forwarded');
    request.forwardedTo = leader;
    return leader;
  }

  /**
   * Marks the request as handled by this leader but not yet in any log. It times out at `untilMs`.
   */
  handleLocally(request: PendingRequest<Call>, untilMs = request.queueDeadlineMs): void {
    request.queueDeadlineMs = Math.min(untilMs, request.call.deadlineMs);
    this.#leaveQueue(request, 'handling');
  }

  /** Marks the request as proposed to the local log. */
  appended(request: PendingRequest<Call>): void {
    this.#leaveQueue(request, 'appended');
  }

  /**
   * Call when another node leads or is about to, and the request is definitely not in any log. A
   * client's request is retried. A request that a peer forwarded fails, and that peer retries it.
   */
  redirect(request: PendingRequest<Call>, delayMs = 0): void {
    request.rejection = {
      kind: 'failed',
      code: 'notLeader',
      message: this.#policy.leaderChangedMessage,
    };
    if (request.call.origin === 'peer') this.fail(request, request.rejection);
    else this.retry(request, delayMs);
  }

  retry(request: PendingRequest<Call>, delayMs = RETRY_MS): void {
    if (!this.has(request)) return;
    request.stage = 'waiting';
    request.forwardedTo = undefined;
    request.retryAtMs = delayMs === 0 ? 0 : this.#node.clock.now() + delayMs;
    this.#waiting.add(request);
    // Also for a delayed retry, because the node may be asleep until the request's deadline.
    this.#node.core.wake();
  }

  /** Completes the request with a definite outcome, regardless of earlier attempts. */
  settle(request: PendingRequest<Call>, outcome: Success | Failure): void {
    if (this.end(request)) request.call.done(outcome);
  }

  /**
   * Stops tracking the request. Returns true if the caller must report the outcome, false if it was
   * already reported.
   */
  end(request: PendingRequest<Call>): boolean {
    if (!this.#pending.delete(request.id)) return false;
    this.#waiting.delete(request);
    this.#count(request, -1);
    return true;
  }

  /** Fails the request. This attempt must definitely not have been appended. */
  fail(request: PendingRequest<Call>, failure: Failure): void {
    this.settle(request, request.uncertain ? this.#unknown() : failure);
  }

  /**
   * Stops waiting. Reports `failure` if the request is definitely not in any log, else
   * outcomeUnknown.
   */
  giveUp(request: PendingRequest<Call>, failure: Failure): void {
    if (mayBeInLog(request) || this.#policy.hasPendingAttempt(request.call))
      request.uncertain = true;
    this.fail(request, failure);
  }

  /** Handles a peer's success response. The request may no longer be pending. */
  succeeded(id: number, outcome: Success): void {
    const request = this.#pending.get(id);
    if (request !== undefined) this.settle(request, outcome);
  }

  /**
   * Handles a peer's rejection. Retries if another node may accept the request; returns the request
   * if the rejection is final.
   */
  rejected(from: NodeId, id: number, { code }: Failure): PendingRequest<Call> | undefined {
    const request = this.#pending.get(id);
    // A rejection of an earlier attempt says nothing about the current one.
    if (request?.stage !== 'forwarded' || request.forwardedTo !== from) return undefined;
    const isRetryable = code === 'notLeader' || code === 'shuttingDown';
    // If the request named its target node (`via`), the caller chooses the next one.
    if (!isRetryable || request.call.via !== undefined) return request;
    // Rejected by a former leader: retry with the current leader immediately.
    const { leader } = this.#node.core;
    this.redirect(request, leader === undefined || leader === from ? RETRY_MS : 0);
    return undefined;
  }

  /** Retries a forwarded request that was never sent. */
  notSent(id: number): void {
    const request = this.#pending.get(id);
    if (request?.stage === 'forwarded') this.retry(request);
  }

  /** The stream to the peer broke, so requests sent on it may or may not have arrived. */
  peerBroken(peer: NodeId): void {
    for (const request of this.#pending.values()) {
      if (request.forwardedTo === peer) this.#markUncertain(request);
    }
  }

  /**
   * The leader changed or was lost, so requests forwarded to the former one are uncertain.
   * Idempotent requests go to the new leader immediately, because the former may be paused without
   * its streams breaking. A leader that was only briefly unreachable continues with its requests,
   * so their full deadline is restored.
   */
  leaderChanged(leader: NodeId | undefined): void {
    // Retry with the new leader immediately.
    if (leader !== undefined) for (const request of this.#waiting) request.retryAtMs = 0;
    for (const request of this.#pending.values()) {
      if (request.stage !== 'forwarded') continue;
      if (request.forwardedTo === leader) request.commitDeadlineMs = request.maxCommitDeadlineMs;
      else if (leader !== undefined && this.#policy.isIdempotent(request.call))
        this.#markUncertain(request);
      else this.#shortenWait(request);
    }
  }

  /** Called when this node loses its leadership. */
  steppedDown(): void {
    for (const request of this.#pending.values()) {
      if (request.stage === 'appended') this.#shortenWait(request);
    }
  }

  /** When a tick is needed next: at the first deadline, or now if a request is not in a log yet. */
  dueMs(): number {
    let dueMs = Number.POSITIVE_INFINITY;
    for (const request of this.#pending.values()) {
      if (!mayBeInLog(request)) return Number.NEGATIVE_INFINITY;
      dueMs = Math.min(dueMs, request.commitDeadlineMs);
    }
    return dueMs;
  }

  /** Handles timeouts. */
  tick(): void {
    const now = this.#node.clock.now();
    for (const request of this.#pending.values()) {
      if (now < (mayBeInLog(request) ? request.commitDeadlineMs : request.queueDeadlineMs))
        continue;
      this.giveUp(request, request.rejection ?? this.#noQuorum());
    }
  }

  /**
   * Fails the requests that are neither proposed nor forwarded. Those that may be in a log stay
   * pending.
   */
  rejectWaiting(failure: Failure): void {
    for (const request of this.#pending.values()) {
      if (!mayBeInLog(request)) this.giveUp(request, failure);
    }
  }

  /** Gives up on all pending requests. */
  abandonAll(failure: Failure): void {
    for (const request of this.#pending.values()) this.giveUp(request, failure);
  }

  #leaveQueue(request: PendingRequest<Call>, stage: PendingRequest<Call>['stage']): void {
    request.stage = stage;
    this.#waiting.delete(request);
  }

  #count({ call }: PendingRequest<Call>, by: 1 | -1): void {
    if (call.origin !== 'client') return;
    this.#clientCount += by;
  }

  #shortenWait(request: PendingRequest<Call>): void {
    const { clock, quorumMs } = this.#node;
    request.commitDeadlineMs = Math.min(
      request.commitDeadlineMs,
      clock.now() + this.#policy.lostLeaderWaitFraction * quorumMs,
    );
  }

  /** Handles a forwarded request that may or may not have arrived. */
  #markUncertain(request: PendingRequest<Call>): void {
    request.uncertain = true;
    if (this.#policy.isIdempotent(request.call)) this.retry(request);
    else this.fail(request, this.#unknown());
  }

  #unknown(): Failure {
    return { kind: 'failed', code: 'outcomeUnknown', message: this.#policy.unknownMessage };
  }

  #noQuorum(): Failure {
    return { kind: 'failed', code: 'noQuorum', message: this.#node.quorumDiagnosis.noQuorum() };
  }
}

/** Whether the request may be in a log. */
function mayBeInLog({ stage }: PendingRequest<unknown>): boolean {
  return stage === 'appended' || stage === 'forwarded';
}
