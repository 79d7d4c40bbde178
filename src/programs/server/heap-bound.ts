// Keeps V8's heap near the size of its live objects (docs/adr/0062). On a host with ample memory,
// V8 would let it grow to four times that size, and compact only pages that are mostly empty.
import { performance } from 'node:perf_hooks';
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';
import type { RegistryNode } from '../../core/ports/registry-node.ts';

const POLL_MS = 1000;
/** The growth of the heap from one full collection to the next. */
const GROWTH_PERCENT = 20;
/** Compaction slows the node down, so a heap up to this size is left alone. */
const SMALL_BYTES = 80 << 20;
/** The used fraction below which the old generation is fragmented, not just newly collected. */
const MIN_USED = 0.78;
/** The used fraction at which compaction ends. */
const COMPACT_USED = 0.95;
/** A heap up to this size follows the live data already, and V8's own policy is faster. */
const BYTES_PER_INSTANCE = 6000;
/** With its share of a connection. */
const BYTES_PER_WATCH = 16_000;
/** A node whose event loop is this busy has no time for further collections. */
const SATURATED = 0.99;

const liveBytes = ({ registry, watches }: RegistryNode): number =>
  registry.instanceCount * BYTES_PER_INSTANCE + watches.count * BYTES_PER_WATCH;

/** Runs until the returned function is called. The timer keeps the process alive. */
export function boundHeap(nodeOf: () => RegistryNode | undefined): () => void {
  let [wasBounded, wasCompacting] = [false, false];
  let loop = performance.eventLoopUtilization();
  const poll = (): void => {
    const { utilization } = performance.eventLoopUtilization(loop);
    loop = performance.eventLoopUtilization();
    const { space_size: size = 0, space_used_size: used = 0 } =
      getHeapSpaceStatistics().find(({ space_name: name }) => name === 'old_space') ?? {};
    const node = nodeOf();
    const isBounded = node === undefined || (utilization < SATURATED && size > liveBytes(node));
    const minUsed = wasCompacting ? COMPACT_USED : MIN_USED;
    const isCompacting = isBounded && size > SMALL_BYTES && used < size * minUsed;
    if (isBounded === wasBounded && isCompacting === wasCompacting) return;
    [wasBounded, wasCompacting] = [isBounded, isCompacting];
    setFlagsFromString(`--heap-growing-percent=${isBounded ? GROWTH_PERCENT : 0}`);
    setFlagsFromString(isCompacting ? '--optimize-for-size' : '--no-optimize-for-size');
  };
  poll();
  const timer = setInterval(poll, POLL_MS);
  return () => clearInterval(timer);
}
