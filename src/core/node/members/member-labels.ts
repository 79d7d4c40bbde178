// The leader records in the membership what it has learned about a member, so that the knowledge
// survives restarts and leader changes: that the member is a read replica, or has stopped.
import type { NodeId } from '../../../shared/lib/ids.ts';
import { encodeMembership, withMembers } from '../../ports/cluster-record.ts';
import type { Member } from '../../ports/peer-protocol.ts';
import type { Peers } from '../peers/peers.ts';
import type { Proposals } from '../requests/proposals.ts';
import type { Component } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';
import type { MembershipView } from '../runtime/membership.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';
import { StopDetector } from './stop-detector.ts';

interface Context extends Pick<Environment, 'self' | 'clock' | 'options'> {
  readonly membership: MembershipView;
  readonly peers: Peers;
  readonly core: RaftHandle;
  readonly proposals: Proposals;
}

const INTERVAL_MS = 100;

export class MemberLabels implements Component {
  readonly stops: StopDetector;
  readonly #node: Context;
  /** The members that have been connected since their `stopped` label, which 0.3.0 never clears. */
  #returned: ReadonlySet<NodeId> = new Set();
  #nextMs = Number.NEGATIVE_INFINITY;

  constructor(node: Context) {
    this.#node = node;
    this.stops = new StopDetector(node);
  }

  /** A proposal that the Raft core rejects is repeated after the next interval. */
  tick(nowMs: number): void {
    const { core, membership, proposals } = this.#node;
    if (nowMs < this.#nextMs) return;
    this.#nextMs = nowMs + INTERVAL_MS;
    const { record } = membership;
    const { raftStatus } = core;
    if (record === undefined || raftStatus === undefined) return;
    this.stops.prune(record.members, nowMs);
    const returned = record.members.filter((one) => one.stopped === true && !this.isStopped(one));
    this.#returned = new Set(returned.map(({ nodeId }) => nodeId));
    if (!core.isReadyLeader) return;
    if (raftStatus.configurationIndex > raftStatus.commitIndex) return;
    const members = record.members.map((member) =>
      this.#withStopped(this.#withReplica(member), nowMs),
    );
    if (members.every((member, at) => member === record.members[at])) return;
    proposals.proposeMembership(encodeMembership(withMembers(record, members)), () => undefined);
  }

  /** Whether the member has the `stopped` label, and this node has seen nothing to the contrary. */
  isStopped({ nodeId, stopped }: Member): boolean {
    const { self, peers } = this.#node;
    if (stopped !== true || nodeId === self.nodeId) return false;
    return !peers.isCurrentMember(nodeId) && !this.#returned.has(nodeId);
  }

  onStepDown(): void {
    this.stops.forgetRefusals();
  }

  /** One sentence for each member that contradicts its label. Empty unless this node leads. */
  problems(): readonly string[] {
    const { core, membership, peers } = this.#node;
    if (!core.isReadyLeader) return [];
    return (membership.record?.members ?? [])
      .filter(({ nodeId, replica }) => replica === true && peers.isCurrentMember(nodeId))
      .filter(({ nodeId }) => peers.helloOf(nodeId)?.replica !== true)
      .map(
        ({ nodeId }) =>
          `${nodeId} is a read replica, but runs without --replica: restore the flag, or make it a voter with rollcall member promote ${nodeId}`,
      );
  }

  /** Like `#withReplica`, returns `member` itself if the label is up to date. */
  #withStopped(member: Member, nowMs: number): Member {
    const { self, peers } = this.#node;
    const { stopped, ...running } = member;
    if (stopped === true) return this.isStopped(member) ? member : running;
    const isRunning = member.nodeId === self.nodeId || peers.isCurrentMember(member.nodeId);
    if (isRunning || member.incarnation === '') return member;
    return this.stops.hasStopped(member, nowMs) ? { ...member, stopped: true } : member;
  }

  #withReplica(member: Member): Member {
    const hello = this.#node.peers.helloOf(member.nodeId);
    const isReplica = hello?.incarnation === member.incarnation && hello.replica === true;
    return isReplica && member.learner && member.replica !== true
      ? { ...member, replica: true }
      : member;
  }
}
