// Simulates a process that writes a log to an in-memory disk and crashes at a chosen disk
// operation. In-flight operations and unsynced data may or may not survive.
import { expect } from 'vitest';
import { logIndex } from '../../../../../src/shared/lib/ids.ts';
import type { Random } from '../../../../../src/shared/lib/random.ts';
import type { LogStore } from '../../../../../src/core/ports/ports.ts';
import type {
  Configuration,
  HardState,
  LogEntry,
  CompactionPoint,
} from '../../../../../src/core/raft/index.ts';
import type { WalOptions } from '../../../../../src/core/storage/wal/open-wal.ts';
import type { WriteAheadLog } from '../../../../../src/core/storage/wal/write-ahead-log.ts';
import { LogModel, type BatchPlan } from '../../../../support/log-batches.ts';
import type { DiskCall, MemoryDisk } from '../../../../support/memory-disk.ts';
import { openOn } from '../../../../support/wal-fixtures.ts';

const SECTOR = 512;

/** When the process crashes, and how much unsynced data survives. */
export interface CrashPlan {
  /** Number of operations that complete. The next one, and any concurrent ones, are in flight. */
  readonly after: number;
  readonly power: boolean;
  /** Probability that an unsynced sector or directory change reaches the disk anyway. */
  readonly keepChance: number;
}

/** The result of one process run. */
export interface RunResult {
  /** Operations that completed. */
  readonly operations: number;
  readonly crashed: boolean;
  /** The permitted log states: the acknowledged one first, then one for each batch in flight. */
  readonly candidates: readonly LogModel[];
  /** The open log, if the process did not crash. */
  readonly wal: WriteAheadLog | undefined;
}

/**
 * Appends `groups`, each synchronously, to the log on `disk`, which must match `model`. The log's
 * background work interleaves with the writes in random order.
 */
export async function runProcess(
  disk: MemoryDisk,
  model: LogModel,
  groups: readonly (readonly BatchPlan[])[],
  options: WalOptions & { readonly random: Random; readonly crashPlan?: CrashPlan },
): Promise<RunResult> {
  const { random, crashPlan, ...walOptions } = options;
  const operations = attach(disk, random, crashPlan?.after ?? Infinity);
  let candidates: LogModel[] = [model];
  const run = async (): Promise<WriteAheadLog> => {
    const wal = await openOn(disk, walOptions);
    for (const plans of groups) {
      const next = new LogModel(candidates[0]);
      const appends = plans.map((plan) => {
        const appended = wal.append(next.next(plan));
        candidates.push(new LogModel(next));
        return appended;
      });
      await Promise.all(appends);
      candidates = [next];
      // Sometimes let the background work run ahead.
      if (random.next() < 0.5) await operations.idle();
    }
    await operations.idle();
    await wal.close();
    return wal;
  };
  const running = run();
  // After a crash, `running` never settles.
  const wal = await Promise.race([running, operations.crashed]);
  if (wal === undefined && crashPlan !== undefined)
    crash(disk, operations.inFlight, crashPlan, random);
  disk.fault = () => undefined;
  return { operations: operations.count(), crashed: wal === undefined, candidates, wal };
}

interface Operations {
  readonly count: () => number;
  readonly crashed: Promise<undefined>;
  readonly inFlight: readonly DiskCall[];
  /** Resolves when no operation is in flight. */
  idle(): Promise<void>;
}

const tick = (): Promise<void> => new Promise((resolve) => void setImmediate(resolve));
const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');
const configText = ({ index, payload }: Configuration): string => `${index}=${hex(payload)}`;

/** Completes in-flight operations one at a time in random order, and crashes after `after`. */
function attach(disk: MemoryDisk, random: Random, after: number): Operations {
  const inFlight: DiskCall[] = [];
  const resolvers = new Map<DiskCall, () => void>();
  const crashed = Promise.withResolvers<undefined>();
  let count = 0;
  let pumping: Promise<void> | undefined;
  const pump = async (): Promise<void> => {
    for (await tick(); inFlight.length > 0; await tick()) {
      if (count === after) {
        crashed.resolve(undefined);
        // After the crash, no operation completes.
        await new Promise(() => undefined);
      }
      const [call] = inFlight.splice(random.integer(0, inFlight.length), 1);
      count++;
      if (call !== undefined) resolvers.get(call)?.();
    }
    pumping = undefined;
  };
  disk.fault = (call) =>
    new Promise((resolve) => {
      inFlight.push(call);
      resolvers.set(call, resolve);
      pumping ??= pump();
    });
  const idle = async (): Promise<void> => {
    await tick();
    if (pumping === undefined) return;
    await pumping;
    await idle();
  };
  return { count: () => count, crashed: crashed.promise, inFlight, idle };
}

function crash(
  disk: MemoryDisk,
  inFlight: readonly DiskCall[],
  { power, keepChance }: CrashPlan,
  random: Random,
): void {
  for (const { action, path, bytes, position = 0 } of inFlight) {
    if (action !== 'write' || bytes === undefined || !disk.paths().includes(path)) continue;
    const cached = disk.bytesOf(path);
    for (let at = 0; at < bytes.length && position + at < cached.length; at += SECTOR) {
      if (random.next() >= keepChance) continue;
      const sector = bytes.subarray(at, at + SECTOR);
      if (random.next() < 0.5) disk.tearWrite(path, position + at, sector);
      else cached.set(sector, position + at);
    }
  }
  if (power) disk.cutPower(() => random.next() < keepChance);
}

/** Opens the log after a run and returns the candidate that it matches exactly. */
export async function recoveredModel(
  disk: MemoryDisk,
  { candidates }: RunResult,
  options: WalOptions,
): Promise<LogModel> {
  const wal = await openOn(disk, options);
  const found = await readText(wal);
  await wal.close();
  const match = candidates.find((candidate) => textOf(candidate) === found);
  if (match === undefined) expect(found).toBe(candidates.map(textOf).join('\nor\n'));
  return match ?? new LogModel();
}

interface LogContent {
  readonly hardState: HardState;
  readonly compacted: CompactionPoint;
  readonly configurations: readonly Configuration[];
  readonly entries: readonly LogEntry[];
}

async function readText(store: LogStore): Promise<string> {
  const { compacted, lastIndex } = store.atOpen;
  const from = logIndex(compacted.index + 1);
  const entries = from > lastIndex ? [] : await store.read(from, lastIndex, 1 << 30);
  return textOf({ ...store.atOpen, entries });
}

function textOf({ hardState, compacted, configurations, entries }: LogContent): string {
  return [
    `term ${hardState.term} vote ${hardState.votedFor} commit ${hardState.commitIndex}`,
    `compacted ${compacted.index} of ${compacted.term} with ${configText(compacted.configuration)}`,
    `configurations ${configurations.map(configText).join(' ')}`,
    ...entries.map(({ index, term, kind, payload }) => `${index} ${term} ${kind} ${hex(payload)}`),
  ].join('\n');
}
