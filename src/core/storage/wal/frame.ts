// WAL frame format. A frame is one device write and fills whole 512-byte sectors. Each sector
// starts with a non-zero tag, so an all-zero sector was never written, regardless of the payload.
import { crc32 } from 'node:zlib';
import { assert } from '../../../shared/lib/assert.ts';
import { UnknownFormatError } from '../../../shared/lib/unknown-format.ts';

/** The atomic write unit: a torn write leaves each sector either old (zero) or new. */
export const sectorBytes = 512;
const tagBytes = 4;
const headerBytes = 40;
const firstSectorCapacity = sectorBytes - headerBytes;
const sectorCapacity = sectorBytes - tagBytes;

/**
 * `batches`: data that Raft asked to persist. `seal`: the last frame of a full segment, which says
 * that the log continues in the next segment.
 */
export type FrameType = 'batches' | 'seal';
const typeCodes: Record<FrameType, number> = { batches: 1, seal: 2 };

export interface FrameHeader {
  readonly type: FrameType;
  readonly segmentId: number;
  /** Starts at 1 and increments with each frame. Each sector's tag contains the low 16 bits. */
  readonly sequence: number;
  /**
   * Checksum of the previous frame or the segment header. The chain keeps a stale frame from being
   * accepted after a new one.
   */
  readonly previousCrc: number;
  readonly batchCount: number;
  readonly bodyBytes: number;
  readonly sectors: number;
  /** Checksum of this header, including the body checksum. The next frame is chained to it. */
  readonly crc: number;
}

export function sectorCount(bodyBytes: number): number {
  return bodyBytes <= firstSectorCapacity
    ? 1
    : 1 + Math.ceil((bodyBytes - firstSectorCapacity) / sectorCapacity);
}

/** The largest body that fits into this many sectors. */
export function bodyCapacity(sectors: number): number {
  return firstSectorCapacity + (sectors - 1) * sectorCapacity;
}

// The constant half of the tag has ten bits set, so a few flipped bits cannot turn a written
// sector into an all-zero one.
function writeSectorTag(target: Buffer, at: number, sequence: number): void {
  target[at] = 0xd6;
  target[at + 1] = 0x5b;
  target.writeUInt16LE(sequence % 0x10000, at + 2);
}

export function hasSectorTag(sector: Buffer, sequence: number): boolean {
  return sector[0] === 0xd6 && sector[1] === 0x5b && sector.readUInt16LE(2) === sequence % 0x10000;
}

export function writeUint64(target: Buffer, value: number, at: number): void {
  target.writeUInt32LE(value % 0x100000000, at);
  target.writeUInt32LE(Math.floor(value / 0x100000000), at + 4);
}

export function readUint64(source: Buffer, at: number): number {
  return source.readUInt32LE(at) + source.readUInt32LE(at + 4) * 0x100000000;
}

function headerCrcOf(frame: Buffer, previousCrc: number): number {
  return crc32(frame.subarray(8, headerBytes), crc32(frame.subarray(0, tagBytes), previousCrc));
}

/**
 * Writes a frame at the start of `target` and returns its checksum, for chaining the next frame.
 */
export function encodeFrame(
  target: Buffer,
  header: Omit<FrameHeader, 'bodyBytes' | 'sectors' | 'crc'>,
  body: Buffer,
): number {
  const sectors = sectorCount(body.length);
  const end = sectors * sectorBytes;
  assert(target.length >= end, 'the buffer holds the whole frame');
  let taken = 0;
  for (let at = 0; at < end; at += sectorBytes) {
    writeSectorTag(target, at, header.sequence);
    const from = at + (at === 0 ? headerBytes : tagBytes);
    const count = Math.min(at + sectorBytes - from, body.length - taken);
    body.copy(target, from, taken, taken + count);
    taken += count;
    if (from + count < at + sectorBytes) target.fill(0, from + count, at + sectorBytes);
  }
  target.writeUInt32LE(crc32(target.subarray(headerBytes, end), header.previousCrc), 8);
  target.writeUInt32LE(header.previousCrc, 12);
  target.writeUInt32LE(body.length, 16);
  writeUint64(target, header.sequence, 20);
  target.writeUInt32LE(header.segmentId, 28);
  target[32] = typeCodes[header.type];
  target[33] = 0;
  target.writeUInt16LE(header.batchCount, 34);
  target.writeUInt32LE(0, 36);
  const crc = headerCrcOf(target, header.previousCrc);
  target.writeUInt32LE(crc, 4);
  return crc;
}

function frameType(sector: Buffer): FrameType {
  const code = sector[32];
  if (sector[33] !== 0 || sector.readUInt32LE(36) !== 0) {
    throw new UnknownFormatError(
      'the log',
      'a frame that uses reserved bytes',
      'only frames that do not',
    );
  }
  if (code === typeCodes.batches) return 'batches';
  if (code === typeCodes.seal) return 'seal';
  throw new UnknownFormatError('the log', `a frame of type ${code}`, 'types 1 and 2');
}

/**
 * Decodes the header in a frame's first sector, or returns undefined if it is corrupt. The checksum
 * covers the length, so the extent of a torn frame is known.
 * @throws UnknownFormatError
 */
export function decodeHeader(sector: Buffer): FrameHeader | undefined {
  const previousCrc = sector.readUInt32LE(12);
  const crc = headerCrcOf(sector, previousCrc);
  const sequence = readUint64(sector, 20);
  if (crc !== sector.readUInt32LE(4)) return undefined;
  const type = frameType(sector);
  if (!Number.isSafeInteger(sequence) || !hasSectorTag(sector, sequence)) return undefined;
  const bodyBytes = sector.readUInt32LE(16);
  return {
    type,
    segmentId: sector.readUInt32LE(28),
    sequence,
    previousCrc,
    batchCount: sector.readUInt16LE(34),
    bodyBytes,
    sectors: sectorCount(bodyBytes),
    crc,
  };
}

/** Verifies the checksum of everything after the header, including tags and padding. */
export function bodyIsIntact(frame: Buffer, header: FrameHeader): boolean {
  const end = header.sectors * sectorBytes;
  return crc32(frame.subarray(headerBytes, end), header.previousCrc) === frame.readUInt32LE(8);
}

/** Copies the body, without the sector tags, into a new buffer. */
export function extractBody(frame: Buffer, header: FrameHeader): Buffer {
  const body = Buffer.allocUnsafeSlow(header.bodyBytes);
  let done = 0;
  for (let at = 0; done < body.length; at += sectorBytes) {
    const from = at + (at === 0 ? headerBytes : tagBytes);
    done += frame.copy(body, done, from, Math.min(at + sectorBytes, from + body.length - done));
  }
  return body;
}

const zeroSector = Buffer.alloc(sectorBytes);

export function isZeroSector(bytes: Buffer, at: number): boolean {
  return bytes.compare(zeroSector, 0, sectorBytes, at, at + sectorBytes) === 0;
}
