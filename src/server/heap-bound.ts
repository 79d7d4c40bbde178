// Keeps V8's heap near the size of its live objects (docs/adr/0062). On a host with ample memory,
// V8 would let it grow to four times that size, and compact only pages that are mostly empty.
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';

const POLL_MS = 1000;
/** The growth of the heap from one full collection to the next. */
const GROWTH_PERCENT = 20;
/** Compaction slows the node down, so a heap up to this size is left alone. */
const SMALL_BYTES = 80 << 20;
/** The used fraction below which the old generation is fragmented, not just newly collected. */
const MIN_USED = 0.78;
/** The used fraction at which compaction ends. */
const COMPACT_USED = 0.95;

/** Runs until the returned function is called. The timer keeps the process alive. */
export function boundHeap(): () => void {
  setFlagsFromString(`--heap-growing-percent=${GROWTH_PERCENT}`);
  let isCompacting = false;
  const timer = setInterval(() => {
    if (isFragmented(isCompacting ? COMPACT_USED : MIN_USED) === isCompacting) return;
    isCompacting = !isCompacting;
    setFlagsFromString(isCompacting ? '--optimize-for-size' : '--no-optimize-for-size');
  }, POLL_MS);
  return () => clearInterval(timer);
}

const isFragmented = (minUsed: number): boolean =>
  getHeapSpaceStatistics().some(
    ({ space_name: name, space_size: size, space_used_size: used }) =>
      name === 'old_space' && size > SMALL_BYTES && used < size * minUsed,
  );
