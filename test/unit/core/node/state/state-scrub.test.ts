// The scrub slowly reads back the whole state on disk and detects corruption.
import { describe, expect, test } from 'vitest';
import { logIndex, revision } from '../../../../../src/shared/lib/ids.ts';
import { nothingApplied } from '../../../../../src/core/node/state/applier.ts';
import type { StateSnapshot } from '../../../../../src/core/ports/ports.ts';
import { StateScrub } from '../../../../../src/core/node/state/state-scrub.ts';
import { DiskError } from '../../../../../src/core/storage/errors.ts';
import { electedCluster } from '../../../../support/elected-cluster.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { hashOfRecords } from '../../../../support/records-hash.ts';
import { nodeOf } from '../node-of.ts';
import { emptyMemoryState, MemoryStateStore } from '../../../../support/memory-state-store.ts';

const KIB = 1024;

async function harness(count: number) {
  const clock = new FakeClock();
  const state = emptyMemoryState();
  const store = new MemoryStateStore(state);
  const records = Array.from({ length: count }, (_, at) => ({
    key: `k${String(at).padStart(6, '0')}`,
    value: new Uint8Array(KIB).fill(at % 251),
  }));
  let index = 0;
  const write = async (): Promise<void> => {
    index++;
    const hash = hashOfRecords(records, { revision: revision(index), registryTimeMs: 0 });
    await store.write({
      records,
      appliedIndex: logIndex(index),
      appliedTerm: 1,
      configuration: nothingApplied.configuration,
      meta: { revision: revision(index), registryTimeMs: 0, hash },
    });
  };
  await write();
  const seen = {
    views: 0,
    reads: 0,
    fatals: [] as string[],
    failing: false,
    ended: false,
    openError: undefined as Error | undefined,
  };
  const stateStore = {
    async snapshot(): Promise<StateSnapshot> {
      if (seen.openError !== undefined) throw seen.openError;
      const view = await store.snapshot();
      seen.views++;
      return {
        header: view.header,
        get ended() {
          return seen.ended;
        },
        read: (after, maxBytes) => {
          seen.reads++;
          return seen.failing ? Promise.reject(new Error('EIO')) : view.read(after, maxBytes);
        },
        close: () => view.close(),
      };
    },
  };
  const scrub = new StateScrub(
    nodeOf({
      clock,
      stateStore,
      options: {},
      log: { info: () => undefined },
      fatal: (_code, reason) => void seen.fatals.push(reason),
    }),
  );
  const advance = async (ms: number): Promise<void> => {
    for (let passed = 0; passed < ms; passed += 100) {
      await clock.advance(100);
      scrub.tick(clock.now());
      await clock.settle();
    }
  };
  return { state, scrub, seen, write, advance };
}

describe('the scrub of the state on disk', () => {
  test('reads everything at a limited rate, reports progress, and restarts after a pause', async () => {
    const { scrub, seen, advance } = await harness(1000);
    await advance(9900);
    expect([seen.views, scrub.records, scrub.scrubbedAtMs]).toEqual([0, 0, 0]);
    await advance(1000);
    expect(scrub.records).toBeGreaterThan(0);
    expect(scrub.records).toBeLessThanOrEqual(6 * 65);
    await advance(4000);
    expect([scrub.records, seen.views, seen.fatals]).toEqual([1000, 1, []]);
    expect(scrub.scrubbedAtMs).toBeGreaterThan(0);
    const { reads } = seen;
    await advance(590_000);
    expect(seen.reads).toBe(reads);
    await advance(20_000);
    expect([seen.views, seen.fatals]).toEqual([2, []]);
  });

  test('sees a consistent state during concurrent writes', async () => {
    const { scrub, seen, write, advance } = await harness(300);
    await advance(10_200);
    await write();
    await advance(3000);
    expect([scrub.records, seen.fatals]).toEqual([300, []]);
    expect(scrub.scrubbedAtMs).toBeGreaterThan(0);
  });

  test.each(['changed', 'lost', 'new'])('finds a record that was %s', async (how) => {
    const { state, scrub, seen, advance } = await harness(300);
    const value = state.records.get('k000123');
    if (how === 'changed' && value !== undefined) value[17] = (value[17] ?? 0) ^ 4;
    if (how === 'lost') state.records.delete('k000123');
    if (how === 'new') state.records.set('k000123b', new Uint8Array(3));
    await advance(15_000);
    expect(seen.fatals).toHaveLength(1);
    expect(seen.fatals[0]).toMatch(/^the state on disk is damaged: its \d+ records at index 1 /);
    expect(scrub.scrubbedAtMs).toBe(0);
  });

  test('treats a read failure as corruption, unless the content was replaced', async () => {
    const one = await harness(300);
    await one.advance(10_200);
    one.seen.failing = true;
    await one.advance(1000);
    expect(one.seen.fatals).toEqual(['the state on disk cannot be read back']);
    const other = await harness(300);
    await other.advance(10_200);
    other.seen.failing = true;
    other.seen.ended = true;
    await other.advance(1000);
    expect(other.seen.fatals).toEqual([]);
    other.seen.failing = false;
    other.seen.ended = false;
    await other.advance(15_000);
    expect([other.seen.views, other.scrub.records, other.seen.fatals]).toEqual([2, 300, []]);
  });

  test('treats a disk error on opening a view as corruption, but not a temporarily unavailable view', async () => {
    const { seen, scrub, advance } = await harness(300);
    seen.openError = new Error('no more than 5 snapshots are open at a time');
    await advance(30_000);
    expect([seen.views, seen.fatals]).toEqual([0, []]);
    seen.openError = new DiskError('Reading the metadata of the state', new Error('corruption'));
    await advance(10_200);
    expect(seen.fatals).toEqual(['the state on disk cannot be read back']);
    scrub.stop();
    await advance(20_000);
    expect(seen.fatals).toHaveLength(1);
  });

  test('stops without an error when its node stops', async () => {
    const { seen, scrub, advance } = await harness(300);
    await advance(10_200);
    scrub.stop();
    seen.failing = true;
    await advance(20_000);
    expect([seen.views, seen.fatals]).toEqual([1, []]);
  });
});

describe('a node whose state on disk has changed', () => {
  test('exits with the code that triggers a restart, and thus verification (G12)', async () => {
    const { cluster, follower: id } = await electedCluster();
    for (let count = 0; count < 20; count++) await cluster.register(id, `i-${count}`);
    // By then the records are on disk.
    await cluster.clock.advance(1500);
    const { state } = cluster.disk(id);
    const [, value] = [...state.records][7] ?? [];
    if (value !== undefined) value[3] = (value[3] ?? 0) ^ 1;
    await cluster.clock.advance(12_000);
    const [other = ''] = cluster.ids.filter((one) => one !== id);
    expect(cluster.node(other).status().scrubbedRecords).toBeGreaterThan(19);
    expect(cluster.fatals).toMatchObject([{ id, code: 10 }]);
    expect(cluster.fatals[0]?.reason).toContain('the state on disk is damaged');
  });
});
