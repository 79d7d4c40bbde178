// With --autopilot, the leader observes the members and proposes the changes that autopilot-plan.ts
// selects. Only the intended number of voters is replicated: each new leader starts its
// observations from zero.
import type { NodeId } from '../../../shared/lib/ids.ts';
import { durationText } from '../../../shared/text/time-text.ts';
import { encodeMembership } from '../../ports/cluster-record.ts';
import type { ClusterRecord, Member, MemberIdentity } from '../../ports/peer-protocol.ts';
import type { AutopilotOptions } from '../../ports/registry-node.ts';
import { type PeerView, raftDefaults } from '../../raft/index.ts';
import type { Peers } from '../peers/peers.ts';
import type { Proposals } from '../requests/proposals.ts';
import type { Component } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';
import type { MembershipView } from '../runtime/membership.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';
import { type AutopilotStep, type MemberHealth, nextStep } from './autopilot-plan.ts';
import {
  countVoters,
  intendedFor,
  type MemberPlan,
  planAbsence,
  planChange,
  planDemotion,
} from './member-plan.ts';

interface Context extends Pick<Environment, 'self' | 'clock' | 'log' | 'options'> {
  readonly membership: MembershipView;
  readonly peers: Peers;
  readonly core: RaftHandle;
  readonly proposals: Proposals;
}

type Action = Exclude<AutopilotStep, { readonly kind: 'wait' }>;
type Condition = 'caughtUp' | 'lagging' | 'inactive';

/** How long a member has been in its current condition without interruption. */
interface Streak {
  readonly incarnation: string;
  readonly condition: Condition;
  readonly forMs: number;
}

const INTERVAL_MS = 100;
/** A longer gap between two observations was a pause of this process, and counts only this much. */
const MAX_GAP_MS = 1000;
/** A joining node retries every second, so an older request comes from a node that has stopped. */
const CLAIM_MS = 3000;
/** How long a vacancy is kept for the node that claimed it. One join attempt can take 5 s. */
const JOIN_MS = 15_000;
/** A voter is `down`, and may be demoted, once it has not responded for this long. */
const DOWN_MS = 2000;
/** The longest time for which a number of voters must last before it counts as intended. */
const MAX_SETTLE_MS = 300_000;

export type AutopilotFactory = (node: Context) => Autopilot;

/** The `autopilot` option of a node. It is injected, so that other nodes do not load this code. */
export const autopilotWith =
  (options: AutopilotOptions): AutopilotFactory =>
  (node) =>
    new Autopilot(node, options);

export class Autopilot implements Component {
  readonly #node: Context;
  readonly #options: AutopilotOptions;
  #streaks = new Map<NodeId, Streak>();
  /** When a joining node last asked for the id or address of each member. */
  readonly #claimedAtMs = new Map<NodeId, number>();
  /** When a joining node last asked for those of members that are at least down. */
  #joinRequestedAtMs = Number.NEGATIVE_INFINITY;
  #observedAtMs = Number.NEGATIVE_INFINITY;
  #step: AutopilotStep | undefined;
  /** How long the cluster has had this number of voters, all of them responsive. */
  #settled = { voters: 0, forMs: 0 };

  constructor(node: Context, options: AutopilotOptions) {
    this.#node = node;
    this.#options = options;
  }

