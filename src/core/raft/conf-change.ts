// Single-server membership changes and the rules that reject them (dissertation 4.1 to 4.4).
import type { NodeId } from '../../shared/lib/ids.ts';
import { isAscending } from './config-history.ts';
import { type Progress, isRecentlyActive } from './progress.ts';
import { quorumSize } from './quorum.ts';
import { confirmRounds } from './read-index.ts';
import type { RejectReason } from './ready.ts';
import { advanceCommit, appendAsLeader } from './replication.ts';
import type { Leader, RaftState } from './state.ts';
import type { Membership } from './types.ts';

/**
 * Appends the configuration or rejects it with a reason. The new configuration takes effect
 * immediately, including for the quorum that commits it.
 */
export function proposeMembership(
  state: RaftState,
  leader: Leader,
  token: number,
  payload: Uint8Array,
): void {
  const { outbox, term } = state;
  const reason = rejectReason(state, leader, payload);
  if (reason !== undefined) {
    outbox.rejected.push({ token, reason });
    return;
  }
  outbox.appended.push({
    token,
    index: appendAsLeader(state, leader, 'membership', payload),
    term,
  });
  // If the change removed a voter, there may now be a quorum for pending reads and entries.
  confirmRounds(state, leader);
  advanceCommit(state, leader);
}

function rejectReason(
  state: RaftState,
  leader: Leader,
  payload: Uint8Array,
): RejectReason | undefined {
  if (leader.transfer !== undefined) return 'transferring';
  // Leaders of different terms could each change the same configuration differently and end up with
  // disjoint quorums. Committing an entry in the current term rules that out (Ongaro 2015).
  if (!leader.committedInTerm) return 'termNotCommitted';
  if (state.latestConfiguration.configuration.index > state.commitIndex) return 'changePending';
  const current = state.latestConfiguration.membership;
  const next = state.config.decodeMembership(payload);
  if (!isWellFormed(next) || !isSingleChange(current, next)) return 'invalidChange';
  const added = next.voters.find((voter) => !current.voters.includes(voter));
  if (added !== undefined && !isCaughtUp(state, leader, added)) return 'notCaughtUp';
  return isQuorumActive(state, leader, next) ? undefined : 'wouldLoseQuorum';
}

function isWellFormed({ voters, learners }: Membership): boolean {
  const disjoint = !learners.some((learner) => voters.includes(learner));
  return voters.length > 0 && disjoint && isAscending(voters) && isAscending(learners);
}

/**
 * True if at most one node is added, removed, promoted or demoted, so that the old and new quorums
 * overlap.
 */
function isSingleChange(current: Membership, next: Membership): boolean {
  const voters = difference(current.voters, next.voters);
  const learners = difference(current.learners, next.learners);
  return new Set([...voters, ...learners]).size <= 1;
}

function difference(a: readonly NodeId[], b: readonly NodeId[]): readonly NodeId[] {
  return [...a.filter((one) => !b.includes(one)), ...b.filter((one) => !a.includes(one))];
}

/**
 * A new node catches up as a learner, because a voter with an empty log could stall commits. The
 * learner must also have acknowledged the latest configuration, because until it has stored its own
 * membership, it is allowed to restart with empty state (guarantee G14).
 */
function isCaughtUp(state: RaftState, leader: Leader, id: NodeId): boolean {
  const progress = leader.progress.find(({ peer }) => peer === id);
  if (progress?.flow.kind !== 'replicate') return false;
  if (progress.matchIndex < state.latestConfiguration.configuration.index) return false;
  return state.log.lastIndex - progress.matchIndex <= state.config.maxPromotionLag;
}

function isQuorumActive(state: RaftState, leader: Leader, { voters }: Membership): boolean {
  const isActive = (voter: NodeId): boolean => {
    if (voter === state.id) return true;
    const progress: Progress | undefined = leader.progress.find(({ peer }) => peer === voter);
    return progress !== undefined && isRecentlyActive(progress);
  };
  return voters.filter(isActive).length >= quorumSize(voters.length);
}
