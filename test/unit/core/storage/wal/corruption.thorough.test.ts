// Corruption of acknowledged data is always rejected; nothing is silently lost or changed.
import { dirname } from 'node:path';
import { describe, expect, test } from 'vitest';
import { logIndex, nodeId } from '../../../../../src/shared/lib/ids.ts';
import { DamagedLogError } from '../../../../../src/core/storage/errors.ts';
import { walIsEmpty } from '../../../../../src/core/storage/wal/open-wal.ts';
import { LogModel, payload, type BatchPlan } from '../../../../support/log-batches.ts';
import {
  expectLog,
  logWith,
  openOn,
  openOrError,
  openErrorOf,
  segmentFile,
} from '../../../../support/wal-fixtures.ts';

// Two segments, a truncation, a vote, a multi-sector frame, a frame with a sector of zeros, and
// free space at the end.
const segmentBytes = 3584;
const plans: readonly BatchPlan[] = [
  { rise: 1, votedFor: nodeId('n1'), payloads: [payload(40), payload(900, 2)] },
  { rise: 2, cut: 1, payloads: [new Uint8Array(1100)], commit: 1 },
  { rise: 1, votedFor: nodeId('n3'), payloads: [payload(200, 3)], commit: 1 },
];

describe('G13', () => {
  test('any single flipped bit in a small log is rejected, even in unwritten space', async () => {
    const model = new LogModel();
    const disk = await logWith(model, plans, { segmentBytes });
    expect(disk.paths()).toEqual([segmentFile(1), segmentFile(2)]);
    let rejected = 0;
    for (const path of disk.paths()) {
      const bytes = disk.bytesOf(path);
      for (let at = 0; at < bytes.length; at++) {
        for (let bit = 0; bit < 8; bit++) {
          const mask = 1 << bit;
          bytes[at] = (bytes[at] ?? 0) ^ mask;
          const result = await openOrError(disk, { segmentBytes });
          if (result instanceof DamagedLogError) rejected++;
          else await result.close();
          disk.calls.length = 0;
          bytes[at] = (bytes[at] ?? 0) ^ mask;
        }
      }
    }
    expect(rejected).toBe(2 * segmentBytes * 8);
    await expectLog(await openOn(disk, { segmentBytes }), model);
  });

  test('an unreadable first sector means a corrupt log, not an empty one', async () => {
    const disk = await logWith(new LogModel(), plans, { segmentBytes });
    const eio = Object.assign(new Error('EIO: i/o error, read'), { code: 'EIO' });
    const read = disk.open.bind(disk);
    disk.open = async (path, mode) => {
      const file = await read(path, mode);
      return { ...file, size: file.size, read: () => Promise.reject(eio) };
    };
    expect(await walIsEmpty(dirname(segmentFile(1)), disk)).toBe(false);
    expect(await openOrError(disk, { segmentBytes })).toBeInstanceOf(DamagedLogError);
    disk.open = () => Promise.reject(new Error('EMFILE: too many open files'));
    await expect(walIsEmpty(dirname(segmentFile(1)), disk)).rejects.toMatchObject({ exitCode: 10 });
  });

  test('rejecting a log changes nothing on disk', async () => {
    const disk = await logWith(new LogModel(), plans, { segmentBytes });
    const bytes = disk.bytesOf(segmentFile(1));
    bytes[600] = (bytes[600] ?? 0) ^ 4;
    // After the corruption, add what would be a torn write in an intact log.
    disk.tearWrite(segmentFile(2), 1024, new Uint8Array(512));
    const before = disk.copy();
    await openErrorOf(disk, { segmentBytes });
    for (const path of disk.paths()) {
      expect(disk.bytesOf(path).equals(before.bytesOf(path))).toBe(true);
    }
  });
});

