// Message dispatch. The term check (Figure 2, "rules for all servers") runs before role-specific
// handling, so handlers can rely on message.term === state.term.
import type { NodeId } from '../../shared/lib/ids.ts';
import {
  handlePreVote,
  handlePreVoteResponse,
  handleRequestVote,
  handleRequestVoteResponse,
  handleTimeoutNow,
  hasLeaderContact,
  rejectVote,
} from './election.ts';
import { handleAppendEntries, handleHeartbeat, rejectStaleLeader } from './follower.ts';
import { markActive, recordAck } from './leadership.ts';
import type {
  AppendEntriesResponse,
  HeartbeatResponse,
  InstallSnapshotResponse,
  Message,
  RequestVote,
} from './messages.ts';
import type { Progress } from './progress.ts';
import {
  confirmRounds,
  handleReadIndexRequest,
  handleReadIndexResponse,
  rejectRead,
} from './read-index.ts';
import {
  handleAppendEntriesResponse,
  onMatchAdvanced,
  recordRoundAck,
  resumeFlow,
} from './replication.ts';
import { becomeFollower } from './role.ts';
import {
  handleInstallSnapshot,
  handleInstallSnapshotResponse,
  handleSnapshotRequest,
} from './snapshot.ts';
import type { Leader, RaftState } from './state.ts';

/**
 * At one election every 150 ms, this many terms take 5,000 years. A message further ahead is
 * corrupt, and adopting its term could permanently exhaust the terms of the whole cluster.
 */
const MAX_TERM_JUMP = 2 ** 40;

/**
 * Requests are accepted from any sender, because it may be a member of a configuration that this
 * node has not received yet. Ignoring the sender could keep this node from ever receiving that
 * configuration (dissertation 4.1). The caller has checked that the sender belongs to this cluster.
 * A response counts only if this node sent the matching request to that peer.
 */
export function receive(state: RaftState, from: NodeId, message: Message): void {
  if (from === state.id || message.term - state.term > MAX_TERM_JUMP) return undefined;
  if (state.deadPeers.size > 0) state.deadPeers.delete(from);
  // A pre-vote must not change any state, including the term.
  if (message.kind === 'preVote') return handlePreVote(state, from, message);
  if (message.term < state.term) return respondToStaleTerm(state, from, message);
  if (message.term > state.term && !adoptTerm(state, from, message)) return undefined;
  return dispatch(state, from, message);
}

/**
 * Adopts a higher term from any sender, with two exceptions: a granted pre-vote echoes a term that
 * no node has reached, and RequestVote is ignored while in contact with a live leader (dissertation
 * 4.2.3).
 */
function adoptTerm(state: RaftState, from: NodeId, message: Message): boolean {
  if (message.kind === 'preVoteResponse' && message.voteGranted) return true;
  if (message.kind === 'requestVote' && isDisruptive(state, message)) return false;
  const fromLeader = LEADER_MESSAGES.has(message.kind);
  const leader = fromLeader ? from : undefined;
  becomeFollower(state, message.term, leader, `${message.kind} of a higher term from ${from}`);
  return true;
}

/** A candidate cannot depose a live leader, except in a leadership transfer (dissertation 3.10). */
function isDisruptive(state: RaftState, request: RequestVote): boolean {
  return !request.transfer && hasLeaderContact(state);
}

const LEADER_MESSAGES: ReadonlySet<Message['kind']> = new Set([
  'appendEntries',
  'heartbeat',
  'installSnapshot',
  'timeoutNow',
]);

/**
 * Rejects requests from an earlier term with the current term, so that the sender catches up. Drops
 * responses.
 */
function respondToStaleTerm(state: RaftState, from: NodeId, message: Message): void {
  switch (message.kind) {
    case 'requestVote':
      return rejectVote(state, from);
    case 'appendEntries':
    case 'heartbeat':
    case 'installSnapshot':
      return rejectStaleLeader(state, from, message);
    case 'readIndexRequest':
      return rejectRead(state, from, message.context);
    case 'preVote':
    case 'preVoteResponse':
    case 'requestVoteResponse':
    case 'appendEntriesResponse':
    case 'heartbeatResponse':
    case 'readIndexResponse':
    case 'installSnapshotResponse':
    case 'snapshotWanted':
    case 'timeoutNow':
      return undefined;
  }
}

function dispatch(state: RaftState, from: NodeId, message: Message): void {
  switch (message.kind) {
    case 'preVote':
      return handlePreVote(state, from, message);
    case 'preVoteResponse':
      return handlePreVoteResponse(state, from, message);
    case 'requestVote':
      return isDisruptive(state, message) ? undefined : handleRequestVote(state, from, message);
    case 'requestVoteResponse':
      return handleRequestVoteResponse(state, from, message);
    case 'appendEntries':
      return handleAppendEntries(state, from, message);
    case 'heartbeat':
      return handleHeartbeat(state, from, message);
    case 'installSnapshot':
      return handleInstallSnapshot(state, from, message);
    case 'timeoutNow':
      return handleTimeoutNow(state, from);
    case 'snapshotWanted':
      return handleSnapshotRequest(state, from);
    case 'appendEntriesResponse':
    case 'heartbeatResponse':
    case 'installSnapshotResponse':
      return handleReply(state, from, message);
    case 'readIndexRequest':
      return handleReadIndexRequest(state, from, message);
    case 'readIndexResponse':
      return handleReadIndexResponse(state, from, message);
  }
}

/**
 * Accepts a response only in the replication session of its request. A response from an older
 * session may refer to messages that were since resent, or confirm a read round that the peer never
 * saw.
 */
function handleReply(
  state: RaftState,
  from: NodeId,
  reply: AppendEntriesResponse | HeartbeatResponse | InstallSnapshotResponse,
): void {
  const leader = state.role;
  if (leader.kind !== 'leader') return;
  const progress = leader.progress.find(({ peer }) => peer === from);
  if (progress?.session !== reply.session) {
    state.outbox.events.push({ kind: 'staleReplyDropped', peer: from });
    return;
  }
  markActive(state, leader, progress);
  switch (reply.kind) {
    case 'appendEntriesResponse':
      return handleAppendEntriesResponse(state, leader, progress, reply);
    case 'heartbeatResponse':
      return handleHeartbeatResponse(state, leader, progress, reply);
    case 'installSnapshotResponse':
      if (handleInstallSnapshotResponse(state, progress, reply)) onMatchAdvanced(state, leader);
      return undefined;
  }
}

function handleHeartbeatResponse(
  state: RaftState,
  leader: Leader,
  progress: Progress,
  reply: HeartbeatResponse,
): void {
  recordAck(state, leader, progress);
  recordRoundAck(progress, reply);
  confirmRounds(state, leader);
  resumeFlow(state, progress);
}
