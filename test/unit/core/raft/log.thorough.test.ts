// The offset-based log, checked against a plain array model.
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { type LogIndex, logIndex, term } from '../../../../src/shared/lib/ids.ts';
import {
  appendEntry,
  bytesAfter,
  entryBytes,
  evict,
  firstIndexOfTermAt,
  isUpToDate,
  lastIndexOfTerm,
  lastTerm,
  type LogStart,
  MAX_CACHED_ENTRIES,
  openLog,
  type RaftLog,
  cachedEntries,
  sliceLog,
  termAt,
  truncateLog,
  advanceCompactionPoint,
  dropLog,
} from '../../../../src/core/raft/log.ts';
import type { LogEntry } from '../../../../src/core/raft/types.ts';
import { forAll } from '../../../support/properties.ts';
import { entries, entry, runsOf } from './single-node.ts';

const origin = { index: logIndex(0), term: term(0) };

function uncompacted(
  log: readonly LogEntry[],
  lastIndex: number,
  tail: readonly LogEntry[],
): LogStart {
  return { compacted: origin, runs: runsOf(log), lastIndex: logIndex(lastIndex), tail };
}

function open(log: readonly LogEntry[], cachedAfter = 0, maxCachedBytes = 1 << 20): RaftLog {
  return openLog(uncompacted(log, log.length, log.slice(cachedAfter)), maxCachedBytes);
}

const operation = fc.oneof(
  { weight: 6, arbitrary: fc.record({ kind: fc.constant('append' as const), rise: fc.nat(2) }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('truncate' as const), drop: fc.nat(5) }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('evict' as const), to: fc.nat(60) }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('slice' as const), from: fc.nat(60) }) },
);

function compare(log: RaftLog, model: readonly LogEntry[]): void {
  expect(log.lastIndex).toBe(model.length);
  expect(lastTerm(log)).toBe(model.at(-1)?.term ?? 0);
  for (let index = 0; index <= model.length + 1; index++) {
    const wanted = index === 0 ? 0 : model[index - 1]?.term;
    expect(termAt(log, index)).toBe(wanted);
  }
  for (const one of model) {
    const first = model.findIndex((other) => other.term === one.term) + 1;
    expect(firstIndexOfTermAt(log, one.index)).toBe(first);
    expect(lastIndexOfTerm(log, one.term)).toBe(
      model.findLastIndex((other) => other.term === one.term) + 1,
    );
  }
  const cached = cachedEntries(log, log.firstCached, log.lastIndex);
  expect(cached).toEqual(model.slice(log.firstCached - 1));
  expect(log.cachedBytes).toBe(cached.reduce((sum, one) => sum + entryBytes(one), 0));
}

function checkSlice(log: RaftLog, model: readonly LogEntry[], at: number): void {
  const from = Math.max(log.firstCached, Math.min(at, model.length + 1)) as LogIndex;
  const slice = sliceLog(log, from, 100);
  expect(slice.entries).toEqual(model.slice(from - 1, from - 1 + slice.entries.length));
  expect(slice.bytes).toBe(slice.entries.reduce((sum, one) => sum + entryBytes(one), 0));
  if (slice.entries.length > 1) expect(slice.bytes).toBeLessThanOrEqual(100);
  const next = model[from - 1 + slice.entries.length];
  if (next) expect(slice.bytes + entryBytes(next)).toBeGreaterThan(100);
}

describe('log', () => {
  test('matches the array model for any sequence of operations', async () => {
    await forAll([fc.array(operation, { maxLength: 60 })], { numRuns: 300 }, (operations) => {
      const log = open([], 0, 300);
      const model: LogEntry[] = [];
      for (const one of operations) {
        if (one.kind === 'append') {
          const next = entry(model.length + 1, Math.max(1, lastTerm(log) + one.rise));
          model.push(next);
          appendEntry(log, next);
        } else if (one.kind === 'truncate') {
          const after = Math.max(log.firstCached - 1, model.length - one.drop);
          if (after >= model.length) continue;
          truncateLog(log, logIndex(after));
          model.length = after;
        } else if (one.kind === 'evict') {
          evict(log, logIndex(Math.min(one.to, model.length)));
        } else {
          checkSlice(log, model, one.from);
        }
        compare(log, model);
      }
    });
  });

  test('a slice holds at least one entry, however large', () => {
    const log = open([entry(1, 1, 'x'.repeat(1000)), entry(2, 1)]);
    expect(sliceLog(log, logIndex(1), 10).entries).toHaveLength(1);
    expect(sliceLog(log, logIndex(3), 10).entries).toEqual([]);
  });

  test('peers at the same index share one slice until the log changes there', () => {
    const log = open(entries(1, 1, 1));
    const first = sliceLog(log, logIndex(2), 1000);
    expect(sliceLog(log, logIndex(2), 1000)).toBe(first);
    truncateLog(log, logIndex(2));
    appendEntry(log, entry(3, 2));
    expect(sliceLog(log, logIndex(2), 1000).entries.map((one) => one.term)).toEqual([1, 2]);
  });

  test('eviction stops at the limit and at the index it is given', () => {
    const log = open(entries(1, 1, 1, 1), 0, 2 * entryBytes(entry(1, 1)));
    evict(log, logIndex(1));
    expect(log.firstCached).toBe(2);
    evict(log, logIndex(4));
    expect(log.firstCached).toBe(3);
    expect(() => sliceLog(log, logIndex(2), 100)).toThrow(/cached/);
    expect(termAt(log, 1)).toBe(1);
  });

  test('small entries are evicted by count, but none after the given index', () => {
    const log = open(
      Array.from({ length: MAX_CACHED_ENTRIES + 5 }, (_, at) => entry(at + 1, 1)),
      0,
      8 << 20,
    );
    evict(log, logIndex(2));
    expect(log.firstCached).toBe(3);
    evict(log, log.lastIndex);
    expect(log.firstCached).toBe(6);
  });

  test('truncation lowers the persisted index and is issued to the disk once', () => {
    const log = open(entries(1, 1, 1, 1));
    truncateLog(log, logIndex(2));
    expect(log).toMatchObject({ persistedIndex: 2, submittedIndex: 2, truncateAfter: 2 });
    appendEntry(log, entry(3, 2));
    log.truncateAfter = undefined;
    truncateLog(log, logIndex(2));
    expect(log.truncateAfter).toBeUndefined();
  });

  test('rejects gaps, decreasing terms and empty truncations', () => {
    const log = open(entries(1, 2));
    expect(() => appendEntry(log, entry(4, 2))).toThrow(/no gaps/);
    expect(() => appendEntry(log, entry(3, 1))).toThrow(/never decrease/);
    expect(() => truncateLog(log, logIndex(2))).toThrow(/drops something/);
  });

  test('rejects an inconsistent start state', () => {
    const two = entries(1, 1);
    expect(() => openLog(uncompacted([], 2, two), 100)).toThrow(/term runs/);
    expect(() => openLog(uncompacted(two, 3, two), 100)).toThrow(/gaps/);
    expect(() => openLog(uncompacted(entries(1, 2), 2, two), 100)).toThrow(/agrees/);
  });

  test('isUpToDate compares the last term first, then the length', () => {
    const log = open(entries(1, 2, 2));
    expect(isUpToDate(log, logIndex(1), term(3))).toBe(true);
    expect(isUpToDate(log, logIndex(3), term(2))).toBe(true);
    expect(isUpToDate(log, logIndex(2), term(2))).toBe(false);
    expect(isUpToDate(log, logIndex(9), term(1))).toBe(false);
  });

  test('bytesAfter sums the entries after an index', () => {
    const log = open(entries(1, 1, 1));
    expect(bytesAfter(log, logIndex(1))).toBe(2 * entryBytes(entry(1, 1)));
    expect(bytesAfter(log, logIndex(3))).toBe(0);
  });
});

