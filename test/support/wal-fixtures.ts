// Fixtures and assertions for small write-ahead logs on an in-memory disk.
import { expect } from 'vitest';
import type { LogStore } from '../../src/core/ports/ports.ts';
import type { Configuration, CompactionPoint } from '../../src/core/raft/index.ts';
import { DamagedLogError } from '../../src/core/storage/errors.ts';
import { openWal, type WalOptions } from '../../src/core/storage/wal/open-wal.ts';
import type { WriteAheadLog } from '../../src/core/storage/wal/write-ahead-log.ts';
import { type BatchPlan, LogModel } from './log-batches.ts';
import { MemoryDisk } from './memory-disk.ts';
import { runsOf } from './raft/entries.ts';

const walDirectory = '/wal';
export const segmentFile = (id: number): string =>
  `${walDirectory}/${String(id).padStart(10, '0')}.wal`;

export function openOn(files: MemoryDisk, options: WalOptions = {}): Promise<WriteAheadLog> {
  return openWal(walDirectory, { segmentBytes: 8192, ...options, files });
}

/** A new log on its own disk, and the model that generates its batches. */
export async function openEmpty(options: WalOptions = {}) {
  const disk = new MemoryDisk();
  return { disk, model: new LogModel(), wal: await openOn(disk, options) };
}

/** Builds a log with one write per plan. */
export async function logWith(
  model: LogModel,
  plans: readonly BatchPlan[],
  options: WalOptions = {},
): Promise<MemoryDisk> {
  const disk = new MemoryDisk();
  const wal = await openOn(disk, options);
  for (const plan of plans) await wal.append(model.next(plan));
  await wal.close();
  return disk;
}

const text = (entries: LogModel['entries']): readonly string[] =>
  entries.map(({ index, term, kind, payload }) =>
    [index, term, kind, Buffer.from(payload).toString('hex')].join(' '),
  );

const plainConfiguration = ({ index, payload }: Configuration): string =>
  `${index} ${Buffer.from(payload).toString('hex')}`;
const plainCompaction = ({ index, term, configuration }: CompactionPoint): string =>
  `${index} ${term} ${plainConfiguration(configuration)}`;

/** Asserts that the store matches the model, in its stored log and on disk. */
export async function expectLog(store: LogStore, model: LogModel): Promise<void> {
  expect(store.atOpen.hardState).toEqual(model.hardState);
  expect(plainCompaction(store.atOpen.compacted)).toEqual(plainCompaction(model.compacted));
  expect(store.atOpen.configurations.map(plainConfiguration)).toEqual(
    model.configurations.map(plainConfiguration),
  );
  await expectEntries(store, model);
  expect(store.atOpen.lastIndex).toBe(model.lastIndex);
  expect(store.atOpen.runs).toEqual(runsOf(model.entries));
}

/** Asserts that every entry matches the model. */
export async function expectEntries(store: LogStore, model: LogModel): Promise<void> {
  if (model.entries.length === 0) return;
  const found = await store.read(model.firstIndex, model.lastIndex, Number.MAX_SAFE_INTEGER);
  expect(text([...found])).toEqual(text(model.entries));
}

/** Opens the log or returns the corruption error. Any other error fails the test. */
export async function openOrError(
  disk: MemoryDisk,
  options: WalOptions = {},
): Promise<WriteAheadLog | DamagedLogError> {
  try {
    return await openOn(disk, options);
  } catch (error) {
    if (error instanceof DamagedLogError) return error;
    throw error;
  }
}

export async function openErrorOf(
  disk: MemoryDisk,
  options: WalOptions = {},
): Promise<DamagedLogError> {
  const result = await openOrError(disk, options);
  if (result instanceof DamagedLogError) return result;
  await result.close();
  throw new Error('the log was opened');
}
