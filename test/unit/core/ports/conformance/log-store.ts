// Conformance suite for LogStore (src/core/ports/ports.ts).
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { InvariantError } from '../../../../../src/shared/lib/assert.ts';
import { logIndex, nodeId } from '../../../../../src/shared/lib/ids.ts';
import type { LogStore } from '../../../../../src/core/ports/ports.ts';
import type { Configuration, LogEntry } from '../../../../../src/core/raft/index.ts';
import { type BatchPlan, LogModel, payload } from '../../../../support/log-batches.ts';
import { expectLog } from '../../../../support/wal-fixtures.ts';

/** Opens stores for the suite. Each call reopens the data of the previous, closed store. */
export interface LogStoreHarness {
  open(): Promise<LogStore>;
  dispose?(): Promise<void>;
}

const hex = (one: LogEntry | Configuration): object => ({
  ...one,
  payload: Buffer.from(one.payload).toString('hex'),
});
const plain = (entries: readonly LogEntry[]): readonly object[] => entries.map(hex);

const someEntries = (count: number, bytes = 40): BatchPlan => ({
  payloads: Array.from({ length: count }, (_, mark) => payload(bytes, mark)),
});

export function describeLogStore(name: string, create: () => Promise<LogStoreHarness>): void {
  describe(`${name} is a LogStore`, () => {
    let harness: LogStoreHarness;
    let store: LogStore;
    let model: LogModel;

    beforeEach(async () => {
      harness = await create();
      store = await harness.open();
      model = new LogModel();
    });
    afterEach(async () => {
      await store.close();
      await harness.dispose?.();
    });

    const reopen = async (): Promise<void> => {
      await store.close();
      store = await harness.open();
    };
    const all = (): Promise<readonly LogEntry[]> =>
      store.read(model.firstIndex, model.lastIndex, Number.MAX_SAFE_INTEGER);
    const expectModel = (): Promise<void> => expectLog(store, model);
    const expectDurable = (): Promise<void> => reopen().then(expectModel);

    test('opens empty, in term 0, without a vote', async () => {
      await expectModel();
    });

    test('persists a vote without entries across a restart', async () => {
      await store.append(model.next({ rise: 7, votedFor: nodeId('n2') }));
      await expectDurable();
    });

    test('reads back entries of every kind and size unchanged', async () => {
      await store.append(model.next({ payloads: [payload(0), payload(1), payload(5_000)] }));
      const [first] = model.next({ payloads: [payload(3)] }).entries;
      expect(first).toBeDefined();
      model.entries.pop();
      const bootstrap = { ...model.next({ payloads: [payload(9)] }) };
      const entries = bootstrap.entries.map((entry) => ({ ...entry, kind: 'bootstrap' as const }));
      model.entries.splice(-1, 1, ...entries);
      await store.append({ ...bootstrap, entries });
      await expectDurable();
    });

    test('completes appends from one loop iteration in order', async () => {
      const order: number[] = [];
      const appends = [1, 2, 3, 4, 5].map(async (mark) => {
        await store.append(model.next({ payloads: [payload(10, mark)] }));
        order.push(mark);
      });
      await Promise.all(appends);
      expect(order).toEqual([1, 2, 3, 4, 5]);
      await expectDurable();
    });

    test('replaces a truncated suffix with the new entries', async () => {
      await store.append(model.next({ payloads: [1, 2, 3, 4].map((mark) => payload(40, mark)) }));
      await store.append(model.next({ rise: 2, cut: 2, payloads: [payload(40, 9)] }));
      expect(plain(await all())).toEqual(plain(model.entries));
      await expect(store.read(logIndex(4), logIndex(4), 1)).rejects.toThrow();
      await expectDurable();
    });

    test('persists a truncation without new entries', async () => {
      await store.append(model.next({ payloads: [payload(40, 1), payload(40, 2)] }));
      await store.append(model.next({ cut: 1 }));
      await expectDurable();
      await store.append(model.next({ cut: 1 }));
      await expectDurable();
    });

    test('lets batches from one loop iteration truncate each other', async () => {
      await Promise.all([
        store.append(model.next({ payloads: [payload(40, 1), payload(40, 2), payload(40, 3)] })),
        store.append(model.next({ rise: 1, cut: 2, payloads: [payload(40, 4), payload(40, 5)] })),
        store.append(model.next({ rise: 1, cut: 1, payloads: [payload(40, 6)] })),
      ]);
      expect(plain(await all())).toEqual(plain(model.entries));
      await expectDurable();
    });

    test('limits a read to about maxBytes but returns at least one entry', async () => {
      await store.append(
        model.next({ payloads: [1, 2, 3, 4].map((mark) => payload(1_000, mark)) }),
      );
      const read = async (from: number, maxBytes: number): Promise<number[]> =>
        (await store.read(logIndex(from), logIndex(4), maxBytes)).map(({ index }) => index);
      expect(await read(1, 0)).toEqual([1]);
      expect(await read(3, 999)).toEqual([3]);
      const some = await read(2, 2_500);
      expect(some.length).toBeLessThan(3);
      expect(some[0]).toBe(2);
      expect(await read(1, 100_000)).toEqual([1, 2, 3, 4]);
    });

    test('rejects a read outside the log', async () => {
      await store.append(model.next({ payloads: [payload(10), payload(10)] }));
      await expect(store.read(logIndex(0), logIndex(1), 1_000)).rejects.toThrow();
      await expect(store.read(logIndex(2), logIndex(1), 1_000)).rejects.toThrow();
      await expect(store.read(logIndex(2), logIndex(3), 1_000)).rejects.toThrow();
    });

    test('returns payloads that the caller owns', async () => {
      await store.append(model.next({ payloads: [payload(16)] }));
      for (const entry of await all()) entry.payload.fill(0xff);
      expect(plain(await all())).toEqual(plain(model.entries));
    });

    test('close waits for pending appends, and later appends reject', async () => {
      const appended = store.append(model.next({ payloads: [payload(16)] }));
      await store.close();
      await appended;
      const late = new LogModel(model);
      await expect(store.append(late.next({ payloads: [payload(16)] }))).rejects.toThrow();
      store = await harness.open();
      await expectModel();
    });

    describe('with a compaction point', () => {
      test('starts after it, for reads and after a restart', async () => {
        await store.append(model.next({ ...someEntries(6), commit: 6 }));
        await store.append(model.next({ compact: 4, payloads: [payload(9)] }));
        expect(plain(await all())).toEqual(plain(model.entries));
        await expectDurable();
        expect(store.atOpen.compacted.index).toBe(4);
        expect(store.atOpen.runs).toEqual([{ firstIndex: 5, term: 1 }]);
        await store.append(model.next({ rise: 1, cut: 2, ...someEntries(3) }));
        await expectDurable();
      });

      test('rejects reads at or below it and never moves it back', async () => {
        await store.append(model.next({ ...someEntries(6), commit: 6 }));
        const below = new LogModel(model).next({ compact: 2 });
        await store.append(model.next({ compact: 4 }));
        for (const from of [1, 3, 4]) {
          const read = store.read(logIndex(from), logIndex(6), 1_000);
          await expect(read).rejects.toThrow(InvariantError);
        }
        expect(await store.read(logIndex(5), logIndex(6), 1_000)).toHaveLength(2);
        await expect(store.append(below)).rejects.toThrow('compaction never moves back');
      });

      test('can compact the whole log and append afterwards', async () => {
        await store.append(model.next({ rise: 3, ...someEntries(3), commit: 3 }));
        await store.append(model.next({ compact: 3 }));
        await expectDurable();
        expect(store.atOpen).toMatchObject({ lastIndex: 3, runs: [] });
        await store.append(model.next({ ...someEntries(2), commit: 2 }));
        await expect(store.read(logIndex(3), logIndex(4), 1_000)).rejects.toThrow();
        await store.append(model.next({ compact: 1, payloads: [payload(7)] }));
        await expectDurable();
      });

      test('keeps the configuration in effect there and all later ones', async () => {
        await store.append(model.next({ membership: true, ...someEntries(2), commit: 1 }));
        await store.append(model.next({ membership: true, ...someEntries(2), commit: 2 }));
        await store.append(model.next({ membership: true, ...someEntries(2), commit: 1 }));
        await store.append(model.next({ compact: 3 }));
        await expectDurable();
        expect(store.atOpen.compacted.configuration.index).toBe(3);
        expect(store.atOpen.configurations.map(({ index }) => index)).toEqual([5]);
        await store.append(model.next({ rise: 1, cut: 2 }));
        await expectDurable();
        expect(store.atOpen.configurations).toEqual([]);
      });

      test.for([
        ['beyond its end', { beyond: 9, kept: true }],
        ['with a different term than its entry', { beyond: 2, kept: false }],
      ] as const)('%s drops the whole log', async ([, install]) => {
        await store.append(model.next({ membership: true, ...someEntries(4), commit: 1 }));
        await store.append(model.next({ install, ...someEntries(2) }));
        expect(plain(await all())).toEqual(plain(model.entries));
        expect(model.firstIndex).toBe(install.beyond + 2);
        await expectDurable();
        expect(store.atOpen.configurations).toEqual([]);
      });

      test('keeps later entries if the point matches an uncommitted entry', async () => {
        await store.append(model.next({ ...someEntries(5), commit: 1 }));
        await store.append(model.next({ install: { beyond: 2, kept: true } }));
        expect(model.entries).toHaveLength(2);
        await expectDurable();
      });

      test('lets batches from one loop iteration truncate, compact and drop the log', async () => {
        await Promise.all([
          store.append(model.next({ ...someEntries(5), commit: 3 })),
          store.append(model.next({ rise: 1, cut: 2, compact: 2, ...someEntries(2) })),
          store.append(model.next({ install: { beyond: 40, kept: false }, ...someEntries(3) })),
          store.append(model.next({ ...someEntries(1), commit: 2 })),
          store.append(model.next({ cut: 1, compact: 1, ...someEntries(2) })),
        ]);
        expect(plain(await all())).toEqual(plain(model.entries));
        await expectDurable();
      });

      test('rejects compaction above the commit index', async () => {
        await store.append(model.next({ ...someEntries(3), commit: 1 }));
        const { compacted, ...rest } = new LogModel(model).next({
          install: { beyond: 1, kept: true },
        });
        const hardState = model.hardState;
        const early = store.append({
          ...rest,
          compacted,
          hardState: { ...rest.hardState, commitIndex: hardState.commitIndex },
        });
        await expect(early).rejects.toThrow('compacted <= committed');
        await expectDurable();
      });

      test('uses bounded space however much is written', async () => {
        let peakBytes = 0;
        for (let round = 0; round < 120; round++) {
          await store.append(model.next({ ...someEntries(8, 1500), commit: 8 }));
          if (round % 5 === 4) await store.append(model.next({ compact: 40 }));
          // Space is reclaimed in the background.
          if (round === 60) await reopen();
          if (round > 60) peakBytes = Math.max(peakBytes, store.bytes);
        }
        expect(model.lastIndex).toBe(960);
        expect(peakBytes).toBeGreaterThan(0);
        expect(peakBytes).toBeLessThan(400 * 1024);
        await expectDurable();
      });
    });

    test('rejects a batch that leaves a gap, and all later ones', async () => {
      await store.append(model.next({ payloads: [payload(16)] }));
      const diverged = new LogModel(model);
      diverged.next({ payloads: [payload(1)] });
      const gap = diverged.next({ payloads: [payload(1)] });
      await expect(store.append(gap)).rejects.toThrow();
      const valid = new LogModel(model);
      await expect(store.append(valid.next({ payloads: [payload(1)] }))).rejects.toThrow();
      await expectDurable();
    });
  });
}
