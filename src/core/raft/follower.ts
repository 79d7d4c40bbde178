// Follower side of replication: AppendEntries (Figure 2, section 5.3) and heartbeats.
import { assert } from '../../shared/lib/assert.ts';
import { LostWritesError } from '../../shared/lib/errors.ts';
import { type LogIndex, logIndex, type NodeId, term } from '../../shared/lib/ids.ts';
import { commitTo, clearCache } from './commit.ts';
import { firstIndexOfTermAt, termAt } from './log.ts';
import { appendToLog } from './membership.ts';
import {
  type AppendEntries,
  type Heartbeat,
  type InstallSnapshot,
  NO_SESSION,
} from './messages.ts';
import { sendAfterPersist, sendNow } from './outbox.ts';
import { dropSuffix } from './persistence.ts';
import { followLeader } from './role.ts';
import type { RaftState } from './state.ts';
import type { LogEntry } from './types.ts';

export function handleAppendEntries(state: RaftState, from: NodeId, request: AppendEntries): void {
  assert(request.term === state.term, 'the term check must run first');
  followLeader(state, from);
  const { prevLogIndex, prevLogTerm, entries, leaderCommit } = request;
  const { log } = state;
  // Compacted entries cannot be compared and need not be, because they are all committed.
  if (prevLogIndex >= log.compactedIndex && termAt(log, prevLogIndex) !== prevLogTerm) {
    rejectEntries(state, from, request);
    return;
  }
  storeEntries(state, prevLogIndex, entries);
  const lastNewIndex = logIndex(Math.max(prevLogIndex + entries.length, log.compactedIndex));
  const committed = logIndex(Math.min(leaderCommit, lastNewIndex));
  if (committed > state.commitIndex) commitTo(state, committed);
  if (request.session === NO_SESSION) return;
  sendAfterPersist(state.outbox, from, {
    kind: 'appendEntriesResponse',
    term: state.term,
    session: request.session,
    success: true,
    matchIndex: lastNewIndex,
    conflictTerm: term(0),
    conflictIndex: logIndex(0),
  });
}

/**
 * Receiver rules 3 and 4 of AppendEntries in Figure 2. Existing entries with the same term are left
 * untouched, on disk too: a delayed or duplicate AppendEntries must not truncate entries from a
 * longer one.
 */
function storeEntries(
  state: RaftState,
  prevLogIndex: LogIndex,
  entries: readonly LogEntry[],
): void {
  const { log } = state;
  let expected = prevLogIndex + 1;
  for (const entry of entries) {
    assert(entry.index === expected, 'AppendEntries carries consecutive entries');
    assert(entry.term <= state.term, 'no entry is newer than its leader');
    expected += 1;
    if (entry.index <= log.compactedIndex) continue;
    if (entry.index <= log.lastIndex) {
      if (termAt(log, entry.index) === entry.term) continue;
      const after = logIndex(entry.index - 1);
      assert(after >= state.commitIndex, 'a committed entry is never dropped');
      dropSuffix(state, after);
    }
    appendToLog(state, entry);
  }
}

/**
 * Rejects with a conflict hint: the term at prevLogIndex and its first index, or the end of the log
 * if it is too short. The hint is always above the commit index, because committed entries match
 * every later leader.
 */
function rejectEntries(state: RaftState, to: NodeId, request: AppendEntries): void {
  if (request.session === NO_SESSION) return;
  const { log } = state;
  const { prevLogIndex } = request;
  const conflictTerm = termAt(log, prevLogIndex);
  const start =
    conflictTerm === undefined ? log.lastIndex + 1 : firstIndexOfTermAt(log, prevLogIndex);
  sendNow(state.outbox, to, {
    kind: 'appendEntriesResponse',
    term: state.term,
    session: request.session,
    success: false,
    matchIndex: prevLogIndex,
    conflictTerm: conflictTerm ?? term(0),
    conflictIndex: logIndex(Math.max(start, state.commitIndex + 1)),
  });
}

/**
 * Responds to a stale leader with the current term, so that it steps down. The response omits the
 * request's replication session and read round. These numbers start over after a restart, so a
 * sender that has since restarted and won the current term could mistake its old numbers for new
 * ones and confirm a read.
 */
export function rejectStaleLeader(
  state: RaftState,
  to: NodeId,
  request: AppendEntries | Heartbeat | InstallSnapshot,
): void {
  const { term: current } = state;
  const session = NO_SESSION;
  if (request.kind !== 'appendEntries') {
    sendNow(state.outbox, to, { kind: 'heartbeatResponse', term: current, session, round: 0 });
    return;
  }
  sendNow(state.outbox, to, {
    kind: 'appendEntriesResponse',
    term: current,
    session,
    success: false,
    matchIndex: request.prevLogIndex,
    conflictTerm: term(0),
    conflictIndex: logIndex(0),
  });
}

/** Cap on quiescence, in election timeouts, so that a corrupt message cannot block elections. */
const MAX_QUIESCENCE_ELECTIONS = 10;

/**
 * The response only asserts that this node had not voted in or adopted a later term, so it is sent
 * without waiting for the disk, even if this heartbeat raised the term.
 */
export function handleHeartbeat(state: RaftState, from: NodeId, request: Heartbeat): void {
  assert(request.term === state.term, 'the term check must run first');
  const maxTicks = MAX_QUIESCENCE_ELECTIONS * state.config.electionTicks;
  followLeader(state, from).quiesceTicks = Math.min(request.quiesceTicks, maxTicks);
  if (request.quiesceTicks > 0) clearCache(state);
  const { leaderCommit, session, round } = request;
  const { lastIndex } = state.log;
  // leaderCommit never exceeds what this node has acknowledged to this leader.
  if (leaderCommit > lastIndex) {
    throw new LostWritesError(
      `this node has acknowledged entry ${leaderCommit} to ${from}, and its log ends at entry ${lastIndex}: the disk lost acknowledged writes`,
    );
  }
  if (leaderCommit > state.commitIndex) commitTo(state, leaderCommit);
  sendNow(state.outbox, from, { kind: 'heartbeatResponse', term: state.term, session, round });
}
