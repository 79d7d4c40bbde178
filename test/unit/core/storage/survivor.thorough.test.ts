// Recovery from a survivor keeps its whole log and state and requires confirmation. A crash at any
// step leaves the former data, the new cluster, or a directory on which no server starts.
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { decodeClusterRecord } from '../../../../src/core/ports/cluster-record.ts';
import { stateHasher } from '../../../../src/core/registry/index.ts';
import { checkData, isIntact } from '../../../../src/core/storage/offline/data-check.ts';
import { openDataDir } from '../../../../src/core/storage/data-dir/data-dir.ts';
import { buildEpoch, installEpoch } from '../../../../src/core/storage/offline/epoch.ts';
import { type StateFiles, stateFiles } from '../../../../src/core/storage/state/state-files.ts';
import { openStateStore } from '../../../../src/core/storage/state/state-store.ts';
import { recoverSurvivor, type Survivor } from '../../../../src/core/storage/offline/recover.ts';
import { inspectLog } from '../../../../src/core/storage/wal/inspect.ts';
import { contentOf } from '../../../support/backups.ts';
import {
  copyDataDir,
  type DataPlan,
  makeDataDir,
  options,
  sorted,
} from '../../../support/data-dirs.ts';
import { tempDirForAll } from '../../../support/hooks.ts';

let directory: string;
const shape: DataPlan = { instances: 40, flushedAt: 30, uncommitted: 3 };
const root = tempDirForAll('survivor');
const pristine = join(root, 'pristine');
beforeAll(() => makeDataDir(pristine, shape));
beforeEach(() => {
  directory = copyDataDir(pristine, root);
});
afterEach(() => rmSync(directory, { recursive: true }));

const now = 1_800_000_500_000;
const plan = {
  peerAddress: undefined,
  clientAddress: undefined,
  aboveRevision: 0,
  unixNowMs: now,
  confirm: () => Promise.resolve(true),
};
const content = contentOf(40);

async function recordsOf(path: string): Promise<readonly string[]> {
  const dataDir = await openDataDir(path, options);
  const owner = dataDir.identity.incarnation;
  const store = await openStateStore(dataDir.statePath, { stateHasher, owner });
  const records = sorted(store.atOpen.records);
  await store.close();
  await dataDir.release();
  return records;
}

const identityOf = (path: string): string => readFileSync(join(path, 'identity.json'), 'utf8');

/** The summary shown before recovering a data directory built from this plan. */
const summaryOf = async (dataPlan: DataPlan) => {
  const path = join(root, 'tail');
  await makeDataDir(path, dataPlan);
  const recovered = await recoverSurvivor(path, plan);
  rmSync(path, { recursive: true });
  return recovered.kind === 'recovered' ? recovered.survivor : undefined;
};

