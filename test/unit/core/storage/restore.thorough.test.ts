// Restore creates the only voter of a new cluster, with exactly the contents of the backup.
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeEach, describe, expect, test } from 'vitest';
import { decodeClusterRecord } from '../../../../src/core/ports/cluster-record.ts';
import { stateHasher } from '../../../../src/core/registry/index.ts';
import { writeBackup } from '../../../../src/core/storage/offline/backup-file.ts';
import { checkData, isIntact } from '../../../../src/core/storage/offline/data-check.ts';
import { openDataDir } from '../../../../src/core/storage/data-dir/data-dir.ts';
import { buildEpoch } from '../../../../src/core/storage/offline/epoch.ts';
import { restoreBackup } from '../../../../src/core/storage/offline/restore.ts';
import { openStateStore } from '../../../../src/core/storage/state/state-store.ts';
import { openWal } from '../../../../src/core/storage/wal/open-wal.ts';
import { backupParts, contentOf } from '../../../support/backups.ts';
import { options, sorted } from '../../../support/data-dirs.ts';
import { tempDirForEach } from '../../../support/hooks.ts';

const root = tempDirForEach('restore');
const file = join(root, 'backup');
beforeEach(() => writeBackup(file, backupParts(content), 'x'));

const content = contentOf(30);
const later = 1_800_000_500_000;
const plan = {
  ...options,
  peerAddress: '10.0.0.1:7401',
  clientAddress: '10.0.0.1:7400',
  aboveRevision: 0,
  unixNowMs: later,
};

/** Opens the directory as a server does. */
async function opened(directory: string) {
  const dataDir = await openDataDir(directory, options);
  const owner = dataDir.identity.incarnation;
  const wal = await openWal(dataDir.walPath, { owner, formed: true });
  const { compacted } = wal.atOpen;
  const store = await openStateStore(dataDir.statePath, {
    stateHasher,
    owner,
    compactedIndex: compacted.index,
  });
  const { atOpen, discarded } = store;
  const found = {
    identity: dataDir.identity,
    log: wal.atOpen,
    state: atOpen,
    discarded,
    records: sorted(atOpen.records),
  };
  await store.close();
  await wal.close();
  await dataDir.release();
  return found;
}

/** Runs `change` right after the file is verified, which is when the clock is read. */
const afterVerify = (change: () => void) => ({
  ...plan,
  get unixNowMs() {
    change();
    return later;
  },
});

