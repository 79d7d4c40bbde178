// Corrupts log files: a flipped bit, a lost sector, or a truncated, missing, unreadable or
// substituted file. Undetectable corruption is not injected: losing the whole last write, or
// rolling back the whole log, looks like a crash (docs/design/invariants.md, G14).
import type { Random } from '../../../src/shared/lib/random.ts';
import { sectorBytes } from '../../../src/core/storage/wal/frame.ts';
import type { MemoryDisk } from '../../support/memory-disk.ts';
import { framesIn } from '../../support/wal-frames.ts';

export const logDamages = [
  'bit',
  'zeroSector',
  'truncate',
  'drop',
  'old',
  'other',
  'unreadable',
] as const;
export type LogDamage = (typeof logDamages)[number];

/** Segments by path. */
export type Segments = ReadonlyMap<string, Uint8Array>;

/** The start of a frame. */
export interface LogPosition {
  readonly path: string;
  readonly position: number;
}

export interface DamagedDisk {
  readonly files: MemoryDisk;
  /** Files whose reads fail. */
  readonly unreadable: Set<string>;
  /** An earlier copy of this node's segments. */
  readonly before: Segments;
  /** The segments of another node. */
  readonly other: Segments;
  /** Where to inject corruption that has a position. Default: a random position. */
  readonly position?: LogPosition | undefined;
}

/** Copies every non-empty segment. */
export function segmentsOf(files: MemoryDisk): Segments {
  return new Map(usedSegments(files).map((path) => [path, Buffer.from(files.bytesOf(path))]));
}

/** Returns a description of the corruption, or undefined if this kind is not applicable. */
export function damageLog(how: LogDamage, disk: DamagedDisk, random: Random): string | undefined {
  const { files, unreadable, position } = disk;
  // An unreadable segment might have held entries, so even an empty log can be lost this way.
  const paths = how === 'unreadable' ? segmentPaths(files) : usedSegments(files);
  const path = position?.path ?? paths[random.integer(0, paths.length)];
  if (path === undefined || !files.paths().includes(path)) return undefined;
  const bytes = files.bytesOf(path);
  switch (how) {
    case 'bit': {
      const end = bytes.findLastIndex((byte) => byte !== 0) + 1;
      const at = position === undefined ? random.integer(0, end) : within(position, random);
      const flipped = Uint8Array.of((bytes[at] ?? 0) ^ (1 << random.integer(0, 8)));
      files.tearWrite(path, at, flipped);
      return `${path} byte ${at} has a flipped bit`;
    }
    case 'zeroSector': {
      const sectors = detectableSectors(bytes, path === paths.at(-1));
      if (sectors === 0) return undefined;
      const at = random.integer(0, sectors) * sectorBytes;
      files.tearWrite(path, at, new Uint8Array(sectorBytes));
      return `${path} byte ${at} begins a sector of zeros`;
    }
    case 'truncate': {
      const length = random.integer(0, bytes.length);
      files.replace(path, bytes.subarray(0, length));
      return `${path} is cut to ${length} bytes`;
    }
    case 'drop': {
      // Prefer the first segment, because no predecessor reveals that it is missing.
      const dropped = random.next() < 0.4 ? path : (paths[0] ?? path);
      files.drop(dropped);
      return `${dropped} is gone`;
    }
    case 'unreadable':
      unreadable.add(path);
      return `${path} cannot be read`;
    case 'old':
      return substitute(files, paths.slice(0, -1), disk.before, random, 'a stale copy');
    case 'other':
      return substitute(files, paths, disk.other, random, 'from another node');
  }
}

const within = ({ position }: LogPosition, random: Random): number =>
  position + random.integer(0, sectorBytes);

function substitute(
  files: MemoryDisk,
  paths: readonly string[],
  from: Segments,
  random: Random,
  what: string,
): string | undefined {
  const different = paths.filter((path) => {
    const bytes = from.get(path);
    return bytes !== undefined && !files.bytesOf(path).equals(bytes);
  });
  const path = different[random.integer(0, different.length)];
  const bytes = path === undefined ? undefined : from.get(path);
  if (path === undefined || bytes === undefined) return undefined;
  files.replace(path, bytes);
  return `${path} is ${what}`;
}

/** Sorted by name, which is log order. */
function usedSegments(files: MemoryDisk): readonly string[] {
  return segmentPaths(files).filter((path) => files.bytesOf(path).some((byte) => byte !== 0));
}

function segmentPaths(files: MemoryDisk): readonly string[] {
  return files.paths().filter((path) => path.endsWith('.wal'));
}

/**
 * Number of leading sectors whose loss is detectable. An intact frame must follow them, because a
 * missing sector in the last write looks like a torn write, and the first frame is written together
 * with the segment header.
 */
function detectableSectors(bytes: Buffer, last: boolean): number {
  const frames = framesIn(bytes);
  const final = frames.at(-1);
  if (final === undefined) return last ? 0 : 1;
  if (!last) return (final.at + final.bytes) / sectorBytes;
  return frames.length < 2 ? 0 : final.at / sectorBytes;
}
