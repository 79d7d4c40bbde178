// Decides when V8 should favour memory over speed (docs/design/overload.md).

/** A bound would collect a smaller old generation several times a second under load, and save little. */
const SMALL_OLD_BYTES = 80 << 20;
/** A starting node keeps most of what it loads, so frequent collections would only delay it. */
const STARTING_BYTES = 256 << 20;
/** The used fraction below which the old generation is fragmented, not just newly collected. */
const MIN_USED = 0.85;
/** The used fraction at which compaction ends. */
const COMPACT_USED = 0.95;
/** Only a burst grows the young generation beyond this. */
const SMALL_YOUNG_BYTES = 40 << 20;
/** A node whose event loop is this busy has no time for further collections. */
const SATURATED = 0.99;
/** A full collection can itself saturate the node, and V8 then sets the limit for the next one. */
const SUSTAINED_MS = 5000;
/** A node whose event loop is less busy does not need a large young generation. */
const IDLE = 0.1;

export interface HeapSample {
  /** The time since the last sample. */
  readonly elapsedMs: number;
  /** Of the event loop in that time, from 0 to 1. */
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
  /** A burst has ended, and left a large young generation. */
  readonly isShrinking: boolean;
  /** How long the event loop has been saturated. */
  readonly saturatedMs: number;
}

export const V8_POLICY: HeapPolicy = {
  isBounded: false,
  isCompacting: false,
  isShrinking: false,
  saturatedMs: 0,
};

export function nextHeapPolicy(previous: HeapPolicy, sample: HeapSample): HeapPolicy {
  const { elapsedMs, utilization, oldBytes, oldUsedBytes, youngBytes, expectedBytes } = sample;
  const saturatedMs = utilization < SATURATED ? 0 : previous.saturatedMs + elapsedMs;
  const isBounded =
    saturatedMs < SUSTAINED_MS &&
    oldBytes > Math.max(SMALL_OLD_BYTES, expectedBytes ?? STARTING_BYTES);
  const minUsed = previous.isCompacting ? COMPACT_USED : MIN_USED;
  return {
    isBounded,
    isCompacting: isBounded && oldUsedBytes < oldBytes * minUsed,
    isShrinking: utilization < IDLE && youngBytes > SMALL_YOUNG_BYTES,
    saturatedMs,
  };
}