  tick(nowMs: number): void {
    const { core, membership } = this.#node;
    if (nowMs < this.#observedAtMs + INTERVAL_MS || !core.isReadyLeader) return;
    const { record } = membership;
    const { raftStatus } = core;
    if (record === undefined || raftStatus === undefined) return;
    this.#observe(record, raftStatus.lastIndex, nowMs);
    if (raftStatus.configurationIndex > raftStatus.commitIndex) return;
    const intendedVoters = this.#intendedVoters(record);
    const members = this.#node.peers.members();
    const step = nextStep(
      { ...record, members },
      {
        intendedVoters,
        healthOf: (nodeId) => this.#healthOf(nodeId),
        isClaimed: ({ nodeId }) => nowMs - CLAIM_MS < (this.#claimedAtMs.get(nodeId) ?? -Infinity),
        expectsJoin: nowMs - JOIN_MS < this.#joinRequestedAtMs,
      },
    );
    if (intendedVoters !== record.intendedVoters) return this.#recordSize(record, intendedVoters);
    this.#step = step;
    if (step !== undefined && step.kind !== 'wait') this.#propose(record, step);
  }

  onStepDown(): void {
    this.#streaks.clear();
    this.#claimedAtMs.clear();
    this.#joinRequestedAtMs = Number.NEGATIVE_INFINITY;
    this.#step = undefined;
    this.#settled = { voters: 0, forMs: 0 };
  }

  /**
   * Notes a join request that was rejected because its id or peer address is in use. Returns a
   * phrase for the rejection that states what happens next, or undefined if nothing will.
   */
  claim({ nodeId, peerAddress, incarnation }: MemberIdentity): string | undefined {
    const { membership, clock } = this.#node;
    const owners = (membership.record?.members ?? []).filter(
      (member) => member.nodeId === nodeId || member.peerAddress === peerAddress,
    );
    // Without an incarnation, the request comes from an operator and no node is running yet.
    if (owners.length === 0 || incarnation === '') return undefined;
    const ids = owners.map((owner) => owner.nodeId);
    if (ids.every((id) => ['down', 'dead'].includes(this.#healthOf(id))))
      this.#joinRequestedAtMs = clock.now();
    // Removing only one of two owners would not let the node join.
    if (ids.every((id) => this.#healthOf(id) === 'dead'))
      for (const id of ids) this.#claimedAtMs.set(id, clock.now());
    return `autopilot removes ${ids.join(' and ')} once it has been unreachable for ${durationText(this.#options.deadMs)}`;
  }

  problems(): readonly string[] {
    if (this.#step?.kind !== 'wait') return [];
    const { learner, voter } = this.#step;
    return [
      `${learner} is ready to vote, but ${voter} is not stable: autopilot promotes ${learner} once ${voter} recovers, or replaces ${voter} once it has been unreachable for ${durationText(DOWN_MS)}`,
    ];
  }

  /**
   * Growth and the first half of a replacement look the same, so a new number of voters counts only
   * once it has lasted. It does not while dead voters are only demoted.
   */
  #intendedVoters(record: ClusterRecord): number {
    const { voters, deadMs } = this.#options;
    const hasSettled =
      this.#settled.forMs >= Math.min(deadMs, MAX_SETTLE_MS) &&
      !record.members.some(({ demoted }) => demoted === true);
    const recorded = hasSettled ? undefined : record.intendedVoters;
    return voters ?? recorded ?? intendedFor(countVoters(record));
  }

  #recordSize(record: ClusterRecord, intendedVoters: number): void {
    const { proposals, log } = this.#node;
    proposals.proposeMembership(encodeMembership({ ...record, intendedVoters }), ({ kind }) => {
      if (kind === 'applied') log.info({ event: 'autopilot_voters', voters: intendedVoters });
    });
  }

  #observe(record: ClusterRecord, lastIndex: number, nowMs: number): void {
    const { members } = record;
    const elapsedMs = Math.min(MAX_GAP_MS, nowMs - this.#observedAtMs);
    this.#observedAtMs = nowMs;
    const peers = this.#node.core.peers();
    const streakOf = ({ nodeId, incarnation }: Member): Streak => {
      const view = peers.find(({ peer }) => peer === nodeId);
      const isSelf = nodeId === this.#node.self.nodeId;
      const condition = isSelf ? 'caughtUp' : this.#conditionOf(view, lastIndex);
      const before = this.#streaks.get(nodeId);
      const continues = before?.incarnation === incarnation && before.condition === condition;
      return { incarnation, condition, forMs: continues ? before.forMs + elapsedMs : 0 };
    };
    this.#streaks = new Map(members.map((member) => [member.nodeId, streakOf(member)]));
    const voters = countVoters(record);
    const lasts =
      voters === this.#settled.voters &&
      members.every(
        ({ nodeId, learner }) => learner || this.#streaks.get(nodeId)?.condition !== 'inactive',
      );
    this.#settled = { voters, forMs: lasts ? this.#settled.forMs + elapsedMs : 0 };
  }

  #conditionOf(view: PeerView | undefined, lastIndex: number): Condition {
    if (view?.active !== true) return 'inactive';
    const maxLag = this.#node.options.raftLimits?.maxPromotionLag ?? raftDefaults.maxPromotionLag;
    const isCaughtUp = view.flow === 'replicate' && lastIndex - view.matchIndex <= maxLag;
    return isCaughtUp ? 'caughtUp' : 'lagging';
  }

  #healthOf(nodeId: NodeId): MemberHealth {
    const { condition = 'inactive', forMs = 0 } = this.#streaks.get(nodeId) ?? {};
    if (condition === 'inactive' && forMs >= this.#options.deadMs) return 'dead';
    if (condition === 'inactive') return forMs >= DOWN_MS ? 'down' : 'unreachable';
    return condition === 'caughtUp' && forMs >= this.#options.stableMs ? 'stable' : 'starting';
  }

  /**
   * The Raft core rejects the proposal if another change is pending or the new quorum does not
   * respond. The next observation then decides again.
   */
  #propose(record: ClusterRecord, step: Action): void {
    const { proposals, log } = this.#node;
    const { kind: action, nodeId: member } = step;
    const plan = planOf(record, step);
    if (plan.kind !== 'propose') return;
    proposals.proposeMembership(encodeMembership(plan.record), ({ kind }) => {
      if (kind !== 'applied') return;
      if (step.kind === 'promote') return log.info({ event: 'autopilot_promoted', member });
      const { reason } = step;
      if (action === 'demote') log.warn({ event: 'autopilot_demoted', member, reason });
      else log.warn({ event: 'autopilot_removed', member, reason });
    });
  }
}

function planOf(record: ClusterRecord, step: Action): MemberPlan {
  const { kind, nodeId } = step;
  const mayReturn = step.kind !== 'promote' && step.mayReturn;
  if (kind === 'demote') return planDemotion(record, nodeId, mayReturn);
  return mayReturn ? planAbsence(record, nodeId) : planChange(record, { kind, nodeId });
}
