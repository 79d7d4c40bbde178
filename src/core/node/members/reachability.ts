// The members that the leader no longer reaches, and how many more failures the cluster survives.
import { plural } from '../../../shared/text/plural.ts';
import type { NodeId } from '../../../shared/lib/ids.ts';
import type { PeerView } from '../../raft/index.ts';
import type { Peers } from '../peers/peers.ts';
import type { Component } from '../runtime/component.ts';
import type { MembershipView } from '../runtime/membership.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';

interface Context {
  readonly core: RaftHandle;
  readonly membership: MembershipView;
  readonly peers: Peers;
}

/** Longer than a restart usually takes, so that a rolling restart reports nothing. */
const UNREACHABLE_MS = 5000;

export class Reachability implements Component {
  readonly #node: Context;
  /** Since when each peer has not responded to this leader, in monotonic time. */
  readonly #inactiveSinceMs = new Map<NodeId, number>();
  #nowMs = 0;

  constructor(node: Context) {
    this.#node = node;
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    const inactive = this.#node.core.peers().filter((one) => this.#isInactive(one));
    for (const peer of this.#inactiveSinceMs.keys()) {
      if (!inactive.some((one) => one.peer === peer)) this.#inactiveSinceMs.delete(peer);
    }
    for (const { peer } of inactive) {
      this.#inactiveSinceMs.getOrInsert(peer, nowMs);
    }
  }

  /** How many more voters may fail before the quorum is lost. Undefined unless this node leads. */
  get failureTolerance(): number | undefined {
    const { raftStatus, isReadyLeader } = this.#node.core;
    if (raftStatus === undefined || !isReadyLeader) return undefined;
    const voters = raftStatus.membership.voters.length;
    const down = this.#unreachable().filter(({ learner }) => !learner).length;
    return Math.max(0, voters - down - (Math.floor(voters / 2) + 1));
  }

  /** One sentence for each unreachable member. Empty unless this node leads. */
  problems(hasAutopilot: boolean): readonly string[] {
    const tolerance = this.failureTolerance;
    if (tolerance === undefined) return [];
    const consequence =
      tolerance === 0
        ? 'failure tolerance is 0, so writes stop if another voter fails'
        : `failure tolerance is ${tolerance}, so the cluster survives the loss of ${plural(tolerance, 'more voter')}`;
    const { members = [], pendingRejoins = [] } = this.#node.membership.record ?? {};
    const drains = (peer: NodeId): string =>
      members.some(({ nodeId, stopped }) => nodeId === peer && stopped === true)
        ? ''
        : ', but drains can last until their timeout';
    // Autopilot leaves a member that lost its log to readmission.ts.
    const learnerRemedy = (peer: NodeId): string => {
      if (!hasAutopilot || pendingRejoins.some(({ member }) => member.nodeId === peer))
        return `restart or remove ${peer}`;
      return members.some(({ nodeId, demoted }) => nodeId === peer && demoted === true)
        ? `autopilot demoted ${peer}, and promotes it if it returns: restart, replace or remove it`
        : `autopilot removes ${peer} after --autopilot-dead-ms if all voters respond`;
    };
    const voterRemedy = (peer: NodeId): string =>
      hasAutopilot
        ? `restart ${peer}, or start a new node for autopilot to replace it`
        : `restart, replace or remove ${peer}`;
    return this.#unreachable().map(({ peer, learner }) => {
      const problem = learner
        ? `the learner ${peer} is unreachable: failure tolerance is ${tolerance} as before${drains(peer)}`
        : `${peer} is unreachable: ${consequence}`;
      // The rejection is a problem of its own, which names the remedy.
      if (this.#node.peers.isRejected(peer))
        return `${problem}; it is running, but the handshake fails for the reason above`;
      return `${problem}; ${learner ? learnerRemedy(peer) : voterRemedy(peer)}`;
    });
  }

  /** A member that was added in advance and has never started does not count as unreachable. */
  #isInactive({ peer, active }: PeerView): boolean {
    return !active && this.#node.membership.member(peer, '') === undefined;
  }

  #unreachable(): readonly PeerView[] {
    return this.#node.core.peers().filter(({ peer, active }) => {
      const sinceMs = this.#inactiveSinceMs.get(peer) ?? this.#nowMs;
      return !active && this.#nowMs - sinceMs >= UNREACHABLE_MS;
    });
  }
}
