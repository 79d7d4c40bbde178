// WAL segment files: fixed size, zeroed in advance, with one header sector followed by frames. A
// write into preallocated blocks changes no file system metadata, so it costs one device write.
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { UnknownFormatError } from '../../../shared/lib/unknown-format.ts';
import { isOutOfSpace } from '../errors.ts';
import { readUint64, sectorBytes, writeUint64 } from './frame.ts';
import type { WalFiles } from './wal-files.ts';

export interface SegmentHeader {
  readonly segmentId: number;
  readonly segmentBytes: number;
  /** Checksum of the previous segment's last frame; 0 in the first segment. */
  readonly previousCrc: number;
  /** Sequence number of the first frame. */
  readonly sequence: number;
  /** The index following the last entry of the previous segments. */
  readonly firstIndex: number;
  /**
   * Incarnation of the node that writes the log, or ''. A log found in another node's directory is
   * rejected.
   */
  readonly owner: string;
}

/** A segment's position in the log. */
export interface Segment {
  readonly id: number;
  readonly path: string;
  /** Number of its first sector, counted across all segments. */
  readonly baseSector: number;
  readonly sectors: number;
}

/** Space for the header, a one-sector frame, the closing `seal` frame and one spare sector. */
export const minSegmentBytes = 4 * sectorBytes;
/** Maximum length of `owner`. */
export const maxOwnerBytes = 64;

const magic = 'ROLLWAL\n';
const version = 1;
const ownerAt = 48;

export function encodeSegmentHeader(target: Buffer, header: SegmentHeader): number {
  target.fill(0, 0, sectorBytes);
  target.write(magic, 0, 'latin1');
  target.writeUInt32LE(version, 8);
  target.writeUInt32LE(header.segmentId, 16);
  target.writeUInt32LE(header.previousCrc, 20);
  writeUint64(target, header.segmentBytes, 24);
  writeUint64(target, header.sequence, 32);
  writeUint64(target, header.firstIndex, 40);
  target[ownerAt] = target.write(header.owner, ownerAt + 1, maxOwnerBytes, 'latin1');
  const crc = crc32(target.subarray(16, sectorBytes), crc32(target.subarray(0, 12)));
  target.writeUInt32LE(crc, 12);
  return crc;
}

/**
 * Returns the header and its checksum (to which the first frame is chained), or an error message if
 * the sector is not a valid header. The magic, version and checksum are at the same offsets in
 * every format version.
 * @throws UnknownFormatError
 */
export function decodeSegmentHeader(
  sector: Buffer,
  path = 'the log',
): { readonly header: SegmentHeader; readonly crc: number } | string {
  const crc = crc32(sector.subarray(16, sectorBytes), crc32(sector.subarray(0, 12)));
  if (crc !== sector.readUInt32LE(12)) return 'the segment header does not match its checksum';
  if (sector.toString('latin1', 0, 8) !== magic) return 'not a log segment (bad magic)';
  const found = sector.readUInt32LE(8);
  if (found !== version) {
    throw new UnknownFormatError(path, `log format ${found}`, `log format ${version}`);
  }
  const ownerBytes = Math.min(sector[ownerAt] ?? 0, maxOwnerBytes);
  const header: SegmentHeader = {
    segmentId: sector.readUInt32LE(16),
    previousCrc: sector.readUInt32LE(20),
    segmentBytes: readUint64(sector, 24),
    sequence: readUint64(sector, 32),
    firstIndex: readUint64(sector, 40),
    owner: sector.toString('latin1', ownerAt + 1, ownerAt + 1 + ownerBytes),
  };
  return { header, crc };
}

/** File names sort in id order. */
export function segmentPath(directory: string, id: number): string {
  return join(directory, `${String(id).padStart(10, '0')}.wal`);
}

export function segmentIdOf(name: string): number | undefined {
  const digits = /^(\d{10})\.wal$/.exec(name)?.[1];
  return digits === undefined ? undefined : Number(digits);
}

/**
 * File name suffix of a segment that is being prepared or awaits recycling. The next open removes
 * any such file left by a crash.
 */
export const unfinishedSuffix = '.preparing';

// Zeroing syncs every few chunks, so that it never queues a backlog ahead of the log's own writes.
const zeroChunk = Buffer.alloc(1024 * 1024);
const chunksPerSync = 4;

/** Parameters of a segment to prepare. */
export interface Preparation {
  readonly id: number;
  readonly bytes: number;
  /** An existing file of that size, named with `unfinishedSuffix`, to zero and reuse. */
  readonly recycled?: string | undefined;
}

/**
 * Creates a zeroed segment under a temporary name and renames it into place, replacing any existing
 * file. Contents, size and name are durable when it resolves. A file with a segment name never
 * contains data from an earlier segment. If `cancelled` returns true, removes the file and resolves
 * false.
 */
export async function prepareSegment(
  files: WalFiles,
  directory: string,
  { id, bytes, recycled }: Preparation,
  cancelled: () => boolean,
): Promise<boolean> {
  const path = segmentPath(directory, id);
  const unfinished = recycled ?? path + unfinishedSuffix;
  if (recycled === undefined) await files.remove(unfinished);
  const file = await files.open(unfinished, recycled === undefined ? 'create' : 'overwrite');
  try {
    let chunks = 0;
    for (let at = 0; at < bytes && !cancelled(); at += zeroChunk.length) {
      await file.write(zeroChunk.subarray(0, Math.min(zeroChunk.length, bytes - at)), at);
      if (++chunks % chunksPerSync === 0) await file.sync();
    }
    await file.sync();
  } catch (error) {
    // Remove the partial file so that it does not use up the remaining disk space.
    if (recycled === undefined && isOutOfSpace(error)) await files.remove(unfinished);
    throw error;
  } finally {
    await file.close();
  }
  if (cancelled()) {
    await files.remove(unfinished);
    return false;
  }
  await files.rename(unfinished, path);
  await files.syncDirectory(directory);
  return true;
}
