// WAL crash recovery: replays each segment and distinguishes a torn last write from corruption.
// Nothing on disk changes until the whole log has been read. See `scanSegment` for the reasoning.
import { assert } from '../../../shared/lib/assert.ts';
import { UnknownFormatError } from '../../../shared/lib/unknown-format.ts';
import { DamagedLogError, isUnreadable } from '../errors.ts';
import {
  bodyIsIntact,
  decodeHeader,
  hasSectorTag,
  isZeroSector,
  sectorBytes,
  type FrameHeader,
} from './frame.ts';
import { applyFrame, beginAt, type Extent, type Replay } from './replay.ts';
import { decodeSegmentHeader, type Segment } from './segment.ts';
import type { WalFile } from './wal-files.ts';

/**
 * `sealed`: the log continues in the next segment. `open`: the log ends here and the next write
 * goes to `nextSector` (0 if the header is not written yet). `torn` covers the sectors of an
 * incomplete write, which must be zeroed first.
 */
export type ScanResult =
  | { readonly kind: 'sealed' }
  | { readonly kind: 'open'; readonly nextSector: number; readonly torn: Extent | undefined };

const windowSectors = 2048;
const zeroWindow = Buffer.alloc(windowSectors * sectorBytes);

/** Reads a file's sectors through a 1 MiB buffer. */
class SectorWindow {
  readonly #file: WalFile;
  readonly #path: string;
  readonly #sectors: number;
  #memory = Buffer.alloc(0);
  #start = 0;
  #end = 0;

  constructor(file: WalFile, path: string) {
    this.#file = file;
    this.#path = path;
    this.#sectors = file.size / sectorBytes;
  }

