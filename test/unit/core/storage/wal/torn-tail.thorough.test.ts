// A torn write was never acknowledged, so recovery truncates it and nothing else.
import { describe, expect, test } from 'vitest';
import { DamagedLogError } from '../../../../../src/core/storage/errors.ts';
import { LogModel, payload, type BatchPlan } from '../../../../support/log-batches.ts';
import type { MemoryDisk } from '../../../../support/memory-disk.ts';
import {
  expectLog,
  logWith,
  openOn,
  openOrError,
  openErrorOf,
  segmentFile,
} from '../../../../support/wal-fixtures.ts';

const zeros = new Uint8Array(4096);

interface WriteFixture {
  readonly disk: MemoryDisk;
  /** Before and after the last write. */
  readonly before: LogModel;
  readonly after: LogModel;
  /** The last write's position in the segment. */
  readonly from: number;
  readonly to: number;
}

/** A log whose last write is the last plan. */
async function withWrites(plans: readonly BatchPlan[], segment = 1): Promise<WriteFixture> {
  const before = new LogModel();
  await logWith(before, plans.slice(0, -1));
  const after = new LogModel();
  const disk = await logWith(after, plans);
  const write = disk.calls.findLast(
    (call) => call.action === 'write' && call.path === segmentFile(segment),
  );
  const from = write?.position ?? Number.NaN;
  return { disk, before, after, from, to: from + (write?.bytes?.length ?? Number.NaN) };
}

const early: BatchPlan = { rise: 1, payloads: [payload(100), payload(700, 2)], commit: 1 };
const lastWrites: readonly (readonly [string, BatchPlan])[] = [
  ['a vote', { rise: 1 }],
  ['one small entry', { payloads: [payload(30)] }],
  ['entries over four sectors', { payloads: [1, 2, 3].map((mark) => payload(600, mark)) }],
  ['4 KiB of zeros', { payloads: [zeros] }],
  ['a truncation and a new term', { rise: 1, cut: 1, payloads: [payload(900, 5)] }],
];

describe('the last write, zeroed from any byte on (G1, G13)', () => {
  test.for(lastWrites)('%s: is intact, truncated or rejected, never partial', async ([, plan]) => {
    const { disk, before, after, from, to } = await withWrites([early, plan]);
    const outcomes = { whole: 0, cut: 0, refused: 0 };
    for (let at = from; at < to; at++) {
      const torn = disk.copy();
      torn.tearWrite(segmentFile(1), at, new Uint8Array(to - at));
      const intact = torn.bytesOf(segmentFile(1)).equals(disk.bytesOf(segmentFile(1)));
      const result = await openOrError(torn);
      if (result instanceof DamagedLogError) {
        // Rejection happens only for a tear inside a sector, which no device produces: in the
        // last sector, so that none is missing, or in the header, so that the extent is unknown.
        expect(at % 512).not.toBe(0);
        expect(at > to - 512 || at < from + 40).toBe(true);
        outcomes.refused++;
        continue;
      }
      await expectLog(result, intact ? after : before);
      outcomes[intact ? 'whole' : 'cut']++;
      await result.close();
    }
    expect(outcomes.cut).toBeGreaterThan(0);
  });

  test('is truncated whichever sectors are missing, and the log stays writable', async () => {
    const { disk, before, from, to } = await withWrites([
      early,
      { payloads: [payload(1100), zeros.subarray(0, 1400)] },
    ]);
    const sectors = (to - from) / 512;
    expect(sectors).toBe(6);
    for (let missing = 1; missing < 2 ** sectors; missing++) {
      const torn = disk.copy();
      for (let at = 0; at < sectors; at++) {
        if (missing & (1 << at))
          torn.tearWrite(segmentFile(1), from + at * 512, zeros.subarray(0, 512));
      }
      const model = new LogModel(before);
      const wal = await openOn(torn);
      await expectLog(wal, model);
      await wal.append(model.next({ rise: 2, payloads: [payload(20, 9)] }));
      await wal.close();
      torn.cutPower();
      const again = await openOn(torn);
      await expectLog(again, model);
      await again.close();
    }
  });

  test('the first write of a segment is torn together with the segment header', async () => {
    const fill: BatchPlan = { rise: 1, payloads: [payload(6000)] };
    const { disk, before, from, to } = await withWrites(
      [fill, { payloads: [payload(1500, 3)] }],
      2,
    );
    expect(from).toBe(0);
    const sectors = to / 512;
    for (let missing = 1; missing < 2 ** sectors; missing++) {
      const torn = disk.copy();
      for (let at = 0; at < sectors; at++) {
        if (missing & (1 << at)) torn.tearWrite(segmentFile(2), at * 512, zeros.subarray(0, 512));
      }
      const model = new LogModel(before);
      const wal = await openOn(torn);
      await expectLog(wal, model);
      await wal.append(model.next({ payloads: [payload(20, 9)] }));
      await wal.close();
      const again = await openOn(torn);
      await expectLog(again, model);
      await again.close();
    }
  });
});

