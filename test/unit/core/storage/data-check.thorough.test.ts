// check-data on intact, corrupt and in-use data directories. It must never modify them.
import { createHash } from 'node:crypto';
import { copyFileSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { rename, truncate, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { nodeId } from '../../../../src/shared/lib/ids.ts';
import { checkData, isIntact } from '../../../../src/core/storage/offline/data-check.ts';
import { DataDirError } from '../../../../src/core/storage/errors.ts';
import { openDataDir } from '../../../../src/core/storage/data-dir/data-dir.ts';
import { readIdentity, writeIdentity } from '../../../../src/core/storage/data-dir/identity.ts';
import { copyDataDir, makeDataDir, options, writeMore } from '../../../support/data-dirs.ts';
import { tempDirForAll } from '../../../support/hooks.ts';

let directory: string;
const root = tempDirForAll('check');
const pristine = join(root, 'pristine');
beforeAll(() => makeDataDir(pristine, { instances: 40, flushedAt: 30 }));
beforeEach(() => {
  directory = copyDataDir(pristine, root);
});
afterEach(() => rmSync(directory, { recursive: true }));

/** The contents and modification time of every file under `path`. */
function fingerprint(path: string): string {
  const hash = createHash('sha256');
  for (const entry of readdirSync(path, { recursive: true, withFileTypes: true }).toSorted(
    (a, b) => (join(a.parentPath, a.name) < join(b.parentPath, b.name) ? -1 : 1),
  )) {
    const name = join(entry.parentPath, entry.name);
    hash.update(name);
    if (entry.isFile()) hash.update(String(statSync(name).mtimeMs)).update(readFileSync(name));
  }
  return hash.digest('hex');
}

const damagedParts = (check: Awaited<ReturnType<typeof checkData>>): readonly string[] =>
  check.findings.filter(({ verdict }) => verdict === 'damaged').map(({ part }) => part);

describe('check-data', () => {
  test('reports an intact directory as sound, with its position, and changes nothing', async () => {
    const before = fingerprint(directory);
    const check = await checkData(directory);
    expect(check.findings.map(({ verdict }) => verdict)).toEqual(check.findings.map(() => 'sound'));
    expect(isIntact(check)).toBe(true);
    expect(check.rebuilt?.registry.instanceCount).toBe(40);
    expect(check.rebuilt?.applied).toBe(10);
    expect(fingerprint(directory)).toBe(before);
  });

  test('does not modify a corrupt directory', async () => {
    flip(join(directory, 'wal', '0000000001.wal'), 600);
    flip(join(directory, 'state', tableOf(directory)), 10);
    const before = fingerprint(directory);
    expect(isIntact(await checkData(directory))).toBe(false);
    expect(fingerprint(directory)).toBe(before);
  });

  test('reports a flipped bit in the log with file and offset', async () => {
    flip(join(directory, 'wal', '0000000001.wal'), 600);
    const check = await checkData(directory);
    expect(damagedParts(check)).toContain('log');
    const [finding] = check.findings.filter(
      ({ part, verdict }) => part === 'log' && verdict === 'damaged',
    );
    expect(finding?.text).toMatch(/0000000001\.wal, byte 512/);
    expect(finding?.advice).toMatch(/Do not delete anything. Start the node/);
  });

  test('ignores the log file of `rollcall dev` and lists unknown files', async () => {
    writeFileSync(join(directory, 'node.log'), '');
    writeFileSync(join(directory, 'node.log.1'), '');
    writeFileSync(join(directory, 'strange'), '');
    const { findings } = await checkData(directory);
    const [note, ...others] = findings.filter(({ verdict }) => verdict === 'note');
    expect(note?.text).toMatch(/did not create: strange\.$/);
    expect(others).toEqual([]);
  });

  test('reports a missing segment, a missing log and a corrupt identity as damaged', async () => {
    await unlink(join(directory, 'wal', '0000000001.wal'));
    expect(damagedParts(await checkData(directory))).toContain('log');
    rmSync(join(directory, 'wal'), { recursive: true });
    expect(damagedParts(await checkData(directory))).toContain('log');
    flip(join(directory, 'identity.json'), 20);
    expect(damagedParts(await checkData(directory))).toContain('identity');
    await unlink(join(directory, 'identity.json'));
    expect(damagedParts(await checkData(directory))).toContain('identity');
  });

  test('reports that the next start rebuilds a corrupt state from a complete log', async () => {
    await truncate(join(directory, 'state', tableOf(directory)), 5);
    const check = await checkData(directory);
    const [finding] = check.findings.filter(({ verdict }) => verdict === 'damaged');
    // LevelDB drops a corrupt log tail, so the state may simply be older.
    if (finding !== undefined) expect(finding.advice).toMatch(/from the log/);
    else expect(check.rebuilt?.applied).toBeGreaterThan(10);
    expect(check.rebuilt?.registry.instanceCount).toBe(40);
  });

  test('reports the state of another node as damaged', async () => {
    const other = join(root, 'other');
    await makeDataDir(other, { instances: 3, flushedAt: 3 });
    rmSync(join(directory, 'state'), { recursive: true });
    copyDataDir(join(other, 'state'), directory, 'state');
    const check = await checkData(directory);
    expect(damagedParts(check)).toEqual(['state']);
    rmSync(other, { recursive: true });
  });

  test('reports lost acknowledged entries if the state is ahead of the log', async () => {
    const older = copyDataDir(directory, root);
    await writeMore(directory, 5);
    rmSync(join(directory, 'wal'), { recursive: true });
    copyDataDir(join(older, 'wal'), directory, 'wal');
    const check = await checkData(directory);
    expect(damagedParts(check)).toEqual(['state']);
    expect(check.findings.find(({ verdict }) => verdict === 'damaged')?.text).toMatch(
      /lost acknowledged/,
    );
    rmSync(older, { recursive: true });
  });

  test('reports a torn last write as a note', async () => {
    const path = join(directory, 'wal', '0000000001.wal');
    const bytes = readFileSync(path);
    let last = bytes.length - 512;
    while (bytes.subarray(last, last + 512).every((byte) => byte === 0)) last -= 512;
    // A two-sector write whose first sector never reached the disk.
    const mark = bytes.subarray(last, last + 4);
    const next = Buffer.alloc(512, 7);
    mark.copy(next);
    next.writeUInt16LE((mark.readUInt16LE(2) + 1) % 0x10000, 2);
    next.copy(bytes, last + 1024);
    writeFileSync(path, bytes);
    const check = await checkData(directory);
    expect(isIntact(check)).toBe(true);
    expect(check.findings.find(({ verdict }) => verdict === 'note')?.text).toMatch(/torn/);
  });

  test('rejects a directory in use with exit code 14, and a missing one as not a directory', async () => {
    const dataDir = await openDataDir(directory, options);
    await expect(checkData(directory)).rejects.toMatchObject({
      exitCode: 14,
      name: DataDirError.name,
    });
    await dataDir.release();
    await expect(checkData(join(root, 'nowhere'))).rejects.toThrow('is not a directory');
  });

  describe('with a quarantined log', () => {
    const members = [{ nodeId: nodeId('n2'), peerAddress: '10.0.0.2:7401' }];
    const found = 'The log is damaged: 1.wal, byte 512: rot';
    const quarantine = async (): Promise<void> => {
      const dataDir = await openDataDir(directory, options);
      await dataDir.quarantineLog({ found, members });
      await dataDir.release();
    };

    test('reports the cause, the purpose of damaged-log and how to inspect it', async () => {
      await quarantine();
      const before = fingerprint(directory);
      const check = await checkData(directory);
      expect(isIntact(check)).toBe(true);
      const [note, ...others] = check.findings.filter(({ verdict }) => verdict === 'note');
      expect(others).toEqual([]);
      expect(note?.text).toContain(
        `is rejoining the cluster. The log was quarantined because: ${found}.`,
      );
      expect(note?.advice).toMatch(/Start the node .* removes damaged-log once it is a voter/);
      const [path = ''] = /(?<=--data-dir )[^`]+/.exec(note?.advice ?? '') ?? [];
      expect((await checkData(path)).rebuilt?.registry.instanceCount).toBe(40);
      expect(fingerprint(directory)).toBe(before);
    });

    test('does not report files of the former incarnation as damaged before they are moved', async () => {
      const former = copyDataDir(directory, root);
      await quarantine();
      const identity = (await readIdentity(directory)) ?? expect.fail('there is one');
      const { replaces } = identity;
      if (replaces === undefined) expect.fail('it replaces the former one');
      // Simulate a crash before the log and state are moved.
      await writeIdentity(directory, { ...identity, replaces: { ...replaces, setAside: false } });
      for (const part of ['wal', 'state']) copyDataDir(join(former, part), directory, part);
      const check = await checkData(directory);
      expect(damagedParts(check)).toEqual([]);
      expect(check.log).toBeUndefined();
      const note = check.findings.find(({ verdict }) => verdict === 'note');
      expect(note?.text).toMatch(/interrupted while quarantining its log/);
      rmSync(former, { recursive: true });
    });

    test('reports how long damaged-log is kept after the node has rejoined', async () => {
      const clusterUuid = (await readIdentity(directory))?.clusterUuid ?? expect.fail('it has one');
      await quarantine();
      const dataDir = await openDataDir(directory, options);
      await dataDir.markFormed(clusterUuid);
      await dataDir.release();
      const note = async () =>
        (await checkData(directory)).findings.find(({ verdict }) => verdict === 'note');
      expect((await note())?.advice).toMatch(/^Start the node .* Do not delete damaged-log;/);
      // Removal renames the identity file first.
      const logDir = join(directory, 'damaged-log');
      await rename(join(logDir, 'identity.json'), join(logDir, 'dropped.json'));
      expect((await note())?.text).toMatch(/left over from an incomplete quarantine/);
      await unlink(join(logDir, 'dropped.json'));
      const moved = await note();
      expect(moved?.text).toMatch(/moved by hand/);
      expect(moved?.advice).toMatch(/^Do not delete it/);
    });

    test('does not promise a successful start after the identity was copied back by hand', async () => {
      await quarantine();
      const logDir = join(directory, 'damaged-log');
      copyDataDir(join(logDir, 'wal'), directory, 'wal');
      copyFileSync(join(logDir, 'identity.json'), join(directory, 'identity.json'));
      const intact = await checkData(directory);
      expect(isIntact(intact)).toBe(true);
      const note = intact.findings.find(({ verdict }) => verdict === 'note');
      expect(note?.text).toMatch(/copied out of it by hand/);
      expect(note?.advice).toMatch(/^Do not delete it: see/);
      flip(join(directory, 'wal', '0000000001.wal'), 600);
      const { findings } = await checkData(directory);
      expect(findings.filter(({ advice }) => /Start the node/.test(advice))).toEqual([]);
      const log = findings.find(({ part, verdict }) => part === 'log' && verdict === 'damaged');
      expect(log?.advice).toMatch(/cannot start with this damaged-log/);
      const dataDir = await openDataDir(directory, options);
      await expect(dataDir.quarantineLog({ found, members })).rejects.toMatchObject({
        exitCode: 11,
      });
      await dataDir.release();
      // A crash before the new identity was written: the corruption is detected again, and nothing
      // was moved by hand.
      for (const part of ['wal', 'state']) rmSync(join(logDir, part), { recursive: true });
      const partial = (await checkData(directory)).findings;
      expect(partial.find(({ verdict }) => verdict === 'note')?.text).toMatch(/left over from/);
    });

    test('treats damaged-log as node data even if the outer identity is missing', async () => {
      await quarantine();
      await unlink(join(directory, 'identity.json'));
      expect(damagedParts(await checkData(directory))).toEqual(['identity']);
    });
  });
});

function flip(path: string, at: number): void {
  const bytes = readFileSync(path);
  bytes[at] = (bytes[at] ?? 0) ^ 1;
  writeFileSync(path, bytes);
}

/** The largest data file. */
function tableOf(path: string): string {
  const state = join(path, 'state');
  const names = readdirSync(state).filter((name) => /\.(log|ldb)$/.test(name));
  const [largest = ''] = names.toSorted(
    (a, b) => statSync(join(state, b)).size - statSync(join(state, a)).size,
  );
  return largest;
}
