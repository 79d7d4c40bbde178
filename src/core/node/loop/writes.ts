// The write path: waiting for the outcome, forwarding to the leader, and the leader's checks before
// proposing. request-tracker.ts handles retries and timeouts.
import { ThresholdLimit } from '../../../shared/scheduling/dynamic-threshold.ts';
import { LIVENESS_CHECK } from '../../../shared/model/health/condition.ts';
import { type NodeId, type Revision, revision } from '../../../shared/lib/ids.ts';
import {
  type ApplyResult,
  type CommandBody,
  fingerprintOf,
  registerItems,
  specOf,
} from '../../registry/index.ts';
import type { WriteResponse } from '../../ports/peer-protocol.ts';
import type { WriteOptions, Writer } from '../../ports/registry-node.ts';
import { requestError, throwIfStopping, type QuorumDiagnosis } from '../runtime/request-error.ts';
import type { WriteResult, Proposals } from '../requests/proposals.ts';
import { type Failure, RequestTracker, RETRY_MS } from '../requests/request-tracker.ts';
import type { DiskSpaceReports } from '../disk/disk-space-reports.ts';
import type { RoundOutcome, QuorumRounds } from '../runtime/rounds.ts';
import type { Applied, Write, WriteCall } from '../requests/write-call.ts';
import type { Component, LeaderChange } from '../runtime/component.ts';
import type { Checks } from '../checks/checks.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Health } from '../runtime/health.ts';
import type { Leases } from '../leases/lease-table.ts';
import type { CommandLevels } from '../members/command-levels.ts';
import type { PeerOutbox } from '../peers/peer-outbox.ts';
import { MAX_LONE_WRITES, type RaftHandle } from '../runtime/raft-handle.ts';

interface Context
  extends Pick<
    Environment,
    'clock' | 'self' | 'registry' | 'quorumMs' | 'firstId' | 'limits' | 'counters' | 'lifecycle'
  > {
  readonly core: RaftHandle;
  readonly proposals: Proposals;
  readonly rounds: QuorumRounds;
  readonly outbox: PeerOutbox;
  readonly leases: Leases;
  readonly checks: Checks;
  readonly levels: CommandLevels;
  readonly diskReports: DiskSpaceReports;
  readonly quorumDiagnosis: QuorumDiagnosis;
  readonly health: Health;
}

const DEFAULT_PENDING_WRITE_BYTES = 64 << 20;

export class Writes implements Writer, Component {
  readonly #node: Context;
  readonly tracker: RequestTracker<WriteCall, Applied>;
  /** The pending writes of this node's clients. */
  readonly #pending: ThresholdLimit;
  readonly #pendingBytes: ThresholdLimit;

  constructor(node: Context) {
    this.#node = node;
    const { maxPendingWrites, maxPendingWriteBytes = DEFAULT_PENDING_WRITE_BYTES } = node.limits;
    this.#pending = new ThresholdLimit(maxPendingWrites);
    this.#pendingBytes = new ThresholdLimit(maxPendingWriteBytes);
    this.tracker = new RequestTracker(node, {
      // A write with a request_id is idempotent.
      isIdempotent: ({ requestId }) => requestId !== '',
      hasPendingAttempt: ({ requestId }) => node.proposals.isPending(requestId),
      lostLeaderWaitFraction: 0.75,
      unknownMessage: OUTCOME_UNKNOWN,
      leaderChangedMessage: LEADER_CHANGED,
    });
  }

  get pendingBytes(): number {
    return this.#pendingBytes.total;
  }

