// Quorum rounds (ReadIndex, dissertation 6.4). All requests of one loop iteration share a round and
// complete once its read index is applied locally. A request never joins a round that has already
// started. Rounds need no timeout here, because Raft rejects a round once no response can arrive.
import type { LogIndex } from '../../../shared/lib/ids.ts';
import type { ReadConfirmed, Rejection, Token } from '../../raft/index.ts';
import type { Component } from './component.ts';
import type { RaftHandle } from './raft-handle.ts';

interface Context {
  readonly core: RaftHandle;
}

export type RoundOutcome =
  /**
   * A quorum confirmed the leader after `begunMs`, and every write acknowledged before then is
   * applied locally.
   */
  { readonly kind: 'confirmed'; readonly begunMs: number } | { readonly kind: 'failed' };

type Done = (outcome: RoundOutcome) => void;
interface Round {
  readonly begunMs: number;
  readonly waiting: readonly Done[];
}
interface ConfirmedRound extends Round {
  readonly index: LogIndex;
}
interface LogWaiter {
  readonly index: LogIndex;
  readonly resume: () => void;
  readonly fail: () => void;
}

/**
 * Maximum rounds in flight. Further requests wait for a round to finish, and then share the next
 * round.
 */
const MAX_IN_FLIGHT = 64;

export class QuorumRounds implements Component {
  readonly #node: Context;
  readonly #inFlight = new Map<Token, Round>();
  #nextRound: Done[] = [];
  #unapplied: ConfirmedRound[] = [];
  #logWaiters: LogWaiter[] = [];
  #appliedIndex = 0;
  #lastConfirmedMs: number | undefined;

  constructor(node: Context) {
    this.#node = node;
  }

  /** Waits for a round that begins after this call. Calls back exactly once. */
  join(done: Done): void {
    this.#nextRound.push(done);
    this.#node.core.wake();
  }

  /**
   * Like `join`, on a leader, but also waits until everything in its log at that point is applied.
   * Earlier writes whose clients stopped waiting thus take effect before the current request.
   */
  joinAfterLog(done: Done): void {
    this.join((outcome) => {
      const index = this.#node.core.raftStatus?.lastIndex;
      if (outcome.kind === 'failed' || index === undefined || index <= this.#appliedIndex) {
        return done(outcome);
      }
      const resume = (): void => done(outcome);
      this.#logWaiters.push({ index, resume, fail: () => done({ kind: 'failed' }) });
    });
  }

  /** Runs a round that counts only if this node still leads in the same term when it completes. */
  confirmLeadership(done: (confirmed: boolean) => void): void {
    const { core } = this.#node;
    const term = core.isReadyLeader ? core.leaderTerm : undefined;
    if (term === undefined) return done(false);
    this.join((outcome) => {
      done(outcome.kind === 'confirmed' && core.isReadyLeader && core.leaderTerm === term);
    });
  }

  /** Fails `joinAfterLog` waiters: a former leader's entries may never be applied. */
  onStepDown(): void {
    const waiting = this.#logWaiters;
    this.#logWaiters = [];
    for (const one of waiting) one.fail();
  }

  /** Starts a round if any request is waiting, and returns its token for Raft. */
  begin(nowMs: number): Token | undefined {
    if (this.#nextRound.length === 0 || this.#inFlight.size >= MAX_IN_FLIGHT) return undefined;
    const token = this.#node.core.nextToken();
    this.#inFlight.set(token, { begunMs: nowMs, waiting: this.#nextRound });
    this.#nextRound = [];
    return token;
  }

  confirmed(reads: readonly ReadConfirmed[]): void {
    for (const { token, index } of reads) {
      const round = this.#inFlight.get(token);
      this.#inFlight.delete(token);
      if (round === undefined) continue;
      if (index <= this.#appliedIndex) this.#finish(round);
      else this.#unapplied.push({ index, ...round });
    }
  }

  rejected({ token }: Rejection): void {
    const round = this.#inFlight.get(token);
    if (round === undefined) return;
    this.#inFlight.delete(token);
    fail(round);
  }

  /** Called once everything up to `index` is applied locally. */
  applied(index: LogIndex): void {
    this.#appliedIndex = index;
    if (this.#logWaiters.length > 0) this.#resumeLogWaiters(index);
    if (this.#unapplied.length === 0) return;
    const ready = this.#unapplied.filter((round) => round.index <= index);
    this.#unapplied = this.#unapplied.filter((round) => round.index > index);
    for (const round of ready) this.#finish(round);
  }

  /** Whether a round is confirmed but its read index is not yet applied locally. */
  get isBehind(): boolean {
    return this.#unapplied.length > 0;
  }

  /**
   * The start time of the latest round whose index is applied locally, or undefined if there is
   * none.
   */
  get lastConfirmedMs(): number | undefined {
    return this.#lastConfirmedMs;
  }

  #resumeLogWaiters(applied: LogIndex): void {
    const ready = this.#logWaiters.filter(({ index }) => index <= applied);
    this.#logWaiters = this.#logWaiters.filter(({ index }) => index > applied);
    for (const { resume } of ready) resume();
  }

  #finish(round: Round): void {
    this.#lastConfirmedMs = Math.max(this.#lastConfirmedMs ?? round.begunMs, round.begunMs);
    for (const done of round.waiting) done({ kind: 'confirmed', begunMs: round.begunMs });
  }
}

function fail(round: Round): void {
  for (const done of round.waiting) done({ kind: 'failed' });
}
