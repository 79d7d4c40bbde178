// Protected services on full nodes (G27): leases, elections and time limits.
import { expect, test } from 'vitest';
import { revision } from '../../../../../src/shared/lib/ids.ts';
import type { Clock } from '../../../../../src/core/ports/ports.ts';
import { isLastResort } from '../../../../../src/core/registry/index.ts';
import { InstanceFixture } from '../../../../support/instance-fixture.ts';
import { MemoryCluster, type MemoryClusterOptions } from '../../../../support/memory-cluster.ts';
import { registerBatch, reportedCheck, type ItemFields } from '../../registry/fixtures.ts';

const TTL_MS = 3000;

async function start(
  count: number,
  fields: ItemFields = {},
  options: MemoryClusterOptions = {},
): Promise<MemoryCluster> {
  const cluster = await MemoryCluster.elected(options);
  await cluster.clock.advance(1000);
  const items = Array.from({ length: count }, (_, at) => ({
    instanceId: `i${at}`,
    port: 1 + at,
    ttlMs: TTL_MS,
    ...fields,
  }));
  await cluster.finish(cluster.write('n1', registerBatch(...items)));
  return cluster;
}

function runningInstances(clock: Clock): InstanceFixture {
  const instances = new InstanceFixture(clock);
  instances.fault = () => 200;
  return instances;
}

const leaderOf = (cluster: MemoryCluster) => cluster.node(cluster.leader() ?? '');

function stateOf(cluster: MemoryCluster, id: string): string {
  const record = leaderOf(cluster).registry.get('default', id);
  return record === undefined ? 'removed' : isLastResort(record) ? 'last resort' : record.status;
}

/** Advances time while the instances send heartbeats. */
async function beat(
  cluster: MemoryCluster,
  ids: readonly string[],
  totalMs: number,
): Promise<void> {
  const beats = ids.map((instanceId) => ({
    namespace: 'default',
    instanceId,
    generation: revision(0),
  }));
  for (let elapsedMs = 0; elapsedMs < totalMs; elapsedMs += 1000) {
    expect((await cluster.finish(leaderOf(cluster).heartbeat(beats, {}))).failures).toEqual([]);
    await cluster.clock.advance(1000);
  }
}

test.for([true, false])(
  'instances that no longer reach the leader stay in use, and recover (expiry brake: %s)',
  async (expiryBrake) => {
    const cluster = await start(20, {}, { expiryBrake });
    await cluster.clock.advance(10 * TTL_MS);
    expect(leaderOf(cluster).registry.protection.lastResortsIn('default', 'payments')).toBe(20);
    expect(leaderOf(cluster).status().held).toBeUndefined();
    await beat(cluster, ['i0'], 1000);
    expect([stateOf(cluster, 'i0'), stateOf(cluster, 'i1')]).toEqual(['healthy', 'last resort']);
    await beat(cluster, ['i0'], TTL_MS + 30_000);
    expect(leaderOf(cluster).registry.instanceCount).toBe(1);
    await cluster.stop();
  },
);

test('one instance that fails leaves rotation on time, and is removed one TTL later', async () => {
  const cluster = await start(2);
  await beat(cluster, ['i0'], TTL_MS + 1000);
  expect(stateOf(cluster, 'i1')).toBe('unhealthy');
  await beat(cluster, ['i0'], TTL_MS + 1000);
  expect(stateOf(cluster, 'i1')).toBe('removed');
  await cluster.stop();
});

test('the time limit passes despite elections, but not without a leader', async () => {
  const cluster = await start(2);
  await cluster.finish(
    cluster.write('n1', { kind: 'setProtection', isOn: true, lastResortMs: 40_000 }),
  );
  await cluster.clock.advance(2 * TTL_MS);
  cluster.network.partition('n1 | n2 | n3');
  await cluster.clock.advance(45_000);
  cluster.network.heal();
  await cluster.settled();
  await cluster.clock.advance(1000);
  expect(stateOf(cluster, 'i0')).toBe('last resort');
  for (let elections = 0; elections < 4; elections++) {
    const leader = cluster.leader() ?? '';
    await cluster.crash(leader);
    await cluster.startNode(leader);
    await cluster.settled();
    await cluster.clock.advance(12_000);
  }
  await cluster.clock.advance(TTL_MS);
  expect(stateOf(cluster, 'i0')).toBe('removed');
  await cluster.stop();
});

test('expired check TTLs leave a last resort, which their removal timeout spares', async () => {
  const check = reportedCheck('up', TTL_MS, { initialStatus: 'healthy', deregisterAfterMs: 2000 });
  const cluster = await start(
    3,
    { ttlMs: 0, checks: [check] },
    { prober: (id, clock) => runningInstances(clock).prober(id, clock) },
  );
  await cluster.clock.advance(10 * TTL_MS);
  expect(stateOf(cluster, 'i1')).toBe('last resort');
  await cluster.finish(
    cluster.write('n1', { kind: 'endLastResort', namespace: 'default', name: 'payments' }),
  );
  await cluster.clock.advance(TTL_MS);
  expect(stateOf(cluster, 'i1')).toBe('removed');
  await cluster.stop();
});

test('a cluster that holds its command level behaves as released', async () => {
  const cluster = await start(1, {}, { holdCommandLevel: true });
  await cluster.clock.advance(TTL_MS + 1100);
  expect(stateOf(cluster, 'i0')).toBe('removed');
  await cluster.stop();
});

test('the default never overrides the choice of an operator', async () => {
  const cluster = await start(1);
  await cluster.finish(
    cluster.write('n1', { kind: 'setProtection', isOn: false, lastResortMs: 0 }),
  );
  await cluster.clock.advance(TTL_MS + 1100);
  expect(stateOf(cluster, 'i0')).toBe('removed');
  await cluster.stop();
});

test('a cluster that replaces a lost one knows its empty services after two minutes', async () => {
  const cluster = await MemoryCluster.start({ replacesLostCluster: true });
  const unknown = (): boolean[] =>
    cluster.ids.map((id) => cluster.node(id).registry.protection.isUnknown('default', 'absent'));
  expect(unknown()).toEqual([true, true, true]);
  await cluster.clock.advance(115_000);
  expect(unknown()).toEqual([true, true, true]);
  await cluster.clock.advance(10_000);
  expect(unknown()).toEqual([false, false, false]);
  await cluster.stop();
});