  /** Submits a write for a client of this node. */
  async execute(body: CommandBody, options: WriteOptions): Promise<ApplyResult> {
    throwIfStopping(this.#node);
    const { counters, proposals } = this.#node;
    const { team = '' } = options;
    const bytes = writeBytes(body);
    const excess = this.#exceededLimit(team, bytes);
    if (excess !== undefined) {
      const code = proposals.isPending(options.requestId) ? 'outcomeUnknown' : 'resourceExhausted';
      counters.countWrite(code);
      throw requestError({ code, message: excess });
    }
    const { signal, requestId, actor, from, grant } = options;
    // The fingerprint is only compared for writes with a request_id.
    const { fingerprint = requestId === '' ? '' : fingerprintOf(body) } = options;
    return new Promise((resolve, reject) => {
      this.#pending.adjust(team, 1);
      this.#pendingBytes.adjust(team, bytes);
      const cancel = this.submit({
        origin: 'client',
        body,
        requestId,
        fingerprint,
        actor,
        from,
        grant,
        deadlineMs: options.deadline ?? Number.POSITIVE_INFINITY,
        done: (outcome) => {
          this.#pending.adjust(team, -1);
          this.#pendingBytes.adjust(team, -bytes);
          signal?.removeEventListener('abort', cancel);
          counters.countWrite(outcome.kind === 'applied' ? 'applied' : outcome.code);
          if (outcome.kind === 'applied') resolve(outcome.result);
          else reject(requestError(outcome));
        },
      });
      signal?.addEventListener('abort', cancel, { once: true });
      if (signal?.aborted === true) cancel();
    });
  }

  /**
   * Calls back exactly once. Returns a function that stops waiting; it never withdraws a write that
   * may be in a log.
   */
  submit(call: WriteCall): () => void {
    const write = this.tracker.begin(call);
    if (this.tracker.count > MAX_LONE_WRITES) this.#node.core.wake();
    else this.#node.core.wakeForWrite();
    return () => this.tracker.giveUp(write, CANCELED);
  }

  /**
   * Routes waiting writes. Called in every iteration, so that a new leader gets them immediately.
   */
  routeWaitingWrites(): void {
    for (const write of this.tracker.due()) this.#route(write);
  }

  /** How long the node may sleep, up to `maxMs`. */
  idleMs(nowMs: number, maxMs: number): number {
    if (this.tracker.count > MAX_LONE_WRITES) return 0;
    return Math.min(maxMs, this.tracker.dueMs() - nowMs);
  }

  tick(): void {
    this.tracker.tick();
  }

  onStepDown(): void {
    this.tracker.steppedDown();
  }

  onLeaderChange({ leader }: LeaderChange): void {
    this.tracker.leaderChanged(leader);
  }

  stop(): void {
    this.tracker.abandonAll({ kind: 'failed', code: 'shuttingDown', message: NOT_WRITTEN });
  }

  onResponse(from: NodeId, { id, outcome }: WriteResponse): void {
    if (outcome.kind === 'applied') return this.tracker.succeeded(id, outcome);
    const rejected = this.tracker.rejected(from, id, outcome);
    if (rejected !== undefined) this.tracker.fail(rejected, outcome);
  }

  /** Handles the outcome of a write that this node proposed. */
  onOutcome(write: Write, outcome: WriteResult): void {
    switch (outcome.kind) {
      case 'applied':
        if (this.tracker.end(write)) write.call.done(outcome);
        return undefined;
      case 'lost':
        return this.tracker.redirect(write);
      case 'rejected':
        if (outcome.reason === 'overloaded') this.#fail(write, 'resourceExhausted', OVERLOADED);
        else this.tracker.redirect(write, outcome.reason === 'transferring' ? RETRY_MS : 0);
    }
  }

  /** Describes the pending-write limit that this write would exceed, if any. */
  #exceededLimit(team: string, bytes: number): string | undefined {
    if (!this.#pendingBytes.fits(team, bytes)) {
      return `pending writes on this node would exceed ${this.#pendingBytes.limit} bytes: retry later`;
    }
    if (this.#pending.fits(team)) return undefined;
    return `too many pending writes on this node, limit ${this.#pending.limit}`;
  }

  #route(write: Write): void {
    const { core, levels, outbox, self } = this.#node;
    const { body, requestId, fingerprint, actor, from } = write.call;
    const { leader } = core;
    const blocker = leader === undefined ? undefined : levels.whyBlocked(body, leader);
    if (blocker === '') return this.tracker.retry(write);
    if (blocker !== undefined) return this.#fail(write, 'unimplemented', blocker);
    const to = this.tracker.route(write);
    if (to === self.nodeId) return this.#handleAsLeader(write);
    if (to === undefined) return;
    const { id } = write;
    const request = { body, requestId, fingerprint, actor, from, grant: write.call.grant };
    outbox.add(to, { kind: 'writeRequest', id, ...request });
  }

  #handleAsLeader(write: Write): void {
    const { body, requestId, grant } = write.call;
    // A registration or a check report counts as a heartbeat on arrival, but is acknowledged only
    // after a quorum round or through the log.
    const isRenewed = this.#renew(body, grant, write.call.via ?? this.#node.self.nodeId);
    const { registry, rounds } = this.#node;
    const isUnchanged = registry.resultIfUnchanged(body, grant) !== undefined;
    const canSkipLog = requestId === '' && isRenewed && isUnchanged;
    if (!canSkipLog) return this.#propose(write);
    this.tracker.handleLocally(write);
    rounds.joinAfterLog((outcome) => this.#afterRound(write, outcome));
  }

