// Conformance suite for StateStore snapshots (src/core/ports/ports.ts): point-in-time views,
// staging, sealing, installing and crash recovery.
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { defined } from '../../../../../src/shared/lib/assert.ts';
import { type LogIndex, logIndex } from '../../../../../src/shared/lib/ids.ts';
import type {
  SnapshotStage,
  StateSnapshot,
  StateStore,
} from '../../../../../src/core/ports/ports.ts';
import type { StoredRecord } from '../../../../../src/core/registry/index.ts';
import { contentOf, headerOf, StateModel } from '../../../../support/state-batches.ts';
import type { StateStoreHarness } from './state-store.ts';

/** Reads a snapshot to its end, checking `done` on every page. */
async function readAll(view: StateSnapshot, maxBytes: number): Promise<StoredRecord[][]> {
  const parts: StoredRecord[][] = [];
  let after = '';
  for (;;) {
    const { records, done } = await view.read(after, maxBytes);
    if (records.length > 0) parts.push([...records]);
    const last = records.at(-1);
    if (done || last === undefined) {
      expect(done).toBe(true);
      return parts;
    }
    after = last.key;
  }
}

const many = (count: number, text = 'v'): Record<string, string> =>
  Object.fromEntries(Array.from({ length: count }, (_, at) => [`k${at}`, `${text}${at}`]));

