// Readmits members that lost their log (docs/design/storage.md). The cluster record lists them, so
// any leader can take the next step for each: add it as a learner, then promote it. A readmitted
// node records the completion in its data directory.
import { encodeMembership } from '../../ports/cluster-record.ts';
import { planReadmission } from './member-plan.ts';
import type { PendingRejoin } from '../../ports/peer-protocol.ts';
import type { Component } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Proposals } from '../requests/proposals.ts';
import type { MembershipView } from '../runtime/membership.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';

interface Context extends Pick<Environment, 'self' | 'log' | 'options'> {
  readonly membership: MembershipView;
  readonly core: RaftHandle;
  readonly proposals: Proposals;
}

/** The retry interval for a learner that has not caught up yet. */
const RETRY_MS = 200;
/**
 * A proposal with no outcome after this long will never get one: the Raft loop stopped while it was
 * pending.
 */
const PROPOSAL_TIMEOUT_MS = 30_000;

export class Readmission implements Component {
  readonly #node: Context;
  #nextMs = Number.NEGATIVE_INFINITY;
  /** The position of the next pending readmission to advance, in round-robin order. */
  #cursor = 0;
  /** Whether `options.restored` was called, which reports that this node is a full member. */
  #restored = false;

  constructor(node: Context) {
    this.#node = node;
  }

  tick(nowMs: number): void {
    this.#reportRestored();
    if (nowMs < this.#nextMs || !this.#node.core.isReadyLeader) return;
    this.#nextMs = nowMs + RETRY_MS;
    const pending = this.#node.membership.record?.pendingRejoins ?? [];
    const raftStatus = this.#node.core.raftStatus;
    const rejoin = pending[this.#cursor++ % Math.max(1, pending.length)];
    if (rejoin === undefined || raftStatus === undefined) return;
    if (raftStatus.configurationIndex <= raftStatus.commitIndex)
      this.#proposeNextStep(rejoin, nowMs);
  }

  /** One sentence for each pending readmission. */
  problems(): readonly string[] {
    const { membership, self } = this.#node;
    return (membership.record?.pendingRejoins ?? []).map(({ member, voter }) => {
      const subject = member.nodeId === self.nodeId ? 'this node' : member.nodeId;
      const isMember = membership.member(member.nodeId, member.incarnation) !== undefined;
      if (!isMember) return `${subject} lost its log and is about to be added as a learner again`;
      return `${subject} lost its log and ${voter ? 'will be promoted to voter' : 'will be readmitted'} once it has caught up`;
    });
  }

  #proposeNextStep(rejoin: PendingRejoin, nowMs: number): void {
    const { membership, log, proposals } = this.#node;
    const { record } = membership;
    if (record === undefined) return;
    const plan = planReadmission(record, rejoin);
    if (plan.kind !== 'propose') return;
    this.#nextMs = nowMs + PROPOSAL_TIMEOUT_MS;
    proposals.proposeMembership(encodeMembership(plan.record), ({ kind }) => {
      this.#nextMs = nowMs + RETRY_MS;
      if (kind !== 'applied') return;
      const isPending = plan.record.pendingRejoins?.some(
        ({ member }) => member.nodeId === rejoin.member.nodeId,
      );
      log.info({
        event: isPending === true ? 'return_begun' : 'returned',
        member: rejoin.member.nodeId,
      });
    });
  }

  #reportRestored(): void {
    const { membership, self, options } = this.#node;
    if (this.#restored || !membership.isFullMember(self)) return;
    this.#restored = true;
    options.restored?.();
  }
}