describe('a recovered survivor', () => {
  test('keeps everything in its log and state, including uncommitted entries', async () => {
    const recovered = await recoverSurvivor(directory, plan);
    expect(recovered.kind).toBe('recovered');
    expect(await recordsOf(directory)).toEqual(sorted(content.records));
    const check = await checkData(directory);
    expect(isIntact(check)).toBe(true);
    expect(check.rebuilt?.registry.revision).toBe(now * 1024);
  });

  test.for([
    ['no state was ever written', { instances: 40, flushedAt: 0 }],
    ['the state has everything', { instances: 40, flushedAt: 40 }],
    ['the log is compacted', { instances: 40, flushedAt: 30, trimmed: true }],
  ] as const)('also keeps everything if %s', async ([, other]) => {
    const path = join(root, 'other');
    await makeDataDir(path, other);
    await recoverSurvivor(path, plan);
    expect(await recordsOf(path)).toEqual(sorted(content.records));
    rmSync(path, { recursive: true });
  });

  test('reflects, once each, the updates and removals logged after the state was written', async () => {
    const path = join(root, 'changed');
    await makeDataDir(path, { instances: 20, changes: 9, flushedAt: 22 });
    await recoverSurvivor(path, plan);
    expect(await recordsOf(path)).toEqual(sorted(contentOf(20, 9).records));
    rmSync(path, { recursive: true });
  });

  test('lists remaining instances registered by entries not known to be committed', async () => {
    const last = ['default/i38', 'default/i39', 'default/i40'];
    expect(await summaryOf(shape)).toMatchObject({ uncommitted: last, uncommittedCount: 3 });
    // Entries applied to the state are committed, even beyond the commit index in the log.
    const further = { ...shape, flushedAt: 39 };
    expect(await summaryOf(further)).toMatchObject({
      uncommitted: ['default/i40'],
      uncommittedCount: 1,
    });
    const none = { ...shape, uncommitted: 0 };
    expect(await summaryOf(none)).toMatchObject({ uncommitted: [], uncommittedCount: 0 });
    const many = await summaryOf({ instances: 80, flushedAt: 0, uncommitted: 60 });
    expect(many?.uncommitted).toHaveLength(50);
    expect(many?.uncommittedCount).toBe(60);
  });

  test('is the only voter of a new cluster, at its former address', async () => {
    const before = JSON.parse(identityOf(directory)) as Record<string, string>;
    await recoverSurvivor(directory, plan);
    const after = JSON.parse(identityOf(directory)) as Record<string, string>;
    expect(after['clusterUuid']).not.toBe(before['clusterUuid']);
    expect(after['incarnation']).not.toBe(before['incarnation']);
    const { atOpen } = await inspectLog(join(directory, 'wal'), after['incarnation'] ?? '');
    const { members, clusterUuid } = decodeClusterRecord(atOpen.compacted.configuration.payload);
    expect(clusterUuid).toBe(after['clusterUuid']);
    expect(members).toMatchObject([{ nodeId: 'n1', peerAddress: '10.0.0.1:7401', learner: false }]);
  });

  test('keeps its former data in a subdirectory', async () => {
    const before = identityOf(directory);
    const recovered = await recoverSurvivor(directory, plan);
    const former = recovered.kind === 'recovered' ? recovered.archiveDir : '';
    expect(identityOf(join(directory, former))).toBe(before);
    expect(readdirSync(join(directory, former)).toSorted()).toEqual([
      'identity.json',
      'state',
      'wal',
    ]);
    expect(isIntact(await checkData(join(directory, former)))).toBe(true);
  });

  test('is summarized first, and unchanged without confirmation', async () => {
    let summary: Survivor | undefined;
    const before = identityOf(directory);
    const confirm = (survivor: Survivor): Promise<boolean> => {
      summary = survivor;
      return Promise.resolve(false);
    };
    expect(await recoverSurvivor(directory, { ...plan, confirm })).toEqual({ kind: 'cancelled' });
    expect(summary).toMatchObject({
      lastIndex: 41,
      commitIndex: 38,
      revision: 40,
      instances: 40,
      lastWriteMs: 1_800_000_000_040,
    });
    expect(summary?.members.map(({ nodeId }) => nodeId)).toEqual(['n1', 'n2', 'n3']);
    expect(identityOf(directory)).toBe(before);
    expect(readdirSync(directory).toSorted()).toEqual(['identity.json', 'state', 'wal']);
  });

  test('is rejected if the log starts after the state or has lost its tail', async () => {
    const path = join(root, 'late');
    await makeDataDir(path, { instances: 40, flushedAt: 30, trimmed: true });
    rmSync(join(path, 'state'), { recursive: true });
    await expect(recoverSurvivor(path, plan)).rejects.toMatchObject({ exitCode: 11 });
    rmSync(path, { recursive: true });
    const older = join(root, 'older');
    await makeDataDir(older, { instances: 20, flushedAt: 0 });
    rmSync(join(directory, 'wal'), { recursive: true });
    copyDataDir(join(older, 'wal'), directory, 'wal');
    await expect(recoverSurvivor(directory, plan)).rejects.toMatchObject({ exitCode: 11 });
    rmSync(older, { recursive: true });
  });

  test('is rejected unchanged if its log is corrupt, with the alternatives', async () => {
    const path = join(directory, 'wal', '0000000001.wal');
    const bytes = readFileSync(path);
    bytes.writeUInt8(bytes.readUInt8(600) ^ 4, 600);
    writeFileSync(path, bytes);
    await expect(recoverSurvivor(directory, plan)).rejects.toMatchObject({
      exitCode: 11,
      message: expect.stringMatching(/byte 512: .* Use another survivor or a backup\.$/),
    });
    expect(readFileSync(path)).toEqual(bytes);
  });

  test('is rebuilt from a complete log if its state is corrupt', async () => {
    const table =
      readdirSync(join(directory, 'state')).find((name) => name.startsWith('MANIFEST')) ?? '';
    rmSync(join(directory, 'state', table));
    await recoverSurvivor(directory, plan);
    expect(await recordsOf(directory)).toEqual(sorted(content.records));
  });
});

