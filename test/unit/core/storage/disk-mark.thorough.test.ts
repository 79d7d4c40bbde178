// The disk failure marker is found at the next start and removed once all data is verified.
import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { afterAll, describe, expect, test } from 'vitest';
import { openStorage } from '../../../../src/programs/server/open-storage.ts';
import { loadConfig } from '../../../../src/shared/config/load-config.ts';
import {
  FAILURE_MARKER,
  readFailureMarker,
  removeFailureMarker,
  writeFailureMarker,
} from '../../../../src/core/storage/data-dir/disk-failure-marker.ts';
import { isOutOfSpace, isUnreadable } from '../../../../src/core/storage/errors.ts';
import { openWal } from '../../../../src/core/storage/wal/open-wal.ts';
import { LogModel, payload } from '../../../support/log-batches.ts';
import { MemoryDisk } from '../../../support/memory-disk.ts';
import { openOn, segmentFile } from '../../../support/wal-fixtures.ts';

const created: string[] = [];
async function temporaryDirectory(): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'rollcall-mark-'));
  created.push(directory);
  return directory;
}
afterAll(async () => {
  for (const directory of created) await rm(directory, { recursive: true, force: true });
});

const mark = { reason: 'the log could not be written: EIO', unixTimeMs: Date.UTC(2026, 10, 23) };

describe('the disk failure marker', () => {
  test('records the reason and time, and can be removed', async () => {
    const directory = await temporaryDirectory();
    expect(await readFailureMarker(directory)).toBeUndefined();
    await writeFailureMarker(directory, mark);
    expect(await readFailureMarker(directory)).toBe(
      '{"at":"2026-11-23T00:00:00.000Z","reason":"the log could not be written: EIO"}',
    );
    await writeFailureMarker(directory, { ...mark, reason: 'x'.repeat(100_000) });
    expect((await readFailureMarker(directory))?.length).toBeLessThan(5000);
    await removeFailureMarker(directory);
    expect(await readFailureMarker(directory)).toBeUndefined();
    await removeFailureMarker(directory);
  });

  test('counts even if corrupt, because it was written to a failing disk', async () => {
    const directory = await temporaryDirectory();
    await writeFile(join(directory, FAILURE_MARKER), '');
    expect(await readFailureMarker(directory)).toBe('');
    await rm(join(directory, FAILURE_MARKER));
    await mkdir(join(directory, FAILURE_MARKER));
    expect(await readFailureMarker(directory)).toBe('the marker file cannot be read');
  });

  test('cannot be written if the directory is missing', async () => {
    const directory = join(await temporaryDirectory(), 'nowhere');
    await expect(writeFailureMarker(directory, mark)).rejects.toThrow('ENOENT');
  });

  test('is logged at the next start, and removed if the log and state are intact', async () => {
    const directory = await temporaryDirectory();
    const { config } = loadConfig({
      flags: new Map([
        ['node-id', 'n1'],
        ['data-dir', directory],
        ['initial-members', 'n1=127.0.0.1:7401'],
      ]),
      environment: {},
      readFile: () => '',
    });
    const lines: Record<string, unknown>[] = [];
    const log = pino({ level: 'info' }, { write: (line: string) => lines.push(JSON.parse(line)) });
    const open = async (): Promise<readonly unknown[]> => {
      lines.length = 0;
      const storage = await openStorage(config, log);
      await storage.stateStore.close();
      await storage.logStore.close();
      await storage.release();
      return lines.map(({ event }) => event).filter((event) => String(event).startsWith('disk'));
    };
    expect(await open()).toEqual([]);
    await writeFailureMarker(directory, mark);
    expect(await open()).toEqual(['disk_suspect', 'disk_verified']);
    expect(lines[0]?.['detail']).toContain('the log could not be written: EIO');
    expect(await readdir(directory)).not.toContain(FAILURE_MARKER);
    expect(await open()).toEqual([]);
    // The marker stays if the log is corrupt.
    await writeFailureMarker(directory, mark);
    const segment = join(directory, 'wal', '0000000001.wal');
    await writeFile(segment, Buffer.alloc(4096, 7));
    await expect(open()).rejects.toMatchObject({ exitCode: 11 });
    expect(await readdir(directory)).toContain(FAILURE_MARKER);
  });
});

describe('read errors at startup', () => {
  test('unreadable data is log corruption with file and offset; other errors are disk errors', async () => {
    const disk = new MemoryDisk();
    const wal = await openOn(disk);
    await wal.append(new LogModel().next({ payloads: [payload(10)] }));
    await wal.close();
    const failing = (code: string) => {
      disk.fault = ({ action }) => {
        if (action === 'read') throw Object.assign(new Error(code), { code });
      };
      return openWal('/wal', { files: disk });
    };
    await expect(failing('EIO')).rejects.toMatchObject({
      name: 'DamagedLogError',
      file: segmentFile(1),
      offset: 0,
    });
    await expect(failing('EMFILE')).rejects.toMatchObject({ name: 'DiskError', exitCode: 10 });
  });
});

const withCode = (code: string) => Object.assign(new Error('x'), { code });

test('errors are classified by code, or by message for LevelDB', () => {
  const levelError = new Error('Database failed to open', {
    cause: new Error('IO error: /d/000005.ldb: No space left on device'),
  });
  expect([withCode('ENOSPC'), withCode('EDQUOT'), levelError].map(isOutOfSpace)).toEqual([
    true,
    true,
    true,
  ]);
  for (const message of ['Disk quota exceeded', 'Disc quota exceeded', 'Quota exceeded']) {
    expect(isOutOfSpace(new Error(`IO error: /d/000005.ldb: ${message}`)), message).toBe(true);
  }
  expect([withCode('EIO'), new Error('x'), 'ENOSPC'].map(isOutOfSpace)).toEqual([
    false,
    false,
    false,
  ]);
  expect([withCode('EIO'), withCode('ENOSPC'), levelError].map(isUnreadable)).toEqual([
    true,
    false,
    false,
  ]);
});
