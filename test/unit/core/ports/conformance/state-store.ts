// Conformance suite for StateStore (src/core/ports/ports.ts).
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { type LogIndex, logIndex, revision } from '../../../../../src/shared/lib/ids.ts';
import type { StateBatch, StateStore } from '../../../../../src/core/ports/ports.ts';
import { contentOf, StateModel } from '../../../../support/state-batches.ts';

/**
 * Opens stores that hash like testHasher. Each call reopens the data of the previous, closed store.
 */
export interface StateStoreHarness {
  /** `compactedIndex` is the log's compaction point. */
  open(compactedIndex: LogIndex): Promise<StateStore>;
  dispose?(): Promise<void>;
}

export function describeStateStore(name: string, create: () => Promise<StateStoreHarness>): void {
  describe(`${name} is a StateStore`, () => {
    let harness: StateStoreHarness;
    let store: StateStore;
    let model: StateModel;

    beforeEach(async () => {
      harness = await create();
      store = await harness.open(logIndex(0));
      model = new StateModel();
    });
    afterEach(async () => {
      await store.close();
      await harness.dispose?.();
    });

    const reopen = async (): Promise<void> => {
      await store.close();
      store = await harness.open(logIndex(0));
    };
    const expectModel = (): void => {
      expect(store.discarded).toBeUndefined();
      expect(store.atOpen.appliedIndex).toBe(model.last?.appliedIndex);
      expect(store.atOpen.appliedTerm).toBe(model.last?.appliedTerm);
      expect(store.atOpen.configuration?.index).toBe(model.last?.configuration.index);
      const payload = Buffer.from(store.atOpen.configuration?.payload ?? []).toString();
      expect(payload).toBe(Buffer.from(model.last?.configuration.payload ?? []).toString());
      expect(store.atOpen.meta).toEqual(model.last?.meta);
      expect(contentOf(store.atOpen.records)).toEqual(contentOf(model.stored()));
    };

    test('opens empty, at index 0 and revision 0', () => {
      expect(store.discarded).toBeUndefined();
      expect(store.atOpen.appliedIndex).toBe(0);
      expect(store.atOpen.meta).toMatchObject({ revision: 0, registryTimeMs: 0 });
      expect(contentOf(store.atOpen.records)).toEqual({});
    });

    test('persists records and metadata across a restart', async () => {
      await store.write(model.next({ put: { a: 'first', b: '', 'c/d': 'x'.repeat(10_000) } }));
      await reopen();
      expectModel();
    });

    test('later batches change and delete records', async () => {
      await store.write(model.next({ put: { a: 'first', b: 'second', c: 'third' } }));
      await store.write(model.next({ put: { a: 'changed' }, remove: ['b', 'never there'] }));
      await reopen();
      await store.write(model.next({ put: { b: 'back' }, remove: ['c'] }));
      await reopen();
      expectModel();
    });

    test('reads records as of the last batch, in the order of their keys', async () => {
      await store.write(model.next({ put: { a: 'first', b: 'second' } }));
      await store.write(model.next({ put: { c: 'third', a: 'changed' }, remove: ['b'] }));
      const values = await store.read(['c', 'b', 'a', 'never there']);
      const texts = values.map((value) => value && Buffer.from(value).toString());
      expect(texts).toEqual(['third', undefined, 'changed', undefined]);
      expect(await store.read([])).toEqual([]);
    });

    test('a batch without records advances only the index', async () => {
      await store.write(model.next({ put: { a: 'first' } }));
      await store.write(model.next({}));
      await reopen();
      expectModel();
    });

    test('preserves non-ASCII keys', async () => {
      await store.write(model.next({ put: { 'zürich/支付': 'x', '!meta': 'y', 'r/': 'z' } }));
      await reopen();
      expectModel();
    });

    test('persists a batch of 2000 records', async () => {
      const put = Object.fromEntries(Array.from({ length: 2000 }, (_, at) => [`k${at}`, `v${at}`]));
      await store.write(model.next({ put }));
      await reopen();
      expectModel();
    });

    test('rejects a concurrent write', async () => {
      const first = store.write(model.next({ put: { a: 'first' } }));
      const other = new StateModel().next({ put: { b: 'second' } });
      await expect(store.write(other)).rejects.toThrow('at a time');
      await first;
      await reopen();
      expectModel();
    });

    test('rejects a write after close', async () => {
      await store.write(model.next({ put: { a: 'first' } }));
      await store.close();
      const late: StateBatch = { ...new StateModel().next({ put: { a: 'late' } }) };
      await expect(store.write({ ...late, appliedIndex: logIndex(9) })).rejects.toThrow();
      store = await harness.open(logIndex(0));
      expectModel();
      expect(store.atOpen.meta.revision).toBe(revision(1));
    });
  });
}
