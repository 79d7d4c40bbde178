// Keeps V8's heap near the size of its live objects (docs/design/overload.md). On a host with ample
// memory, V8 would let it grow to four times that size, and compact only pages that are mostly
// empty.
import { type EventLoopUtilization, performance } from 'node:perf_hooks';
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';
import type { RegistryNode } from '../../core/ports/registry-node.ts';
import { type HeapPolicy, type HeapSample, nextHeapPolicy, V8_POLICY } from './heap-policy.ts';

const POLL_MS = 1000;
/** The growth of the heap from one full collection to the next. */
const GROWTH_PERCENT = 10;
/** A heap up to this size follows the live data already, and V8's own policy is faster. */
const BYTES_PER_INSTANCE = 6000;
/** With its share of a connection. */
const BYTES_PER_WATCH = 16_000;

function sampleHeap(
  node: RegistryNode | undefined,
  { idle, active, utilization }: EventLoopUtilization,
): HeapSample {
  const spaces = new Map(getHeapSpaceStatistics().map((space) => [space.space_name, space]));
  return {
    elapsedMs: idle + active,
    utilization,
    oldBytes: spaces.get('old_space')?.space_size ?? 0,
    oldUsedBytes: spaces.get('old_space')?.space_used_size ?? 0,
    youngBytes: spaces.get('new_space')?.physical_space_size ?? 0,
    expectedBytes:
      node &&
      node.registry.instanceCount * BYTES_PER_INSTANCE + node.watches.count * BYTES_PER_WATCH,
  };
}

const flagsOf = ({ isBounded, isCompacting, isShrinking }: HeapPolicy): string =>
  `--heap-growing-percent=${isBounded ? GROWTH_PERCENT : 0} ` +
  (isCompacting || isShrinking ? '--optimize-for-size' : '--no-optimize-for-size');

/** Runs until the returned function is called. The timer keeps the process alive. */
export function boundHeap(nodeOf: () => RegistryNode | undefined): () => void {
  let policy = V8_POLICY;
  let loop = performance.eventLoopUtilization();
  const poll = (): void => {
    const interval = performance.eventLoopUtilization(loop);
    loop = performance.eventLoopUtilization();
    const previous = policy;
    policy = nextHeapPolicy(previous, sampleHeap(nodeOf(), interval));
    if (flagsOf(policy) !== flagsOf(previous)) setFlagsFromString(flagsOf(policy));
  };
  poll();
  const timer = setInterval(poll, POLL_MS);
  return () => clearInterval(timer);
}
