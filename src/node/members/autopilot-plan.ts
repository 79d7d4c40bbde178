// Pure function that selects the autopilot's next membership change (docs/adr/0051). No change
// lowers the failure tolerance: it either removes a member that does not respond, or adds a voter
// that does.
import type { NodeId } from '../../lib/ids.ts';
import type { ClusterRecord, Member } from '../../ports/peer-protocol.ts';

/**
 * The leader's assessment of a member. `stable`: responsive and caught up for the stabilization
 * time. `dead`: unresponsive for the dead-member timeout. `starting` and `unreachable` are the same
 * two conditions before their time has passed.
 */
export type MemberHealth = 'stable' | 'starting' | 'unreachable' | 'dead';

export interface Observation {
  readonly healthOf: (nodeId: NodeId) => MemberHealth;
  /** Whether a node that requests to join needs this member's id or peer address. */
  readonly isClaimed: (member: Member) => boolean;
  /** Whether a member was recently removed for a node that is yet to be added. */
  readonly expectsJoin: boolean;
}

export type AutopilotStep =
  | { readonly kind: 'promote'; readonly nodeId: NodeId }
  | { readonly kind: 'remove'; readonly nodeId: NodeId; readonly reason: string }
  /** `learner` is ready, but `voter` is neither stable nor dead. */
  | { readonly kind: 'wait'; readonly learner: NodeId; readonly voter: NodeId };

export function nextStep(
  { members, pendingRejoins = [] }: ClusterRecord,
  { healthOf, isClaimed, expectsJoin }: Observation,
): AutopilotStep | undefined {
  const is = (health: MemberHealth) => (member: Member) => healthOf(member.nodeId) === health;
  const voters = members.filter(({ learner }) => !learner);
  // A member that lost its log is promoted by readmission.ts, and a replica never.
  const learners = members.filter(
    ({ learner, replica, nodeId }) =>
      learner && replica !== true && !pendingRejoins.some(({ member }) => member.nodeId === nodeId),
  );
  const ready = learners.find(is('stable'))?.nodeId;
  const isEven = voters.length % 2 === 0;
  // From an even number of voters, a promotion leaves the quorum size unchanged.
  if (ready !== undefined && isEven) return { kind: 'promote', nodeId: ready };
  const claimed = members.filter(is('dead')).find(isClaimed);
  if (claimed !== undefined) return remove(claimed, 'a new node has its id or address');
  const dead = voters.find(is('dead'));
  if (ready === undefined) {
    // A vacancy that is about to be filled does not make another voter redundant.
    const isFilling = expectsJoin || pendingRejoins.length > 0 || !learners.every(is('dead'));
    const isRedundant = dead !== undefined && isEven && !isFilling;
    return isRedundant ? remove(dead, 'the other voters tolerate more failures') : undefined;
  }
  // From an odd number, a promotion enlarges the quorum, and the cluster might depend on the new
  // voter. Removing first keeps the quorum size, whenever the learner fails.
  if (dead !== undefined) return remove(dead, `${ready} replaces it`);
  const unstable = voters.find((voter) => !is('stable')(voter));
  if (unstable !== undefined) return { kind: 'wait', learner: ready, voter: unstable.nodeId };
  return { kind: 'promote', nodeId: ready };
}

const remove = ({ nodeId }: Member, reason: string): AutopilotStep => ({
  kind: 'remove',
  nodeId,
  reason,
});
