// Tracks a leader's proposals from command to outcome. A proposal is applied iff the entry applied
// at its index has its term. An applied entry with a different term at that index is the only
// evidence that the proposal will never be applied.
import { assert } from '../../../shared/lib/assert.ts';
import type { LogIndex, Term } from '../../../shared/lib/ids.ts';
import { MIN_LEVEL } from '../../../shared/model/levels/command-levels.ts';
import type { Appended, Proposal, Rejection, RejectReason, Token } from '../../raft/index.ts';
import {
  type ApplyResult,
  type CommandBody,
  encodeCommand,
  reservesShares,
} from '../../registry/index.ts';
import type { Write, WriteCall } from './write-call.ts';
import type { Environment } from '../runtime/environment.ts';
import type { RegistryTime } from '../runtime/registry-time.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';

type NotApplied =
  /** Never appended. */
  | { readonly kind: 'rejected'; readonly reason: RejectReason }
  /** Appended, but another entry was committed at its index: definitely not applied. */
  | { readonly kind: 'lost' };

/** The outcome of a write. */
export type WriteResult = { readonly kind: 'applied'; readonly result: ApplyResult } | NotApplied;

/** The outcome of an internal proposal (one that the node made itself). */
export type ProposalOutcome = { readonly kind: 'applied' } | NotApplied;

/**
 * A write's outcome is reported to `Writes`; an internal proposal's outcome is passed to `done`.
 */
interface PendingProposal {
  readonly write: Write | undefined;
  readonly done: ((outcome: ProposalOutcome) => void) | undefined;
  readonly beganMs: number;
}
interface AppendedProposal {
  readonly term: Term;
  readonly proposed: PendingProposal;
}

interface Context extends Pick<Environment, 'clock' | 'self' | 'registry' | 'limits' | 'counters'> {
  readonly core: RaftHandle;
  readonly registryTime: RegistryTime;
  readonly writes: { onOutcome(write: Write, outcome: WriteResult): void };
}

export class Proposals {
  readonly #node: Context;
  #batch: Proposal[] = [];
  readonly #submitted = new Map<Token, PendingProposal>();
  // An index has several proposals only if this node led twice and its first entry at that index
  // was overwritten in between.
  readonly #byIndex = new Map<LogIndex, AppendedProposal[]>();
  /** The number of pending proposals per request_id. */
  readonly #requests = new Map<string, number>();

  constructor(node: Context) {
    this.#node = node;
  }

  /**
   * Adds a write to the next iteration's batch; leader only. `Writes.onOutcome` is called at most
   * once, and never if the outcome stays unknown.
   */
  proposeWrite(write: Write): void {
    this.#addToBatch(this.#submit(write, undefined), write.call);
  }

  /** Like `proposeWrite`, for an internal proposal. `done` is also called at most once. */
  propose(body: CommandBody, done: (outcome: ProposalOutcome) => void): void {
    const { core, self, registry } = this.#node;
    if (!core.running || registry.level < MIN_LEVEL) return done(NOT_RUNNING);
    const actor = `node ${self.nodeId}`;
    const call = { body, requestId: '', fingerprint: '', actor, from: '' };
    this.#addToBatch(this.#submit(undefined, done), call);
  }

