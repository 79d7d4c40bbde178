// The in-memory state store loses data as LevelDB would. The simulator relies on this for power
// cuts and kills.
import { describe, expect, test } from 'vitest';
import { defined } from '../../../../../src/shared/lib/assert.ts';
import { logIndex } from '../../../../../src/shared/lib/ids.ts';
import type { SnapshotStage } from '../../../../../src/core/ports/ports.ts';
import {
  type DiskStep,
  emptyMemoryState,
  loseUnsettled,
  type MemoryState,
  MemoryStateStore,
} from '../../../../support/memory-state-store.ts';
import { contentOf, headerOf, StateModel, testHash } from '../../../../support/state-batches.ts';

const open = (state: MemoryState, compacted = 0, dieAt?: DiskStep): MemoryStateStore =>
  new MemoryStateStore(state, {
    compactedIndex: logIndex(compacted),
    hashOfRecords: testHash,
    beforeStep: (step) =>
      step === dieAt ? Promise.reject(new Error('killed')) : Promise.resolve(),
  });

const contentIn = (state: MemoryState): Readonly<Record<string, string>> =>
  contentOf([...state.records].map(([key, value]) => ({ key, value })));

describe('a power cut', () => {
  test('rolls back whole batches, newest first, as far as the last settle', async () => {
    const state = emptyMemoryState();
    const store = open(state);
    const model = new StateModel();
    await store.write(model.next({ put: { a: '1', b: '1' } }));
    expect(await store.sync()).toBe(3);
    await store.write(model.next({ put: { a: '2', c: '2' }, remove: ['b'] }));
    await store.write(model.next({ put: { a: '3' }, remove: ['c'] }));
    const other = structuredClone(state);
    loseUnsettled(state, 1);
    expect(contentIn(state)).toEqual({ a: '2', c: '2' });
    expect(state.last?.appliedIndex).toBe(6);
    loseUnsettled(other, 0);
    expect(contentIn(other)).toEqual({ a: '1', b: '1' });
    expect(open(other).atOpen.appliedIndex).toBe(3);
    loseUnsettled(other, 0);
    expect(contentIn(other)).toEqual({ a: '1', b: '1' });
  });

  test('keeps writes from before a settle and may lose those made during it', async () => {
    const state = emptyMemoryState();
    const store = open(state);
    const model = new StateModel();
    await store.write(model.next({ put: { a: '1' } }));
    const settling = store.sync();
    await store.write(model.next({ put: { a: '2' } }));
    expect(await settling).toBe(3);
    loseUnsettled(state, 0);
    expect(['1', '2']).toContain(contentIn(state)['a']);
  });

  test('keeps an installed snapshot', async () => {
    const state = emptyMemoryState();
    const { stage, theirs: remote } = await staged(open(state));
    await stage.seal();
    await stage.install();
    loseUnsettled(state, 0);
    expect(contentIn(state)).toEqual(contentOf(remote.stored()));
  });
});

/** A store with its own content and a fully staged snapshot. */
async function staged(
  store: MemoryStateStore,
): Promise<{ stage: SnapshotStage; theirs: StateModel; index: number }> {
  await store.write(new StateModel().next({ put: { mine: 'old' } }));
  const remote = new StateModel();
  remote.next({ put: { x: '1' } });
  remote.next({ put: { y: '2' } });
  const header = headerOf(defined(remote.last, 'it has a state'));
  const stage = await store.stage(header);
  await stage.add(remote.stored());
  return { stage, theirs: remote, index: header.index };
}

describe('a process killed while', () => {
  test('sealing a snapshot keeps the old content', async () => {
    const state = emptyMemoryState();
    const { stage, index } = await staged(open(state, 0, 'seal'));
    await expect(stage.seal()).rejects.toThrow('killed');
    expect(contentOf(open(state, index).atOpen.records)).toEqual({ mine: 'old' });
  });

  test('installing a snapshot has it after a restart if the log starts there', async () => {
    const state = emptyMemoryState();
    const { stage, theirs: remote, index } = await staged(open(state, 0, 'install'));
    await stage.seal();
    await expect(stage.install()).rejects.toThrow('killed');
    expect(contentIn(state)).toEqual({ mine: 'old' });
    const other = structuredClone(state);
    expect(contentOf(open(other, index - 1).atOpen.records)).toEqual({ mine: 'old' });
    const { atOpen } = open(state, index);
    expect(contentOf(atOpen.records)).toEqual(contentOf(remote.stored()));
    expect(atOpen.appliedIndex).toBe(index);
  });

  test('running an operation rejects that one and all later ones', async () => {
    const state = emptyMemoryState();
    const store = open(state, 0, 'settle');
    await expect(store.sync()).rejects.toThrow('killed');
    await expect(store.write(new StateModel().next({}))).rejects.toThrow('killed');
    expect(state.last).toBeUndefined();
  });
});
