// The in-memory view of the Raft log: the terms of all entries, a cache of recent entries, and the
// persisted index. The cache is one array with an offset, so that no step copies the log.
import { assert } from '../../shared/lib/assert.ts';
import { type LogIndex, logIndex, type Term, term } from '../../shared/lib/ids.ts';
import type { LogEntry, CompactionPoint, TermRun } from './types.ts';

/** Bytes charged per entry in addition to its payload, so that empty entries count too. */
const ENTRY_OVERHEAD_BYTES = 32;

/** The objects of a small entry take about 500 bytes, which the byte limit does not count. */
export const MAX_CACHED_ENTRIES = 16_384;

/** Minimum number of evicted slots before the cache array is copied without them. */
const COMPACT_AT = 1024;

export interface LogSlice {
  readonly entries: readonly LogEntry[];
  readonly bytes: number;
}

export interface RaftLog {
  readonly maxCachedBytes: number;
  /** Compaction point: the log starts after this entry, whose term is kept. 0 if uncompacted. */
  compactedIndex: LogIndex;
  compactedTerm: Term;
  /** Cached entries; the one at `head` has index `firstCached`, slots before it are evicted. */
  cached: LogEntry[];
  head: number;
  firstCached: LogIndex;
  lastIndex: LogIndex;
  cachedBytes: number;
  /** Term runs after the compaction point, ascending. Includes evicted entries. */
  readonly runs: TermRun[];
  /** The disk matches this log up to this index. */
  persistedIndex: LogIndex;
  /** Last index submitted to storage in a persist batch. */
  submittedIndex: LogIndex;
  /** Set if submitted entries after this index were truncated since the last batch. */
  truncateAfter: LogIndex | undefined;
  /**
   * The last result of `sliceLog`, cached so that the messages to peers at the same index and the
   * persist batch share one array.
   */
  memo: (LogSlice & { readonly from: number; readonly to: number }) | undefined;
}

export interface LogStart {
  readonly compacted: Pick<CompactionPoint, 'index' | 'term'>;
  readonly runs: readonly TermRun[];
  readonly lastIndex: LogIndex;
  /** The newest entries, without gaps up to `lastIndex`. */
  readonly tail: readonly LogEntry[];
}

/** Opens the log at startup, when all of it is durable. */
export function openLog(
  { compacted, runs, lastIndex, tail }: LogStart,
  maxCachedBytes: number,
): RaftLog {
  assert(lastIndex >= compacted.index, 'compacted <= last');
  assert(
    (runs.length === 0) === (lastIndex === compacted.index),
    'a log has term runs iff it has entries',
  );
  const begin = logIndex(compacted.index + 1);
  assert(
    runs.length === 0 || runs[0]?.firstIndex === begin,
    'the first term run follows the compaction point',
  );
  const first = logIndex(lastIndex - tail.length + 1);
  assert(first >= begin, 'the tail has no compacted entries');
  const log: RaftLog = {
    maxCachedBytes,
    compactedIndex: compacted.index,
    compactedTerm: compacted.term,
    cached: [...tail],
    head: 0,
    firstCached: first,
    lastIndex,
    cachedBytes: 0,
    runs: [...runs],
    persistedIndex: lastIndex,
    submittedIndex: lastIndex,
    truncateAfter: undefined,
    memo: undefined,
  };
  runs.forEach((run, at) => {
    const before = runs[at - 1];
    const increases = before
      ? run.firstIndex > before.firstIndex && run.term > before.term
      : run.term >= compacted.term;
    assert(increases && run.firstIndex <= lastIndex, 'term runs increase within the log');
  });
  tail.forEach((entry, at) => {
    assert(entry.index === first + at, 'the tail has no gaps and ends at the last index');
    assert(entry.term === termAt(log, entry.index), 'the tail agrees with the term runs');
    log.cachedBytes += entryBytes(entry);
  });
  return log;
}

/** The size of an entry for all byte limits of the core. */
export function entryBytes(entry: LogEntry): number {
  return entry.payload.byteLength + ENTRY_OVERHEAD_BYTES;
}

export function lastTerm(log: RaftLog): Term {
  return log.runs.at(-1)?.term ?? log.compactedTerm;
}

