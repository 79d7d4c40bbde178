// Membership changes and leadership transfers: the leader's checks before it proposes them.
// request-tracker.ts tracks each request to its outcome. All these requests are idempotent, so a
// request whose response was lost is retried.
import type { NodeId } from '../../../shared/lib/ids.ts';
import type { RejectReason } from '../../raft/index.ts';
import {
  type TrackedCall,
  type PendingRequest,
  type Failure,
  RequestTracker,
  RETRY_MS,
} from '../requests/request-tracker.ts';
import { encodeMembership } from '../../ports/cluster-record.ts';
import type { Autopilot } from './autopilot.ts';
import { caughtUpTarget, type AppliedProbe } from './catch-up.ts';
import { planOperatorChange } from './member-plan.ts';
import type {
  ClusterRecord,
  MemberChange,
  MemberOutcome,
  MemberRequest,
  MemberResponse,
} from '../../ports/peer-protocol.ts';
import type { Component, LeaderChange } from '../runtime/component.ts';
import { STOPPED, type QuorumDiagnosis } from '../runtime/request-error.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Proposals } from '../requests/proposals.ts';
import type { MembershipView } from '../runtime/membership.ts';
import type { PeerOutbox } from '../peers/peer-outbox.ts';
import type { Peers } from '../peers/peers.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';

type Done = Extract<MemberOutcome, { readonly kind: 'done' }>;
type Change = PendingRequest<MemberCall>;

interface MemberCall extends TrackedCall<Done> {
  readonly change: MemberChange;
  /** When the Raft core was asked to transfer leadership; undefined while the target catches up. */
  transferAtMs: number | undefined;
  /** Counts the catch-up waits, so that a wait from an earlier leadership has no effect. */
  attempt: number;
}

interface Context
  extends Pick<Environment, 'clock' | 'self' | 'options' | 'registry' | 'quorumMs' | 'firstId'> {
  readonly autopilot: Autopilot | undefined;
  readonly dispatcher: AppliedProbe;
  readonly membership: MembershipView;
  readonly peers: Peers;
  readonly core: RaftHandle;
  readonly proposals: Proposals;
  readonly outbox: PeerOutbox;
  readonly quorumDiagnosis: QuorumDiagnosis;
}

/**
 * This long after a transfer request, the Raft core has processed it. If the core then has no
 * transfer target, the transfer has ended.
 */
const TRANSFER_START_MS = 50;
/**
 * How long a transfer waits for its target to catch up. This is shorter than the 10 s for which a
 * follower awaits the outcome of a request that it forwarded.
 */
const CATCH_UP_MS = 8000;
const MAX_PENDING = 64;

export class Members implements Component {
  readonly #node: Context;
  readonly tracker: RequestTracker<MemberCall, Done>;

  constructor(node: Context) {
    this.#node = node;
    this.tracker = new RequestTracker(node, {
      isIdempotent: () => true,
      hasPendingAttempt: () => false,
      lostLeaderWaitFraction: Number.POSITIVE_INFINITY,
      unknownMessage: OUTCOME_UNKNOWN,
      leaderChangedMessage: LEADER_CHANGED,
    });
  }

  /**
   * Calls `done` exactly once. The returned function stops waiting for the outcome; it never
   * cancels the change.
   */
  submit(
    change: MemberChange,
    options: Pick<MemberCall, 'origin' | 'deadlineMs' | 'via'>,
    done: (outcome: MemberOutcome) => void,
  ): () => void {
    if (this.tracker.clientCount + this.tracker.fromPeersCount >= MAX_PENDING) {
      done(
        failed('resourceExhausted', `too many pending membership changes, limit ${MAX_PENDING}`),
      );
      return () => undefined;
    }
    const request = this.tracker.begin({
      ...options,
      change,
      transferAtMs: undefined,
      attempt: 0,
      done,
    });
    this.#route(request);
    return () => this.tracker.giveUp(request, CANCELED);
  }

