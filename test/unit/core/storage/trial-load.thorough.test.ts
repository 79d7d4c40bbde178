// A backup with correct checksums passes verification only if a node can start from it.
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { NEWEST_LEVEL } from '../../../../src/shared/model/levels/command-levels.ts';
import { pack } from '../../../../src/shared/msgpack/positional.ts';
import { stateHasher, type StoredRecord } from '../../../../src/core/registry/index.ts';
import { inspectBackup } from '../../../../src/core/storage/offline/backup-contents.ts';
import { verifyBackup, writeBackup } from '../../../../src/core/storage/offline/backup-file.ts';
import { backupParts } from '../../../support/backups.ts';
import { tempDir } from '../../../support/disposable.ts';
import { newSession, put } from '../registry/definitions/definition-fixture.ts';
import { deregister, register } from '../registry/fixtures.ts';

/** Larger than what `snapshot save` keeps in memory. */
const session = newSession();
const metadata = new Map([['padding', 'x'.repeat(8000)]]);
for (let at = 100; at < 700; at++) {
  session.apply(register({ instanceId: `i${at}`, serviceName: `s${at >> 2}`, metadata }));
  if (at % 4 === 3) session.apply(deregister(`i${at}`), { requestId: `r${at}` });
}
for (let at = 0; at < 200; at++) session.apply(register({ instanceId: `a${at}`, metadata }));
session.apply(put(session.registry, { failover: ['s170'] }));
const contents = session.contents();

function backupWith(added: readonly StoredRecord[], level = NEWEST_LEVEL) {
  const records = [...contents.records, ...added];
  const hasher = stateHasher();
  for (const record of records) hasher.add(record);
  const meta = { ...contents.meta, level };
  return backupParts({ records, meta: { ...meta, hash: hasher.hash(meta) } });
}

test('a large backup with copies and removals is verified', async () => {
  using temp = tempDir('trial');
  const file = join(temp.path, 'backup');
  expect(await writeBackup(file, backupWith([]), 'new')).toEqual(await verifyBackup(file));
});

test.for([
  ['is malformed', 'i/default/z', pack([1])],
  ['lacks its service', 's/default/absent', pack([1, 1])],
  ['fails the memory scrub', 'm/default/host', Uint8Array.of(0x92, 1, 0xa1, 0xff)],
] as const)('a backup is rejected if a record %s', async ([, key, value]) => {
  using temp = tempDir('trial');
  const saved = writeBackup(join(temp.path, 'backup'), backupWith([{ key, value }]), 'new');
  await expect(saved).rejects.toThrow('a node cannot load it');
  await expect(inspectBackup('-', backupWith([{ key, value }]))).rejects.toMatchObject({
    exitCode: 11,
  });
});

test('a backup of a newer cluster is saved, but not restored', async () => {
  using temp = tempDir('trial');
  const file = join(temp.path, 'backup');
  await writeBackup(file, backupWith([{ key: 'z/a/b', value: pack([]) }], NEWEST_LEVEL + 1), 'new');
  await expect(verifyBackup(file)).rejects.toThrow(`commands of level ${NEWEST_LEVEL + 1}`);
});
