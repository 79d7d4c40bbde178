// Log compaction (Raft paper, section 7; dissertation chapter 5). The compaction point advances
// when the state up to it is durable outside the log, or when a snapshot replaces the log.
import { assert } from '../../shared/lib/assert.ts';
import { type LogIndex, logIndex, type Term } from '../../shared/lib/ids.ts';
import { dropLog, advanceCompactionPoint, termAt } from './log.ts';
import { compactMembership, replaceMembership } from './membership.ts';
import { becomeProbing, type Progress } from './progress.ts';
import type { RaftState } from './state.ts';
import type { Configuration, CompactionPoint } from './types.ts';

/** Returns the compaction point in the form that is persisted. */
export function compactionPointOf(state: RaftState): CompactionPoint {
  const { compactedIndex, compactedTerm } = state.log;
  return {
    index: compactedIndex,
    term: compactedTerm,
    configuration: state.history[0].configuration,
  };
}

/** True if the state machine is behind the compaction point: it was lost or is being installed. */
export function isStateMissing(state: RaftState): boolean {
  return state.appliedIndex < state.log.compactedIndex;
}

/** Discards entries that are applied, persisted and, according to the caller, durable elsewhere. */
export function compact(state: RaftState, upTo: LogIndex): void {
  const { log } = state;
  const index = logIndex(Math.min(upTo, state.appliedIndex, log.persistedIndex));
  if (index <= log.compactedIndex) return;
  advanceCompactionPoint(log, index);
  compactMembership(state, index);
  state.outbox.events.push({ kind: 'logCompacted', index });
  if (state.role.kind !== 'leader') return;
  for (const progress of state.role.progress) handleCompactedPeer(state, progress);
}

/**
 * Handles a peer whose nextIndex has been compacted. A replicating peer needs a snapshot. A peer in
 * the probe state is probed at the compaction point first, because it may have that entry.
 */
export function handleCompactedPeer(state: RaftState, progress: Progress): void {
  const { compactedIndex } = state.log;
  if (progress.flow.kind === 'snapshot' || progress.nextIndex > compactedIndex) return;
  if (progress.flow.kind === 'replicate') becomeSnapshot(state, progress);
  else becomeProbing(progress, logIndex(compactedIndex + 1));
}

/**
 * Moves the peer to the snapshot state in a new replication session, so that a response about an
 * earlier snapshot is ignored.
 */
export function becomeSnapshot(state: RaftState, progress: Progress): void {
  state.lastSession += 1;
  becomeProbing(progress, logIndex(progress.matchIndex + 1));
  progress.session = state.lastSession;
  progress.sentCommit = logIndex(0);
  progress.flow = { kind: 'snapshot', sent: false, sinceSentTicks: 0 };
  state.outbox.events.push({ kind: 'snapshotNeeded', peer: progress.peer });
}

/**
 * Moves the compaction point to a snapshot. Later entries are kept only if the log matches the
 * snapshot's index and term; every leader would reject a conflicting suffix forever.
 */
export function resetToSnapshot(
  state: RaftState,
  index: LogIndex,
  term: Term,
  configuration: Configuration,
): void {
  const { log } = state;
  const matches = termAt(log, index) === term;
  const lastIndexBefore = log.lastIndex;
  if (!matches) {
    // The entries on disk up to commitIndex stay valid, because committed entries agree with the
    // snapshot.
    const validTo = state.commitIndex;
    assert(index > validTo, 'a snapshot must match the committed entries');
    dropLog(log, index, term, validTo);
    for (const batch of state.outstanding) {
      if (batch.stableTo > validTo) batch.stableTo = validTo;
    }
    state.outbox.events.push({ kind: 'logReplaced', index, lastIndexBefore });
  } else if (index > log.compactedIndex) {
    advanceCompactionPoint(log, index);
    state.outbox.events.push({ kind: 'logCompacted', index });
  }
  replaceMembership(state, configuration, matches ? index : undefined);
}
