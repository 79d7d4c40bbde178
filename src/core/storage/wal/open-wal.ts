// Opens the WAL: creates the directory, replays the segments, makes the last write durable and
// starts the writer.
import type { Logger } from 'pino';
import { assert } from '../../../shared/lib/assert.ts';
import { errorCode } from '../../../shared/lib/errors.ts';
import { UnknownFormatError } from '../../../shared/lib/unknown-format.ts';
import { DamagedLogError, DiskError, isUnreadable } from '../errors.ts';
import { isZeroSector, sectorBytes } from './frame.ts';
import { scanSegment, type ScanResult } from './recovery.ts';
import { hasAllEntries, emptyReplay, type Extent, type Replay } from './replay.ts';
import {
  maxOwnerBytes,
  minSegmentBytes,
  prepareSegment,
  segmentIdOf,
  segmentPath,
  unfinishedSuffix,
  type Segment,
} from './segment.ts';
import { diskFiles, type WalFiles } from './wal-files.ts';
import { largestBody, WriteAheadLog, type WalSettings } from './write-ahead-log.ts';

export interface WalOptions {
  /**
   * Segment size, a multiple of 512. Default 64 MiB, maximum 2 GiB. Existing segments keep their
   * size.
   */
  readonly segmentBytes?: number;
  /**
   * Maximum frame body size. A single larger entry gets its own frame, up to the segment size.
   * Default 1 MiB.
   */
  readonly maxFrameBytes?: number;
  /**
   * The node's incarnation, written into each segment so that another node's log is rejected. At
   * most 64 ASCII bytes.
   */
  readonly owner?: string;
  /**
   * True if the node is known to have joined a cluster; an empty log is then rejected as lost.
   * Default false.
   */
  readonly formed?: boolean;
  readonly log?: Logger;
  /** File system override for the simulator and tests. */
  readonly files?: WalFiles;
}

const defaultSegmentBytes = 64 * 1024 * 1024;
const maxSegmentBytes = 2 ** 31;
const defaultFrameBytes = 1024 * 1024;

/**
 * Opens the log in `directory`, creating it if necessary.
 * @throws DamagedLogError (exit 11) if acknowledged data is corrupt or missing; the files are left
 * unchanged.
 * @throws UnknownFormatError (exit 14) if a later version wrote to it; the files are left
 * unchanged.
 * @throws DiskError (exit 10) on an I/O error.
 */
export async function openWal(directory: string, options: WalOptions = {}): Promise<WriteAheadLog> {
  const segmentBytes = options.segmentBytes ?? defaultSegmentBytes;
  assert(
    segmentBytes % sectorBytes === 0 &&
      segmentBytes >= minSegmentBytes &&
      segmentBytes <= maxSegmentBytes,
    'segmentBytes is a multiple of 512 between 2048 and 2 GiB',
  );
  const owner = options.owner ?? '';
  assert(Buffer.byteLength(owner) <= maxOwnerBytes, 'owner is at most 64 bytes');
  const settings: WalSettings = {
    directory,
    owner,
    segmentBytes,
    maxFrameBytes: Math.min(options.maxFrameBytes ?? defaultFrameBytes, largestBody(segmentBytes)),
    files: options.files ?? diskFiles,
    log: options.log,
  };
  try {
    return await open(settings, options.formed ?? false);
  } catch (error) {
    if (error instanceof DamagedLogError || error instanceof UnknownFormatError) throw error;
    throw new DiskError('Opening the log', error);
  }
}

/**
 * True if the directory has no log, or one that was never written to. An unreadable log counts as
 * non-empty and is diagnosed on open.
 * @throws DiskError (exit 10) on other I/O errors.
 */
export async function walIsEmpty(directory: string, files: WalFiles = diskFiles): Promise<boolean> {
  try {
    return await isUnwritten(directory, files);
  } catch (error) {
    if (isUnreadable(error)) return false;
    throw new DiskError('Opening the log', error);
  }
}

async function isUnwritten(directory: string, files: WalFiles): Promise<boolean> {
  const ids = await segmentIds(directory, files).catch((error: unknown): number[] => {
    if (errorCode(error) === 'ENOENT') return [];
    throw error;
  });
  if (ids.length === 0) return true;
  if (!ids.includes(1)) return false;
  const file = await files.open(segmentPath(directory, 1), 'read');
  try {
    const start = Buffer.alloc(2 * sectorBytes);
    await file.read(start, 0);
    return isZeroSector(start, 0) && isZeroSector(start, sectorBytes);
  } finally {
    await file.close();
  }
}

/** The ids of the segments in the directory, in ascending order. */
export async function segmentIds(directory: string, files: WalFiles): Promise<number[]> {
  const names = await files.list(directory);
  const ids = names.map(segmentIdOf).filter((id) => id !== undefined);
  return ids.toSorted((a, b) => a - b);
}

