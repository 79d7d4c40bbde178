// Leases while heartbeats wait unread in the sockets of a member (lease rule 4).
import { expect, test } from 'vitest';
import { revision } from '../../../../../src/shared/lib/ids.ts';
import { electedCluster, unprotect } from '../../../../support/elected-cluster.ts';
import { register, reportedCheck } from '../../registry/fixtures.ts';

async function startFixture(role: 'leader' | 'follower') {
  const elected = await electedCluster();
  await unprotect(elected.cluster);
  const { cluster, leader } = elected;
  const node = cluster.node(elected[role]);
  for (const id of ['running', 'stopped']) await cluster.register(leader, id, { ttlMs: 3000 });
  return {
    ...elected,
    node,
    has: (id: string) => cluster.node(leader).registry.get('default', id) !== undefined,
    run: async (forMs: number, waitMs: number): Promise<void> => {
      for (let elapsedMs = 0; elapsedMs < forMs; elapsedMs += 100) {
        node.slicer.postpone(waitMs);
        await cluster.clock.advance(100);
      }
    },
  };
}

test.for(['leader', 'follower'] as const)(
  'a heartbeat that a %s reads late keeps its instance, and a stopped one still expires (G9)',
  async (role) => {
    const { node, has, run } = await startFixture(role);
    await run(8000, 2000);
    const beat = { namespace: 'default', instanceId: 'running', generation: revision(0) };
    const heartbeat = node.heartbeat([beat], {});
    await run(4000, 2000);
    expect(await heartbeat).toMatchObject({ failures: [] });
    expect([has('running'), has('stopped')]).toEqual([true, false]);
    // The grace period shrinks once the overload has ended.
    await run(5000, 0);
    expect(has('running')).toBe(false);
  },
);

test('a reported check gets the same grace period', async () => {
  const { cluster, leader, node, run } = await startFixture('follower');
  const checks = [reportedCheck('up', 3000, { initialStatus: 'healthy' })];
  await cluster.finish(cluster.write(leader, register({ instanceId: 'job', ttlMs: 0, checks })));
  const status = () => node.registry.get('default', 'job')?.status;
  await run(10_000, 2000);
  expect(status()).toBe('healthy');
  await run(2000, 2000);
  expect(status()).toBe('unhealthy');
});

test('a new leader continues the grace period without a further report', async () => {
  const { cluster, leader, run } = await startFixture('leader');
  await run(1000, 10_000);
  const followers = cluster.followers().map((id) => cluster.node(id));
  expect(followers.map((node) => node.metrics().isOverloaded)).toEqual([false, false]);
  await cluster.crash(leader);
  const counts = () => followers.map(({ registry }) => registry.instanceCount);
  await cluster.clock.advance(15_000);
  expect(counts()).toEqual([2, 2]);
  await cluster.clock.advance(10_000);
  expect(counts()).toEqual([0, 0]);
});

test('a short wait does not delay an expiry (G8)', async () => {
  const { has, run } = await startFixture('follower');
  await run(3500, 900);
  expect(has('stopped')).toBe(false);
});

test('endless overload delays an expiry by at most two minutes', async () => {
  const { has, run } = await startFixture('follower');
  await run(120_000, 600_000);
  expect(has('stopped')).toBe(true);
  await run(4000, 600_000);
  expect(has('stopped')).toBe(false);
});
