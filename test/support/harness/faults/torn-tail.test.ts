// Tests the harness's torn write on the real log: it is truncated and earlier entries are intact.
import { join } from 'node:path';
import { pino } from 'pino';
import { expect, test } from 'vitest';
import { seededRandom } from '../../../../src/shared/lib/random.ts';
import { openWal } from '../../../../src/core/storage/wal/open-wal.ts';
import { tempDirForEach } from '../../hooks.ts';
import { LogModel, payload } from '../../log-batches.ts';
import { expectEntries, expectLog } from '../../wal-fixtures.ts';
import { tearTail } from './torn-tail.ts';

const dataDir = tempDirForEach('torn-tail');

// Each seed omits a different sector of the frame, including the first.
test.for([1, 2, 3, 4, 5, 6, 7, 8])('only the torn tail is truncated (seed %i)', async (seed) => {
  const lines: string[] = [];
  const log = pino({}, { write: (line: string) => void lines.push(line) });
  const options = { segmentBytes: 64 * 1024, log };
  const directory = join(dataDir, 'wal');
  const model = new LogModel();
  const wal = await openWal(directory, options);
  for (let write = 0; write < 5; write++)
    await wal.append(model.next({ rise: 1, payloads: [payload(100), payload(700, 2)] }));
  await wal.close();

  await tearTail(dataDir, seededRandom(seed));

  const again = await openWal(directory, options);
  await expectLog(again, model);
  await again.append(model.next({ payloads: [payload(50)] }));
  await expectEntries(again, model);
  await again.close();
  expect(lines.join('')).toContain('torn and never acknowledged: cut');
});