describe('the compaction point of a log', () => {
  test('keeps its own term, while compacted entries have none', () => {
    const log = open(entries(1, 1, 2, 3));
    advanceCompactionPoint(log, logIndex(3));
    expect([0, 1, 2].map((index) => termAt(log, index))).toEqual([undefined, undefined, undefined]);
    expect([3, 4, 5].map((index) => termAt(log, index))).toEqual([2, 3, undefined]);
    expect(log).toMatchObject({ firstCached: 4, lastIndex: 4 });
  });

  test('splits the term run that contains it and keeps its term searchable', () => {
    const log = open(entries(1, 1, 1, 3, 3));
    advanceCompactionPoint(log, logIndex(2));
    expect(log.runs).toEqual([
      { firstIndex: 3, term: 1 },
      { firstIndex: 4, term: 3 },
    ]);
    advanceCompactionPoint(log, logIndex(3));
    expect(log.runs).toEqual([{ firstIndex: 4, term: 3 }]);
    expect(lastIndexOfTerm(log, term(1))).toBe(3);
    expect(lastIndexOfTerm(log, term(2))).toBeUndefined();
    advanceCompactionPoint(log, logIndex(5));
    expect(log.runs).toEqual([]);
    expect(lastTerm(log)).toBe(3);
    appendEntry(log, entry(6, 3));
    expect(termAt(log, 6)).toBe(3);
    expect(log.cachedBytes).toBe(entryBytes(entry(6, 3)));
  });

  test('keeps all later entries regardless of earlier evictions', () => {
    const log = open(entries(1, 1, 1, 1, 1), 0, 80);
    evict(log, logIndex(3));
    advanceCompactionPoint(log, logIndex(1));
    expect(cachedEntries(log, log.firstCached, logIndex(5)).at(-1)?.index).toBe(5);
    advanceCompactionPoint(log, logIndex(4));
    expect(cachedEntries(log, logIndex(5), logIndex(5))).toEqual([entry(5, 1)]);
    expect(() => advanceCompactionPoint(log, logIndex(4))).toThrow(/is within the log/);
    expect(() => advanceCompactionPoint(log, logIndex(6))).toThrow(/is within the log/);
  });

  test('a dropped log restarts after it and is durable only up to the matching index', () => {
    const log = open(entries(1, 1, 1, 1));
    dropLog(log, logIndex(3), term(4), logIndex(2));
    expect(log).toMatchObject({
      lastIndex: 3,
      persistedIndex: 2,
      submittedIndex: 3,
      firstCached: 4,
    });
    expect(termAt(log, 3)).toBe(4);
    expect(isUpToDate(log, logIndex(9), term(3))).toBe(false);
    appendEntry(log, entry(4, 4));
    expect(sliceLog(log, logIndex(4), 100).entries).toEqual([entry(4, 4)]);
  });

  test('is rejected at start if it contradicts the term runs', () => {
    const compacted = { index: logIndex(3), term: term(2) };
    const runs = [{ firstIndex: logIndex(4), term: term(1) }];
    const four = { compacted, runs, lastIndex: logIndex(4), tail: [entry(4, 1)] };
    expect(() => openLog(four, 100)).toThrow(/increase/);
    expect(() => openLog({ ...four, runs: [], lastIndex: logIndex(2), tail: [] }, 100)).toThrow(
      /compacted <= last/,
    );
    const below = [{ firstIndex: logIndex(3), term: term(2) }];
    expect(() => openLog({ ...four, runs: below }, 100)).toThrow(/follows the compaction point/);
  });
});
