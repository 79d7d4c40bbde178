// Log quarantine with a crash at every step. The next start resumes it and keeps the corrupt data
// complete. The node never starts with partial data, or as the former incarnation once the new
// identity is written.
import { copyFile, mkdir, readdir, readFile, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeEach, describe, expect, test } from 'vitest';
import { nodeId } from '../../../../src/shared/lib/ids.ts';
import {
  type Identity,
  readIdentity,
  writeIdentity,
} from '../../../../src/core/storage/data-dir/identity.ts';
import {
  deleteQuarantinedLog,
  quarantineLog,
  finishQuarantine,
} from '../../../../src/core/storage/data-dir/lost-log.ts';
import { CrashRecorder } from '../../../support/crash-recorder.ts';
import { tempDirForEach } from '../../../support/hooks.ts';

const root = tempDirForEach('lost');
const path = join(root, 'n1');
beforeEach(() => fill(path, former, 'former'));

const former: Identity = {
  formatVersion: 1,
  nodeId: 'n1',
  clusterId: 'rollcall',
  incarnation: 'a'.repeat(32),
  clusterUuid: 'c0ffee',
};
const newId = (letter: string): string => letter.repeat(32);
const damage = {
  found: 'The log is damaged: 1.wal, byte 512: rot',
  members: [{ nodeId: nodeId('n2'), peerAddress: 'b:7401' }],
};
const parts = ['state', 'state.old', 'state.sealed', 'wal'];

/** Fills a data directory with one of each kind of file. */
async function fill(directory: string, identity: Identity, owner: string): Promise<void> {
  for (const part of ['wal', 'state', 'state.old']) {
    await mkdir(join(directory, part), { recursive: true });
    await writeFile(join(directory, part, 'file'), owner);
  }
  await writeFile(join(directory, 'state.sealed'), owner);
  await writeIdentity(directory, identity);
}

/** The parts in a directory, each with its owner. */
async function partsIn(directory: string): Promise<ReadonlyMap<string, string>> {
  const names = await readdir(directory).catch((): string[] => []);
  const found = names.filter((name) => parts.includes(name)).toSorted();
  const contents = found.map(async (name): Promise<[string, string]> => {
    const file = name === 'state.sealed' ? name : join(name, 'file');
    return [name, await readFile(join(directory, file), 'utf8')];
  });
  return new Map(await Promise.all(contents));
}
const allOf = (owner: string): ReadonlyMap<string, string> =>
  new Map(parts.map((part) => [part, owner]));

async function recorded(run: (recorder: CrashRecorder) => Promise<unknown>) {
  const copies = join(root, 'copies');
  await mkdir(copies);
  const recorder = new CrashRecorder(path, copies);
  await run(recorder);
  await recorder.keep('at the end');
  return recorder.copies;
}

const identityIn = async (directory: string): Promise<Identity> =>
  (await readIdentity(directory)) ?? expect.fail('there is an identity');

/** Does what startup does for the identity that it finds. */
async function startAt(directory: string): Promise<Identity> {
  const found = await identityIn(directory);
  if (found.replaces === undefined) return quarantineLog(directory, found, damage, newId('d'));
  return finishQuarantine(directory, found);
}

