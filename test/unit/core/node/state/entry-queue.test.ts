// The queue of unapplied entries: its memory limit, and reading the rest back from the log in
// order.
import { describe, expect, test } from 'vitest';
import { logIndex, term } from '../../../../../src/shared/lib/ids.ts';
import { EntryQueue } from '../../../../../src/core/node/state/entry-queue.ts';
import type { LogEntry } from '../../../../../src/core/raft/index.ts';
import { nodeOf } from '../node-of.ts';

const entry = (index: number): LogEntry => ({
  index: logIndex(index),
  term: term(1),
  kind: 'command',
  payload: new Uint8Array(100),
});
const entries = (from: number, to: number): readonly LogEntry[] =>
  Array.from({ length: to - from + 1 }, (_, at) => entry(from + at));

/** Ten entries fit in memory. The log returns three per read, when the test releases it. */
function harness() {
  const reads: (() => void)[] = [];
  const core = { persistedIndex: logIndex(1000) };
  const fatals: number[] = [];
  const queue = new EntryQueue(
    nodeOf({
      core,
      loop: { entriesRead: () => undefined },
      limits: { maxUnappliedBytes: 3000 },
      fatal: (code: number) => void fatals.push(code),
      crash: () => void fatals.push(13),
      logStore: {
        read: (from, to) =>
          new Promise((resolve, reject) => {
            reads.push(() => {
              if (to < from) reject(new Error('nothing to read'));
              else resolve(entries(from, Math.min(to, from + 2)));
            });
          }),
      },
    }),
    logIndex(0),
  );
  const read = async (): Promise<void> => {
    queue.refill();
    reads.shift()?.();
    await Promise.resolve();
    await Promise.resolve();
  };
  const takeAll = (): readonly number[] => {
    const taken: number[] = [];
    for (let one = queue.take(); one !== undefined; one = queue.take()) taken.push(one.index);
    return taken;
  };
  return { queue, core, reads, fatals, read, takeAll };
}

describe('the queue of committed entries', () => {
  test('stays within its memory limit and returns all entries in order (G17)', async () => {
    const { queue, read, takeAll } = harness();
    queue.committed(entries(1, 30));
    queue.committed(entries(31, 40));
    expect([queue.ready, queue.size]).toEqual([10, 40]);
    const taken = [...takeAll()];
    while (queue.size > 0) {
      await read();
      expect(queue.ready).toBeLessThanOrEqual(10);
      taken.push(...takeAll());
    }
    expect(taken).toEqual(entries(1, 40).map(({ index }) => index));
    queue.committed(entries(41, 42));
    expect(takeAll()).toEqual([41, 42]);
  });

  test('reads nothing while it is half full, and nothing that is not yet on disk', async () => {
    const { queue, core, reads, takeAll } = harness();
    queue.committed(entries(1, 20));
    queue.refill();
    expect(reads).toEqual([]);
    takeAll();
    core.persistedIndex = logIndex(10);
    queue.refill();
    expect(reads).toEqual([]);
    core.persistedIndex = logIndex(11);
    queue.refill();
    queue.refill();
    expect(reads).toHaveLength(1);
  });

  test('discards a read that a snapshot has superseded', async () => {
    const { queue, reads, read, takeAll } = harness();
    queue.committed(entries(1, 20));
    takeAll();
    queue.refill();
    queue.cancelRead();
    queue.skipTo(logIndex(20));
    queue.committed(entries(21, 21));
    reads.shift()?.();
    await read();
    expect([queue.size, ...takeAll()]).toEqual([1, 21]);
  });
});
