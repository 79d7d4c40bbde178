// Leader side of log replication: append, send, process responses and commit (sections 5.3 and
// 5.4.2). Messages are built when a Ready is taken, which batches all proposals since the last one.
import { assert } from '../../shared/lib/assert.ts';
import { type LogIndex, logIndex, nextIndex } from '../../shared/lib/ids.ts';
import { commitTo } from './commit.ts';
import type { Proposal } from './input.ts';
import { handleCompactedPeer, becomeSnapshot } from './compaction.ts';
import { bytesBetween, entryBytes, lastIndexOfTerm, sliceLog, termAt } from './log.ts';
import { appendToLog, voterValues } from './membership.ts';
import { type AppendEntriesResponse, type HeartbeatResponse, NO_SESSION } from './messages.ts';
import { sendNow } from './outbox.ts';
import { acknowledge, backtrack, maySend, recordSent, type Progress } from './progress.ts';
import { isReachedByMajority, majorityValue } from './quorum.ts';
import { sendInstallSnapshot } from './snapshot.ts';
import type { Leader, RaftState } from './state.ts';
import { advanceTransfer, stepDownIfRemoved } from './transfer.ts';
import type { EntryKind, LogEntry } from './types.ts';

export function appendAsLeader(
  state: RaftState,
  leader: Leader,
  kind: EntryKind,
  payload: Uint8Array,
): LogIndex {
  const index = nextIndex(state.log.lastIndex);
  const entry: LogEntry = { index, term: state.term, kind, payload };
  appendToLog(state, entry);
  leader.uncommittedBytes += entryBytes(entry);
  return index;
}

/**
 * Appends the proposals that fit under maxUncommittedBytes. If nothing is uncommitted, one proposal
 * of any size is accepted.
 */
export function propose(state: RaftState, leader: Leader, proposals: readonly Proposal[]): void {
  const { outbox, term } = state;
  for (const { token, payload } of proposals) {
    if (leader.transfer !== undefined) {
      outbox.rejected.push({ token, reason: 'transferring' });
      continue;
    }
    const full = leader.uncommittedBytes + payload.byteLength > state.config.maxUncommittedBytes;
    if (full && leader.uncommittedBytes > 0) {
      outbox.rejected.push({ token, reason: 'overloaded' });
      continue;
    }
    outbox.appended.push({ token, index: appendAsLeader(state, leader, 'command', payload), term });
  }
}

/** True when `sendEntries` would send to some peer or ask the caller for entries. */
export function hasEntriesToSend(state: RaftState, leader: Leader): boolean {
  return leader.progress.some((progress) => shouldSend(state, progress));
}

/** Sends each peer as much as its flow state allows. */
export function sendEntries(state: RaftState, leader: Leader): void {
  for (const progress of leader.progress)
    while (shouldSend(state, progress)) sendNext(state, progress);
}

function shouldSend(state: RaftState, progress: Progress): boolean {
  if (progress.flow.kind === 'snapshot') return !progress.flow.sent;
  if (progress.fetchTicket !== undefined || !maySend(progress)) return false;
  // Probe even with no entries to send, to find the peer's last matching index.
  if (progress.flow.kind === 'probe') return true;
  return progress.nextIndex <= state.log.lastIndex || progress.sentCommit < state.commitIndex;
}

function sendNext(state: RaftState, progress: Progress): void {
  const { log, config } = state;
  const { flow } = progress;
  if (flow.kind === 'snapshot') {
    flow.sent = true;
    flow.sinceSentTicks = 0;
    sendInstallSnapshot(state, progress);
  } else if (flow.kind === 'probe' && flow.sentEntries) {
    sendAppendEntries(state, progress, [], 0);
  } else if (flow.kind === 'replicate' && progress.nextIndex > log.lastIndex) {
    sendAppendEntries(state, progress, [], 0, NO_SESSION);
  } else if (progress.nextIndex >= log.firstCached) {
    const window = config.maxInflightBytes - progress.inflight.bytes;
    const slice = sliceLog(log, progress.nextIndex, Math.min(config.maxAppendBytes, window));
    sendAppendEntries(state, progress, slice.entries, slice.bytes);
  } else if (flow.kind === 'probe') {
    // Send an empty probe instead of reading evicted entries that may be rejected.
    sendAppendEntries(state, progress, [], 0);
  } else {
    state.lastFetchId += 1;
    progress.fetchTicket = state.lastFetchId;
    state.outbox.fetch.push({
      ticket: state.lastFetchId,
      peer: progress.peer,
      from: progress.nextIndex,
      to: logIndex(log.firstCached - 1),
      maxBytes: config.maxAppendBytes,
    });
  }
}

function sendAppendEntries(
  state: RaftState,
  progress: Progress,
  entries: readonly LogEntry[],
  bytes: number,
  session = progress.session,
): void {
  const prevLogIndex = logIndex(progress.nextIndex - 1);
  const prevLogTerm = termAt(state.log, prevLogIndex);
  assert(prevLogTerm !== undefined, 'compacted < next <= last + 1');
  sendNow(state.outbox, progress.peer, {
    kind: 'appendEntries',
    term: state.term,
    session,
    prevLogIndex,
    prevLogTerm,
    entries,
    leaderCommit: state.commitIndex,
  });
  progress.sinceSentTicks = 0;
  const sentCommit = Math.min(state.commitIndex, prevLogIndex + entries.length);
  if (sentCommit > progress.sentCommit) progress.sentCommit = logIndex(sentCommit);
  recordSent(progress, entries.length, bytes);
}

