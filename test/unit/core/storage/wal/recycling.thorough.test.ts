// Segment freeing and recycling after compaction: when segments are freed, that in-flight reads
// complete, and that old data in a recycled segment is never accepted as new.
import { describe, expect, test } from 'vitest';
import { logIndex } from '../../../../../src/shared/lib/ids.ts';
import { DamagedLogError, DiskError } from '../../../../../src/core/storage/errors.ts';
import { LogModel, payload, type BatchPlan } from '../../../../support/log-batches.ts';
import { MemoryDisk } from '../../../../support/memory-disk.ts';
import {
  expectEntries,
  expectLog,
  openEmpty,
  openOn,
  openOrError,
  openErrorOf,
  segmentFile,
} from '../../../../support/wal-fixtures.ts';

const segmentBytes = 4608;
const options = { segmentBytes };
/** Six of nine sectors: each starts a new segment and leaves space for a compaction record. */
const filling = (mark: number): BatchPlan => ({
  payloads: [payload(1300, mark), payload(1300, mark + 1)],
  commit: 2,
});

/** A log with the given number of segments, two entries in each. */
async function filled(segments: number) {
  const { disk, model, wal } = await openEmpty(options);
  for (let mark = 1; mark <= segments; mark++) await wal.append(model.next(filling(mark)));
  await untilIdle();
  expect(wal.stats().segments).toBe(segments);
  return { disk, model, wal };
}

/** Waits for the append, if any, and then until the background work of the log is idle. */
async function untilIdle(append?: Promise<void>): Promise<void> {
  await append;
  for (let tick = 0; tick < 20; tick++) await new Promise((resolve) => void setImmediate(resolve));
}

/** A log whose spare, segment 5, is recycled from segment 1. */
async function recycled() {
  const log = await filled(3);
  const former = Buffer.from(log.disk.bytesOf(segmentFile(1)));
  await untilIdle(log.wal.append(log.model.next({ compact: 4 })));
  await untilIdle(log.wal.append(log.model.next(filling(8))));
  await log.wal.close();
  expect(names(log.disk)).toEqual(['003', '004', '005']);
  return { ...log, former };
}

const names = (disk: MemoryDisk): readonly string[] =>
  disk.paths().map((path) => path.replace('/wal/0000000', '').replace('.wal', ''));

