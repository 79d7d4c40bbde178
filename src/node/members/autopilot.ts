// With --autopilot, the leader observes the members and proposes the changes that autopilot-plan.ts
// selects. Observations are not replicated: each new leader starts them from zero.
import type { NodeId } from '../../lib/ids.ts';
import { durationText } from '../../lib/time-text.ts';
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
import { planChange } from './member-plan.ts';

interface Context extends Pick<Environment, 'self' | 'clock' | 'log' | 'options'> {
  readonly membership: MembershipView;
  readonly peers: Peers;
  readonly core: RaftHandle;
  readonly proposals: Proposals;
}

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
  #observedAtMs = Number.NEGATIVE_INFINITY;
  #step: AutopilotStep | undefined;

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
    const members = this.#node.peers.members();
    this.#step = nextStep(
      { ...record, members },
      {
        healthOf: (nodeId) => this.#healthOf(nodeId),
        isClaimed: ({ nodeId }) => nowMs - CLAIM_MS < (this.#claimedAtMs.get(nodeId) ?? -Infinity),
        expectsJoin: [...this.#claimedAtMs.values()].some((atMs) => nowMs - JOIN_MS < atMs),
      },
    );
    if (this.#step !== undefined && this.#step.kind !== 'wait') this.#propose(record, this.#step);
  }

  onStepDown(): void {
    this.#streaks.clear();
    this.#claimedAtMs.clear();
    this.#step = undefined;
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
    // Removing only one of two owners would not let the node join.
    if (ids.every((id) => this.#healthOf(id) === 'dead'))
      for (const id of ids) this.#claimedAtMs.set(id, clock.now());
    return `autopilot removes ${ids.join(' and ')} ${this.#deadlineText()}`;
  }

  problems(): readonly string[] {
    if (this.#step?.kind !== 'wait') return [];
    const { learner, voter } = this.#step;
    return [
      `${learner} is ready to vote, but ${voter} is not stable: autopilot promotes ${learner} once ${voter} recovers, or replaces ${voter} ${this.#deadlineText()}`,
    ];
  }

  #deadlineText(): string {
    return `once it has been unreachable for ${durationText(this.#options.deadMs)}`;
  }

  #observe({ members }: ClusterRecord, lastIndex: number, nowMs: number): void {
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
  }

  #conditionOf(view: PeerView | undefined, lastIndex: number): Condition {
    if (view?.active !== true) return 'inactive';
    const maxLag = this.#node.options.raftLimits?.maxPromotionLag ?? raftDefaults.maxPromotionLag;
    const isCaughtUp = view.flow === 'replicate' && lastIndex - view.matchIndex <= maxLag;
    return isCaughtUp ? 'caughtUp' : 'lagging';
  }

  #healthOf(nodeId: NodeId): MemberHealth {
    const { condition = 'inactive', forMs = 0 } = this.#streaks.get(nodeId) ?? {};
    if (condition === 'inactive') return forMs >= this.#options.deadMs ? 'dead' : 'unreachable';
    return condition === 'caughtUp' && forMs >= this.#options.stableMs ? 'stable' : 'starting';
  }

  /**
   * The Raft core rejects the proposal if another change is pending or the new quorum does not
   * respond. The next observation then decides again.
   */
  #propose(record: ClusterRecord, step: Exclude<AutopilotStep, { readonly kind: 'wait' }>): void {
    const { proposals, log } = this.#node;
    const plan = planChange(record, step);
    if (plan.kind !== 'propose') return;
    proposals.proposeMembership(encodeMembership(plan.record), ({ kind }) => {
      if (kind !== 'applied') return;
      if (step.kind === 'promote') log.info({ event: 'autopilot_promoted', member: step.nodeId });
      else log.warn({ event: 'autopilot_removed', member: step.nodeId, reason: step.reason });
    });
  }
}