/**
 * Returns the term at `index`, including at the compaction point (term 0 in an uncompacted log).
 * Returns undefined past the end and for compacted entries, which must not appear to have term 0.
 */
export function termAt(log: RaftLog, index: number): Term | undefined {
  if (index > log.lastIndex || index < log.compactedIndex) return undefined;
  return log.runs[runAt(log, index)]?.term ?? log.compactedTerm;
}

/** Position of the run that covers `index`; -1 at the compaction point. */
function runAt(log: RaftLog, index: number): number {
  let low = 0;
  let high = log.runs.length - 1;
  // Fast path: almost every lookup is in the latest run.
  if ((log.runs[high]?.firstIndex ?? 0) <= index) return high;
  while (low <= high) {
    const middle = (low + high) >> 1;
    if ((log.runs[middle]?.firstIndex ?? 0) <= index) low = middle + 1;
    else high = middle - 1;
  }
  return high;
}

/**
 * Returns the first uncompacted index of the term run that contains `index`. For the compaction
 * point, returns that index itself.
 */
export function firstIndexOfTermAt(log: RaftLog, index: LogIndex): LogIndex {
  return log.runs[runAt(log, index)]?.firstIndex ?? log.compactedIndex;
}

/** Returns the last index with term `wanted`, including the compaction point, or undefined. */
export function lastIndexOfTerm(log: RaftLog, wanted: Term): LogIndex | undefined {
  for (let at = log.runs.length - 1; at >= 0; at--) {
    const run = log.runs[at];
    if (!run || run.term < wanted) return undefined;
    if (run.term !== wanted) continue;
    const following = log.runs[at + 1];
    return following ? logIndex(following.firstIndex - 1) : log.lastIndex;
  }
  return wanted === log.compactedTerm ? log.compactedIndex : undefined;
}

/** Section 5.4.1: the later last term wins, then the longer log. */
export function isUpToDate(log: RaftLog, theirLastIndex: LogIndex, theirLastTerm: Term): boolean {
  const ours = lastTerm(log);
  return theirLastTerm > ours || (theirLastTerm === ours && theirLastIndex >= log.lastIndex);
}

export function appendEntry(log: RaftLog, entry: LogEntry): void {
  const newest = lastTerm(log);
  assert(entry.index === log.lastIndex + 1, 'the log has no gaps');
  assert(entry.term >= newest && entry.term > 0, 'entry terms never decrease');
  if (entry.term > newest) log.runs.push({ firstIndex: entry.index, term: entry.term });
  log.cached.push(entry);
  log.lastIndex = entry.index;
  log.cachedBytes += entryBytes(entry);
}

/** Drops every entry after `after`. The caller has made sure that none of them is committed. */
export function truncateLog(log: RaftLog, after: LogIndex): void {
  assert(after >= log.firstCached - 1, 'only entries that are still cached are dropped');
  assert(after < log.lastIndex, 'a truncation drops something');
  const kept = log.head + (after - log.firstCached + 1);
  for (let at = kept; at < log.cached.length; at++) {
    const dropped = log.cached[at];
    if (dropped) log.cachedBytes -= entryBytes(dropped);
  }
  log.cached.length = kept;
  log.lastIndex = after;
  log.memo = undefined;
  while ((log.runs.at(-1)?.firstIndex ?? 0) > after) log.runs.pop();
  if (log.persistedIndex > after) log.persistedIndex = after;
  if (log.submittedIndex > after) {
    log.submittedIndex = after;
    log.truncateAfter = after;
  }
}

/** Returns cached entries from `from`, up to `maxBytes` but at least one; none past the end. */
export function sliceLog(log: RaftLog, from: LogIndex, maxBytes: number): LogSlice {
  assert(from >= log.firstCached, 'only cached entries are sliced');
  const start = log.head + (from - log.firstCached);
  let bytes = 0;
  let end = start;
  for (; end < log.cached.length; end++) {
    const entry = log.cached[end];
    if (!entry) break;
    const size = entryBytes(entry);
    if (end > start && bytes + size > maxBytes) break;
    bytes += size;
  }
  const to = from + (end - start) - 1;
  if (log.memo?.from === from && log.memo.to === to) return log.memo;
  log.memo = { from, to, entries: log.cached.slice(start, end), bytes };
  return log.memo;
}

