// Startup with a corrupt or missing log: either the log is quarantined and replaced by an empty one
// that records the former incarnation, or startup fails and changes nothing.
import { cp, mkdir, readdir, rename, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { pino } from 'pino';
import { beforeEach, describe, expect, test } from 'vitest';
import { openStorage, type Storage } from '../../../../src/programs/server/open-storage.ts';
import { fatalCode, markerText } from '../../../../src/programs/server/fatal-handler.ts';
import { LostWritesError } from '../../../../src/shared/lib/errors.ts';
import { writeFailureMarker } from '../../../../src/core/storage/data-dir/disk-failure-marker.ts';
import { DamagedLogError } from '../../../../src/core/storage/errors.ts';
import { type Identity, readIdentity } from '../../../../src/core/storage/data-dir/identity.ts';
import { makeDataDir } from '../../../support/data-dirs.ts';
import { tempDirForEach } from '../../../support/hooks.ts';
import { configOf } from '../../shared/config/config-of.ts';

const root = tempDirForEach('storage');
const path = join(root, 'n1');
beforeEach(async () => {
  lines.length = 0;
  await makeDataDir(path, { instances: 30, flushedAt: 20 });
});

const lines: string[] = [];
const logger = pino({ level: 'warn' }, { write: (line: string) => lines.push(line) });
function open(flags: Readonly<Record<string, string>> = {}): Promise<Storage> {
  return openStorage(configOf({ 'data-dir': path, ...flags }), logger);
}

/** Opens the storage and returns the resulting identity. */
async function opened(flags?: Readonly<Record<string, string>>): Promise<Identity> {
  const storage = await open(flags);
  const { dataDir, logStore, stateStore } = storage;
  expect(logStore.atOpen.lastIndex).toBe(0);
  expect(stateStore.atOpen.appliedIndex).toBe(0);
  await Promise.all([logStore.close(), stateStore.close()]);
  await storage.release();
  return dataDir.identity;
}

const segment = (): string => join(path, 'wal', '0000000001.wal');
async function flipBit(): Promise<void> {
  const bytes = await readFile(segment());
  const at = bytes.findLastIndex((byte) => byte !== 0) >>> 1;
  bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at);
  await writeFile(segment(), bytes);
}
/** The content of every file. */
async function content(): Promise<ReadonlyMap<string, string>> {
  const found = new Map<string, string>();
  const entries = await readdir(path, { recursive: true, withFileTypes: true });
  for (const entry of entries.filter((one) => one.isFile())) {
    const file = join(entry.parentPath, entry.name);
    found.set(file.slice(path.length + 1), (await readFile(file)).toString('base64'));
  }
  return found;
}

const losses: readonly (readonly [string, () => Promise<void>])[] = [
  ['a bit has flipped', flipBit],
  ['its directory is missing', () => rm(join(path, 'wal'), { recursive: true })],
  ['its segment is missing', () => rm(segment())],
  ['it is zeroed', () => writeFile(segment(), new Uint8Array(4096))],
  [
    'it is truncated',
    async () => writeFile(segment(), (await readFile(segment())).subarray(0, 4096)),
  ],
  ['it belongs to another node', copyOtherLog],
  ['it is an older copy than the state', dropLogTail],
  ['the disk lost acknowledged writes', markLostWrites],
];

test('corruption detected at runtime exits with a restartable code, unless repair is disabled', () => {
  const damage = new DamagedLogError('1.wal', 512, 'rot');
  expect(fatalCode(11, damage, 'auto')).toBe(10);
  expect(fatalCode(11, damage, 'never')).toBe(11);
  expect(fatalCode(11, new Error('the state store cannot be read back'), 'auto')).toBe(11);
  expect(fatalCode(13, damage, 'auto')).toBe(13);
  const lostWrites = new LostWritesError('the disk lost');
  expect(fatalCode(11, lostWrites, 'auto')).toBe(10);
  expect(fatalCode(11, lostWrites, 'never')).toBe(11);
});

test('the disk failure marker has a reason, also for a hash mismatch without a cause', () => {
  expect(markerText('the state on disk is damaged', undefined)).toBe(
    'the state on disk is damaged',
  );
  expect(markerText('the log could not be written', new Error('EIO'))).toBe(
    'the log could not be written: EIO',
  );
});

/** The startup warnings about missing state. */
async function warned(flags?: Readonly<Record<string, string>>): Promise<readonly string[]> {
  lines.length = 0;
  const storage = await open(flags);
  await Promise.all([storage.logStore.close(), storage.stateStore.close()]);
  await storage.release();
  return lines.filter((line) => line.includes('"event":"state_missing"'));
}

describe('the state directory', () => {
  test.for(['deleted', 'emptied'])(
    'is recreated with one warning if it was %s and the log is intact',
    async (how) => {
      expect(await warned()).toEqual([]);
      await rm(join(path, 'state'), { recursive: true });
      if (how === 'emptied') await mkdir(join(path, 'state'));
      const [line = '', ...more] = await warned();
      expect(JSON.parse(line)).toMatchObject({ level: 40, first_index: 1, last_index: 31 });
      expect(line).toContain('rebuilding the state from the log');
      expect(more).toEqual([]);
      expect(await warned()).toEqual([]);
    },
  );

  test('is restored, not reported missing, if an interrupted install moved it aside', async () => {
    await rename(join(path, 'state'), join(path, 'state.old'));
    expect(await warned()).toEqual([]);
    expect(await readdir(path)).not.toContain('state.old');
  });

  test('causes no warning on a new node', async () => {
    await rm(path, { recursive: true });
    expect(await warned({ 'initial-members': 'n1=localhost:7401' })).toEqual([]);
  });
});