  /** Handles a request that a member forwarded for one of its clients. */
  serve(request: MemberRequest, reply: (frame: MemberResponse) => void): void {
    const options = { origin: 'peer', deadlineMs: Number.POSITIVE_INFINITY } as const;
    this.submit(request.change, options, (outcome) =>
      reply({ kind: 'memberResponse', id: request.id, outcome }),
    );
  }

  onResponse(from: NodeId, { id, outcome }: MemberResponse): void {
    if (outcome.kind === 'done') return this.tracker.succeeded(id, outcome);
    const rejected = this.tracker.rejected(from, id, outcome);
    if (rejected === undefined) return;
    // These codes are based on the committed membership, so they also reflect any earlier attempt.
    const isFinal = outcome.code === 'notFound' || outcome.code === 'alreadyExists';
    if (isFinal) this.#reject(rejected, outcome);
    else this.tracker.fail(rejected, outcome);
  }

  onLeaderChange({ leader }: LeaderChange): void {
    for (const request of this.tracker.all()) {
      const { change } = request.call;
      if (change.kind !== 'transfer' || request.stage !== 'forwarded') continue;
      if (leader === undefined || leader === request.forwardedTo) continue;
      // The requested leader change has happened. A retry would transfer leadership a second time.
      if (change.nodeId === '' || change.nodeId === leader) this.#succeed(request);
    }
    this.tracker.leaderChanged(leader);
  }

  get busy(): boolean {
    return this.tracker.busy;
  }

  stop(): void {
    this.tracker.abandonAll({ kind: 'failed', code: 'shuttingDown', message: STOPPED });
  }

  tick(nowMs: number): void {
    for (const change of this.tracker.all()) {
      if (change.stage === 'handling') this.#checkTransfer(change, nowMs);
      else this.#checkOwnRemoval(change);
    }
    for (const change of this.tracker.due()) this.#route(change);
    this.tracker.tick();
  }