  /** Proposes a membership change, outside the batch. `done` is as for `propose`. */
  proposeMembership(payload: Uint8Array, done: (outcome: ProposalOutcome) => void): void {
    const { core } = this.#node;
    if (!core.running) return done(NOT_RUNNING);
    core.push({ kind: 'proposeMembership', token: this.#submit(undefined, done), payload });
  }

  get hasBatch(): boolean {
    return this.#batch.length > 0;
  }

  /** Returns the proposals batched since the last call. */
  takeBatch(): readonly Proposal[] {
    const taken = this.#batch;
    this.#batch = [];
    return taken;
  }

  appended(appended: readonly Appended[]): void {
    for (const { token, index, term } of appended) {
      const proposed = this.#submitted.get(token);
      assert(proposed !== undefined, 'every appended token belongs to a proposal');
      this.#submitted.delete(token);
      const at = this.#byIndex.get(index);
      if (at === undefined) this.#byIndex.set(index, [{ term, proposed }]);
      else at.push({ term, proposed });
    }
  }

  /** Returns false if the token does not belong to a proposal. */
  rejected({ token, reason }: Rejection): boolean {
    const proposed = this.#submitted.get(token);
    if (proposed === undefined) return false;
    this.#submitted.delete(token);
    this.#count(proposed, -1);
    this.#onNotApplied(proposed, { kind: 'rejected', reason });
    return true;
  }

  /** Called for each applied entry. `result` is undefined if the entry is not a command. */
  applied(index: LogIndex, term: Term, result: ApplyResult | undefined): void {
    const at = this.#byIndex.get(index);
    if (at === undefined) return;
    this.#byIndex.delete(index);
    for (const { proposed } of at) this.#count(proposed, -1);
    for (const one of at) {
      if (one.term === term) this.#onApplied(one.proposed, result);
      else this.#onNotApplied(one.proposed, { kind: 'lost' });
    }
  }

  /**
   * A snapshot covers the log up to `index`, so the outcomes of proposals up to it stay unknown.
   */
  skipped(index: LogIndex): void {
    for (const [at, logged] of this.#byIndex) {
      if (at > index) continue;
      this.#byIndex.delete(at);
      for (const { proposed } of logged) this.#count(proposed, -1);
    }
  }

  /** Whether a write with this request_id is proposed or appended and has no outcome yet. */
  isPending(requestId: string): boolean {
    return this.#requests.has(requestId);
  }

  #count({ write }: PendingProposal, by: 1 | -1): void {
    const { requestId = '' } = write?.call ?? {};
    if (requestId === '') return;
    const count = (this.#requests.get(requestId) ?? 0) + by;
    if (count === 0) this.#requests.delete(requestId);
    else this.#requests.set(requestId, count);
  }

  /**
   * Adds the command to the batch, with a header that holds the current time, the client's identity
   * and the limits.
   */
  #addToBatch(
    token: Token,
    call: Pick<WriteCall, 'body' | 'requestId' | 'fingerprint' | 'actor' | 'from' | 'grant'>,
  ): void {
    const { core, registry, registryTime, clock, limits } = this.#node;
    const { body, fingerprint, requestId, actor, from, grant } = call;
    const { maxInstances, dedupEntries, dedupWindowMs } = limits;
    const reserveShares = reservesShares(registry, limits);
    const header = {
      registryTimeMs: registryTime.now(),
      unixTimeMs: clock.unixNow(),
      actor,
      from,
      grant,
      requestId,
      limits: { maxInstances, dedupEntries, dedupWindowMs, reserveShares },
    };
    this.#batch.push({
      token,
      payload: encodeCommand({ header, fingerprint, body }),
    });
    // A running iteration takes the batch, or schedules the next one.
    core.wakeToSend();
  }

  #submit(write: PendingProposal['write'], done: PendingProposal['done']): Token {
    const { core, clock } = this.#node;
    const token = core.nextToken();
    const proposed = { write, done, beganMs: clock.now() };
    this.#submitted.set(token, proposed);
    this.#count(proposed, 1);
    return token;
  }

  #onApplied({ write, done, beganMs }: PendingProposal, result: ApplyResult | undefined): void {
    const { writes, counters, clock } = this.#node;
    if (result !== undefined) counters.commits.add(clock.now() - beganMs);
    done?.({ kind: 'applied' });
    if (write === undefined) return;
    assert(result !== undefined, 'an applied write has a result');
    writes.onOutcome(write, { kind: 'applied', result });
  }

  #onNotApplied({ write, done }: PendingProposal, outcome: NotApplied): void {
    done?.(outcome);
    if (write !== undefined) this.#node.writes.onOutcome(write, outcome);
  }
}

/** The outcome of a proposal that is made before the log is replayed, or below MIN_LEVEL. */
const NOT_RUNNING = { kind: 'rejected', reason: 'noLeader' } as const;
