// Persist batches: builds the next write for the caller and processes its completion.
import { assert } from '../../shared/lib/assert.ts';
import { type LogIndex, nextIndex, type Term } from '../../shared/lib/ids.ts';
import { trimCache } from './commit.ts';
import { compactionPointOf } from './compaction.ts';
import { cachedEntries, truncateLog } from './log.ts';
import { rollBackMembership } from './membership.ts';
import type { PendingBatch, RaftState } from './state.ts';
import type { PersistBatch } from './types.ts';

/**
 * Term, vote and log must be durable before any message depends on them. The commit index is only a
 * hint and does not trigger a write.
 */
export function needsPersist(state: RaftState): boolean {
  const { log } = state;
  return (
    state.term !== state.submittedTerm ||
    state.votedFor !== state.submittedVote ||
    log.compactedIndex > state.submittedCompaction ||
    log.lastIndex > log.submittedIndex ||
    log.truncateAfter !== undefined
  );
}

/** Returns all changes not yet submitted, as one atomic write. */
export function takePersist(state: RaftState): PersistBatch | undefined {
  if (!needsPersist(state)) return undefined;
  const { log, term, votedFor } = state;
  state.lastSequence += 1;
  const batch: PersistBatch = {
    sequence: state.lastSequence,
    term,
    hardState: { term, votedFor, commitIndex: state.commitIndex },
    truncateAfter: log.truncateAfter,
    compacted:
      log.compactedIndex > state.submittedCompaction ? compactionPointOf(state) : undefined,
    entries: cachedEntries(log, nextIndex(log.submittedIndex), log.lastIndex),
  };
  state.outstanding.push({
    sequence: batch.sequence,
    term,
    votedFor,
    stableTo: log.lastIndex,
    hasEntries: batch.entries.length > 0,
    startTick: state.ticks,
    ageReset: false,
    committedAtTick: undefined,
  });
  state.submittedTerm = term;
  state.submittedVote = votedFor;
  state.submittedCompaction = log.compactedIndex;
  log.submittedIndex = log.lastIndex;
  log.truncateAfter = undefined;
  return batch;
}

/**
 * Records that all batches up to `sequence` are durable, and returns the latest of them if it was
 * submitted in the current term. A batch from an older term does not advance the persisted index.
 * Those of its entries that are still in the log count as persisted once a batch of the current
 * term completes. A duplicate completion is a no-op.
 */
export function completePersist(
  state: RaftState,
  sequence: number,
  term: Term,
): PendingBatch | undefined {
  assert(sequence <= state.lastSequence, 'only submitted batches complete');
  let newest: PendingBatch | undefined;
  while ((state.outstanding[0]?.sequence ?? Number.POSITIVE_INFINITY) <= sequence) {
    newest = state.outstanding.shift();
  }
  if (!newest) return undefined;
  if (state.outstanding.length === 0) state.diskStalled = false;
  assert(newest.term === term, 'a completion must carry the term of its batch');
  if (newest.votedFor !== undefined) state.durableVoteTerm = term;
  if (term !== state.term) return undefined;
  const { log } = state;
  if (newest.stableTo > log.persistedIndex) log.persistedIndex = newest.stableTo;
  trimCache(state);
  return newest;
}

/** Truncates the log after `after`, and caps `stableTo` of the pending batches accordingly. */
export function dropSuffix(state: RaftState, after: LogIndex): void {
  assert(state.role.kind === 'follower', 'only a follower drops entries');
  truncateLog(state.log, after);
  rollBackMembership(state, after);
  for (const batch of state.outstanding) if (batch.stableTo > after) batch.stableTo = after;
  state.outbox.events.push({ kind: 'truncated', after, term: state.term });
}
