// The state on disk follows the log on disk and is never ahead of it.
import { describe, expect, test } from 'vitest';
import { logIndex, revision, term } from '../../../../../src/shared/lib/ids.ts';
import { OutOfSpace } from '../../../../../src/shared/lib/errors.ts';
import { nothingApplied } from '../../../../../src/core/node/state/applier.ts';
import type { StateBatch } from '../../../../../src/core/ports/ports.ts';
import { StateFlusher } from '../../../../../src/core/node/state/state-flusher.ts';
import { electedCluster } from '../../../../support/elected-cluster.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { registration } from '../../../../support/memory-cluster.ts';
import { MemoryStateStore } from '../../../../support/memory-state-store.ts';
import { nodeOf } from '../node-of.ts';

function harness() {
  const clock = new FakeClock();
  const position = { applied: 0, persisted: 0 };
  const batches: StateBatch[] = [];
  const failures: unknown[] = [];
  let hold: Promise<void> | undefined;
  let full = false;
  let dirty: string[] = [];
  const flusher = new StateFlusher(
    nodeOf({
      clock,
      registry: {
        takeDirty() {
          const taken = dirty.map((key) => ({ key, value: undefined }));
          dirty = [];
          return taken;
        },
        get dirtyCount() {
          return dirty.length;
        },
        meta: () => ({ revision: revision(position.applied), registryTimeMs: 0, hash: '' }),
      },
      stateStore: new MemoryStateStore(undefined, {
        async beforeDurable(batch) {
          batches.push(batch);
          await hold;
          if (full) throw new OutOfSpace('no space left on device');
        },
      }),
      applier: {
        get point() {
          return { ...nothingApplied, index: logIndex(position.applied), term: term(1) };
        },
      },
      core: {
        get persistedIndex() {
          return logIndex(position.persisted);
        },
      },
      log: { info: () => undefined, warn: () => undefined },
      fatal: (_code, _reason, cause) => void failures.push(cause),
    }),
  );
  return {
    flusher,
    position,
    batches,
    failures,
    apply: (key: string): void => {
      position.applied++;
      dirty.push(key);
    },
    holdWrites: (until: Promise<void> | undefined): void => {
      hold = until;
    },
    fill: (isFull: boolean): void => {
      full = isFull;
    },
    /** Ticks as the node does. */
    advance: async (ms: number): Promise<void> => {
      for (let passed = 0; passed < ms; passed += 10) {
        await clock.advance(10);
        flusher.tick();
      }
      await clock.settle();
    },
  };
}
const shape = (batches: readonly StateBatch[]) =>
  batches.map(({ appliedIndex, meta, records }) => ({
    index: appliedIndex,
    revision: meta.revision,
    keys: records.map((record) => record.key),
  }));

describe('a snapshot that replaces the state on disk', () => {
  test('waits for the batch that is being written, and no older state is written after it', async () => {
    const { flusher, position, batches, apply, holdWrites, advance } = harness();
    const write = Promise.withResolvers<void>();
    const install = Promise.withResolvers<void>();
    holdWrites(write.promise);
    apply('a');
    position.persisted = 10;
    await advance(1100);
    apply('b');
    let installing = false;
    const replaced = flusher.replace(logIndex(9), () => {
      installing = true;
      return install.promise;
    });
    await advance(1100);
    expect(installing).toBe(false);
    write.resolve();
    await advance(1100);
    expect(installing).toBe(true);
    install.resolve();
    await replaced;
    await advance(1100);
    expect(flusher.flushedIndex).toBe(9);
    expect(shape(batches).map(({ index }) => index)).toEqual([1]);
    position.applied = 9;
    apply('c');
    await advance(1100);
    expect(shape(batches).map(({ index }) => index)).toEqual([1, 10]);
  });

  test('drops a batch that was waiting for the log', async () => {
    const { flusher, position, batches, apply, advance } = harness();
    apply('a');
    await advance(1100);
    await flusher.replace(logIndex(9), () => Promise.resolve());
    position.applied = 9;
    position.persisted = 20;
    await advance(1100);
    apply('b');
    await advance(1100);
    expect(shape(batches).map(({ index, keys }) => [index, keys])).toEqual([[10, ['b']]]);
  });

  test('clears the out-of-space state of a failed batch, which would otherwise block writes forever', async () => {
    const { flusher, position, batches, apply, fill, advance } = harness();
    fill(true);
    apply('a');
    position.persisted = 10;
    await advance(200);
    expect(flusher.outOfSpace).toBe(true);
    fill(false);
    await flusher.replace(logIndex(9), () => Promise.resolve());
    position.applied = 9;
    await advance(2000);
    expect([flusher.outOfSpace, batches.length]).toEqual([false, 1]);
    apply('b');
    await advance(2000);
    expect(shape(batches).at(-1)).toMatchObject({ index: 10, keys: ['b'] });
  });

  test('is awaited by a flush', async () => {
    const { flusher } = harness();
    const install = Promise.withResolvers<void>();
    const trace: string[] = [];
    void flusher.replace(logIndex(9), () => install.promise).then(() => trace.push('installed'));
    void flusher.flush().then(() => trace.push('flushed'));
    await new Promise((resolve) => setImmediate(resolve));
    expect(trace).toEqual([]);
    install.resolve();
    await new Promise((resolve) => setImmediate(resolve));
    expect(trace).toEqual(['installed', 'flushed']);
  });
});

