// Tests when a node asks V8 to favour memory over speed.
import { expect, test } from 'vitest';
import {
  type HeapSample,
  nextHeapPolicy,
  V8_POLICY,
} from '../../../../src/programs/server/heap-policy.ts';

const MB = 1 << 20;

const sampleOf = (fields: Partial<HeapSample>): HeapSample => ({
  elapsedMs: 1000,
  utilization: 0.02,
  oldBytes: 100 * MB,
  oldUsedBytes: 100 * MB,
  youngBytes: 32 * MB,
  expectedBytes: 600 * MB,
  ...fields,
});

const fragmented = { expectedBytes: 10 * MB, oldUsedBytes: 50 * MB };

test.for([
  ['a heap that follows the live data is left alone', {}, {}],
  ['a starting node is left alone', { expectedBytes: undefined }, {}],
  [
    'a starting node with a large heap is bounded',
    { expectedBytes: undefined, oldBytes: 300 * MB, oldUsedBytes: 300 * MB },
    { isBounded: true },
  ],
  ['a heap far above the live data is bounded', { expectedBytes: 10 * MB }, { isBounded: true }],
  ['a fragmented heap is compacted', fragmented, { isBounded: true, isCompacting: true }],
  ['a small heap is left alone', { ...fragmented, oldBytes: 80 * MB }, {}],
  [
    'a saturated node is left alone',
    { ...fragmented, utilization: 1, elapsedMs: 5000 },
    { saturatedMs: 5000 },
  ],
  ['an idle node shrinks a large young generation', { youngBytes: 64 * MB }, { isShrinking: true }],
  ['a busy node keeps its young generation', { youngBytes: 64 * MB, utilization: 0.3 }, {}],
] as const)('%s', ([, sample, expected]) => {
  expect(nextHeapPolicy(V8_POLICY, sampleOf(sample))).toEqual({ ...V8_POLICY, ...expected });
});

test('only five seconds of uninterrupted saturation lift the bound', () => {
  let policy = V8_POLICY;
  const bounded = [1, 1, 1, 1, 0.9, 1, 1, 1, 1, 1, 0.9].map((utilization) => {
    policy = nextHeapPolicy(policy, sampleOf({ ...fragmented, utilization }));
    return policy.isBounded;
  });
  expect(bounded).toEqual([...Array.from({ length: 9 }, () => true), false, true]);
});

test('compaction continues beyond the point at which it began', () => {
  const improved = sampleOf({ ...fragmented, oldUsedBytes: 90 * MB });
  const compacting = nextHeapPolicy(V8_POLICY, sampleOf(fragmented));
  expect(nextHeapPolicy(V8_POLICY, improved).isCompacting).toBe(false);
  expect(nextHeapPolicy(compacting, improved).isCompacting).toBe(true);
  expect(nextHeapPolicy(compacting, { ...improved, oldUsedBytes: 96 * MB }).isCompacting).toBe(
    false,
  );
});
