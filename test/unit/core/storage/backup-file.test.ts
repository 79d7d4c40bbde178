// Backup files: the target path always holds a complete backup, even if writing the next one fails.
import { readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { NEWEST_LEVEL } from '../../../../src/shared/model/levels/command-levels.ts';
import { decodeChunk } from '../../../../src/core/ports/snapshot-stream.ts';
import {
  verifyBackup,
  replaceableBackup,
  writeBackup,
} from '../../../../src/core/storage/offline/backup-file.ts';
import { backupParts, contentOf } from '../../../support/backups.ts';
import { tempDirForEach } from '../../../support/hooks.ts';
import { hashOfRecords } from '../../../support/records-hash.ts';

const directory = tempDirForEach('backup');
const path = join(directory, 'registry.backup');

const content = contentOf(25);

async function* failing(): AsyncGenerator<Uint8Array> {
  for await (const part of backupParts(content)) {
    yield part;
    throw new Error('the stream broke');
  }
}

function atLevel(level: number): typeof content {
  const stamp = { ...content.meta, level };
  return { ...content, meta: { ...stamp, hash: hashOfRecords(content.records, stamp) } };
}

/** The chunks as read by releases 0.1.0 and 0.2.0, which do not know the marker record. */
async function asOldReleasesRead(level: number) {
  const blocks: Uint8Array[] = [];
  for await (const block of backupParts(atLevel(level))) blocks.push(block.subarray(9));
  return blocks.slice(1).map((data, at) => decodeChunk(data, { first: at === 0, last: at === 1 }));
}

describe('the command level of a backup', () => {
  test('passes the checks of old releases, and is read back', async () => {
    const chunks = await asOldReleasesRead(NEWEST_LEVEL);
    const records = chunks.flatMap((chunk) => chunk.records);
    const { revision, registryTimeMs } = content.meta;
    const stamp = { revision, registryTimeMs };
    expect(chunks[0]?.header?.meta).toEqual({ ...stamp, hash: hashOfRecords(records, stamp) });
    expect(chunks[1]?.total).toBe(records.length);

    const summary = await writeBackup(path, backupParts(atLevel(NEWEST_LEVEL)), 'x');
    expect(summary.header.meta).toEqual(atLevel(NEWEST_LEVEL).meta);
    expect(summary.records).toBe(content.records.length);
  });

  test('is hidden from release 0.3.0 if it would reject it', async () => {
    expect((await asOldReleasesRead(13))[0]?.records[0]?.key).toContain('later than 0.2.0');
    expect((await asOldReleasesRead(14))[0]?.records[0]?.key).toContain('later than 0.3.0');
  });

  test('stays in the header while release 0.2.0 can restore it', async () => {
    const chunks = await asOldReleasesRead(8);
    expect(chunks[0]?.header?.meta).toEqual(atLevel(8).meta);
    expect(chunks[1]?.total).toBe(content.records.length);
  });

  test('is saved, but rejected for a restore, if this version does not support it', async () => {
    const later = backupParts(atLevel(NEWEST_LEVEL + 1));
    await writeBackup(path, later, 'x');
    await expect(verifyBackup(path)).rejects.toThrow(`level ${NEWEST_LEVEL + 1}`);
  });
});

describe('a backup file', () => {
  test('is verified, contains the input and leaves no temporary file', async () => {
    const summary = await writeBackup(path, backupParts(content), 'x');
    expect(summary.records).toBe(content.records.length);
    expect(summary.header.meta).toEqual(content.meta);
    expect(await verifyBackup(path)).toEqual(summary);
    expect(readdirSync(directory)).toEqual(['registry.backup']);
  });

  test('is unchanged if the next backup is interrupted or invalid', async () => {
    await writeBackup(path, backupParts(content), 'x');
    const before = readFileSync(path);
    await expect(writeBackup(path, failing(), 'y')).rejects.toThrow('the stream broke');
    const wrongHash = { ...content, meta: { ...content.meta, hash: '0'.repeat(16) } };
    await expect(writeBackup(path, backupParts(wrongHash), 'y')).rejects.toThrow(/have the hash/);
    const short = { ...content, total: content.records.length + 1 };
    await expect(writeBackup(path, backupParts(short), 'y')).rejects.toThrow(
      /50 records instead of 51/,
    );
    expect(readFileSync(path)).toEqual(before);
    expect(readdirSync(directory)).toEqual(['registry.backup']);
  });

  test('is identified before it is replaced', async () => {
    expect(await replaceableBackup(path)).toBeUndefined();
    writeFileSync(path, '');
    expect(await replaceableBackup(path)).toBeUndefined();
    writeFileSync(path, 'notes\n'.repeat(100));
    await expect(replaceableBackup(path)).rejects.toThrow('is not a backup');
    const { fileInfo, header } = await writeBackup(path, backupParts(content), 'x');
    expect(await replaceableBackup(path)).toEqual({ fileInfo, header });
  });

  test('that cannot be opened does not count as absent', async () => {
    // Unlike missing permissions, a symbolic link loop also stops root.
    symlinkSync(path, path);
    await expect(replaceableBackup(path)).rejects.toThrow('ELOOP');
  });

  test('fails with an error naming the path if the target is invalid', async () => {
    const misplaced = writeBackup(join(directory, 'gone', 'a'), backupParts(content), 'x');
    await expect(misplaced).rejects.toThrow(
      `${directory}/gone is not a directory: create it first`,
    );
    await expect(writeBackup(directory, backupParts(content), 'x')).rejects.toThrow(
      `${directory} is a directory: specify a file name`,
    );
  });

  test('reports later corruption with exit code 11', async () => {
    await writeBackup(path, backupParts(content), 'x');
    const bytes = readFileSync(path);
    bytes[bytes.length >> 1] = (bytes[bytes.length >> 1] ?? 0) ^ 4;
    writeFileSync(path, bytes);
    await expect(verifyBackup(path)).rejects.toMatchObject({
      exitCode: 11,
      message: expect.stringContaining('does not match its checksum'),
    });
  });
});