describe('the state flusher', () => {
  test('waits for the local log, then writes the state at the index it waited for, not a later one', async () => {
    const { position, batches, apply, advance } = harness();
    apply('a');
    await advance(1100);
    expect(batches).toEqual([]);
    apply('b');
    position.persisted = 1;
    await advance(20);
    expect(shape(batches)).toEqual([{ index: 1, revision: 1, keys: ['a'] }]);
    position.persisted = 2;
    await advance(1100);
    expect(shape(batches).at(-1)).toEqual({ index: 2, revision: 2, keys: ['b'] });
  });

  test('combines all changes since the last batch, and writes one batch at a time', async () => {
    const { position, batches, apply, advance, holdWrites } = harness();
    position.persisted = 100;
    const slow = Promise.withResolvers<void>();
    apply('a');
    holdWrites(slow.promise);
    await advance(10);
    for (let more = 0; more < 50; more++) apply(`b${more}`);
    await advance(1100);
    expect(batches).toHaveLength(1);
    holdWrites(undefined);
    slow.resolve();
    await advance(1100);
    expect(shape(batches).map(({ index, keys }) => [index, keys.length])).toEqual([
      [1, 1],
      [51, 50],
    ]);
  });

  test('writes once a second, and ten times as often under heavy change', async () => {
    const { position, batches, apply, advance } = harness();
    position.persisted = 10_000;
    for (let tick = 0; tick < 300; tick++) {
      apply(`calm-${tick}`);
      await advance(10);
    }
    expect(batches).toHaveLength(3);
    for (let tick = 0; tick < 100; tick++) {
      for (let more = 0; more < 50; more++) apply(`busy-${tick}-${more}`);
      await advance(10);
    }
    expect(batches.length).toBeGreaterThanOrEqual(12);
    expect(batches.length).toBeLessThanOrEqual(14);
  });

  test('writes the remaining changes on flush, and nothing if there are none', async () => {
    const { flusher, position, batches, apply } = harness();
    position.persisted = 100;
    apply('a');
    await flusher.flush();
    expect(flusher.flushedIndex).toBe(1);
    await flusher.flush();
    expect(batches).toHaveLength(1);
  });

  test('stops after a failure, which it reports once', async () => {
    const { position, failures, batches, apply, advance, holdWrites } = harness();
    position.persisted = 100;
    const disk = Promise.withResolvers<void>();
    holdWrites(disk.promise);
    apply('a');
    await advance(50);
    disk.reject(new Error('EIO'));
    await advance(1100);
    apply('b');
    await advance(1100);
    expect(failures).toHaveLength(1);
    expect(batches).toHaveLength(1);
  });
});

describe('a node whose log disk is stuck', () => {
  test('applies what the others committed, but does not write it to its state store', async () => {
    const stuck = new Set<string>();
    const never = new Promise<void>(() => undefined);
    const { cluster, follower: slow } = await electedCluster({
      log: (id) => ({ beforeDurable: () => (stuck.has(id) ? never : Promise.resolve()) }),
    });
    await cluster.register(cluster.leader() ?? '', 'before');
    await cluster.clock.advance(500);
    stuck.add(slow);
    await cluster.register(cluster.leader() ?? '', 'after');
    await cluster.clock.advance(1000);
    const durable = cluster.disk(slow).log.entries.length;
    expect(cluster.node(slow).registry.get('default', 'after')).toBeDefined();
    expect(cluster.node(slow).status().appliedIndex).toBeGreaterThan(durable);
    expect(cluster.disk(slow).state.last?.appliedIndex).toBeLessThanOrEqual(durable);
    // If killed now, it restarts with a state that its log covers.
    await cluster.crash(slow);
    stuck.delete(slow);
    await cluster.startNode(slow);
    await cluster.settled();
    await cluster.finish(cluster.write(slow, registration('later')));
    expect(cluster.fatals).toEqual([]);
  });
});
