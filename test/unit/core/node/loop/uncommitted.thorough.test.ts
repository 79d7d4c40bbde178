// Retries and conflicting requests while slow disks keep an earlier entry uncommitted.
import { describe, expect, test } from 'vitest';
import {
  MemoryCluster,
  type MemoryClusterOptions,
  registration,
} from '../../../../support/memory-cluster.ts';
import { deregistration } from '../../../../support/registration.ts';

const removal = deregistration('a', 'stopped');

/** `stall` blocks the followers' disks for half a second, and returns after the first tenth. */
async function clusterOf(options: MemoryClusterOptions = {}) {
  const disks = { slow: new Set<string>(), written: Promise.resolve() };
  const cluster = await MemoryCluster.elected({
    ...options,
    log: (id) => ({
      beforeDurable: () => (disks.slow.has(id) ? disks.written : Promise.resolve()),
    }),
  });
  const stall = (): void => {
    const { promise, resolve } = Promise.withResolvers<void>();
    Object.assign(disks, { slow: new Set(cluster.followers()), written: promise });
    cluster.clock.after(500, resolve);
  };
  const exists = (): boolean => cluster.node('n1').registry.get('default', 'a') !== undefined;
  return { cluster, leader: cluster.leader() ?? '', stall, exists };
}

describe('while an entry is uncommitted', () => {
  test('an instance that re-registers unchanged after its removal exists afterwards', async () => {
    const { cluster, leader, stall, exists } = await clusterOf();
    await cluster.register(leader, 'a');
    stall();
    const removed = cluster.write(leader, removal);
    await cluster.clock.advance(50);
    const again = await cluster.register(leader, 'a');
    expect(again).toMatchObject({ kind: 'registered', generations: [3] });
    expect(await removed).toMatchObject({ existed: true });
    await cluster.waitForSync();
    expect(exists()).toBe(true);
  });

  test('an instance that is removed after its registration is gone afterwards', async () => {
    const { cluster, leader, stall, exists } = await clusterOf();
    stall();
    const first = cluster.write(leader, registration('a'));
    await cluster.clock.advance(50);
    const removed = await cluster.finish(cluster.write(leader, removal));
    expect(removed).toMatchObject({ kind: 'deregistered', existed: true });
    await first;
    await cluster.waitForSync();
    expect(exists()).toBe(false);
  });

  test('a response that waits for the entry fails no later than the leadership ends', async () => {
    const { cluster, leader, stall } = await clusterOf();
    await cluster.register(leader, 'a');
    stall();
    const removed = cluster.outcome(cluster.write(leader, removal));
    await cluster.clock.advance(50);
    const again = cluster.outcome(cluster.write(leader, registration('a')));
    await cluster.clock.advance(50);
    cluster.network.partition(`${leader} | ${cluster.followers().join(' ')}`);
    expect(await again).toMatchObject({ error: { code: 'noQuorum' } });
    expect(await removed).toMatchObject({ error: { code: 'outcomeUnknown' } });
  });

  test.each([
    { limit: 'uncommitted entries', options: { raftLimits: { maxUncommittedBytes: 10 } } },
    { limit: 'waiting writes', options: { limits: { maxPendingWrites: 1 } } },
  ])(
    'a retry beyond the limit of $limit is not reported as unwritten (G3)',
    async ({ options }) => {
      const { cluster, leader, stall } = await clusterOf(options);
      stall();
      const first = cluster.write(leader, registration('a'), 'r1');
      await cluster.clock.advance(50);
      const again = await cluster.outcome(cluster.write(leader, registration('a'), 'r1'));
      expect(again).toMatchObject({ error: { code: 'outcomeUnknown' } });
      const other = await cluster.outcome(cluster.write(leader, registration('b'), 'r2'));
      expect(other).toMatchObject({ error: { code: 'resourceExhausted' } });
      expect(await cluster.finish(first)).toMatchObject({ kind: 'registered' });
    },
  );

  test('a retry on a partitioned leader is not reported as unwritten (G3)', async () => {
    const { cluster, leader } = await clusterOf();
    cluster.network.partition(`${leader} | ${cluster.followers().join(' ')}`);
    const first = cluster.outcome(cluster.write(leader, registration('a'), 'r1'));
    await cluster.clock.until(() => cluster.node(leader).status().role !== 'leader', 'step-down');
    const again = await cluster.outcome(cluster.write(leader, registration('a'), 'r1'));
    expect(again).toMatchObject({ error: { code: 'outcomeUnknown' } });
    await first;
  });

  test('a retry on a leader that then stops is not reported as unwritten (G3)', async () => {
    const { cluster, leader } = await clusterOf();
    cluster.network.partition(`${leader} | ${cluster.followers().join(' ')}`);
    const first = cluster.outcome(cluster.write(leader, registration('a'), 'r1'));
    await cluster.clock.until(() => cluster.node(leader).status().role !== 'leader', 'step-down');
    const again = cluster.outcome(cluster.write(leader, registration('a'), 'r1'));
    await cluster.clock.advance(10);
    const stopped = cluster.finish(cluster.node(leader).stop({ graceMs: 0 }));
    expect(await again).toMatchObject({ error: { code: 'outcomeUnknown' } });
    await Promise.all([first, stopped]);
  });
});
