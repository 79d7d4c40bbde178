// Locates the frames of a WAL segment without validating them, for tests that corrupt one.
import { decodeHeader, isZeroSector, sectorBytes } from '../../src/core/storage/wal/frame.ts';

export interface FrameLocation {
  readonly at: number;
  readonly bytes: number;
}

/** Returns the frames in order, up to the first invalid one. */
export function framesIn(segment: Buffer): readonly FrameLocation[] {
  const frames: FrameLocation[] = [];
  let at = sectorBytes;
  while (at < segment.length && !isZeroSector(segment, at)) {
    const header = decodeHeader(segment.subarray(at, at + sectorBytes));
    if (header === undefined) break;
    const bytes = header.sectors * sectorBytes;
    frames.push({ at, bytes });
    at += bytes;
  }
  return frames;
}
