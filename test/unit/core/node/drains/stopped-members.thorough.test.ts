// A member that has stopped delays drains only while its watchers move. An unreachable one always does.
import { expect, test } from 'vitest';
import { revision } from '../../../../../src/shared/lib/ids.ts';
import { MemoryCluster } from '../../../../support/memory-cluster.ts';

async function withReplica(): Promise<MemoryCluster> {
  const cluster = await MemoryCluster.elected();
  cluster.replicas.add('r1');
  await cluster.join('r1');
  await cluster.clock.advance(300);
  return cluster;
}

async function shutDown(cluster: MemoryCluster, id: string): Promise<void> {
  await cluster.finish(cluster.node(id).stop({ graceMs: 1000 }));
  await cluster.crash(id);
  // Its host is gone too, as that of a deleted pod.
  cluster.ports.set(`memory:${id}`, 'failed');
}

/** Drains an instance that has no watchers, and is not the last of its service. */
async function drain(cluster: MemoryCluster, at: string, timeoutMs: number) {
  await cluster.register(at, 'pay-2');
  await cluster.register(at, 'pay-1');
  const instance = { namespace: 'default', instanceId: 'pay-1' };
  const removal = { kind: 'deregister', ...instance, generation: revision(0), reason: '' } as const;
  const removed = await cluster.finish(cluster.write(at, removal));
  const fromMs = cluster.clock.now();
  const pending = await cluster.finish(
    cluster
      .node(at)
      .drains.wait({ ...instance, revision: removed.revision }, { untilMs: fromMs + timeoutMs }),
  );
  return { pending, seconds: Math.round((cluster.clock.now() - fromMs) / 1000) };
}

test('after a graceful shutdown, drains wait for 6 s, even if all other nodes restart', async () => {
  const cluster = await withReplica();
  await shutDown(cluster, 'r1');
  expect(await drain(cluster, 'n1', 15_000)).toEqual({ pending: 0, seconds: 6 });
  expect(await drain(cluster, 'n2', 15_000)).toMatchObject({ pending: 0, seconds: 0 });
  for (const id of ['n1', 'n2', 'n3']) await cluster.crash(id);
  for (const id of ['n1', 'n2', 'n3']) await cluster.startNode(id);
  await cluster.clock.advance(5500);
  expect(await drain(cluster, 'n3', 15_000)).toMatchObject({ pending: 0, seconds: 0 });
});

test('after the leader crashes, drains wait for 10 s', async () => {
  const cluster = await MemoryCluster.elected();
  const [survivor = ''] = cluster.followers();
  await cluster.crash(cluster.leader() ?? '');
  expect(await drain(cluster, survivor, 15_000)).toMatchObject({ pending: 0, seconds: 10 });
  expect(await drain(cluster, survivor, 15_000)).toMatchObject({ pending: 0, seconds: 0 });
});

test.for([
  ['drops connections', 'failed', 'failed'],
  ['is frozen', 'accepted', 'accepted'],
  ['refuses its peers but accepts clients', 'refused', 'accepted'],
] as const)('G25: a member that %s is waited for', async ([, peer, client]) => {
  const cluster = await withReplica();
  cluster.ports.set('memory:r1', peer).set('client:r1', client);
  await cluster.crash('r1');
  expect(await drain(cluster, 'n1', 12_000)).toMatchObject({ pending: 1 });
});

test('G19: a watcher that knows only the stopped member is waited for until it returns', async () => {
  const cluster = await withReplica();
  const end = cluster.node('r1').drains.addPinnedWatcher();
  await cluster.clock.advance(1000);
  expect(await drain(cluster, 'n1', 1000)).toMatchObject({ pending: 0 });
  end();
  await shutDown(cluster, 'r1');
  expect((await drain(cluster, 'n1', 8000)).pending).toBeGreaterThan(0);
  await cluster.startNode('r1');
  await cluster.clock.advance(1000);
  expect((await drain(cluster, 'r1', 6000)).pending).toBeGreaterThan(0);
  cluster.node('r1').drains.addPinnedWatcher();
  expect(await drain(cluster, 'n1', 2000)).toMatchObject({ pending: 0 });

  await cluster.crash('r1');
  await cluster.startNode('r1');
  await cluster.clock.advance(151_000);
  expect(await drain(cluster, 'n1', 2000), 'it has exited').toMatchObject({ pending: 0 });
});

test('a watcher that left long before its node stopped is not waited for', async () => {
  const cluster = await withReplica();
  cluster.node('r1').drains.addPinnedWatcher()();
  await cluster.clock.advance(11_000);
  await shutDown(cluster, 'r1');
  expect(await drain(cluster, 'n1', 15_000)).toEqual({ pending: 0, seconds: 6 });
});

test('a stopped member that has returned is waited for again', async () => {
  const cluster = await withReplica();
  await shutDown(cluster, 'r1');
  await cluster.clock.advance(7000);
  await cluster.startNode('r1');
  await cluster.clock.advance(1500);
  await cluster.crash('r1');
  expect(await drain(cluster, 'n1', 7000)).toMatchObject({ pending: 1 });
});

test('a shutdown notice does not outlast a quick restart', async () => {
  const cluster = await withReplica();
  await shutDown(cluster, 'r1');
  await cluster.startNode('r1');
  await cluster.clock.advance(1500);
  await cluster.crash('r1');
  expect(await drain(cluster, 'n1', 7000)).toMatchObject({ pending: 1 });
});

test('a member that has returned is waited for, although no leader has cleared its label', async () => {
  const cluster = await withReplica();
  await shutDown(cluster, 'r1');
  await cluster.clock.advance(7000);
  const [follower = ''] = cluster.followers();
  cluster.network.partition(`r1 | ${cluster.leader()}`);
  await cluster.startNode('r1');
  await cluster.clock.advance(1500);
  await cluster.crash('r1');
  expect(await drain(cluster, follower, 7000)).toMatchObject({ pending: 1 });
});