describe('altered segments', () => {
  const larger = { segmentBytes: 4096 };

  const threeSegments = async (model: LogModel): Promise<Awaited<ReturnType<typeof logWith>>> => {
    const disk = await logWith(
      model,
      [1, 2, 3, 4, 5].map((mark) => ({ rise: 1, payloads: [payload(1400, mark)] })),
      larger,
    );
    expect(disk.paths()).toEqual([1, 2, 3].map(segmentFile));
    return disk;
  };

  test.for([1, 2, 3])('segment %i is missing: rejected', async (id) => {
    const disk = await threeSegments(new LogModel());
    disk.drop(segmentFile(id));
    const error = await openErrorOf(disk, larger);
    expect(error.message).toContain('this segment is missing');
    expect(error.file).toBe(segmentFile(id));
  });

  test.for([1, 2])('segment %i is empty but a later one is not: rejected', async (id) => {
    const disk = await threeSegments(new LogModel());
    disk.replace(segmentFile(id), new Uint8Array(4096));
    await openErrorOf(disk, larger);
  });

  test('two segments are swapped: rejected', async () => {
    const disk = await threeSegments(new LogModel());
    const second = Buffer.from(disk.bytesOf(segmentFile(2)));
    disk.replace(segmentFile(2), disk.bytesOf(segmentFile(1)));
    disk.replace(segmentFile(1), second);
    expect((await openErrorOf(disk, larger)).message).toContain('misplaced');
  });

  test('a file is truncated: rejected', async () => {
    const disk = await threeSegments(new LogModel());
    for (const bytes of [4095, 3584, 512, 0]) {
      const shorter = disk.copy();
      shorter.replace(segmentFile(3), disk.bytesOf(segmentFile(3)).subarray(0, bytes));
      await openErrorOf(shorter, larger);
    }
  });

  test('a segment is replaced by an older copy: rejected', async () => {
    const disk = await logWith(new LogModel(), plans.slice(0, 1), larger);
    const older = Buffer.from(disk.bytesOf(segmentFile(1)));
    const longer = await logWith(new LogModel(), plans, larger);
    longer.replace(segmentFile(1), older);
    await openErrorOf(longer, larger);
  });

  test('the log of another node: rejected', async () => {
    const disk = await logWith(new LogModel(), plans, { ...larger, owner: 'a'.repeat(32) });
    const error = await openErrorOf(disk, { ...larger, owner: 'b'.repeat(32) });
    expect(error.message).toContain('another node');
  });

  test('an empty log after the node joined a cluster: rejected', async () => {
    const disk = await logWith(new LogModel(), [], larger);
    await openErrorOf(disk, { ...larger, formed: true });
    await (await openOn(disk, larger)).close();
  });
});

test('a stale frame from another history is rejected after a new one', async () => {
  // Both logs have the same sequence numbers and lengths; only the checksums differ.
  const sizes: readonly number[] = [100, 100, 100];
  const history = (mark: number): readonly BatchPlan[] =>
    sizes.map((bytes, at) => ({ rise: 1, payloads: [payload(bytes, at === 0 ? 1 : mark)] }));
  const old = await logWith(new LogModel(), history(2));
  const fresh = await logWith(new LogModel(), history(3).slice(0, 2));
  const third = old.calls
    .filter(({ action, path }) => action === 'write' && path === segmentFile(1))
    .at(-1);
  fresh.tearWrite(segmentFile(1), third?.position ?? 0, third?.bytes ?? new Uint8Array());
  expect((await openErrorOf(fresh)).message).toContain('does not follow the one before it');
});

describe('corruption after the log was opened', () => {
  test('a flipped bit gives an error with its location, never a wrong entry', async () => {
    const model = new LogModel();
    const disk = await logWith(model, [{ rise: 1, payloads: [payload(300), payload(300, 2)] }]);
    const wal = await openOn(disk);
    const bytes = disk.bytesOf(segmentFile(1));
    for (let at = 512; at < 1536; at++) {
      bytes[at] = (bytes[at] ?? 0) ^ 0x10;
      const read = wal.read(logIndex(1), logIndex(2), 10_000);
      await expect(read).rejects.toThrow(DamagedLogError);
      bytes[at] = (bytes[at] ?? 0) ^ 0x10;
    }
    await expectLog(wal, model);
    await wal.close();
  });

  test('a valid frame substituted for another is detected by its terms', async () => {
    const model = new LogModel();
    const plan: BatchPlan = { rise: 1, payloads: [payload(100)] };
    const disk = await logWith(model, [plan, plan]);
    const wal = await openOn(disk);
    const bytes = disk.bytesOf(segmentFile(1));
    bytes.copy(bytes, 1024, 512, 1024);
    await expect(wal.read(logIndex(2), logIndex(2), 1)).rejects.toThrow(DamagedLogError);
    await expect(wal.read(logIndex(1), logIndex(2), 1_000)).rejects.toThrow(DamagedLogError);
    await wal.close();
  });
});