/** The cached entries [from, to]; empty when to < from. */
export function cachedEntries(log: RaftLog, from: LogIndex, to: LogIndex): readonly LogEntry[] {
  if (to < from) return [];
  assert(from >= log.firstCached && to <= log.lastIndex, 'only cached entries are returned');
  if (log.memo?.from === from && log.memo.to === to) return log.memo.entries;
  const start = log.head + (from - log.firstCached);
  return log.cached.slice(start, start + (to - from) + 1);
}

/** Evicts the oldest entries while the cache is over a limit, but none after `upTo`. */
export function evict(log: RaftLog, upTo: LogIndex, byteLimit = log.maxCachedBytes): void {
  evictTo(log, logIndex(Math.max(0, Math.min(upTo, log.lastIndex - MAX_CACHED_ENTRIES))), 0);
  if (log.cachedBytes <= byteLimit) return;
  evictTo(log, upTo, byteLimit);
}

function evictTo(log: RaftLog, upTo: LogIndex, maxCachedBytes: number): void {
  if (log.firstCached > upTo) return;
  let first: number = log.firstCached;
  while (log.cachedBytes > maxCachedBytes && first <= upTo) {
    const entry = log.cached[log.head];
    assert(entry !== undefined, 'the cache must extend to the last index');
    log.cachedBytes -= entryBytes(entry);
    log.cached[log.head] = EVICTED;
    log.head += 1;
    first += 1;
  }
  log.firstCached = logIndex(first);
  log.memo = undefined;
  if (log.head < COMPACT_AT || log.head * 2 < log.cached.length) return;
  log.cached = log.cached.slice(log.head);
  log.head = 0;
}

/** Advances the compaction point to `index`, which must be in the log. */
export function advanceCompactionPoint(log: RaftLog, index: LogIndex): void {
  const entryTerm = termAt(log, index);
  assert(index > log.compactedIndex && entryTerm !== undefined, 'compaction is within the log');
  while (log.runs.length > 1 && (log.runs[1]?.firstIndex ?? 0) <= index + 1) log.runs.shift();
  const run = log.runs[0];
  if (index === log.lastIndex) log.runs.length = 0;
  else if (run && run.firstIndex <= index)
    log.runs[0] = { ...run, firstIndex: logIndex(index + 1) };
  log.compactedIndex = index;
  log.compactedTerm = entryTerm;
  // Every entry has a nonzero size, so a limit of 0 evicts everything up to `index`.
  evictTo(log, index, 0);
  // Compacted entries that were never submitted no longer need to be persisted.
  if (log.submittedIndex < index) log.submittedIndex = index;
}

/**
 * Discards the whole log and restarts it after `index`, for a snapshot whose last entry is not in
 * the log. The entries on disk remain valid only up to `validTo`.
 */
export function dropLog(log: RaftLog, index: LogIndex, entryTerm: Term, validTo: LogIndex): void {
  log.cached = [];
  log.head = 0;
  log.cachedBytes = 0;
  log.runs.length = 0;
  log.compactedIndex = index;
  log.compactedTerm = entryTerm;
  log.firstCached = logIndex(index + 1);
  log.lastIndex = index;
  log.submittedIndex = index;
  log.memo = undefined;
  if (log.persistedIndex > validTo) log.persistedIndex = validTo;
}

/** Fills evicted slots until the array is compacted, so that payloads are released at once. */
const EVICTED: LogEntry = {
  index: logIndex(0),
  term: term(0),
  kind: 'noop',
  payload: new Uint8Array(0),
};

/** Total size of the cached entries [from, to]. */
export function bytesBetween(log: RaftLog, from: LogIndex, to: LogIndex): number {
  assert(from >= log.firstCached && to <= log.lastIndex, 'only cached entries are counted');
  let bytes = 0;
  for (let index: number = from; index <= to; index++) {
    const entry = log.cached[log.head + (index - log.firstCached)];
    if (entry) bytes += entryBytes(entry);
  }
  return bytes;
}

/** Total size of the entries after `index`. */
export function bytesAfter(log: RaftLog, index: LogIndex): number {
  return bytesBetween(log, logIndex(index + 1), log.lastIndex);
}
