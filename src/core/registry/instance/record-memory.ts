// Slab allocator for instance records. A separate ArrayBuffer per record would double memory use
// and be slower to allocate. A slab stays in memory while any of its records is referenced, so the
// scrubber compacts sparse slabs (scrub.ts).
import type { InstanceRecord } from './types.ts';

export const SLAB_BYTES = 16 << 10;
/** Larger records get their own buffer, because they would waste much of a slab. */
const MAX_SHARED_BYTES = SLAB_BYTES / 8;

interface Slab {
  buffer: ArrayBuffer;
  used: number;
}

/** Separate slabs for new records and for compacted ones, which tend to be long-lived. */
const currentSlab: Slab = { buffer: new ArrayBuffer(0), used: 0 };
const longLivedSlab: Slab = { buffer: new ArrayBuffer(0), used: 0 };
/** For short-lived bodies, which are copied into a record when their command is applied. */
const transientSlab: Slab = { buffer: new ArrayBuffer(0), used: 0 };

function allocateOn(slab: Slab, length: number): Uint8Array {
  if (length > MAX_SHARED_BYTES) return new Uint8Array(length);
  if (slab.used + length > slab.buffer.byteLength) {
    slab.buffer = new ArrayBuffer(SLAB_BYTES);
    slab.used = 0;
  }
  const target = new Uint8Array(slab.buffer, slab.used, length);
  slab.used += length;
  return target;
}

/** Allocates zeroed bytes for a record. */
export const allocateRecord = (length: number): Uint8Array => allocateOn(currentSlab, length);

/** Allocates zeroed bytes for an instance body that will be appended to the log. */
export const allocateTransient = (length: number): Uint8Array => allocateOn(transientSlab, length);

/**
 * Returns the stored form of a catalogue record. `encoded` is a view of its tail, so the bytes
 * exist only once and the hash of the stored form covers what clients receive.
 */
export function storedBytes({ encoded, encodedFrom }: InstanceRecord): Uint8Array {
  const { buffer, byteOffset, length } = encoded;
  return new Uint8Array(buffer, byteOffset - encodedFrom, encodedFrom + length);
}

/**
 * Moves the record's bytes to a slab for long-lived records. The record keeps its object identity
 * and content.
 */
function move(record: InstanceRecord): void {
  const stored = storedBytes(record);
  const target = allocateOn(longLivedSlab, stored.length);
  target.set(stored);
  (record as { encoded: Uint8Array }).encoded = target.subarray(record.encodedFrom);
}

/** Compacts slabs that are less than half used. */
export interface SlabCompactor {
  /** Called for every catalogue record in each scrub pass. */
  visit(record: InstanceRecord): void;
  /** Called at the end of each pass. */
  endPass(): void;
}

export function slabCompactor(): SlabCompactor {
  let inUse = new Map<ArrayBufferLike, number>();
  let sparse: ReadonlySet<ArrayBufferLike> = new Set();
  return {
    visit(record) {
      if (sparse.has(record.encoded.buffer)) move(record);
      const { buffer, length } = record.encoded;
      inUse.set(buffer, (inUse.get(buffer) ?? 0) + record.encodedFrom + length);
    },
    endPass() {
      const found = new Set<ArrayBufferLike>();
      for (const [buffer, bytes] of inUse) {
        const isFilling = buffer === currentSlab.buffer || buffer === longLivedSlab.buffer;
        if (!isFilling && bytes * 2 < buffer.byteLength) found.add(buffer);
      }
      sparse = found;
      inUse = new Map();
    },
  };
}