describe('freeing segments', () => {
  test('frees all sealed bytes, which exclude the active and the spare segments', async () => {
    const { model, wal } = await filled(3);
    expect([wal.sealedBytes, wal.bytes]).toEqual([2 * segmentBytes, 4 * segmentBytes]);
    await untilIdle(wal.append(model.next({ compact: 6 })));
    expect([wal.sealedBytes, wal.bytes]).toEqual([0, 3 * segmentBytes]);
    await wal.close();
  });

  test('frees those before the first needed entry, one at a time, oldest first', async () => {
    const { disk, model, wal } = await filled(5);
    const before = wal.bytes;
    disk.calls.length = 0;
    await untilIdle(wal.append(model.next({ compact: 7 })));
    const calls = disk.calls
      .filter(({ action }) => action !== 'write')
      .map(({ action, path }) => `${action} ${path}`);
    expect(calls).toEqual([
      `rename ${segmentFile(1)}.preparing`,
      'syncDirectory /wal',
      `remove ${segmentFile(2)}`,
      'syncDirectory /wal',
      `remove ${segmentFile(3)}`,
      'syncDirectory /wal',
    ]);
    expect(names(disk)).toEqual(['001.preparing', '004', '005', '006']);
    expect(before).toBe(6 * segmentBytes);
    expect(wal.bytes).toBe(4 * segmentBytes);
    await expectEntries(wal, model);
    await wal.close();
    await expectLog(await openOn(disk, options), model);
    // The file kept for recycling does not survive a restart.
    expect(names(disk)).toEqual(['004', '005', '006']);
  });

  test('frees nothing until the compaction point is durable', async () => {
    const { disk, model, wal } = await filled(4);
    const entered = Promise.withResolvers<void>();
    const gate = Promise.withResolvers<void>();
    disk.fault = async ({ action }) => {
      if (action !== 'write') return;
      entered.resolve();
      await gate.promise;
    };
    const appended = wal.append(model.next({ compact: 8 }));
    await entered.promise;
    await untilIdle();
    expect(names(disk)).toEqual(['001', '002', '003', '004', '005']);
    gate.resolve();
    await appended;
    await untilIdle();
    expect(names(disk)).toEqual(['001.preparing', '004', '005']);
  });

  test('frees everything before the compaction record when the log is replaced', async () => {
    const { disk, model, wal } = await filled(4);
    await untilIdle(wal.append(model.next({ install: { beyond: 100, kept: false } })));
    expect(names(disk)).toEqual(['001.preparing', '004', '005']);
    await wal.append(model.next({ ...filling(7), commit: 2 }));
    await untilIdle(wal.append(model.next({ compact: 2 })));
    expect(names(disk)).toEqual(['004.preparing', '005', '006']);
    await wal.close();
    await expectLog(await openOn(disk, options), model);
  });

  test('resumes at the next open after a crash', async () => {
    const { disk, model, wal } = await filled(4);
    disk.fault = async ({ action }) => {
      if (action === 'rename') await new Promise(() => undefined);
    };
    await untilIdle(wal.append(model.next({ compact: 8 })));
    disk.fault = () => undefined;
    disk.cutPower();
    const again = await openOn(disk, options);
    await untilIdle();
    expect(names(disk)).toEqual(['001.preparing', '004', '005']);
    await expectLog(again, model);
  });

  test('zeroes a segment before reusing it', async () => {
    const { disk, model, wal } = await filled(3);
    await untilIdle(wal.append(model.next({ compact: 4 })));
    expect(names(disk)).toEqual(['001.preparing', '003', '004']);
    await untilIdle(wal.append(model.next(filling(8))));
    // Segment 5 is recycled from segment 1.
    expect(names(disk)).toEqual(['003', '004', '005']);
    expect(wal.stats()).toMatchObject({ freed: 2, reused: 1 });
    expect(disk.bytesOf(segmentFile(5)).every((byte) => byte === 0)).toBe(true);
    await wal.append(model.next(filling(9)));
    await wal.close();
    disk.cutPower();
    await expectLog(await openOn(disk, options), model);
  });

  test('keeps at most two spare segments over any number of rollovers', async () => {
    const { disk, model, wal } = await filled(2);
    for (let mark = 3; mark < 40; mark++) {
      await untilIdle(wal.append(model.next({ compact: 2, ...filling(mark) })));
      expect(disk.paths().length * segmentBytes).toBe(wal.bytes);
      expect(wal.bytes).toBeLessThanOrEqual(5 * segmentBytes);
    }
    expect(wal.stats().reused).toBeGreaterThan(20);
    await expectEntries(wal, model);
    await wal.close();
  });

  test.each(['ENOSPC', 'EIO'])(
    'a failure to zero a recycled segment (%s) matters only when it is needed',
    async (code) => {
      const { disk, model, wal } = await filled(3);
      await untilIdle(wal.append(model.next({ compact: 4 })));
      expect(names(disk)).toEqual(['001.preparing', '003', '004']);
      disk.fault = ({ action, path }) => {
        if (action === 'write' && path.endsWith('.preparing'))
          throw Object.assign(new Error(code), { code });
      };
      // Segment 4 starts, and the next one, recycled from segment 1, cannot be prepared.
      await untilIdle(wal.append(model.next(filling(8))));
      expect(names(disk)).toEqual(['001.preparing', '003', '004']);
      disk.fault = () => undefined;
      if (code === 'EIO') {
        await expect(wal.append(new LogModel(model).next(filling(9)))).rejects.toThrow(DiskError);
        return;
      }
      // Space became available before segment 5 was needed.
      await untilIdle(wal.append(model.next(filling(9))));
      expect(names(disk)).toEqual(['003', '004', '005', '006']);
      await wal.close();
      disk.cutPower();
      await expectLog(await openOn(disk, options), model);
    },
  );

  test('an error while freeing is permanent', async () => {
    const { disk, model, wal } = await filled(3);
    disk.fault = ({ action }) => {
      if (action === 'syncDirectory') throw new Error('EIO');
    };
    await untilIdle(wal.append(model.next({ compact: 6 })));
    await expect(wal.append(new LogModel(model).next({}))).rejects.toThrow(DiskError);
    expect(names(disk)).toEqual(['001.preparing', '002', '003', '004']);
    disk.fault = () => undefined;
    disk.cutPower();
    await expectLog(await openOn(disk, options), model);
  });
});