  /** The view is valid until the next call. The sectors must be inside the file. */
  async view(sector: number, count: number): Promise<Buffer> {
    if (sector < this.#start || sector + count > this.#end) {
      const want = Math.max(count, Math.min(windowSectors, this.#sectors - sector));
      const bytes = want * sectorBytes;
      if (this.#memory.length < bytes) this.#memory = Buffer.allocUnsafeSlow(bytes);
      const got = await this.#read(this.#memory.subarray(0, bytes), sector * sectorBytes);
      assert(got === bytes, 'a file does not shrink while it is read');
      this.#start = sector;
      this.#end = sector + want;
    }
    const at = (sector - this.#start) * sectorBytes;
    return this.#memory.subarray(at, at + count * sectorBytes);
  }

  /** Treats an unreadable sector as corruption. */
  async #read(target: Buffer, position: number): Promise<number> {
    try {
      return await this.#file.read(target, position);
    } catch (error) {
      if (!isUnreadable(error)) throw error;
      throw new DamagedLogError(this.#path, position, 'unreadable sector', error);
    }
  }

  /** Calls `visit` for each non-zero sector from `from` to the end of the file. */
  async eachWritten(from: number, visit: (sector: Buffer, at: number) => void): Promise<void> {
    for (let at = from; at < this.#sectors; at += windowSectors) {
      const count = Math.min(windowSectors, this.#sectors - at);
      const bytes = await this.view(at, count);
      if (bytes.equals(zeroWindow.subarray(0, bytes.length))) continue;
      for (let offset = 0; offset < bytes.length; offset += sectorBytes) {
        if (isZeroSector(bytes, offset)) continue;
        visit(bytes.subarray(offset, offset + sectorBytes), at + offset / sectorBytes);
      }
    }
  }
}

/**
 * Replays one segment into `replay`.
 *
 * Writes are sequential, and each starts only after the previous one is on stable storage. So only
 * the last write can be torn, and it was never acknowledged. Devices write whole sectors, the space
 * was zeroed, and every written sector carries a tag, so a torn write leaves an all-zero sector.
 * Therefore:
 * - A frame's non-zero first sector is either intact or corrupt. The header has its own checksum,
 *   so a corrupt length cannot extend the frame into the free space after it.
 * - A body with a bad checksum is torn if and only if the frame has an all-zero sector and no data
 *   follows the frame.
 * - An all-zero first sector ends the log. Any written sectors after it must carry the tag of the
 *   one write that could have been in flight. Another tag proves that a later write followed, so
 *   the zero sector held acknowledged data that is now lost.
 *
 * One fault is indistinguishable from a torn write: a disk that zeroes a whole sector of the last
 * acknowledged write.
 *
 * `isFirst` means that no earlier segment exists. If this is not segment 1, its header gives the
 * starting position, and the caller checks afterwards that a compaction point covers the missing
 * entries.
 */
export async function scanSegment(
  file: WalFile,
  segment: Segment,
  replay: Replay,
  isFirst: boolean,
): Promise<ScanResult> {
  const corrupt = (sector: number, reason: string, cause?: unknown): DamagedLogError =>
    new DamagedLogError(segment.path, sector * sectorBytes, reason, cause);
  const window = new SectorWindow(file, segment.path);
  const first = await window.view(0, 1);
  if (isZeroSector(first, 0)) return endOfLog(window, segment, 0, replay.sequence);
  const crcBefore = replay.previousCrc;
  const problem = acceptSegmentHeader(first, segment, replay, isFirst);
  if (problem !== undefined) throw corrupt(0, problem);

  let at = 1;
  while (at < segment.sectors) {
    const sector = await window.view(at, 1);
    if (isZeroSector(sector, 0)) break;
    const header = parseHeader(sector, segment);
    if (header === undefined) throw corrupt(at, 'a frame header does not match its checksum');
    const mismatch = validateHeader(header, segment, at, replay);
    if (mismatch !== undefined) throw corrupt(at, mismatch);
    const frame = await window.view(at, header.sectors);
    if (!bodyIsIntact(frame, header)) {
      const end = at + header.sectors;
      const torn = hasZeroSector(frame) && (await firstWritten(window, end)) === undefined;
      if (!torn) throw corrupt(at, 'a frame does not match its checksum');
      // A segment's first frame is written together with the segment header, so both are torn.
      const from = at === 1 ? 0 : at;
      if (from === 0) replay.previousCrc = crcBefore;
      return { kind: 'open', nextSector: from, torn: { segment, from, to: end } };
    }
    try {
      applyFrame(frame, header, { segment, from: at, to: at + header.sectors }, replay);
    } catch (cause) {
      if (cause instanceof UnknownFormatError) throw cause.in(segment.path);
      throw corrupt(at, 'a frame has a valid checksum but is malformed', cause);
    }
    at += header.sectors;
    if (header.type === 'seal') {
      const extra = await firstWritten(window, at);
      if (extra !== undefined) throw corrupt(extra, 'unexpected data after the segment seal');
      return { kind: 'sealed' };
    }
  }
  if (at > 1) return endOfLog(window, segment, at, replay.sequence);
  // A segment header without a frame is a torn write, because the header is written together with
  // the segment's first frame.
  replay.previousCrc = crcBefore;
  const { torn } = await endOfLog(window, segment, 1, replay.sequence);
  return { kind: 'open', nextSector: 0, torn: { segment, from: 0, to: torn?.to ?? 1 } };
}

/** Continues the replay with this segment header, or returns why it is invalid. */
function acceptSegmentHeader(
  sector: Buffer,
  segment: Segment,
  replay: Replay,
  isFirst: boolean,
): string | undefined {
  const decoded = decodeSegmentHeader(sector, segment.path);
  if (typeof decoded === 'string') return decoded;
  const { header, crc } = decoded;
  if (header.segmentId !== segment.id) return `misplaced segment ${header.segmentId}`;
  if (header.segmentBytes !== segment.sectors * sectorBytes) {
    return `the file has ${segment.sectors * sectorBytes} bytes instead of ${header.segmentBytes}`;
  }
  if (header.owner !== replay.owner) return 'this log was written by another node';
  if (isFirst && segment.id > 1) beginAt(replay, header);
  const follows =
    header.previousCrc === replay.previousCrc &&
    header.sequence === replay.sequence &&
    header.firstIndex === replay.entries.lastIndex + 1;
  if (!follows) return 'this segment does not follow the one before it';
  replay.previousCrc = crc;
  return undefined;
}

function validateHeader(
  header: FrameHeader,
  segment: Segment,
  at: number,
  replay: Replay,
): string | undefined {
  const follows =
    header.segmentId === segment.id &&
    header.sequence === replay.sequence &&
    header.previousCrc === replay.previousCrc;
  if (!follows) return 'a frame does not follow the one before it';
  return at + header.sectors > segment.sectors ? 'a frame extends past its segment' : undefined;
}

function parseHeader(sector: Buffer, segment: Segment): FrameHeader | undefined {
  try {
    return decodeHeader(sector);
  } catch (error) {
    throw error instanceof UnknownFormatError ? error.in(segment.path) : error;
  }
}

function hasZeroSector(frame: Buffer): boolean {
  for (let at = 0; at < frame.length; at += sectorBytes) if (isZeroSector(frame, at)) return true;
  return false;
}

/** The first non-zero sector at or after `from`. */
async function firstWritten(window: SectorWindow, from: number): Promise<number | undefined> {
  let first: number | undefined;
  await window.eachWritten(from, (_, at) => {
    first ??= at;
  });
  return first;
}

async function endOfLog(
  window: SectorWindow,
  segment: Segment,
  nextSector: number,
  sequence: number,
): Promise<Extract<ScanResult, { kind: 'open' }>> {
  let end: number | undefined;
  await window.eachWritten(nextSector, (sector, at) => {
    if (!hasSectorTag(sector, sequence)) {
      const reason = 'unexpected data after the end of the log';
      throw new DamagedLogError(segment.path, at * sectorBytes, reason);
    }
    end = at + 1;
  });
  const torn = end === undefined ? undefined : { segment, from: nextSector, to: end };
  return { kind: 'open', nextSector, torn };
}
