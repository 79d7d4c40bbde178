// Lets `snapshot save` of an earlier release, such as 0.7.0 in a scheduled job, back up a cluster
// of a later command level. It verifies the header, the record count and the hash, and rejects a
// header with a level that it does not know. A backup therefore stores its level in an extra record,
// the marker, which still keeps that release from restoring content that it would misread.
import { stateHasher, type StoredRecord } from '../registry/index.ts';
import { type ChunkContent, SnapshotFormatError, type StreamHeader } from './snapshot-stream.ts';

/** Release 0.2.0 can restore backups up to this command level, so they are written unchanged. */
const MAX_HEADER_LEVEL = 8;
/** The key is a message to the operator: the old releases print it when they reject the record. */
const MARKER_KEY = '#/restore this backup with a version of rollcall later than 0.2.0';
/** Release 0.3.0 rejects MARKER_KEY with a higher level than this, even when it saves. */
const MAX_MARKER_LEVEL = 13;
const LATER_MARKER_KEY = '#/restore this backup with a version of rollcall later than 0.3.0';

const markerOf = (level: number): StoredRecord => ({
  key: level > MAX_MARKER_LEVEL ? LATER_MARKER_KEY : MARKER_KEY,
  value: Buffer.from(String(level)),
});

/**
 * Adds or removes the marker record. Use one object per backup, and pass it the chunks in order.
 */
export class LevelMarker {
  #markers = 0;

  /** Returns the chunk as it is written, with the level moved into the marker if necessary. */
  add(chunk: ChunkContent): ChunkContent {
    const { header, records } = chunk;
    const level = header?.meta.level ?? 0;
    if (header === undefined || level <= MAX_HEADER_LEVEL) return this.#adjustTotal(chunk, 1);
    this.#markers = 1;
    const { level: _, ...withoutLevel } = header.meta;
    const hash = addLanes(withoutLevel.hash, hashShift(header, level), 1);
    const meta = { ...withoutLevel, hash };
    const marked = {
      ...chunk,
      header: { ...header, meta },
      records: [markerOf(level), ...records],
    };
    return this.#adjustTotal(marked, 1);
  }

  /** The inverse of `add`. The level may be one that this version does not read. */
  remove(chunk: ChunkContent): ChunkContent {
    const { header, records } = chunk;
    const [first] = records;
    const isMarker = first?.key === MARKER_KEY || first?.key === LATER_MARKER_KEY;
    if (header === undefined || !isMarker) return this.#adjustTotal(chunk, -1);
    const text = Buffer.from(first.value ?? []).toString();
    if (!/^[1-9]\d{0,8}$/.test(text)) throw new SnapshotFormatError('invalid command level');
    const level = Number(text);
    this.#markers = 1;
    const hash = addLanes(header.meta.hash, hashShift(header, level), -1);
    const meta = { ...header.meta, hash, level };
    return this.#adjustTotal(
      { ...chunk, header: { ...header, meta }, records: records.slice(1) },
      -1,
    );
  }

  #adjustTotal(chunk: ChunkContent, sign: 1 | -1): ChunkContent {
    const { total } = chunk;
    return total === undefined ? chunk : { ...chunk, total: total + sign * this.#markers };
  }
}

/** The change in the state hash, which is additive, caused by moving the level into the marker. */
function hashShift({ meta: { revision, registryTimeMs } }: StreamHeader, level: number): string {
  const hasher = stateHasher();
  const before = hasher.hash({ revision, registryTimeMs, level });
  hasher.add(markerOf(level));
  return addLanes(hasher.hash({ revision, registryTimeMs }), before, -1);
}

/** Adds or subtracts state hashes: two lanes of eight hex digits, each modulo 2^32. */
function addLanes(left: string, right: string, sign: 1 | -1): string {
  const lanes = [0, 8].map((at) => {
    const [a = 0, b = 0] = [left, right].map((hash) => Number.parseInt(hash.slice(at, at + 8), 16));
    return ((a + sign * b) >>> 0).toString(16).padStart(8, '0');
  });
  return lanes.join('');
}
