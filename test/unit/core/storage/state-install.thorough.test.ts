// Snapshot installation with a kill or power failure at each step. The next open finds the complete
// old or new state, and leaves no other files (G3, G13).
import { EventEmitter, once } from 'node:events';
import { cp, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ClassicLevel } from 'classic-level';
import { beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { logIndex } from '../../../../src/shared/lib/ids.ts';
import type { StateStore } from '../../../../src/core/ports/ports.ts';
import { stateFiles, type StateFiles } from '../../../../src/core/storage/state/state-files.ts';
import { openStateStore } from '../../../../src/core/storage/state/state-store.ts';
import { CrashRecorder } from '../../../support/crash-recorder.ts';
import { tempDirForAll } from '../../../support/hooks.ts';
import { contentOf, headerOf, StateModel, testHasher } from '../../../support/state-batches.ts';

const owner = 'mine';
const local = new StateModel();
const remote = new StateModel();
/** The compaction point before and after the snapshot. */
let oldPoint = 0;
let newPoint = 0;

const open = (directory: string, point: number, more: object = {}): Promise<StateStore> =>
  openStateStore(join(directory, 'state'), {
    stateHasher: testHasher,
    // Skip the probe: spawning hundreds of child processes would take minutes.
    detectCrash: () => Promise.resolve(undefined),
    owner,
    compactedIndex: logIndex(point),
    ...more,
  });

/** Which state the store holds; undefined for neither. */
function contentName(store: StateStore): 'old' | 'new' | undefined {
  const { appliedIndex, records } = store.atOpen;
  const content = JSON.stringify(contentOf(records));
  for (const [name, model] of [
    ['old', local],
    ['new', remote],
  ] as const) {
    const expected = JSON.stringify(contentOf(model.stored()));
    if (appliedIndex === model.last?.appliedIndex && content === expected) return name;
  }
  return undefined;
}

/** Opens the store twice. The second open must find nothing left to recover. */
async function openedAs(directory: string, point: number): Promise<'old' | 'new' | undefined> {
  const first = await open(directory, point);
  const name = contentName(first);
  expect(first.discarded).toBeUndefined();
  await first.close();
  expect(await readdir(directory)).toEqual(['state']);
  const second = await open(directory, point);
  expect(contentName(second)).toBe(name);
  await second.close();
  return name;
}

async function copied(directory: string): Promise<string> {
  const copy = await mkdtemp(join(root, 'opened-'));
  await cp(directory, copy, { recursive: true });
  return copy;
}

/** A directory with the old state and a sealed snapshot next to it. */
let sealedDirectory: string;
let recorder: CrashRecorder;

const root = tempDirForAll('install');
beforeAll(async () => {
  const directory = await mkdtemp(join(root, 'original-'));
  recorder = new CrashRecorder(directory, root);
  const first = await open(directory, 0);
  const put = Object.fromEntries(Array.from({ length: 50 }, (_, at) => [`old${at}`, `${at}`]));
  await first.write(local.next({ put }));
  await first.close();
  remote.next({});
  remote.next({
    put: Object.fromEntries(Array.from({ length: 90 }, (_, n) => [`k${n}`, `v${n}`])),
  });
  remote.next({ put: { more: 'records' }, remove: ['k7'] });
  const header = headerOf(defined(remote.last, 'it has a state'));
  newPoint = header.index;
  oldPoint = defined(local.last, 'it has a state').appliedIndex;

  const store = await open(directory, oldPoint, { files: recorder });
  recorder.copies.length = 0;
  recorder.phase = 'staging';
  const stage = await store.stage(header);
  for (let at = 0; at < remote.records.size; at += 30) {
    await stage.add(remote.stored().slice(at, at + 30));
    await recorder.keep(`after part ${at}`);
  }
  recorder.phase = 'sealing';
  await stage.seal();
  recorder.phase = 'sealed';
  await recorder.keep('sealed');
  sealedDirectory = defined(recorder.copies.at(-1), 'it was kept').directory;
  recorder.phase = 'installing';
  await stage.install();
  recorder.phase = 'installed';
  await recorder.keep('installed');
  await store.close();
});

describe('a crash at any step', () => {
  test('is recorded for many steps, each also as a power failure', () => {
    const phases = new Map<string, number>();
    for (const { phase } of recorder.copies) phases.set(phase, (phases.get(phase) ?? 0) + 1);
    expect([...phases.keys()]).toEqual(['staging', 'sealing', 'sealed', 'installing', 'installed']);
    expect(recorder.copies.length).toBeGreaterThan(30);
  });

  test('leaves the old state until the log is compacted to the snapshot', async () => {
    for (const { directory, phase, label } of recorder.copies) {
      if (phase === 'installing' || phase === 'installed') continue;
      expect(await openedAs(await copied(directory), oldPoint), label).toBe('old');
    }
  });

  test('leaves the new state once the log is compacted to the snapshot', async () => {
    for (const { directory, phase, label } of recorder.copies) {
      const name = await openedAs(await copied(directory), newPoint);
      // During sealing either is possible; the log is compacted only afterwards.
      if (phase === 'sealing') expect(['old', 'new'], label).toContain(name);
      else expect(name, `${phase}: ${label}`).toBe(phase === 'staging' ? 'old' : 'new');
    }
  });

  test('leaves a usable store', async () => {
    for (const { directory, phase } of recorder.copies.filter((_, at) => at % 5 === 0)) {
      const copy = await copied(directory);
      const store = await open(copy, phase === 'installing' ? newPoint : oldPoint);
      const model = new StateModel();
      await store.write({ ...model.next({ put: { after: 'crash' } }), appliedIndex: logIndex(99) });
      const view = await store.snapshot();
      const { records } = await view.read('', 1_000_000);
      expect(contentOf(records)).toMatchObject({ after: 'crash' });
      await view.close();
      await store.close();
    }
  });
});

describe('crash leftovers', () => {
  let directory: string;
  const inside = (name: string): string => join(directory, name);
  beforeEach(async () => {
    directory = await copied(sealedDirectory);
  });

  test('the compaction point decides whether the sealed snapshot is used', async () => {
    expect(await openedAs(await copied(directory), oldPoint)).toBe('old');
    expect(await openedAs(await copied(directory), newPoint - 1)).toBe('old');
    expect(await openedAs(await copied(directory), newPoint)).toBe('new');
  });

  test('a marker with any byte changed is ignored', async () => {
    const marker = await readFile(inside('state.sealed'));
    for (const at of [0, 1, 3, 8, Math.floor(marker.length / 2), marker.length - 3]) {
      const copy = await copied(directory);
      const damaged = Buffer.from(marker);
      damaged[at] = (damaged[at] ?? 0) ^ 1;
      await writeFile(join(copy, 'state.sealed'), damaged);
      expect(await openedAs(copy, newPoint)).toBe('old');
    }
    await writeFile(inside('state.sealed'), marker.subarray(0, marker.length - 4));
    expect(await openedAs(directory, newPoint)).toBe('old');
  });

  test('a snapshot received by another node is not used', async () => {
    const store = await open(directory, newPoint, { owner: 'other' });
    expect(store.discarded).toMatch('another node');
    expect(contentOf(store.atOpen.records)).toEqual({});
    await store.close();
    // It may be the only copy that the other node has.
    expect(await readdir(directory)).toEqual(['state', 'state.foreign']);
  });

  test('a snapshot received by another node does not replace the own state', async () => {
    await rm(inside('state'), { recursive: true });
    await mkdir(join(directory, 'elsewhere'));
    const before = await open(join(directory, 'elsewhere'), 0, { owner: 'other' });
    await before.write(defined(local.last, 'it has a state'));
    await before.close();
    await cp(join(directory, 'elsewhere', 'state'), inside('state'), { recursive: true });
    const store = await open(directory, newPoint, { owner: 'other' });
    expect(store.discarded).toBeUndefined();
    expect(contentName(store)).toBe('old');
    await store.close();
  });

  test('a marker without a snapshot, or a snapshot without a marker, is ignored', async () => {
    const other = await copied(directory);
    await rm(inside('state.incoming'), { recursive: true });
    expect(await openedAs(directory, newPoint)).toBe('old');
    await rm(join(other, 'state.sealed'));
    expect(await openedAs(other, newPoint)).toBe('old');
  });

  test('a crash between the renames rolls forward with the marker and back without it', async () => {
    await cp(inside('state'), inside('state.old'), { recursive: true });
    await rm(inside('state'), { recursive: true });
    const other = await copied(directory);
    expect(await openedAs(directory, newPoint)).toBe('new');
    expect(await openedAs(await copied(other), oldPoint)).toBe('old');
    await rm(join(other, 'state.sealed'));
    expect(await openedAs(other, newPoint)).toBe('old');
  });

  test('an old state next to the active one is removed', async () => {
    await cp(inside('state'), inside('state.old'), { recursive: true });
    expect(await openedAs(directory, oldPoint)).toBe('old');
  });

  test('the store is empty if all states and the snapshot are missing, regardless of the marker', async () => {
    await rm(inside('state'), { recursive: true });
    await rm(inside('state.incoming'), { recursive: true });
    const store = await open(directory, newPoint);
    expect(store.discarded).toBeUndefined();
    expect(store.atOpen).toMatchObject({ appliedIndex: 0, appliedTerm: 0 });
    expect(contentOf(store.atOpen.records)).toEqual({});
    await store.close();
    expect(await readdir(directory)).toEqual(['state']);
  });

  test('a corrupt active state does not prevent installing a sealed snapshot', async () => {
    const level = new ClassicLevel(inside('state'));
    await level.put('r/old1', 'changed');
    await level.close();
    expect(await openedAs(directory, newPoint)).toBe('new');
  });

  test.each(['an older copy', 'a newer one', 'an empty directory'])(
    'G13: %s substituted for the sealed snapshot is rejected',
    async (kind) => {
      const batches = kind === 'an older copy' ? 2 : kind === 'a newer one' ? 5 : 0;
      await rm(inside('state.incoming'), { recursive: true });
      const other = new StateModel();
      const before = await open(inside('elsewhere'), 0);
      for (let at = 0; at < batches; at++) {
        await before.write(other.next({ put: { [`o${at}`]: 'whole' } }));
      }
      await before.close();
      if (batches === 0) await rm(inside('elsewhere'), { recursive: true });
      await mkdir(join(directory, 'elsewhere', 'state'), { recursive: true });
      await cp(join(directory, 'elsewhere', 'state'), inside('state.incoming'), {
        recursive: true,
      });
      await rm(inside('elsewhere'), { recursive: true });
      const store = await open(directory, newPoint);
      expect(store.discarded).toMatch(/at entry \d+, term .* the sealed marker expects entry 9, /);
      expect(contentName(store)).toBe('old');
      await store.close();
      const quarantined = batches === 0 ? [] : ['state.foreign'];
      expect(await readdir(directory)).toEqual(['state', ...quarantined]);
    },
  );

  test('a corrupt sealed snapshot is quarantined with the reason until another arrives', async () => {
    const level = new ClassicLevel(inside('state.incoming'));
    await level.put('r/k1', 'changed');
    await level.close();
    const store = await open(directory, newPoint);
    expect(store.discarded).toMatch(/90 records have the hash/);
    expect(store.quarantineReason).toMatch(/kept in state.doubted \(its 90 records have the hash/);
    expect(contentName(store)).toBe('old');
    expect(await readdir(directory)).toEqual(['state', 'state.doubted']);
    const stage = await store.stage(headerOf(defined(remote.last, 'it has a state')));
    await stage.add(remote.stored());
    await stage.seal();
    await stage.install();
    expect(store.quarantineReason).toBeUndefined();
    await store.close();
    expect(await openedAs(directory, newPoint)).toBe('new');
  });
});

test('the swap waits for a settle in flight, and a new settle waits for the swap', async () => {
  const directory = await mkdtemp(join(root, 'settle-'));
  const state = join(directory, 'state');
  const gate = new EventEmitter();
  const held = once(gate, 'open');
  const steps: string[] = [];
  let holding = false;
  const files: StateFiles = {
    ...stateFiles,
    async syncDirectory(path) {
      if (holding && path === state) {
        steps.push('settling');
        await held;
      }
      await stateFiles.syncDirectory(path);
      if (holding && path === state) steps.push('settled');
    },
    async rename(from, to) {
      steps.push(`rename ${from.slice(directory.length + 1)}`);
      await stateFiles.rename(from, to);
    },
  };
  const store = await open(directory, 0, { files });
  await store.write(defined(local.last, 'it has a state'));
  const stage = await store.stage(headerOf(defined(remote.last, 'it has a state')));
  await stage.add(remote.stored());
  await stage.seal();
  steps.length = 0;
  holding = true;
  const first = store.sync();
  const installing = stage.install();
  const second = store.sync();
  await store.bytes();
  expect(steps).toEqual(['settling']);
  gate.emit('open');
  expect(await first).toBe(oldPoint);
  await installing;
  expect(await second).toBe(newPoint);
  expect(steps.slice(0, 4)).toEqual([
    'settling',
    'settled',
    'rename state',
    'rename state.incoming',
  ]);
  await store.close();
});