describe('acknowledged writes that look torn', () => {
  test('a sector of the second-to-last write is zero: rejected, not truncated', async () => {
    const model = new LogModel();
    const plan: BatchPlan = { rise: 1, payloads: [payload(1500)] };
    const disk = await logWith(model, [early, plan, { payloads: [payload(10)] }]);
    const writes = disk.calls.filter(
      ({ action, path }) => action === 'write' && path === segmentFile(1),
    );
    const { position = 0, bytes = zeros } = writes.at(-2) ?? {};
    for (let at = position; at < position + bytes.length; at += 512) {
      const corrupt = disk.copy();
      corrupt.tearWrite(segmentFile(1), at, zeros.subarray(0, 512));
      const error = await openErrorOf(corrupt);
      expect(error.file).toBe(segmentFile(1));
    }
  });

  test('the whole second-to-last write is zero: rejected', async () => {
    const disk = await logWith(new LogModel(), [early, { rise: 1 }, { payloads: [payload(10)] }]);
    const writes = disk.calls.filter(
      ({ action, path }) => action === 'write' && path === segmentFile(1),
    );
    disk.tearWrite(segmentFile(1), writes.at(-2)?.position ?? 0, zeros.subarray(0, 512));
    expect((await openErrorOf(disk)).message).toContain('unexpected data after the end');
  });

  test('a sector of the last write before a rollover is zero: rejected', async () => {
    const fill: BatchPlan = { rise: 1, payloads: [payload(6000)] };
    const disk = await logWith(new LogModel(), [fill, { payloads: [payload(1500, 3)] }]);
    disk.tearWrite(segmentFile(1), 1024, zeros.subarray(0, 512));
    expect((await openErrorOf(disk)).exitCode).toBe(11);
  });

  test('corruption in a frame with an all-zero payload is rejected', async () => {
    const { disk, from } = await withWrites([early, { payloads: [zeros] }]);
    disk.bytesOf(segmentFile(1))[from + 2000] = 1;
    const error = await openErrorOf(disk);
    expect(error.offset).toBe(from);
    expect(error.message).toContain('docs/operations/recovery.md');
  });
});

test('a write whose sync was interrupted by a crash is made durable before use', async () => {
  const model = new LogModel();
  const disk = await logWith(model, [early]);
  const wal = await openOn(disk);
  disk.fault = ({ action, path, bytes, position }) => {
    if (action !== 'write' || bytes === undefined) return;
    // The process crashes with the bytes in the page cache but not on disk.
    disk.bytesOf(path).set(bytes, position);
    throw new Error('EIO');
  };
  const batch = model.next({ rise: 1, payloads: [payload(2000, 4)] });
  await expect(wal.append(batch)).rejects.toThrow('EIO');
  disk.fault = () => undefined;
  const opened = await openOn(disk);
  await expectLog(opened, model);
  disk.cutPower();
  const again = await openOn(disk);
  await expectLog(again, model);
  await again.close();
});
