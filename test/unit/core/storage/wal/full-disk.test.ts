// When there is no disk space for the next segment, appends wait instead of failing, because no
// write has started.
import { describe, expect, test } from 'vitest';
import { DiskError } from '../../../../../src/core/storage/errors.ts';
import type { WriteAheadLog } from '../../../../../src/core/storage/wal/write-ahead-log.ts';
import { LogModel, payload } from '../../../../support/log-batches.ts';
import { until } from '../../../../support/poll.ts';
import { expectEntries, expectLog, openEmpty, openOn } from '../../../../support/wal-fixtures.ts';

const options = { segmentBytes: 4096 };

/** A log whose active segment has space for two such entries, on a disk where no file can grow. */
async function filled(code = 'ENOSPC') {
  const { disk, model, wal } = await openEmpty(options);
  const fill = (): void => {
    disk.fault = ({ action, path, bytes, position }) => {
      const end = (position ?? 0) + (bytes?.length ?? 0);
      if (action === 'write' && end > disk.bytesOf(path).length)
        throw Object.assign(new Error(`${code}: no space`), { code });
    };
  };
  const free = (): void => {
    disk.fault = () => undefined;
  };
  const entry = (mark: number) => model.next({ payloads: [payload(1200, mark)] });
  return { disk, model, wal, fill, free, entry };
}

const untilStarved = (wal: WriteAheadLog, state: 'spare' | 'appends'): Promise<void> =>
  until(state, () => wal.outOfSpace === state);

describe('a log without disk space for its next segment', () => {
  test('reports it before the active segment is full, and leaves no partial file', async () => {
    const { disk, model, wal, fill, free, entry } = await filled();
    fill();
    await wal.append(entry(1));
    await wal.append(entry(2));
    await untilStarved(wal, 'spare');
    expect(disk.paths()).toHaveLength(1);
    wal.resume();
    await untilStarved(wal, 'spare');
    free();
    wal.resume();
    await until(
      'the next segment',
      () => disk.paths().length === 2 && wal.outOfSpace === 'no',
      5000,
    );
    await wal.append(entry(3));
    expect(wal.stats()).toMatchObject({ rolls: 1, stalls: 0 });
    await expectEntries(wal, model);
    await wal.close();
  });

  test.each(['ENOSPC', 'EDQUOT', 'EMFILE', 'ENFILE'])(
    'blocks appends (%s) and makes them durable once there is space',
    async (code) => {
      const { disk, model, wal, fill, free, entry } = await filled(code);
      fill();
      await wal.append(entry(1));
      await wal.append(entry(2));
      let durable = 0;
      const appends = [3, 4].map((mark) => wal.append(entry(mark)).then(() => durable++));
      await untilStarved(wal, 'appends');
      wal.resume();
      await untilStarved(wal, 'appends');
      expect(durable).toBe(0);
      free();
      wal.resume();
      await Promise.all(appends);
      expect(wal.outOfSpace).toBe('no');
      await expectEntries(wal, model);
      disk.cutPower();
      await expectLog(await openOn(disk, options), model);
    },
  );

  test('rejects blocked appends on close, and reopens with all durable entries', async () => {
    const { disk, model, wal, fill, free, entry } = await filled();
    fill();
    await wal.append(entry(1));
    await wal.append(entry(2));
    const before = new LogModel(model);
    const waiting = expect(wal.append(entry(3))).rejects.toThrow(DiskError);
    await untilStarved(wal, 'appends');
    await wal.close();
    await waiting;
    free();
    disk.cutPower();
    await expectLog(await openOn(disk, options), before);
  });

  test('fails if a log write itself runs out of space, because the contents are then unknown', async () => {
    const { disk, wal, entry } = await filled();
    disk.fault = ({ action, path }) => {
      if (action === 'write' && path.endsWith('.wal'))
        throw Object.assign(new Error('ENOSPC'), { code: 'ENOSPC' });
    };
    await expect(wal.append(entry(1))).rejects.toThrow(DiskError);
    expect(wal.outOfSpace).toBe('no');
  });
});