describe('restore', () => {
  test('creates the only voter of a new cluster, with every record of the backup', async () => {
    const directory = join(root, 'n1');
    const restored = await restoreBackup(file, directory, plan);
    expect(isIntact(await checkData(directory))).toBe(true);
    const { identity, log, state, discarded, records } = await opened(directory);
    expect(discarded).toBeUndefined();
    expect(records).toEqual(sorted(content.records));
    expect(identity).toMatchObject({ ...options, clusterUuid: restored.clusterUuid });
    expect(log).toMatchObject({ lastIndex: 1, hardState: { commitIndex: 1, votedFor: undefined } });
    const record = decodeClusterRecord(log.compacted.configuration.payload);
    expect(record.members).toEqual([
      {
        nodeId: 'n1',
        incarnation: identity.incarnation,
        peerAddress: plan.peerAddress,
        clientAddress: plan.clientAddress,
        learner: false,
      },
    ]);
    expect(record.clusterUuid).toBe(identity.clusterUuid);
    expect(state.meta).toMatchObject({
      revision: later * 1024,
      registryTimeMs: content.meta.registryTimeMs,
    });
    expect(state.appliedIndex).toBe(1);
    expect(readdirSync(directory).toSorted()).toEqual(['identity.json', 'state', 'wal']);
  });

  test('creates a new cluster and incarnation each time, even concurrently from one file (G14)', async () => {
    const restored = await Promise.all(
      ['a', 'b', 'c'].map((name) => restoreBackup(file, join(root, name), plan)),
    );
    expect(new Set(restored.map(({ clusterUuid }) => clusterUuid)).size).toBe(3);
    expect(new Set(restored.map(({ incarnation }) => incarnation)).size).toBe(3);
    const { clusterUuid } = restored[0]?.backup.header ?? {};
    expect(restored.map((one) => one.clusterUuid)).not.toContain(clusterUuid);
  });

  test('writes nothing if the backup is corrupt', async () => {
    const bytes = readFileSync(file);
    bytes[bytes.length - 40] = (bytes[bytes.length - 40] ?? 0) ^ 1;
    writeFileSync(file, bytes);
    const directory = join(root, 'n1');
    await expect(restoreBackup(file, directory, plan)).rejects.toMatchObject({ exitCode: 11 });
    expect(readdirSync(root)).toEqual(['backup']);
  });

  test('uses the verified file even if another backup replaces its path', async () => {
    const next = join(root, 'next');
    await writeBackup(next, backupParts(contentOf(40)), 'x');
    const replaced = afterVerify(() => {
      if (existsSync(next)) renameSync(next, file);
    });
    const directory = join(root, 'n1');
    const restored = await restoreBackup(file, directory, replaced);
    expect(restored.backup.header.meta).toEqual(content.meta);
    expect((await opened(directory)).records).toEqual(sorted(content.records));
  });

  test('installs nothing if the file is modified during the restore', async () => {
    const next = join(root, 'next');
    await writeBackup(next, backupParts(contentOf(40)), 'x');
    const rewritten = afterVerify(() => writeFileSync(file, readFileSync(next)));
    const directory = join(root, 'n1');
    await expect(restoreBackup(file, directory, rewritten)).rejects.toMatchObject({
      exitCode: 11,
      message: expect.stringContaining('verified'),
    });
    expect(readdirSync(directory)).toEqual([]);
  });

  test('verifies its output and does not install unreadable records', async () => {
    const [first, ...others] = content.records;
    const invalid = { key: first?.key ?? '', value: Buffer.from('no record') };
    const hasher = stateHasher();
    const records = [invalid, ...others];
    for (const record of records) hasher.add(record);
    const meta = { ...content.meta, hash: hasher.hash(content.meta) };
    await writeFile(file, backupParts({ records, meta }));
    const directory = join(root, 'n1');
    mkdirSync(directory);
    const source = {
      meta,
      async *records() {
        yield records;
      },
    };
    await expect(buildEpoch(directory, { ...plan, source })).rejects.toThrow('failed verification');
    await expect(restoreBackup(file, directory, plan)).rejects.toMatchObject({ exitCode: 11 });
    expect(readdirSync(directory)).toEqual([]);
  });

  test('rejects a non-empty directory and leaves it unchanged', async () => {
    const directory = join(root, 'n1');
    await restoreBackup(file, directory, plan);
    const before = (await opened(directory)).identity;
    await expect(restoreBackup(file, directory, plan)).rejects.toMatchObject({ exitCode: 14 });
    expect((await opened(directory)).identity).toEqual(before);
    const other = join(root, 'other');
    mkdirSync(join(other, 'wal'), { recursive: true });
    await expect(restoreBackup(file, other, plan)).rejects.toThrow('is not empty: it holds wal');
  });

  test('accepts a file system root that contains lost+found', async () => {
    const directory = join(root, 'disk');
    mkdirSync(join(directory, 'lost+found'), { recursive: true });
    await restoreBackup(file, directory, plan);
    expect(readdirSync(directory).toSorted()).toEqual([
      'identity.json',
      'lost+found',
      'state',
      'wal',
    ]);
  });

  test('starts over after an interruption, whose leftovers no server starts on', async () => {
    const directory = join(root, 'n1');
    await restoreBackup(file, directory, plan);
    // Simulate a crash before the last rename.
    mkdirSync(join(directory, 'epoch.new'));
    rmSync(join(directory, 'identity.json'));
    await expect(openDataDir(directory, options)).rejects.toMatchObject({
      exitCode: 11,
      message: expect.stringContaining('run the same command again'),
    });
    expect(isIntact(await checkData(directory))).toBe(false);
    await restoreBackup(file, directory, plan);
    expect((await opened(directory)).records).toEqual(sorted(content.records));
  });

  test('rejects a clock earlier than the backup, which could reuse revisions', async () => {
    const early = { ...plan, unixNowMs: 1_700_000_000_000 };
    await expect(restoreBackup(file, join(root, 'n1'), early)).rejects.toThrow(/correct the clock/);
  });

  test('starts above a given known revision', async () => {
    const above = { ...plan, aboveRevision: 2 ** 52 };
    const { revision } = await restoreBackup(file, join(root, 'n1'), above);
    expect(revision).toBe(2 ** 52 + 2 ** 40);
  });
});
