// Read-only WAL inspection for offline tools. Replays the log like openWal
// (docs/design/storage.md), but does not zero a torn write, rewrite the last write or prepare
// segments.
import { InvariantError } from '../../../shared/lib/assert.ts';
import type { LogIndex } from '../../../shared/lib/ids.ts';
import type { StoredLog } from '../../ports/ports.ts';
import type { LogEntry } from '../../raft/index.ts';
import { UnknownFormatError } from '../../../shared/lib/unknown-format.ts';
import { DamagedLogError, DiskError } from '../errors.ts';
import { sectorBytes } from './frame.ts';
import { replayAll, segmentIds } from './open-wal.ts';
import { readEntries } from './reader.ts';
import { emptyReplay, type Extent } from './replay.ts';
import { decodeSegmentHeader, segmentPath } from './segment.ts';
import { diskFiles, type WalFiles } from './wal-files.ts';

/** A log that was verified as intact. */
export interface InspectedLog {
  readonly atOpen: StoredLog;
  readonly segments: number;
  /** A torn write after the last complete one. The next start truncates it. */
  readonly torn:
    | { readonly file: string; readonly offset: number; readonly bytes: number }
    | undefined;
  /** Same as LogStore.read. */
  read(from: LogIndex, to: LogIndex, maxBytes: number): Promise<readonly LogEntry[]>;
}

/**
 * The owner's incarnation from the first segment header, or undefined if there is no segment or its
 * header is invalid.
 */
export async function ownerOfLog(
  directory: string,
  files: WalFiles = diskFiles,
): Promise<string | undefined> {
  const [first] = await segmentIds(directory, files).catch((): number[] => []);
  if (first === undefined) return undefined;
  const file = await files.open(segmentPath(directory, first), 'read');
  try {
    const sector = Buffer.alloc(sectorBytes);
    await file.read(sector, 0);
    const decoded = decodeSegmentHeader(sector, segmentPath(directory, first));
    return typeof decoded === 'string' ? undefined : decoded.header.owner;
  } finally {
    await file.close();
  }
}

/**
 * The directory must exist.
 * @throws DamagedLogError if startup would reject the log; DiskError on an I/O error.
 */
export async function inspectLog(
  directory: string,
  owner: string,
  files: WalFiles = diskFiles,
): Promise<InspectedLog> {
  try {
    const replay = emptyReplay(owner);
    const { segments, end } = await replayAll({ directory, files }, replay);
    const { entries, hardState, compacted, configurations } = replay;
    const { runs, lastIndex } = entries;
    return {
      atOpen: { hardState, compacted, configurations, runs: runs.all, lastIndex },
      segments: segments.length,
      torn: end.torn === undefined ? undefined : locationOf(end.torn),
      read: (from, to, maxBytes) => readEntries({ files, entries, segments }, from, to, maxBytes),
    };
  } catch (error) {
    if (error instanceof DamagedLogError || error instanceof UnknownFormatError) throw error;
    // Startup would fail an invariant: the checksums are valid, but no Rollcall version writes such
    // a log.
    if (error instanceof InvariantError) {
      throw new DamagedLogError(directory, 0, error.message, error);
    }
    throw new DiskError('Reading the log', error);
  }
}

function locationOf({ segment, from, to }: Extent): NonNullable<InspectedLog['torn']> {
  const offset = from * sectorBytes;
  return { file: segment.path, offset, bytes: to * sectorBytes - offset };
}