  /**
   * The quorum round has finished and all earlier log entries are applied. Checks again that the
   * write changes nothing.
   */
  #afterRound(write: Write, outcome: RoundOutcome): void {
    if (!this.tracker.has(write)) return;
    const { core, registry } = this.#node;
    if (outcome.kind === 'failed' || !core.isReadyLeader) return this.tracker.retry(write);
    const { body, grant } = write.call;
    const result = registry.resultIfUnchanged(body, grant);
    if (result === undefined || !this.#renew(body, grant)) this.#propose(write);
    else this.tracker.settle(write, { kind: 'applied', result });
  }

  #propose(write: Write): void {
    const shortage = specOf(write.call.body).needsDiskSpace
      ? this.#node.diskReports.shortage()
      : undefined;
    if (shortage !== undefined) return this.#onDiskFull(write, shortage);
    this.tracker.appended(write);
    this.#node.proposals.proposeWrite(write);
  }

  /**
   * Handles a write that must not be appended because disk space is low. A retry of a completed
   * write is answered from the deduplication table: reporting that nothing was written would be
   * false (guarantees G3, G4), and appending every retry would use up the disk space reserved for
   * persisting Raft votes.
   */
  #onDiskFull(write: Write, shortage: string): void {
    const { body, requestId, fingerprint, grant } = write.call;
    const { registry, proposals } = this.#node;
    const request = { body, requestId, fingerprint, grant };
    const first = requestId === '' ? undefined : registry.deduplicatedResult(request);
    if (first !== undefined) return this.tracker.settle(write, { kind: 'applied', result: first });
    if (!proposals.isPending(requestId)) {
      return this.#fail(write, 'resourceExhausted', shortage, 'diskSpace');
    }
    // An earlier attempt with this request_id is still pending, so retry until it has an outcome.
    write.uncertain = true;
    this.tracker.retry(write);
  }

  #fail(write: Write, code: Failure['code'], message: string, exhausted?: 'diskSpace'): void {
    const failed = { kind: 'failed', code, message } as const;
    // With an earlier attempt pending, "nothing was written" would hold only for this attempt.
    if (this.#node.proposals.isPending(write.call.requestId)) write.uncertain = true;
    this.tracker.fail(write, exhausted === undefined ? failed : { ...failed, exhausted });
  }

  /**
   * Renews the registrations or the check in `body`. Returns false if the expiry or removal of any
   * is already in the log; the others are still renewed. A registration that is rejected or differs
   * from the stored one does not count as a heartbeat for the stored instance (guarantee G10).
   */
  #renew(body: CommandBody, grant: Revision | undefined, via?: NodeId): boolean {
    const { registry, leases, checks } = this.#node;
    if (body.kind === 'reportCheck') {
      const result = registry.resultIfUnchanged(body, grant);
      const isRejected = result !== undefined && result.kind !== 'statusSet';
      if (!isRejected) leases.noteGrant(body, grant);
      if (!isRejected && body.check === LIVENESS_CHECK && body.status === 'healthy')
        checks.containers.onAgentReport(body);
      return isRejected || leases.renew(body.namespace, body.instanceId, via, body.check);
    }
    const ifGeneration = body.kind === 'register' ? body.ifGeneration : ANY_GENERATION;
    return registerItems(body).reduce((all, item) => {
      // Fast path: most instances are new and have nothing to renew.
      if (!registry.isRegistered(item)) return all;
      const result = registry.resultIfUnchanged({ kind: 'register', item, ifGeneration }, grant);
      // Skip a registration that would be rejected. One that needs a log entry (`result` is
      // undefined) is still renewed: it may be the recovery of an instance that missed its TTL,
      // which must not expire before that entry is applied.
      if (result !== undefined && result.kind !== 'registered') return all;
      const { namespace, instanceId } = item;
      leases.noteGrant(item, grant);
      const isKept = checks.renew(namespace, instanceId);
      return leases.renew(namespace, instanceId, via) && isKept && all;
    }, true);
  }
}

/** In a register command, matches any generation. */
const ANY_GENERATION = revision(0);

const OUTCOME_UNKNOWN =
  'the write may or may not have been applied: retry it with the same request_id, or read before trying again';
const NOT_WRITTEN = 'this node is stopping; nothing was written, try another node';
const LEADER_CHANGED = 'the leader changed during the request; nothing was written, try again';
const OVERLOADED = 'the leader has too many uncommitted bytes in its log, retry later';
const CANCELED: Failure = {
  kind: 'failed',
  code: 'noQuorum',
  message: 'the client canceled the request',
};

const writeBytes = (body: CommandBody): number => specOf(body).pendingBytes?.(body) ?? 0;