async function open(settings: WalSettings, formed: boolean): Promise<WriteAheadLog> {
  const { directory, files, segmentBytes } = settings;
  await files.makeDirectory(directory);
  for (const name of await files.list(directory)) {
    if (name.endsWith(unfinishedSuffix)) await files.remove(`${directory}/${name}`);
  }
  // The rename of a segment just before a crash may not be durable yet.
  await files.syncDirectory(directory);
  const replay = emptyReplay(settings.owner);
  const { segments, end, unused } = await replayAll(settings, replay);
  if (formed && replay.entries.lastIndex === 0) {
    const path = segmentPath(directory, 1);
    throw new DamagedLogError(path, 0, 'the log is empty, but this node has joined a cluster');
  }
  if (end.torn !== undefined) await zeroTornWrite(settings, end.torn);
  if (replay.lastWrite !== undefined) await rewriteLastWrite(files, replay.lastWrite);

  let active = segments.at(-1);
  if (
    active === undefined ||
    (end.nextSector === 0 && active.sectors * sectorBytes !== segmentBytes)
  ) {
    // The segment was never written to: create it, or recreate it with the configured size.
    const id = active?.id ?? 1;
    await prepareSegment(files, directory, { id, bytes: segmentBytes }, () => false);
    const baseSector = active?.baseSector ?? 0;
    active = {
      id,
      path: segmentPath(directory, id),
      baseSector,
      sectors: segmentBytes / sectorBytes,
    };
    segments.splice(-1, 1, active);
  }
  const spareReady = unused.some(
    (spare) => spare.id === active.id + 1 && spare.sectors * sectorBytes === segmentBytes,
  );
  const { entries, sequence, previousCrc, compactionSegment } = replay;
  return new WriteAheadLog(settings, {
    atOpen: {
      hardState: replay.hardState,
      compacted: replay.compacted,
      configurations: replay.configurations,
      runs: entries.runs.all,
      lastIndex: entries.lastIndex,
    },
    entries,
    segments,
    file: await files.open(active.path, 'durable'),
    nextSector: end.nextSector,
    sequence,
    previousCrc,
    compactionSegment,
    spareReady,
  });
}

export interface ReplayResult {
  /** Segments up to the one in which the log ends. */
  readonly segments: Segment[];
  readonly end: { readonly nextSector: number; readonly torn: Extent | undefined };
  /** Preallocated segments after the end of the log. */
  readonly unused: readonly Segment[];
}

/**
 * Reads every segment without modifying anything.
 * @throws DamagedLogError
 */
export async function replayAll(
  { directory, files }: Pick<WalSettings, 'directory' | 'files'>,
  replay: Replay,
): Promise<ReplayResult> {
  const segments: Segment[] = [];
  const unused: Segment[] = [];
  let end: Extract<ScanResult, { kind: 'open' }> | undefined;
  let baseSector = 0;
  const ids = await segmentIds(directory, files);
  const first = ids[0] ?? 1;
  const missing = (id: number): DamagedLogError =>
    new DamagedLogError(segmentPath(directory, id), 0, 'this segment is missing');
  for (const [at, id] of ids.entries()) {
    if (id !== first + at) throw missing(first + at);
    const location = { id, path: segmentPath(directory, id), baseSector };
    const segment = await scanFile(files, location, replay, { isFirst: at === 0, end });
    if (end !== undefined) {
      unused.push(segment.segment);
      continue;
    }
    segments.push(segment.segment);
    baseSector += segment.segment.sectors;
    if (segment.result.kind === 'open') end = segment.result;
  }
  if (end === undefined && ids.length > 0) throw missing(first + ids.length);
  // Segments before the first one found may be missing only if compaction freed them.
  const wasFreed = replay.compactionSegment !== undefined && hasAllEntries(replay);
  if (first > 1 && !wasFreed) throw missing(first - 1);
  return { segments, end: end ?? { nextSector: 0, torn: undefined }, unused };
}

async function scanFile(
  files: WalFiles,
  location: Omit<Segment, 'sectors'>,
  replay: Replay,
  { isFirst, end }: { readonly isFirst: boolean; readonly end: object | undefined },
): Promise<{ readonly segment: Segment; readonly result: ScanResult }> {
  const file = await files.open(location.path, 'read');
  try {
    if (file.size % sectorBytes !== 0 || file.size < minSegmentBytes) {
      throw new DamagedLogError(
        location.path,
        file.size,
        `invalid segment size: ${file.size} bytes`,
      );
    }
    const segment = { ...location, sectors: file.size / sectorBytes };
    if (end === undefined) {
      return { segment, result: await scanSegment(file, segment, replay, isFirst) };
    }
    // The log ended in an earlier, unsealed segment, so this one must be empty. No sector tag
    // matches sequence -1, so any written sector is reported as corruption.
    const empty = await scanSegment(file, segment, { ...replay, sequence: -1 }, false);
    assert(empty.kind === 'open' && empty.torn === undefined, 'a spare segment is empty');
    return { segment, result: empty };
  } finally {
    await file.close();
  }
}

/** Zeroes a torn write, so that the next frame is written over zeros like every other frame. */
async function zeroTornWrite(settings: WalSettings, torn: Extent): Promise<void> {
  const { segment, from, to } = torn;
  const bytes = (to - from) * sectorBytes;
  settings.log?.warn(
    { file: segment.path, offset: from * sectorBytes, bytes },
    'the last write to the log was torn and never acknowledged: cut',
  );
  const file = await settings.files.open(segment.path, 'durable');
  try {
    await file.write(Buffer.alloc(bytes), from * sectorBytes);
  } finally {
    await file.close();
  }
}

/**
 * Rewrites the last complete write unchanged. If the process crashed or failed between that write
 * and its sync, the data is in the page cache but not on disk. Rewriting makes it durable before
 * anything relies on it.
 */
async function rewriteLastWrite(files: WalFiles, { segment, from, to }: Extent): Promise<void> {
  const file = await files.open(segment.path, 'durable');
  try {
    const bytes = Buffer.alloc((to - from) * sectorBytes);
    await file.read(bytes, from * sectorBytes);
    await file.write(bytes, from * sectorBytes);
  } finally {
    await file.close();
  }
}