/**
 * Sends evicted entries read back by the caller, or drops them if the peer's replication state has
 * changed since the fetch.
 */
export function sendFetched(
  state: RaftState,
  leader: Leader,
  ticket: number,
  entries: readonly LogEntry[],
): void {
  const progress = leader.progress.find((one) => one.fetchTicket === ticket);
  if (!progress) return;
  progress.fetchTicket = undefined;
  const first = entries[0];
  assert(first !== undefined, 'a fetch returns at least one entry');
  if (first.index !== progress.nextIndex || !maySend(progress)) return;
  let bytes = 0;
  let count = 0;
  for (const entry of entries) {
    assert(entry.index === first.index + count, 'fetched entries have no gaps');
    assert(entry.term === termAt(state.log, entry.index), 'fetched entries agree with the log');
    const size = entryBytes(entry);
    if (count > 0 && bytes + size > state.config.maxAppendBytes) break;
    bytes += size;
    count += 1;
  }
  sendAppendEntries(state, progress, entries.slice(0, count), bytes);
}

export function handleAppendEntriesResponse(
  state: RaftState,
  leader: Leader,
  progress: Progress,
  response: AppendEntriesResponse,
): void {
  const { log } = state;
  const { matchIndex } = response;
  // No entries are sent to a peer that awaits a snapshot, so only a faulty peer sends an
  // AppendEntries response in that state.
  if (progress.flow.kind === 'snapshot') return;
  if (!response.success) {
    const moved = backtrack(progress, matchIndex, backtrackIndex(state, response));
    if (!moved || progress.nextIndex > log.compactedIndex) return;
    // A rejection at the compaction point means that the log cannot bring the peer up to date.
    if (matchIndex === log.compactedIndex) becomeSnapshot(state, progress);
    else handleCompactedPeer(state, progress);
    return;
  }
  assert(matchIndex <= log.lastIndex, 'match <= last');
  if (acknowledge(progress, matchIndex)) onMatchAdvanced(state, leader);
}

/** Called when a peer's matchIndex has advanced. */
export function onMatchAdvanced(state: RaftState, leader: Leader): void {
  advanceCommit(state, leader);
  if (state.role === leader) advanceTransfer(state, leader);
}

/**
 * Fast backtracking (Raft paper, section 5.3): skips a whole term per rejection. If the leader also
 * has the conflicting term, the logs may match up to its last entry of that term. Otherwise they
 * can only match before the follower's first entry of that term.
 */
function backtrackIndex(state: RaftState, response: AppendEntriesResponse): number {
  const { conflictTerm, conflictIndex, matchIndex: rejectedIndex } = response;
  if (conflictTerm === 0) return conflictIndex;
  const shared = lastIndexOfTerm(state.log, conflictTerm);
  return shared !== undefined && shared < rejectedIndex ? shared + 1 : conflictIndex;
}

/**
 * Resumes replication after a heartbeat response, and retries an unanswered probe. If the peer has
 * acknowledged nothing for an election timeout, it is slow or a message was lost. An empty
 * AppendEntries distinguishes the two without resending entries: a peer with a gap rejects it with
 * a hint, and a slow peer acknowledges it once its disk catches up.
 */
export function resumeFlow(state: RaftState, progress: Progress): void {
  const { flow } = progress;
  if (flow.kind === 'probe') {
    if (flow.heartbeatSinceSent) flow.inFlight = false;
    return;
  }
  if (flow.kind === 'snapshot' || progress.inflight.count === 0) return;
  if (flow.stalledTicks < state.config.electionTicks) return;
  flow.stalledTicks = 0;
  sendAppendEntries(state, progress, [], 0);
}

export function recordRoundAck(progress: Progress, response: HeartbeatResponse): void {
  if (response.round > progress.ackedRound) progress.ackedRound = response.round;
}

/**
 * Last rule for leaders in Figure 2. Only entries of the current term are committed by counting
 * replicas (Raft paper, section 5.4.2). The leader's own log counts up to its persisted index.
 */
export function advanceCommit(state: RaftState, leader: Leader): void {
  const { log } = state;
  const values = voterValues(state, leader, (progress) => progress.matchIndex, log.persistedIndex);
  const reached = logIndex(majorityValue(values));
  if (reached <= state.commitIndex || termAt(log, reached) !== state.term) return;
  assert(isReachedByMajority(values, reached), 'a quorum stores the commit index');
  leader.uncommittedBytes -= bytesBetween(log, nextIndex(state.commitIndex), reached);
  assert(leader.uncommittedBytes >= 0, 'uncommitted bytes are not negative');
  leader.committedInTerm = true;
  commitTo(state, reached);
  stepDownIfRemoved(state, leader);
}