/** File operations that crash just before performing step `left`. */
function crashingAt(left: number): StateFiles {
  let steps = left;
  const step = (): Promise<void> =>
    steps-- > 0 ? Promise.resolve() : Promise.reject(new Error('crash'));
  return {
    ...stateFiles,
    rename: (from, to) => step().then(() => stateFiles.rename(from, to)),
    remove: (path) => step().then(() => stateFiles.remove(path)),
    makeDirectory: (path) => step().then(() => stateFiles.makeDirectory(path)),
  };
}

const neverConfirm = (): Promise<boolean> => Promise.reject(new Error('unexpected prompt'));

async function buildIn(path: string): Promise<void> {
  await buildEpoch(path, {
    ...options,
    peerAddress: 'a:1',
    clientAddress: 'a:2',
    source: {
      meta: content.meta,
      async *records() {
        yield content.records;
      },
    },
    aboveRevision: 0,
    unixNowMs: now,
  });
}

describe('a crash while installing the new epoch', () => {
  test('at any step leaves the old node, the new one or an unstartable directory, and is resumable', async () => {
    const former = identityOf(directory);
    await buildIn(directory);
    const built = identityOf(join(directory, 'epoch.new'));
    let finished = false;
    let failedStarts = 0;
    for (let step = 0; !finished; step++) {
      const copy = copyDataDir(directory, root);
      finished = await installEpoch(copy, crashingAt(step)).then(
        () => true,
        () => false,
      );
      const has = existsSync(join(copy, 'identity.json')) ? identityOf(copy) : 'none';
      if (has === 'none') {
        failedStarts++;
        await expect(openDataDir(copy, options)).rejects.toMatchObject({ exitCode: 11 });
        await installEpoch(copy);
      } else if (has === former) {
        expect(readdirSync(copy)).toEqual(expect.arrayContaining(['wal', 'state']));
        await installEpoch(copy);
      }
      expect(identityOf(copy)).toBe(built);
      const [kept = ''] = readdirSync(copy).filter((name) => name.startsWith('former-'));
      expect(identityOf(join(copy, kept))).toBe(former);
      expect(readdirSync(join(copy, kept)).toSorted()).toEqual(['identity.json', 'state', 'wal']);
      const owner = (JSON.parse(built) as { readonly incarnation: string }).incarnation;
      expect((await inspectLog(join(copy, 'wal'), owner)).atOpen.lastIndex).toBe(1);
      rmSync(copy, { recursive: true });
    }
    expect(failedStarts).toBeGreaterThan(4);
  });

  test('moves out the quarantined log too, which the new node would otherwise delete', async () => {
    await makeDataDir(join(directory, 'damaged-log'), shape);
    await recoverSurvivor(directory, plan);
    const names = readdirSync(directory);
    expect(names).not.toContain('damaged-log');
    const former = join(directory, names.find((name) => name.startsWith('former-')) ?? '');
    expect(readdirSync(join(former, 'damaged-log'))).toContain('wal');
  });

  test('is completed by recover without confirmation once the former data has started to move', async () => {
    await buildIn(directory);
    const built = identityOf(join(directory, 'epoch.new'));
    await expect(installEpoch(directory, crashingAt(4))).rejects.toThrow('crash');
    expect((await recoverSurvivor(directory, { ...plan, confirm: neverConfirm })).kind).toBe(
      'completed',
    );
    expect(identityOf(directory)).toBe(built);
    expect(await recordsOf(directory)).toEqual(sorted(content.records));
  });

  test('before the move leaves no leftovers once the former node starts', async () => {
    await buildIn(directory);
    const before = identityOf(directory);
    await (await openDataDir(directory, options)).release();
    expect(readdirSync(directory).toSorted()).toEqual(['identity.json', 'state', 'wal']);
    expect(identityOf(directory)).toBe(before);
  });

  test('before the move has no effect', async () => {
    await buildIn(directory);
    const built = identityOf(join(directory, 'epoch.new'));
    const before = await checkData(directory);
    expect(isIntact(before)).toBe(true);
    expect((await recoverSurvivor(directory, plan)).kind).toBe('recovered');
    expect(identityOf(directory)).not.toBe(built);
  });
});

test('running out of disk space leaves the former node and its free space intact', async () => {
  let passes = 0;
  const source = {
    meta: content.meta,
    async *records() {
      passes += 1;
      yield content.records;
      if (passes > 1) throw new Error('ENOSPC');
    },
  };
  const epoch = { ...options, ...plan, peerAddress: 'a:1', clientAddress: 'a:2', source };
  await expect(buildEpoch(directory, epoch)).rejects.toThrow('ENOSPC');
  expect(passes).toBe(2);
  expect(readdirSync(directory).toSorted()).toEqual(['identity.json', 'state', 'wal']);
});