describe('G14: a lost log', () => {
  test.for(losses)(
    'because %s is quarantined for a new incarnation, which records the members to contact',
    async ([, lose]) => {
      const former = await readIdentity(path);
      await lose();
      const identity = await opened();
      expect(identity).toMatchObject({
        formatVersion: 2,
        nodeId: 'n1',
        clusterUuid: '',
        replaces: {
          incarnations: [former?.incarnation],
          clusterUuid: former?.clusterUuid,
          members: [
            { nodeId: 'n2', peerAddress: '10.0.0.2:7401' },
            { nodeId: 'n3', peerAddress: '10.0.0.3:7401' },
          ],
          setAside: true,
        },
      });
      expect(identity.incarnation).not.toBe(former?.incarnation);
      expect(identity.replaces?.found).toMatch(/^The log is damaged: .*wal.*, byte \d+: /);
      // The quarantined files form a complete data directory.
      expect(await readIdentity(join(path, 'damaged-log'))).toEqual(former);
      expect((await readdir(join(path, 'damaged-log'))).filter((name) => name === 'state')).toEqual(
        ['state'],
      );
      // The next start keeps the same identity.
      expect(await opened()).toEqual(identity);
    },
  );

  test.for(losses)(
    'because %s fails startup with --repair never, and nothing changes',
    async ([, lose]) => {
      await lose();
      const before = await content();
      await expect(open({ repair: 'never' })).rejects.toMatchObject({ exitCode: 11 });
      const after = await content();
      for (const [file, bytes] of before)
        if (!file.startsWith('state/')) expect(after.get(file)).toBe(bytes);
      expect(after.has('damaged-log/identity.json')).toBe(false);
    },
  );

  test('of the only member fails startup with instructions, and nothing changes', async () => {
    await rm(join(path, 'wal'), { recursive: true });
    await rm(join(path, 'state'), { recursive: true });
    const before = await content();
    await expect(open()).rejects.toMatchObject({
      exitCode: 11,
      message: expect.stringMatching(
        /no other member is known.*Nothing was changed.*docs\/operations\/recovery.md/,
      ),
    });
    expect(await content()).toEqual(before);
  });

  test('also records the nodes in --initial-members, without duplicates', async () => {
    await rm(join(path, 'state'), { recursive: true });
    await rm(join(path, 'wal'), { recursive: true });
    const members = 'n1=10.0.0.1:7401,n2=elsewhere:7401,n4=10.0.0.4:7401';
    const { replaces } = await opened({ 'initial-members': members });
    expect(replaces?.members).toEqual([
      { nodeId: 'n2', peerAddress: 'elsewhere:7401' },
      { nodeId: 'n4', peerAddress: '10.0.0.4:7401' },
    ]);
  });

  test('lost again before the rejoin records both incarnations and keeps the first quarantine', async () => {
    const former = await readIdentity(path);
    await flipBit();
    const first = await opened();
    expect(await opened()).toEqual(first);
    await writeFile(segment(), new Uint8Array(4096).fill(7));
    const second = await opened();
    expect(second.replaces?.incarnations).toEqual([first.incarnation, former?.incarnation]);
    expect(second.replaces?.clusterUuid).toBe(former?.clusterUuid);
    expect(await readIdentity(join(path, 'damaged-log'))).toEqual(former);
  });

  test('is forgotten after the rejoin, and the quarantine is removed once the node is a voter', async () => {
    const former = await readIdentity(path);
    await flipBit();
    const { incarnation } = await opened();
    const storage = await open();
    const { dataDir, logStore, stateStore } = storage;
    await expect(dataDir.markFormed('another')).rejects.toMatchObject({ exitCode: 14 });
    await dataDir.markFormed(former?.clusterUuid ?? '');
    expect(await readIdentity(path)).toEqual({ ...former, incarnation });
    expect(await readdir(path)).toContain('damaged-log');
    await dataDir.deleteQuarantinedLog();
    await dataDir.deleteQuarantinedLog();
    expect(await readdir(path)).not.toContain('damaged-log');
    await Promise.all([logStore.close(), stateStore.close()]);
    await storage.release();
  });
});

async function copyOtherLog(): Promise<void> {
  const other = join(root, 'other');
  await makeDataDir(other, { instances: 30, flushedAt: 20 });
  await cp(join(other, 'wal'), join(path, 'wal'), { recursive: true, force: true });
}

/** Simulates a running node that learned of the loss from its leader and wrote the marker. */
async function markLostWrites(): Promise<void> {
  const identity = await readIdentity(path);
  const reason = 'the disk lost acknowledged writes';
  await writeFailureMarker(path, { reason, unixTimeMs: 0, lostIncarnation: identity?.incarnation });
}

async function dropLogTail(): Promise<void> {
  const data = await readFile(segment());
  // Drop the frames of the last entries, as in an older copy of the file.
  const end = data.findLastIndex((byte) => byte !== 0);
  const frames: number[] = [];
  for (let at = 512; at <= end; at += 512)
    if (data.readUInt32LE(at + 20) > 0 || at === 512) frames.push(at);
  const cut = frames[Math.floor(frames.length / 3)] ?? 512;
  data.fill(0, cut);
  await writeFile(segment(), data);
}