describe('a read in flight during compaction', () => {
  test('returns its entries, and its segments are kept until it finishes', async () => {
    const { disk, model, wal } = await filled(4);
    const gate = Promise.withResolvers<void>();
    disk.fault = ({ action }) => (action === 'open' ? gate.promise : undefined);
    const reading = wal.read(logIndex(1), logIndex(8), 1 << 20);
    const expected = model.range(1, 8).map(({ payload: bytes }) => Buffer.from(bytes));
    await untilIdle(wal.append(model.next({ compact: 8 })));
    expect(names(disk)).toContain('001');
    // A later read of compacted entries is rejected; reads of the remaining entries still work.
    await expect(wal.read(logIndex(8), logIndex(8), 1)).rejects.toThrow('not compacted');
    gate.resolve();
    expect((await reading).map(({ payload: bytes }) => Buffer.from(bytes))).toEqual(expected);
    await untilIdle();
    expect(names(disk)).not.toContain('001');
    await wal.close();
  });

  test('does not block freeing if it fails', async () => {
    const { disk, model, wal } = await filled(3);
    const gate = Promise.withResolvers<void>();
    disk.fault = async ({ action }) => {
      if (action !== 'read') return;
      await gate.promise;
      throw new Error('EIO');
    };
    const reading = wal.read(logIndex(1), logIndex(2), 1 << 20);
    await wal.append(model.next({ compact: 6 }));
    gate.resolve();
    await expect(reading).rejects.toThrow(DiskError);
    await untilIdle();
    expect(names(disk)).not.toContain('001');
  });
});

describe('G13: old data in a recycled segment', () => {
  test('is rejected in the spare segment, whether complete or from any sector on', async () => {
    const { disk, model, former } = await recycled();
    const written = former.findLastIndex((byte) => byte !== 0);
    for (let from = 0; from <= written; from += 512) {
      const corrupt = disk.copy();
      corrupt.tearWrite(segmentFile(5), from, former.subarray(from));
      await openErrorOf(corrupt, options);
    }
    await expectLog(await openOn(disk, options), model);
  });

  test('is rejected after the last frame, whatever its original position', async () => {
    const { disk, model, former } = await recycled();
    const active = disk.bytesOf(segmentFile(4));
    const end = (Math.floor(active.findLastIndex((byte) => byte !== 0) / 512) + 1) * 512;
    expect(end).toBeLessThan(segmentBytes - 512);
    for (let from = 512; from + 512 <= segmentBytes; from += 512) {
      const frame = former.subarray(from, Math.min(from + segmentBytes - end, segmentBytes));
      if (frame.every((byte) => byte === 0)) continue;
      const corrupt = disk.copy();
      corrupt.tearWrite(segmentFile(4), end, frame);
      const result = await openOrError(corrupt, options);
      // This includes a frame that extended past the available space.
      expect(result).toBeInstanceOf(DamagedLogError);
    }
    await expectLog(await openOn(disk, options), model);
  });

  test('any single flipped bit in a compacted log is rejected', async () => {
    const { disk, model } = await recycled();
    for (const path of disk.paths()) {
      const bytes = disk.bytesOf(path);
      for (let at = 0; at < bytes.length; at++) {
        const mask = 1 << (at % 8);
        bytes[at] = (bytes[at] ?? 0) ^ mask;
        await openErrorOf(disk, options);
        disk.calls.length = 0;
        bytes[at] = (bytes[at] ?? 0) ^ mask;
      }
    }
    await expectLog(await openOn(disk, options), model);
  });
});

describe('missing segments are rejected', () => {
  test('if leading segments with uncompacted entries are missing', async () => {
    const { disk, model, wal } = await filled(5);
    await untilIdle(wal.append(model.next({ compact: 5 })));
    await wal.close();
    expect(names(disk)).toEqual(['001.preparing', '003', '004', '005', '006']);
    disk.drop(segmentFile(3));
    const error = await openErrorOf(disk, options);
    expect(error.message).toContain('this segment is missing');
    expect(error.file).toBe(segmentFile(3));
  });

  test('if only the unwritten spare segment remains', async () => {
    const { disk, wal } = await filled(2);
    await wal.close();
    for (const id of [1, 2]) disk.drop(segmentFile(id));
    expect(names(disk)).toEqual(['003']);
    expect((await openErrorOf(disk, options)).file).toBe(segmentFile(2));
  });

  test('if they held the compaction point', async () => {
    const { disk, model, wal } = await filled(3);
    await wal.append(model.next({ compact: 6 }));
    await untilIdle(wal.append(model.next(filling(4))));
    await wal.close();
    expect(names(disk)).toEqual(['003', '004', '005']);
    disk.drop(segmentFile(3));
    expect((await openErrorOf(disk, options)).file).toBe(segmentFile(3));
  });
});
