// G13: a state that fails verification and cannot be rebuilt from the compacted log is quarantined,
// verified again at each start, and reused if it is intact.
import { cp, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { ClassicLevel } from 'classic-level';
import { beforeEach, describe, expect, test } from 'vitest';
import { logIndex } from '../../../../src/shared/lib/ids.ts';
import type { StateStore } from '../../../../src/core/ports/ports.ts';
import { openStateStore } from '../../../../src/core/storage/state/state-store.ts';
import { tempDirForEach } from '../../../support/hooks.ts';
import { contentOf, StateModel, testHasher } from '../../../support/state-batches.ts';

let compacted: number;
const model = new StateModel();
const content = { a: 'one', b: 'two' };

const noCrash = (): Promise<undefined> => Promise.resolve(undefined);
const crashed = (): Promise<string> => Promise.resolve('LevelDB crashed with SIGABRT: ');

type Options = Partial<Parameters<typeof openStateStore>[1]>;
const open = (options: Options = {}): Promise<StateStore> =>
  openStateStore(join(directory, 'state'), {
    stateHasher: testHasher,
    owner: 'a',
    compactedIndex: logIndex(compacted),
    detectCrash: noCrash,
    ...options,
  });

/** Opens the store and returns its contents and the files next to it. */
async function opened(options?: Options) {
  const store = await open(options);
  const { quarantineReason, discarded } = store;
  const records = contentOf(store.atOpen.records);
  await store.close();
  return { records, kept: quarantineReason, discarded, names: await readdir(directory) };
}

async function damage(path = join(directory, 'state')): Promise<void> {
  const level = new ClassicLevel(path);
  await level.put('r/a', 'ane');
  await level.close();
}

const root = tempDirForEach('aside');
const directory = join(root, 'n1');
beforeEach(async () => {
  compacted = 0;
  const store = await open();
  const batch = model.next({ put: content });
  await store.write(batch);
  await store.close();
  compacted = batch.appliedIndex;
});

describe('a state that fails verification', () => {
  test('is quarantined, and reused by the next start if it is intact', async () => {
    const first = await opened({ detectCrash: crashed });
    expect(first).toMatchObject({ records: {}, names: ['state', 'state.doubted'] });
    expect(first.kept).toMatch(
      /kept in state.doubted \(LevelDB crashed .*docs\/operations\/recovery.md/,
    );
    expect(await opened()).toEqual({
      records: content,
      kept: undefined,
      discarded: undefined,
      names: ['state'],
    });
  });

  test('is kept as a single copy across any number of starts', async () => {
    await damage();
    for (let start = 0; start < 5; start++) {
      const { records, kept, names } = await opened(
        start % 2 === 0 ? {} : { detectCrash: crashed },
      );
      expect(records).toEqual({});
      expect(kept).toContain('kept in state.doubted');
      expect(names).toEqual(['state', 'state.doubted']);
    }
  });

  test('is removed if the log can rebuild it', async () => {
    compacted = 0;
    await damage();
    expect(await opened()).toMatchObject({ records: {}, kept: undefined, names: ['state'] });
  });

  test('is removed once the node has a usable state again', async () => {
    const intact = join(root, 'whole');
    await cp(join(directory, 'state'), intact, { recursive: true });
    await damage();
    await opened();
    await rm(join(directory, 'state'), { recursive: true });
    await cp(intact, join(directory, 'state'), { recursive: true });
    expect(await opened()).toMatchObject({ records: content, kept: undefined, names: ['state'] });
  });

  test('is kept along with others placed there by hand, and startup fails beyond three', async () => {
    const damaged = join(root, 'damaged');
    await damage();
    await cp(join(directory, 'state'), damaged, { recursive: true });
    for (let number = 1; number <= 3; number++) {
      await opened();
      await rm(join(directory, 'state'), { recursive: true });
      await cp(damaged, join(directory, 'state'), { recursive: true });
    }
    await expect(open()).rejects.toMatchObject({
      exitCode: 11,
      message: expect.stringContaining('Nothing was removed'),
    });
    expect(await readdir(directory)).toEqual([
      'state',
      'state.doubted',
      'state.doubted-2',
      'state.doubted-3',
    ]);
  });

  test('is kept if it belongs to another node, even if the log is complete', async () => {
    for (const compactedIndex of [logIndex(compacted), logIndex(0)]) {
      const { records, names } = await opened({ owner: 'b', compactedIndex });
      expect(records).toEqual({});
      expect(names).toEqual(['state', 'state.foreign']);
    }
  });
});

test('is restored by the next start after a crash during its restoration', async () => {
  await opened({ detectCrash: crashed });
  await cp(join(directory, 'state'), join(directory, 'state.old'), { recursive: true });
  await rm(join(directory, 'state'), { recursive: true });
  expect(await opened()).toMatchObject({ records: content, names: ['state'] });
});
