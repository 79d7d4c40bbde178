// A node reports a wall clock that differs from the majority's.
import { expect, test } from 'vitest';
import { MemoryCluster } from '../../../../support/memory-cluster.ts';

const HOUR_MS = 3_600_000;
const problemsOf = (cluster: MemoryCluster): readonly string[] =>
  cluster.ids.flatMap((id) =>
    cluster
      .node(id)
      .status()
      .problems.filter((problem) => problem.includes('clock'))
      .map((problem) => `${id}: ${problem}`),
  );

test.for([
  [3 * HOUR_MS, /^n2: this node's clock is 3 h ahead of/],
  [-6000, /^n2: this node's clock is 6 s behind/],
] as const)('only the node that is off by %d ms reports it', async ([offsetMs, problem]) => {
  const cluster = await MemoryCluster.elected();
  cluster.running('n2').clock.wallOffsetMs = offsetMs;
  await cluster.clock.advance(6000);
  expect(problemsOf(cluster)).toEqual([expect.stringMatching(problem)]);
  expect(cluster.node('n2').metrics().clockOffsetMs).toBeCloseTo(offsetMs, -2);
  cluster.running('n2').clock.wallOffsetMs = 1000;
  await cluster.clock.advance(6000);
  expect(problemsOf(cluster)).toEqual([]);
});

test('responses that wait while a node is paused do not count as an offset', async () => {
  const cluster = await MemoryCluster.elected();
  const paused = cluster.followers().map((id) => cluster.running(id).clock);
  for (const clock of paused) clock.pause();
  await cluster.clock.advance(19_000);
  for (const clock of paused) clock.resume();
  await cluster.clock.advance(100);
  for (const id of cluster.ids)
    expect(Math.abs(cluster.node(id).metrics().clockOffsetMs)).toBeLessThanOrEqual(1000);
});

test('two clocks that differ are no majority', async () => {
  const cluster = await MemoryCluster.elected();
  await cluster.crash('n3');
  await cluster.settled();
  cluster.running('n2').clock.wallOffsetMs = HOUR_MS;
  await cluster.clock.advance(6000);
  expect(cluster.node('n2').metrics().clockOffsetMs).toBe(0);
  expect(cluster.node('n1').metrics().clockOffsetMs).toBe(0);
});
