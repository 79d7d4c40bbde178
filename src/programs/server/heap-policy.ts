// Decides when V8 should favour memory over speed (docs/adr/0062).

/** Compaction slows the node down, so an old generation up to this size is left alone. */
const SMALL_OLD_BYTES = 80 << 20;
/** The used fraction below which the old generation is fragmented, not just newly collected. */
const MIN_USED = 0.78;
/** The used fraction at which compaction ends. */
const COMPACT_USED = 0.95;
/** On Node 24, a burst or steady churn grows the young generation beyond this, to 128 MB. */
const SMALL_YOUNG_BYTES = 40 << 20;
/** Replaces that size while the old generation is large and far above the live data. */
const TIGHT_YOUNG_BYTES = 12 << 20;
/** A node whose event loop is this busy has no time for further collections. */
const SATURATED = 0.99;
/** A node whose event loop is less busy does not need a large young generation. */
const IDLE = 0.1;

export interface HeapSample {
  /** Of the event loop, from 0 to 1, since the last sample. */
  readonly utilization: number;
  readonly oldBytes: number;
  readonly oldUsedBytes: number;
  readonly youngBytes: number;
  /** An old generation up to this size follows the live data. Undefined until the node runs. */
  readonly expectedBytes: number | undefined;
}

export interface HeapPolicy {
  /** Full collections follow each other after little growth. */
  readonly isBounded: boolean;
  /** The old generation is fragmented. */
  readonly isCompacting: boolean;
  /** The young generation is too large for a bounded heap, or for an idle node. */
  readonly isShrinking: boolean;
}

export const V8_POLICY: HeapPolicy = { isBounded: false, isCompacting: false, isShrinking: false };

export function nextHeapPolicy(previous: HeapPolicy, sample: HeapSample): HeapPolicy {
  const { utilization, oldBytes, oldUsedBytes, youngBytes, expectedBytes } = sample;
  const isStarting = expectedBytes === undefined;
  const isBounded = isStarting || (utilization < SATURATED && oldBytes > expectedBytes);
  const isOversized = isBounded && oldBytes > SMALL_OLD_BYTES;
  const minUsed = previous.isCompacting ? COMPACT_USED : MIN_USED;
  return {
    isBounded,
    isCompacting: isOversized && oldUsedBytes < oldBytes * minUsed,
    isShrinking:
      (utilization < IDLE || (isBounded && !isStarting)) &&
      youngBytes > (isOversized ? TIGHT_YOUNG_BYTES : SMALL_YOUNG_BYTES),
  };
}