export function describeStateSnapshots(
  name: string,
  create: () => Promise<StateStoreHarness>,
): void {
  let harness: StateStoreHarness;
  let store: StateStore;
  /** Model of the store under test. */
  let model: StateModel;
  /** Model of the peer that sends the snapshot. */
  let other: StateModel;

  beforeEach(async () => {
    harness = await create();
    store = await harness.open(logIndex(0));
    model = new StateModel();
    other = new StateModel();
  });
  afterEach(async () => {
    await store.close();
    await harness.dispose?.();
  });

  const reopen = async (compactedIndex: number): Promise<void> => {
    await store.close();
    store = await harness.open(logIndex(compactedIndex));
  };
  const expectStored = (expected: StateModel): void => {
    expect(store.discarded).toBeUndefined();
    const { last } = expected;
    expect(store.atOpen.appliedIndex).toBe(last?.appliedIndex ?? 0);
    if (last !== undefined) {
      expect(store.atOpen).toMatchObject({ appliedTerm: last.appliedTerm, meta: last.meta });
      const { index, payload } = defined(store.atOpen.configuration, 'it is stored');
      expect(index).toBe(last.configuration.index);
      expect(Buffer.from(payload)).toEqual(Buffer.from(last.configuration.payload));
    }
    expect(contentOf(store.atOpen.records)).toEqual(contentOf(expected.stored()));
  };
  const contentNow = async (): Promise<Readonly<Record<string, string>>> => {
    const view = await store.snapshot();
    const parts = await readAll(view, 1000);
    await view.close();
    return contentOf(parts.flat());
  };
  /** Seals the content of `other` next to the content of `model`. */
  const sealed = async (): Promise<SnapshotStage> => {
    await store.write(model.next({ put: { mine: 'old' } }));
    other.next({ put: many(20) });
    other.next({ put: { theirs: 'new' }, remove: ['k3'] });
    const stage = await store.stage(headerOf(defined(other.last, 'it has a state')));
    await stage.add(other.stored().slice(0, 12));
    await stage.add(other.stored().slice(12));
    await stage.seal();
    return stage;
  };
  const sealedIndex = (): LogIndex => defined(other.last, 'it has a state').appliedIndex;

  describe(`${name}: a snapshot`, () => {
    test('of an empty store is rejected', async () => {
      await expect(store.snapshot()).rejects.toThrow('is still empty');
    });

    test('has the header of the last batch and the records in key order', async () => {
      const registryKeys = {
        'd/register/r1': 'answer',
        'i/default/a': 'one',
        's/default/p': 'two',
      };
      const put = { b: '2', a: '1', zürich: '4', 'a/c': '3', ...registryKeys };
      const batch = model.next({ put });
      await store.write(batch);
      const view = await store.snapshot();
      expect(view.header).toMatchObject({ index: batch.appliedIndex, term: 2, meta: batch.meta });
      const { index, payload } = view.header.configuration;
      expect(index).toBe(batch.configuration.index);
      expect(Buffer.from(payload)).toEqual(Buffer.from(batch.configuration.payload));
      const { records, done } = await view.read('', 1000);
      const keys = ['a', 'a/c', 'b', ...Object.keys(registryKeys), 'zürich'];
      expect(records.map(({ key }) => key)).toEqual(keys);
      expect(done).toBe(true);
      await view.close();
    });

    test('is unaffected by later writes', async () => {
      await store.write(model.next({ put: many(500) }));
      const before = contentOf(model.stored());
      const view = await store.snapshot();
      const reading = readAll(view, 400);
      await store.write(model.next({ put: { ...many(300, 'changed'), extra: 'x' } }));
      await store.write(model.next({ remove: ['k1', 'k400'] }));
      expect(contentOf((await reading).flat())).toEqual(before);
      expect(contentOf((await readAll(view, 5000)).flat())).toEqual(before);
      await view.close();
      expect(await contentNow()).toEqual(contentOf(model.stored()));
    });

    test('is read in pages of about the requested size, with at least one record each', async () => {
      await store.write(model.next({ put: { ...many(400), k200x: 'x'.repeat(5000) } }));
      const view = await store.snapshot();
      const parts = await readAll(view, 500);
      expect(contentOf(parts.flat())).toEqual(contentOf(model.stored()));
      expect(parts.length).toBeGreaterThan(5);
      for (const part of parts) {
        // A page may exceed the limit by one record.
        const bytes = part.slice(0, -2).reduce((sum, { value }) => sum + (value?.length ?? 0), 0);
        expect(bytes).toBeLessThan(500);
      }
      expect((await readAll(view, 1)).flat()).toHaveLength(401);
      await view.close();
    });

    test('returns the same page for the same request', async () => {
      await store.write(model.next({ put: many(200) }));
      const view = await store.snapshot();
      const first = await view.read('k150', 300);
      await store.write(model.next({ put: many(200, 'changed'), remove: ['k151'] }));
      expect(await view.read('k150', 300)).toEqual(first);
      expect(first.records[0]?.key).toBe('k151');
      await view.close();
    });

    test('returns nothing after the last key', async () => {
      await store.write(model.next({ put: { a: '1' } }));
      const view = await store.snapshot();
      expect(await view.read('a', 100)).toEqual({ records: [], done: true });
      await view.close();
    });

    test('is rejected while five are open, and allowed again after a close', async () => {
      await store.write(model.next({ put: { a: '1' } }));
      const open = [];
      for (let count = 0; count < 5; count++) open.push(await store.snapshot());
      await expect(store.snapshot()).rejects.toThrow('5 state snapshots');
      await open[0]?.close();
      await open[0]?.close();
      const again = await store.snapshot();
      await expect(store.snapshot()).rejects.toThrow('5 state snapshots');
      for (const view of [...open, again]) await view.close();
      await (await store.snapshot()).close();
    });

    test('cannot be read after it is closed', async () => {
      await store.write(model.next({ put: { a: '1' } }));
      const view = await store.snapshot();
      await view.close();
      await expect(view.read('', 100)).rejects.toThrow();
    });
  });

  describe(`${name}: durability`, () => {
    test('settle returns the index of the last batch', async () => {
      expect(await store.sync()).toBe(0);
      const batch = model.next({ put: { a: '1' } });
      await store.write(batch);
      expect(await store.sync()).toBe(batch.appliedIndex);
      await reopen(0);
      expect(await store.sync()).toBe(batch.appliedIndex);
    });

    test('bytes counts written and staged content', async () => {
      const empty = await store.bytes();
      await store.write(model.next({ put: { a: 'x'.repeat(50_000) } }));
      const written = await store.bytes();
      expect(written).toBeGreaterThanOrEqual(empty + 50_000);
      await sealed();
      expect(await store.bytes()).toBeGreaterThan(written);
    });
  });

  describe(`${name}: a staged snapshot`, () => {
    test('replaces the content when installed, and later writes build on it', async () => {
      const stage = await sealed();
      await stage.install();
      expect(await contentNow()).toEqual(contentOf(other.stored()));
      expect(await store.sync()).toBe(sealedIndex());
      await store.write(other.next({ put: { after: 'install' }, remove: ['k5'] }));
      await reopen(0);
      expectStored(other);
    });

    test('is invisible until it is installed', async () => {
      const stage = await sealed();
      expect(await contentNow()).toEqual({ mine: 'old' });
      await store.write(model.next({ put: { mine: 'newer' } }));
      expect(await contentNow()).toEqual({ mine: 'newer' });
      await stage.install();
      expect(await contentNow()).toEqual(contentOf(other.stored()));
    });

    test('ends the views of the content it replaces, which can still be closed', async () => {
      await store.write(model.next({ put: many(50) }));
      const view = await store.snapshot();
      await view.read('', 100);
      const stage = await sealed();
      await stage.install();
      await expect(view.read('', 100)).rejects.toThrow();
      await view.close();
      const views = [];
      for (let count = 0; count < 4; count++) views.push(await store.snapshot());
      for (const one of views) await one.close();
      expect(await contentNow()).toEqual(contentOf(other.stored()));
    });

    test('with a missing or modified record is rejected as a mismatch', async () => {
      await store.write(model.next({ put: { mine: 'old' } }));
      const header = headerOf(other.next({ put: many(10) }));
      const records = other.stored();
      const wrong: readonly (readonly StoredRecord[])[] = [
        records.slice(1),
        [...records.slice(1), { key: 'k0', value: Buffer.from('wrong') }],
        [],
      ];
      for (const given of wrong) {
        const stage = await store.stage(header);
        await stage.add(given);
        await expect(stage.seal()).rejects.toMatchObject({ name: 'SnapshotMismatch' });
        await expect(stage.install()).rejects.toThrow('sealed');
        await stage.discard();
      }
      const stage = await store.stage(header);
      await stage.add(records);
      await stage.seal();
      await stage.install();
      expect(await contentNow()).toEqual(contentOf(records));
    });

    test('leaves nothing when discarded, and another can be staged', async () => {
      const stage = await sealed();
      await stage.discard();
      await stage.discard();
      await reopen(sealedIndex());
      expectStored(model);
    });

    test('is discarded by the next one', async () => {
      await sealed();
      const header = headerOf(other.next({ put: { more: 'records' } }));
      const stage = await store.stage(header);
      await stage.add(other.stored());
      await reopen(sealedIndex());
      expectStored(model);
    });

    test('is discarded after a crash if it was not sealed', async () => {
      await store.write(model.next({ put: { mine: 'old' } }));
      const header = headerOf(other.next({ put: many(10) }));
      const stage = await store.stage(header);
      await stage.add(other.stored());
      await reopen(header.index);
      expectStored(model);
    });

    test('is installed at open if it was sealed and the log starts there', async () => {
      await sealed();
      await reopen(sealedIndex());
      expectStored(other);
      await reopen(sealedIndex());
      expectStored(other);
    });

    test('is discarded at open if the log starts elsewhere', async () => {
      await sealed();
      await reopen(sealedIndex() - 1);
      expectStored(model);
      await reopen(sealedIndex());
      expectStored(model);
    });

    test('is discarded at open if the content has moved past it', async () => {
      await sealed();
      while ((model.last?.appliedIndex ?? 0) <= sealedIndex()) {
        await store.write(model.next({ put: { mine: `at ${model.last?.appliedIndex}` } }));
      }
      await reopen(sealedIndex());
      expectStored(model);
    });
  });
}
