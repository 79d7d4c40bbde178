// Snapshot transfer. Unlike in section 7 of the Raft paper, the follower pulls the data. The leader
// signals that a snapshot is needed, and on the follower, the caller of the Raft core fetches,
// verifies and persists it before reporting back. The data never passes through the core.
import { assert } from '../../shared/lib/assert.ts';
import { type LogIndex, logIndex, type NodeId } from '../../shared/lib/ids.ts';
import { commitTo } from './commit.ts';
import { isStateMissing, resetToSnapshot, becomeSnapshot } from './compaction.ts';
import type { Input } from './input.ts';
import type { InstallSnapshot, InstallSnapshotResponse } from './messages.ts';
import { sendAfterPersist, sendNow } from './outbox.ts';
import { acknowledge, becomeProbing, type Progress } from './progress.ts';
import { becomeFollower, followLeader } from './role.ts';
import type { Follower, RaftState } from './state.ts';

type SnapshotReceived = Extract<Input, { kind: 'snapshotReceived' }>;

/** Asks the caller to fetch a snapshot from the leader, unless one is being installed. */
export function handleInstallSnapshot(
  state: RaftState,
  from: NodeId,
  request: InstallSnapshot,
): void {
  assert(request.term === state.term, 'the term check must run first');
  const follower = followLeader(state, from);
  // Replication session numbers increase, so a lower one marks a superseded request.
  if (request.session < follower.snapshotSession) return undefined;
  follower.snapshotSession = request.session;
  // The leader resent the request before this node's response reached it. Respond again, but do not
  // fetch the snapshot again.
  if (follower.ackedSession === request.session) return respondToLeader(state, follower);
  if (state.installing === undefined) state.outbox.pullSnapshotFrom = from;
  return undefined;
}

/**
 * Reports this node's position to the leader once the batch with the new compaction point is
 * durable.
 */
function respondToLeader(state: RaftState, follower: Follower): void {
  const { leader, snapshotSession: session } = follower;
  if (leader === undefined || session === 0) return;
  follower.ackedSession = session;
  sendAfterPersist(state.outbox, leader, {
    kind: 'installSnapshotResponse',
    term: state.term,
    session,
    index: state.commitIndex,
  });
}

/**
 * Installs a verified snapshot. Skips it on a leader, and if the entries that it covers were
 * already delivered to the state machine.
 */
export function acceptSnapshot(state: RaftState, snapshot: SnapshotReceived): void {
  const { index, term, configuration } = snapshot;
  assert(term > 0 && index > 0, 'a snapshot holds at least one entry');
  if (state.role.kind === 'leader' || state.installing !== undefined) return;
  if (index <= state.deliveredIndex || index < state.log.compactedIndex) {
    if (state.role.kind === 'follower' && !isStateMissing(state))
      respondToLeader(state, state.role);
    return;
  }
  assert(term <= state.term, 'snapshot term <= current term');
  if (state.role.kind !== 'follower') {
    becomeFollower(state, state.term, undefined, 'installing a snapshot');
  }
  resetToSnapshot(state, index, term, configuration);
  if (index > state.commitIndex) commitTo(state, index);
  state.deliveredIndex = index;
  state.installing = index;
  state.outbox.install = { index, term };
  if (state.role.kind === 'follower') respondToLeader(state, state.role);
}

/** On a follower that has lost its state machine, requests a snapshot until one arrives. */
export function tickSnapshot(state: RaftState, follower: Follower): void {
  if (!isStateMissing(state) || state.installing !== undefined || follower.leader === undefined)
    return;
  state.snapshotRetryTicks -= 1;
  if (state.snapshotRetryTicks > 0) return;
  state.snapshotRetryTicks = retryTicks(state);
  sendNow(state.outbox, follower.leader, { kind: 'snapshotWanted', term: state.term });
}

/**
 * Responds to a follower's SnapshotWanted with InstallSnapshot. Replication is unaffected: the
 * follower lacks only its state machine, and its log may be intact.
 */
export function handleSnapshotRequest(state: RaftState, from: NodeId): void {
  const leader = state.role;
  if (leader.kind !== 'leader') return;
  const progress = leader.progress.find(({ peer }) => peer === from);
  if (progress) sendInstallSnapshot(state, progress);
}

export function sendInstallSnapshot(state: RaftState, { peer, session }: Progress): void {
  sendNow(state.outbox, peer, { kind: 'installSnapshot', term: state.term, session });
}

/** Retry interval for snapshot messages: a third of the election timeout. */
export function retryTicks(state: RaftState): number {
  return Math.ceil(state.config.electionTicks / 3);
}

/**
 * Records that the peer has everything up to `index` and probes from there. Returns true if
 * matchIndex advanced.
 */
export function handleInstallSnapshotResponse(
  state: RaftState,
  progress: Progress,
  response: InstallSnapshotResponse,
): boolean {
  const { index } = response;
  if (index > state.log.lastIndex) return false;
  // The response is a duplicate, or comes from a peer that lacked only its state machine.
  if (progress.flow.kind !== 'snapshot') return acknowledge(progress, index);
  const advanced = index > progress.matchIndex;
  if (advanced) progress.matchIndex = index;
  // The log may have been compacted further during the transfer.
  if (progress.matchIndex < state.log.compactedIndex) becomeSnapshot(state, progress);
  else becomeProbing(progress, next(progress.matchIndex));
  return advanced;
}

function next(index: LogIndex): LogIndex {
  return logIndex(index + 1);
}
