// High-latency clusters: forwarded requests succeed at every round-trip time that elections
// tolerate.
import { describe, expect, test } from 'vitest';
import { defined } from '../../../../../src/shared/lib/assert.ts';
import { nodeId, revision } from '../../../../../src/shared/lib/ids.ts';
import { LINEARIZABLE, MemoryCluster, registration } from '../../../../support/memory-cluster.ts';

/** Round trips n1 to n2, n2 to n3, and n1 to n3. */
const DISTANCES = [
  [24, 24, 24],
  [80, 140, 224],
  [280, 280, 280],
] as const;

async function farApart([near, middle, far]: (typeof DISTANCES)[number]): Promise<MemoryCluster> {
  const cluster = await MemoryCluster.elected();
  // The node that is farthest from the others leads.
  await cluster.change('n3', { kind: 'transfer', nodeId: nodeId('n3') });
  await cluster.settled();
  cluster.network.setRoundTrip('n1', 'n2', near);
  cluster.network.setRoundTrip('n2', 'n3', middle);
  cluster.network.setRoundTrip('n1', 'n3', far);
  await cluster.clock.advance(1000);
  await cluster.settled();
  return cluster;
}

describe.for(DISTANCES)('with round trips of %i, %i and %i ms', (distances) => {
  test('every node serves every linearizable read during writes', async () => {
    const cluster = await farApart(distances);
    const { term } = cluster.node('n1').status();
    const reads: Promise<unknown>[] = [];
    const writes: Promise<unknown>[] = [];
    for (let step = 0; step < 50; step++) {
      const leader = defined(cluster.leader(), 'a leader');
      writes.push(cluster.write(leader, registration(`i-${step}`)));
      for (const id of cluster.ids) reads.push(cluster.node(id).read(LINEARIZABLE));
      await cluster.clock.advance(20);
    }
    await cluster.finish(Promise.all([...reads, ...writes]));
    expect(cluster.node('n1').status().term).toBe(term);
  });

  test('a follower’s read takes one round trip to the leader', async () => {
    const cluster = await farApart(distances);
    const [, middle, far] = distances;
    for (const [id, tripMs] of [
      ['n2', middle],
      ['n1', far],
    ] as const) {
      const outcome = await cluster.outcome(cluster.node(id).read(LINEARIZABLE));
      expect(outcome.afterMs).toBeLessThan(tripMs + 10);
    }
  });

  test('every node accepts writes, heartbeats and membership changes', async () => {
    const cluster = await farApart(distances);
    for (const id of cluster.ids) {
      const result = await cluster.register(id, `at-${id}`, { ttlMs: 10_000 });
      expect(result.kind).toBe('registered');
      const beat = { namespace: 'default', instanceId: `at-${id}`, generation: revision(0) };
      const beats = Array.from({ length: 20 }, async () => cluster.node(id).heartbeat([beat], {}));
      const outcomes = await cluster.finish(Promise.all(beats));
      expect(outcomes.flatMap(({ failures }) => failures)).toEqual([]);
    }
    const [follower = ''] = cluster.followers();
    await cluster.finish(
      cluster.node(follower).changeMembers({ kind: 'transfer', nodeId: '' }, {}),
    );
    expect(cluster.fatals).toEqual([]);
  });
});