  #route(change: Change): void {
    const { self, outbox } = this.#node;
    const to = this.tracker.route(change);
    if (to === self.nodeId) this.#handleAsLeader(change);
    else if (to === undefined) this.#wait(change, undefined);
    else outbox.add(to, { kind: 'memberRequest', id: change.id, change: change.call.change });
  }

  #handleAsLeader(request: Change): void {
    const { change } = request.call;
    if (change.kind === 'transfer') return this.#transfer(request, change.nodeId);
    const { record } = this.#node.membership;
    if (record === undefined) return this.#wait(request, undefined);
    const plan = planOperatorChange(record, change);
    switch (plan.kind) {
      case 'done':
        return this.#isCommitted() ? this.#succeed(request) : this.#wait(request, CHANGE_PENDING);
      case 'rejected': {
        if (!this.#isCommitted()) return this.#wait(request, CHANGE_PENDING);
        const isInUse = change.kind === 'add' && plan.code === 'alreadyExists';
        const next = isInUse ? this.#node.autopilot?.claim(change.member) : undefined;
        const message = next === undefined ? plan.message : `${plan.message}; otherwise ${next}`;
        return this.#reject(request, failed(plan.code, message));
      }
      case 'propose':
        if (change.kind === 'promote' && this.#isReplica(change.nodeId)) {
          const message = `${change.nodeId} is a read replica: restart it without --replica to promote it`;
          return this.#reject(request, failed('failedPrecondition', message));
        }
        return this.#propose(request, plan.record);
    }
  }

  /** A running member's own flag overrides its label, so that an operator can promote it. */
  #isReplica(id: NodeId): boolean {
    const { peers } = this.#node;
    if (peers.isCurrentMember(id)) return peers.helloOf(id)?.replica === true;
    return peers.members().some(({ nodeId, replica }) => nodeId === id && replica);
  }

  /**
   * A result based on the current configuration is returned only once that configuration is
   * committed, because until then it may be rolled back.
   */
  #isCommitted(): boolean {
    const { raftStatus } = this.#node.core;
    return raftStatus !== undefined && raftStatus.configurationIndex <= raftStatus.commitIndex;
  }

  #succeed(change: Change): void {
    this.tracker.settle(change, { kind: 'done', members: this.#node.peers.members() });
  }

  /**
   * Settles a request that the current membership rejects. If the response to an earlier removal
   * attempt was lost and the member is now gone, that attempt succeeded.
   */
  #reject(request: Change, failure: Failure): void {
    const { change } = request.call;
    const isGone = failure.code === 'notFound' && request.uncertain && change.kind === 'remove';
    if (isGone) this.#succeedWithout(request, change.nodeId);
    else this.tracker.settle(request, failure);
  }

  /** The leader closes its streams to a removed member, so the response may never arrive. */
  #checkOwnRemoval(request: Change): void {
    const { self, peers } = this.#node;
    const { change } = request.call;
    if (change.kind !== 'remove' || change.nodeId !== self.nodeId) return;
    const wasSent = request.uncertain || request.stage === 'forwarded';
    if (wasSent && peers.isReportedRemoved) this.#succeedWithout(request, self.nodeId);
  }

  #succeedWithout(request: Change, removed: NodeId): void {
    const members = this.#node.peers.members().filter(({ nodeId }) => nodeId !== removed);
    this.tracker.settle(request, { kind: 'done', members });
  }

  #propose(change: Change, record: ClusterRecord): void {
    this.tracker.appended(change);
    this.#node.proposals.proposeMembership(encodeMembership(record), (outcome) => {
      switch (outcome.kind) {
        case 'applied':
          return this.#succeed(change);
        case 'lost':
          return this.tracker.redirect(change, RETRY_MS);
        case 'rejected':
          return this.#onRejected(change, outcome.reason);
      }
    });
  }

  /** The entry was definitely not appended. Transient conditions are retried. */
  #onRejected(change: Change, reason: RejectReason): void {
    switch (reason) {
      case 'notLeader':
      case 'noLeader':
      case 'transferring':
        return this.tracker.redirect(change, RETRY_MS);
      case 'termNotCommitted':
        return this.#wait(change, TERM_NOT_COMMITTED);
      case 'changePending':
        // Wait for automatic changes (a readmission or a command level increase), which finish
        // quickly.
        return this.#hasOtherChange(change)
          ? this.tracker.fail(change, CHANGE_PENDING)
          : this.#wait(change, CHANGE_PENDING);
      case 'notCaughtUp':
        return this.#onLagging(change);
      case 'wouldLoseQuorum':
        return this.#wait(change, WOULD_LOSE_QUORUM);
      case 'invalidChange':
        return this.tracker.fail(change, INVALID);
      case 'overloaded':
        return this.tracker.fail(change, OVERLOADED);
    }
  }

  /** Whether this node has appended the change of another request that is still in flight. */
  #hasOtherChange(except: Change): boolean {
    return [...this.tracker.all()].some((one) => one !== except && one.stage === 'appended');
  }

  /** A learner that responds may lack only an entry in flight, such as a label, so it gets time. */
  #onLagging(request: Change): void {
    const { change } = request.call;
    const name = change.kind === 'promote' ? change.nodeId : 'the member';
    const lastIndex = this.#node.core.raftStatus?.lastIndex ?? 0;
    const peer = this.#node.core.peers().find((raftStatus) => raftStatus.peer === name);
    if (peer === undefined || !peer.active) {
      const message = `${name} is not responding: check that it is running, and promote it once it has caught up`;
      return this.#reject(request, failed('failedPrecondition', message));
    }
    const message = `${name} has the log up to ${peer.matchIndex} of ${lastIndex}: promote it once it has caught up`;
    this.#wait(request, failed('failedPrecondition', message));
  }

  #transfer(request: Change, target: NodeId | ''): void {
    const { self, membership, core } = this.#node;
    if (target === self.nodeId) {
      return this.#isCommitted() ? this.#succeed(request) : this.#wait(request, CHANGE_PENDING);
    }
    const member = membership.record?.members.find(({ nodeId }) => nodeId === target);
    if (target !== '' && member === undefined) {
      return this.#reject(request, failed('notFound', `${target} is not a member of the cluster`));
    }
    if (member?.learner === true) {
      const message = this.#isReplica(member.nodeId)
        ? `${target} is a read replica: choose a voter`
        : `${target} is not a voter: promote it first`;
      return this.#reject(request, failed('failedPrecondition', message));
    }
    if (!core.raftStatus?.membership.voters.some((voter) => voter !== self.nodeId)) {
      const message = `${self.nodeId} is the only voter`;
      return this.#reject(request, failed('failedPrecondition', message));
    }
    void this.#transferWhenCaughtUp(request, target);
  }

  /** Only the transfer itself pauses writes, so it starts once the target has no backlog. */
  async #transferWhenCaughtUp(request: Change, target: NodeId | ''): Promise<void> {
    const { self, core, clock, quorumMs } = this.#node;
    const { call } = request;
    const attempt = ++call.attempt;
    call.transferAtMs = undefined;
    const name = target === '' ? 'no other member caught up' : `${target} did not catch up`;
    request.rejection = failed(
      'failedPrecondition',
      `${name} in time: ${self.nodeId} remains the leader`,
    );
    this.tracker.handleLocally(request, clock.now() + CATCH_UP_MS);
    const isNeeded = (): boolean =>
      this.tracker.has(request) && request.stage === 'handling' && call.attempt === attempt;
    const successor = await caughtUpTarget(this.#node, target, isNeeded);
    if (!isNeeded()) return;
    request.rejection = undefined;
    this.tracker.handleLocally(request, clock.now() + quorumMs);
    call.transferAtMs = clock.now();
    core.push({ kind: 'transferLeadership', target: successor === '' ? undefined : successor });
  }

  #checkTransfer(request: Change, nowMs: number): void {
    const { raftStatus } = this.#node.core;
    if (raftStatus === undefined) return;
    const { nodeId: self } = this.#node.self;
    const { change, transferAtMs } = request.call;
    if (transferAtMs === undefined) {
      if (raftStatus.role !== 'leader') this.tracker.redirect(request, RETRY_MS);
      return;
    }
    if (raftStatus.leader !== undefined && raftStatus.leader !== self)
      return this.#succeed(request);
    const hasEnded =
      raftStatus.transferTarget === undefined && nowMs >= transferAtMs + TRANSFER_START_MS;
    if (raftStatus.role !== 'leader' || !hasEnded) return;
    const target = change.kind === 'transfer' ? change.nodeId : '';
    const name = target === '' ? 'no other member took over' : `${target} did not take over`;
    const message = `${name} in time: ${self} remains the leader`;
    this.#reject(request, failed('failedPrecondition', message));
  }

  #wait(change: Change, rejection: Failure | undefined): void {
    change.rejection = rejection;
    this.tracker.retry(change);
  }
}

function failed(code: Failure['code'], message: string): Failure {
  return { kind: 'failed', code, message };
}

const LEADER_CHANGED = 'the leader changed during the request; nothing was changed, try again';
const OUTCOME_UNKNOWN =
  'the change may or may not have been made: check the member list before retrying';
const CANCELED = failed('noQuorum', 'the client canceled the request');
const CHANGE_PENDING = failed(
  'failedPrecondition',
  'another membership change is not committed yet: retry once it is',
);
const TERM_NOT_COMMITTED = failed(
  'failedPrecondition',
  'the leader has not committed anything in its term yet: try again in a moment',
);
const WOULD_LOSE_QUORUM = failed(
  'failedPrecondition',
  'after this change, a majority of the voters would not be reachable: restore the unreachable voters first',
);
const INVALID = failed('failedPrecondition', 'only one member can be changed at a time');
const OVERLOADED = failed(
  'resourceExhausted',
  'the leader has too many uncommitted bytes in its log, retry later',
);
