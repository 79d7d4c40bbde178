// The V8 young generation shrinks soon after a load spike.
import { constants, type NodeGCPerformanceDetail, PerformanceObserver } from 'node:perf_hooks';
import { getHeapStatistics } from 'node:v8';
import { expect, test } from 'vitest';
import {
  shrinkYoungGenerationWhenIdle,
  youngGenerationBytes,
} from '../../../src/server/young-generation.ts';
import { pollUntil } from '../../support/poll.ts';

const MAX_IDLE_BYTES = 4 << 20;

/** Tracks forced collections, as opposed to those that V8 runs later by itself. */
class ForcedGcs implements Disposable {
  count = 0;
  readonly #observer = new PerformanceObserver((list) => {
    const { NODE_PERFORMANCE_GC_FLAGS_FORCED: forced } = constants;
    const entries = list.getEntries() as unknown as { readonly detail: NodeGCPerformanceDetail }[];
    this.count += entries.filter(({ detail }) => detail.flags === forced).length;
  });

  constructor() {
    this.#observer.observe({ entryTypes: ['gc'] });
  }

  [Symbol.dispose](): void {
    this.#observer.disconnect();
  }
}

function fillYoung(): number {
  const objects: object[] = [];
  while (youngGenerationBytes() <= 2 * MAX_IDLE_BYTES) objects.push({ at: [objects.length] });
  return objects.length;
}

const contexts = (): number => getHeapStatistics().number_of_native_contexts;

test('an idle process releases the memory used by a load spike', async () => {
  fillYoung();
  using forced = new ForcedGcs();
  const stop = shrinkYoungGenerationWhenIdle(200);
  try {
    const what = 'the young generation to shrink';
    const isSmall = (): boolean => forced.count > 0 && youngGenerationBytes() <= MAX_IDLE_BYTES;
    await pollUntil(isSmall, { what, timeoutMs: 60_000, everyMs: 250 });
  } finally {
    stop();
  }
});

test('repeated spikes and checks leak no contexts', async () => {
  const before = contexts();
  using forced = new ForcedGcs();
  const stop = shrinkYoungGenerationWhenIdle(20);
  try {
    const isEnough = (): boolean => fillYoung() >= 0 && forced.count >= 5;
    await pollUntil(isEnough, { what: 'five collections', timeoutMs: 60_000, everyMs: 50 });
  } finally {
    stop();
  }
  expect(contexts() - before).toBeLessThanOrEqual(1);
});
