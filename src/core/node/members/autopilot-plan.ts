// Pure function that selects the autopilot's next membership change (docs/design/consensus.md). No
// change lowers the failure tolerance: it either demotes or removes a member that does not respond,
// or adds a voter that does.
import type { NodeId } from '../../../shared/lib/ids.ts';
import type { ClusterRecord, Member } from '../../ports/peer-protocol.ts';

/**
 * The leader's assessment of a member. `stable`: responsive and caught up for the stabilization
 * time, and `starting` before that. A member that does not respond is `unreachable` at first, `down`
 * after a few seconds, and `dead` after the dead-member timeout.
 */
export type MemberHealth = 'stable' | 'starting' | 'unreachable' | 'down' | 'dead';

export interface Observation {
  readonly intendedVoters: number;
  readonly healthOf: (nodeId: NodeId) => MemberHealth;
  /** Whether a node that requests to join needs this member's id or peer address. */
  readonly isClaimed: (member: Member) => boolean;
  /** Whether a node is about to be added in place of a member that is down or was just removed. */
  readonly expectsJoin: boolean;
}

export type AutopilotStep =
  | { readonly kind: 'promote'; readonly nodeId: NodeId }
  | {
      readonly kind: 'demote' | 'remove';
      readonly nodeId: NodeId;
      readonly reason: string;
      /** The record keeps the member's place, however long it is away. */
      readonly mayReturn: boolean;
    }
  /** `learner` is ready, but `voter` is neither stable nor down. */
  | { readonly kind: 'wait'; readonly learner: NodeId; readonly voter: NodeId };

export function nextStep(
  { members, pendingRejoins = [] }: ClusterRecord,
  { intendedVoters, healthOf, isClaimed, expectsJoin }: Observation,
): AutopilotStep | undefined {
  const is =
    (...healths: readonly MemberHealth[]) =>
    (member: Member): boolean =>
      healths.includes(healthOf(member.nodeId));
  const voters = members.filter(({ learner }) => !learner);
  // A member that lost its log is promoted by readmission.ts, and a replica never.
  const learners = members.filter(
    ({ learner, nodeId }) =>
      learner && !pendingRejoins.some(({ member }) => member.nodeId === nodeId),
  );
  const candidates = learners.filter(({ replica }) => replica !== true);
  const ready = candidates.find(is('stable'))?.nodeId;
  const isEven = voters.length % 2 === 0;
  const surplus = voters.length - intendedVoters;
  const allRespond = voters.every(is('stable', 'starting'));
  // From an even number of voters, a promotion leaves the quorum size unchanged. But a cluster that
  // grows while a voter does not respond would keep the seat of a node that is being replaced.
  if (ready !== undefined && isEven && (surplus < 0 || allRespond))
    return { kind: 'promote', nodeId: ready };
  const claimed = members.filter(is('dead')).find(isClaimed);
  if (claimed !== undefined) return remove(claimed, 'a new node has its id or address');

  const dead = voters.find(is('dead'));
  const down = voters.filter(is('down', 'dead'));
  // While dead voters are demoted and not replaced, all of them may still return.
  const awaitsVoters = surplus < 0 && members.some(({ demoted }) => demoted === true);
  const unseat = (reason: string): AutopilotStep | undefined => {
    if (dead !== undefined && !awaitsVoters) return remove(dead, reason);
    return down[0] && demote(dead ?? down[0], reason, awaitsVoters);
  };
  // From an odd number, a promotion enlarges the quorum, and the cluster might depend on the new
  // voter. Vacating the seat first keeps the quorum size, whenever the learner fails.
  if (ready !== undefined) {
    const unstable = voters.find((voter) => !is('stable')(voter));
    if (unstable === undefined) return { kind: 'promote', nodeId: ready };
    return (
      unseat(`${ready} replaces it`) ?? { kind: 'wait', learner: ready, voter: unstable.nodeId }
    );
  }
  // Among an odd number, one voter fewer leaves the quorum size unchanged, so that would only
  // discard a vote that may return.
  const shrinksQuorum = down.length >= (isEven ? 1 : 2) && surplus >= (isEven ? 1 : 2);
  if (shrinksQuorum || (surplus > 0 && dead !== undefined))
    return unseat(`the cluster is meant to have ${intendedVoters} voters`);
  // Two dead voters among an odd number cost one failure of tolerance, and are demoted in turn.
  const raisesTolerance = isEven
    ? awaitsVoters
    : voters.filter(is('dead')).length >= 2 && !expectsJoin;
  if (dead !== undefined && raisesTolerance) return demote(dead, TOLERATES_MORE, true);
  // A vacancy that is about to be filled does not make another voter redundant.
  const isFilling = expectsJoin || pendingRejoins.length > 0 || !candidates.every(is('dead'));
  if (dead !== undefined && isEven && !isFilling) return remove(dead, TOLERATES_MORE);
  // A learner that was announced has not started yet. While a voter does not respond, any other may
  // still return to replace it.
  const gone = learners
    .filter(({ incarnation, replica }) => incarnation !== '' && (replica === true || allRespond))
    .filter(({ demoted }) => demoted !== true || !awaitsVoters)
    .find(is('dead'));
  return gone && remove(gone, 'it is dead and has no vote', gone.replica === true);
}

const TOLERATES_MORE = 'the other voters tolerate more failures';

const stepOf =
  (kind: 'demote' | 'remove') =>
  ({ nodeId }: Member, reason: string, mayReturn = false): AutopilotStep => ({
    kind,
    nodeId,
    reason,
    mayReturn,
  });
const demote = stepOf('demote');
const remove = stepOf('remove');
