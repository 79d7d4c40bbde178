// Releases memory after a load spike. Heavy allocation grows V8's young generation to 32 MB or
// more, and only a collection while idle shrinks it. An idle process may not collect for minutes.
import { performance } from 'node:perf_hooks';
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

const POLL_INTERVAL_MS = 5000;
/**
 * The process counts as idle below this event loop utilization since the last check. Above it, V8
 * collects often enough and needs the space.
 */
const IDLE_UTILIZATION = 0.1;
/** No collection is forced up to this size, which is more than an idle node needs. */
const IDLE_YOUNG_BYTES = 4 << 20;

export function youngGenerationBytes(): number {
  const young = getHeapSpaceStatistics().find((space) => space.space_name === 'new_space');
  return young?.physical_space_size ?? 0;
}

/**
 * V8 exposes `gc` to contexts created while the flag is set. Each context stays in memory until a
 * full collection, so call this only once.
 */
function exposeGc(): (how: { readonly type: 'minor' }) => void {
  setFlagsFromString('--expose-gc');
  try {
    return runInNewContext('gc') as ReturnType<typeof exposeGc>;
  } finally {
    setFlagsFromString('--no-expose-gc');
  }
}

/** Checks periodically until the returned function is called. The timer keeps the process alive. */
export function shrinkYoungGenerationWhenIdle(everyMs = POLL_INTERVAL_MS): () => void {
  let before = performance.eventLoopUtilization();
  let collect: ReturnType<typeof exposeGc> | undefined;
  const timer = setInterval(() => {
    const now = performance.eventLoopUtilization();
    const { utilization } = performance.eventLoopUtilization(now, before);
    before = now;
    if (utilization >= IDLE_UTILIZATION || youngGenerationBytes() <= IDLE_YOUNG_BYTES) return;
    collect ??= exposeGc();
    // A forced minor collection only copies the live objects, which the next regular one would do
    // anyway. V8 shrinks the space after a few seconds of low allocation.
    collect({ type: 'minor' });
  }, everyMs);
  return () => clearInterval(timer);
}
