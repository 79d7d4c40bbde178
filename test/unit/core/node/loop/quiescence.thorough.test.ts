// Quiescence (docs/design/consensus.md): requests are still served and cause no election.
import { expect, test } from 'vitest';
import { revision } from '../../../../../src/shared/lib/ids.ts';
import { MemoryCluster } from '../../../../support/memory-cluster.ts';

/**
 * A leader becomes quiescent after 3 idle seconds. By this time its intervals are the longest that
 * a follower accepts.
 */
const IDLE_MS = 9000;
const QUIESCE_TICKS = 300;

async function quiesced(): Promise<MemoryCluster> {
  const cluster = await MemoryCluster.elected({ raftLimits: { quiesceTicks: QUIESCE_TICKS } });
  await cluster.waitForSync();
  await cluster.clock.advance(IDLE_MS);
  return cluster;
}

test('occasional calls to any node cause no election', async () => {
  const cluster = await quiesced();
  const leader = cluster.leader() ?? '';
  const { term } = cluster.node(leader).status();
  for (let round = 0; round < 12; round++) {
    for (const id of cluster.ids) {
      await cluster.register(id, `i-${round}`);
      // At a different point of the quiescent interval each time.
      await cluster.clock.advance(IDLE_MS + 37 * round);
      await cluster.read(id);
      await cluster.clock.advance(IDLE_MS + 41 * round);
      const beat = { namespace: 'default', instanceId: `i-${round}`, generation: revision(0) };
      const { failures } = await cluster.finish(cluster.node(id).heartbeat([beat], {}));
      expect(failures).toEqual([]);
      await cluster.clock.advance(IDLE_MS + 43 * round);
    }
  }
  expect(cluster.leader()).toBe(leader);
  expect(cluster.node(leader).status().term).toBe(term);
});

test('a forwarded write does not wait out the quiescent interval of a frozen leader', async () => {
  const cluster = await quiesced();
  const [follower = ''] = cluster.followers();
  cluster.running(cluster.leader() ?? '').clock.pause();
  const fromMs = cluster.clock.now();
  await cluster.register(follower, 'a', { requestId: 'r' });
  // Its own election timeout, plus that of the other follower, which is quiescent when its vote is
  // requested.
  expect(cluster.clock.now() - fromMs).toBeLessThan(1300);
});