describe('log quarantine', () => {
  test('resumes after a crash at any step and keeps the corrupt data', async () => {
    const copies = await recorded((files) =>
      quarantineLog(path, former, damage, newId('b'), files),
    );
    expect(copies.length).toBeGreaterThan(20);
    const seen = new Set<string>();
    for (const { label, directory } of copies) {
      const found = await identityIn(directory);
      const begun = found.replaces !== undefined;
      seen.add(found.incarnation);
      // While the former identity is in place, so is everything else.
      if (!begun) expect(await partsIn(directory), label).toEqual(allOf('former'));
      if (found.replaces?.setAside === true) expect((await partsIn(directory)).size, label).toBe(0);
      const after = await startAt(directory);
      expect(after.replaces, label).toMatchObject({
        incarnations: [former.incarnation],
        clusterUuid: former.clusterUuid,
        setAside: true,
      });
      expect(after.incarnation, label).toBe(begun ? newId('b') : newId('d'));
      expect(await identityIn(directory), label).toEqual(after);
      expect((await partsIn(directory)).size, label).toBe(0);
      expect(await partsIn(join(directory, 'damaged-log')), label).toEqual(allOf('former'));
      expect(await identityIn(join(directory, 'damaged-log')), label).toEqual(former);
    }
    expect([...seen].toSorted()).toEqual([former.incarnation, newId('b')]);
  });

  test('a second quarantine keeps the first log and records both incarnations, despite any crash', async () => {
    const first = await quarantineLog(path, former, damage, newId('b'));
    await fill(path, first, 'second');
    const copies = await recorded((files) => quarantineLog(path, first, damage, newId('e'), files));
    for (const { label, directory } of copies) {
      const before = await identityIn(directory);
      // Not started yet, so the corruption is detected again.
      const again = before.incarnation === first.incarnation;
      const after = again
        ? await quarantineLog(directory, before, damage, newId('f'))
        : await finishQuarantine(directory, before);
      expect(after.replaces, label).toMatchObject({
        incarnations: [first.incarnation, former.incarnation],
        clusterUuid: former.clusterUuid,
        setAside: true,
      });
      expect((await partsIn(directory)).size, label).toBe(0);
      expect(await partsIn(join(directory, 'damaged-log')), label).toEqual(allOf('former'));
    }
  });

  test('keeps the newest log after readmission, despite a crash at any step of the cleanup', async () => {
    const first = await quarantineLog(path, former, damage, newId('b'));
    const member = { ...former, incarnation: first.incarnation };
    await fill(path, member, 'second');
    const copies = await recorded((files) => deleteQuarantinedLog(path, files));
    for (const { label, directory } of copies) {
      const exists = (await readdir(directory)).includes('damaged-log');
      const kept = exists ? await readIdentity(join(directory, 'damaged-log')) : undefined;
      await quarantineLog(directory, member, damage, newId('e'));
      // Once its removal has started, the first log is no longer the one to keep.
      const expected = kept === undefined ? 'second' : 'former';
      expect(await partsIn(join(directory, 'damaged-log')), label).toEqual(allOf(expected));
    }
  });

  test.for([['moved', rename] as const, ['copied', copyFile] as const])(
    'removes nothing if the quarantined identity was %s by hand without its log',
    async ([, transfer]) => {
      const first = await quarantineLog(path, former, damage, newId('b'));
      await fill(path, first, 'second');
      const logDir = join(path, 'damaged-log');
      await transfer(join(logDir, 'identity.json'), join(path, 'identity.json'));
      // Startup finds that the log and the identity belong to different incarnations.
      await expect(quarantineLog(path, former, damage, newId('e'))).rejects.toMatchObject({
        exitCode: 11,
        message: expect.stringMatching(/may be the intact one.*Nothing was changed/),
      });
      expect(await partsIn(logDir)).toEqual(allOf('former'));
      expect(await partsIn(path)).toEqual(allOf('second'));
      expect(await identityIn(path)).toEqual(former);
    },
  );

  test('a second quarantine removes neither log if the first identity is corrupt', async () => {
    const first = await quarantineLog(path, former, damage, newId('b'));
    const member = { ...former, incarnation: first.incarnation };
    await fill(path, member, 'second');
    const logDir = join(path, 'damaged-log');
    await writeFile(join(logDir, 'identity.json'), 'rot');
    await expect(quarantineLog(path, member, damage, newId('e'))).rejects.toMatchObject({
      exitCode: 11,
      message: expect.stringMatching(/damaged-log .*Nothing was removed. Move that directory out/),
    });
    expect(await partsIn(path)).toEqual(allOf('second'));
    expect(await partsIn(logDir)).toEqual(allOf('former'));
    expect(await identityIn(path)).toEqual(member);
    await rename(logDir, join(root, 'moved out'));
    await quarantineLog(path, member, damage, newId('e'));
    expect(await partsIn(logDir)).toEqual(allOf('second'));
  });

  test('removes nothing after a crash at any step if the identity in damaged-log is then corrupted', async () => {
    const first = await quarantineLog(path, former, damage, newId('b'));
    await fill(path, first, 'second');
    const copies = await recorded((files) => quarantineLog(path, first, damage, newId('e'), files));
    let rejected = 0;
    for (const { label, directory } of copies) {
      const logDir = join(directory, 'damaged-log');
      const left = await partsIn(directory);
      const before = await identityIn(directory);
      await writeFile(join(logDir, 'identity.json'), 'rot');
      const begun = before.incarnation !== first.incarnation;
      const attempt = begun
        ? finishQuarantine(directory, before)
        : quarantineLog(directory, before, damage, newId('f'));
      const error: unknown = await attempt.then(
        () => undefined,
        (reason: unknown) => reason,
      );
      // The node may continue if nothing is left to quarantine.
      if (left.size > 0) expect(error, label).toMatchObject({ exitCode: 11 });
      if (error !== undefined) rejected++;
      expect(await partsIn(directory), label).toEqual(left);
      expect(await partsIn(logDir), label).toEqual(allOf('former'));
    }
    expect(rejected).toBeGreaterThan(5);
  });

  test('changes nothing if the node never joined a cluster or knows no members', async () => {
    const unjoined = { ...former, clusterUuid: '' };
    const alone = { ...damage, members: [] };
    for (const [identity, what] of [
      [unjoined, damage],
      [former, alone],
    ] as const) {
      await expect(quarantineLog(path, identity, what, newId('b'))).rejects.toMatchObject({
        exitCode: 11,
        message: expect.stringContaining('Nothing was changed'),
      });
    }
    expect(await partsIn(path)).toEqual(allOf('former'));
    expect(await readdir(path)).not.toContain('damaged-log');
  });

  test('is rejected after eight times without rejoining, because the disk is faulty', async () => {
    let identity = former;
    for (let time = 1; time <= 8; time++) {
      identity = await quarantineLog(path, identity, damage, newId(`${time}`));
    }
    expect(identity.replaces?.incarnations).toHaveLength(8);
    await expect(quarantineLog(path, identity, damage, newId('9'))).rejects.toMatchObject({
      exitCode: 11,
      message: expect.stringContaining('replace the disk'),
    });
  });
});

describe('a replacement identity', () => {
  test('round-trips, and is rejected if any byte changes', async () => {
    const identity = await quarantineLog(path, former, damage, newId('b'));
    expect(await readIdentity(path)).toEqual(identity);
    const file = join(path, 'identity.json');
    const intact = await readFile(file);
    for (let at = 0; at < intact.length; at++) {
      const changed = Buffer.from(intact);
      changed.writeUInt8(intact.readUInt8(at) ^ 2, at);
      await writeFile(file, changed);
      await expect(readIdentity(path)).rejects.toMatchObject({ exitCode: 11 });
    }
  });
});
