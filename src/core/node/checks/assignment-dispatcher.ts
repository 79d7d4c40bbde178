// The check assignment protocol: each member reports to the leader whether it can run checks, and
// receives a lease on its assignment in return.
import type { NodeId } from '../../../shared/lib/ids.ts';
import type { CheckerStatus, CheckAssignment, PeerFrame } from '../../ports/peer-protocol.ts';
import { LeasedAssignment } from './leased-assignment.ts';
import type { Assignment, AssignmentSpec } from './assignment.ts';
import { AssignmentLeases } from './assignment-leases.ts';
import type { Environment } from '../runtime/environment.ts';
import type { MembershipView } from '../runtime/membership.ts';
import type { PeerOutbox } from '../peers/peer-outbox.ts';
import type { Peers } from '../peers/peers.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';

interface Context extends Pick<Environment, 'self' | 'clock'> {
  readonly core: RaftHandle;
  readonly peers: Peers;
  readonly outbox: PeerOutbox;
  readonly membership: MembershipView;
}

/** Short enough that a few reports can be lost before a lease expires. */
export const REPORT_INTERVAL_MS = 200;

export class AssignmentDispatcher {
  /** This node's own lease on the check assignment. */
  readonly lease = new LeasedAssignment();
  readonly #node: Context;
  #leases: { readonly term: number; readonly table: AssignmentLeases } | undefined;
  #reportedMs = Number.NEGATIVE_INFINITY;
  #reportedCanProbe: boolean | undefined;

  constructor(node: Context) {
    this.#node = node;
  }

  /** `canProbe` is whether this node can reach instances, or undefined if it does not run checks. */
  tick(nowMs: number, canProbe: boolean | undefined): void {
    const leases = this.#leaderLeases(nowMs);
    if (canProbe !== undefined) this.#report(nowMs, canProbe);
    if (leases?.tick(nowMs) === true && leases.assignment !== undefined) {
      const { spec } = leases.assignment;
      for (const [member, { reportedMs }] of leases.reporters)
        this.#grantLease(member, spec, reportedMs);
    }
  }

  onReport(
    from: NodeId,
    { canProbe, reportedMs }: CheckerStatus,
    reply: (frame: PeerFrame) => void,
  ): void {
    const leases = this.#leases?.table;
    if (leases === undefined || !this.#isVoter(from)) return;
    leases.onReport(from, canProbe, reportedMs, this.#node.clock.now());
    if (leases.assignment !== undefined) reply(leaseFrame(leases.assignment.spec, reportedMs));
  }

  onAssignment(from: NodeId, { reportedMs, ...spec }: CheckAssignment): void {
    if (from === this.#node.core.leader)
      this.lease.accept(spec, reportedMs, this.#node.clock.now());
  }

  /**
   * Whether a check result from `node` is accepted: the node must own the instance, and have probed
   * it under the current assignment. `instance` is the result of `instanceHash`.
   */
  isOwner(node: NodeId, spec: Pick<AssignmentSpec, 'term' | 'number'>, instance: number): boolean {
    const assignment: Assignment | undefined = this.#leases?.table.assignment;
    return assignment?.matches(spec) === true && assignment.ownerOf(instance) === node;
  }

  /** Returns the leases of the current term, or undefined if this node is not the leader. */
  #leaderLeases(nowMs: number): AssignmentLeases | undefined {
    const { isReadyLeader, raftStatus } = this.#node.core;
    if (!isReadyLeader || raftStatus === undefined) this.#leases = undefined;
    else if (this.#leases?.term !== raftStatus.term) {
      this.#leases = { term: raftStatus.term, table: new AssignmentLeases(raftStatus.term, nowMs) };
    }
    return this.#leases?.table;
  }

  #report(nowMs: number, canProbe: boolean): void {
    const { core, self, peers, outbox } = this.#node;
    const { leader } = core;
    const isDue =
      nowMs >= this.#reportedMs + REPORT_INTERVAL_MS || canProbe !== this.#reportedCanProbe;
    if (!isDue || leader === undefined || !this.#isVoter(self.nodeId)) return;
    this.#reportedMs = nowMs;
    this.#reportedCanProbe = canProbe;
    const reportedMs = Math.floor(nowMs);
    if (leader !== self.nodeId) {
      if (!peers.isConnected(leader)) return;
      outbox.add(leader, { kind: 'checkerStatus', canProbe, reportedMs });
      return;
    }
    const leases = this.#leases?.table;
    leases?.onReport(self.nodeId, canProbe, reportedMs, nowMs);
    if (leases?.assignment !== undefined)
      this.lease.accept(leases.assignment.spec, reportedMs, nowMs);
  }

  #grantLease(to: NodeId, spec: AssignmentSpec, reportedMs: number): void {
    const { self, clock, outbox } = this.#node;
    if (to === self.nodeId) this.lease.accept(spec, reportedMs, clock.now());
    else outbox.add(to, leaseFrame(spec, reportedMs));
  }

  /** Only voters run checks. Learners may be far from the instances, and are often temporary. */
  #isVoter(node: NodeId): boolean {
    const members = this.#node.membership.record?.members ?? [];
    return members.some(({ nodeId, learner }) => nodeId === node && !learner);
  }
}

const leaseFrame = (spec: AssignmentSpec, reportedMs: number): CheckAssignment => ({
  kind: 'checkAssignment',
  ...spec,
  reportedMs,
});
