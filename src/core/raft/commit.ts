// Advances the commit index, hands committed entries to the caller once, in order, and evicts them
// from the cache afterwards.
import { assert } from '../../shared/lib/assert.ts';
import { type LogIndex, logIndex, nextIndex } from '../../shared/lib/ids.ts';
import { isStateMissing } from './compaction.ts';
import { evict, cachedEntries } from './log.ts';
import type { RaftState } from './state.ts';
import type { LogEntry } from './types.ts';

export function commitTo(state: RaftState, index: LogIndex): void {
  assert(index > state.commitIndex, 'the commit index must increase');
  assert(index <= state.log.lastIndex, 'cannot commit past the last index');
  state.commitIndex = index;
}

/** True if committed entries are ready to apply. False while the node waits for a snapshot. */
export function hasCommitted(state: RaftState): boolean {
  return state.deliveredIndex < state.commitIndex && !isStateMissing(state);
}

/** Returns the entries committed since the last call. */
export function takeCommitted(state: RaftState): readonly LogEntry[] {
  if (!hasCommitted(state)) return [];
  const entries = cachedEntries(state.log, nextIndex(state.deliveredIndex), state.commitIndex);
  state.deliveredIndex = state.commitIndex;
  return entries;
}

/** Records "lastApplied" of Figure 2, as reported by the caller. */
export function recordApplied(state: RaftState, index: LogIndex): void {
  assert(index <= state.deliveredIndex, 'only delivered entries can be applied');
  assert(index >= state.appliedIndex, 'the applied index never decreases');
  state.appliedIndex = index;
  if (state.installing === index) state.installing = undefined;
  trimCache(state);
}

/**
 * Evicts delivered, durable entries beyond the cache limit. They are read back from disk if
 * they are needed again.
 */
export function trimCache(state: RaftState): void {
  evict(state.log, evictableIndex(state));
}

/**
 * Evicts all delivered, durable entries. Such entries are cached only for lagging peers, and no
 * peer lags during quiescence.
 */
export function clearCache(state: RaftState): void {
  evict(state.log, evictableIndex(state), 0);
}

const evictableIndex = ({ deliveredIndex, log }: RaftState): LogIndex =>
  logIndex(Math.min(deliveredIndex, log.persistedIndex));
