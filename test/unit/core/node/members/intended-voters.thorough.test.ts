// How autopilot learns the intended number of voters, and keeps it across restarts.
import { expect, test } from 'vitest';
import { nodeId } from '../../../../../src/shared/lib/ids.ts';
import { MemoryCluster } from '../../../../support/memory-cluster.ts';

const autopilot = { stableMs: 500, deadMs: 8000 };

async function grownToFive(voters?: number): Promise<MemoryCluster> {
  const cluster = await MemoryCluster.elected({ autopilot: { ...autopilot, voters } });
  await cluster.join('n4');
  await cluster.join('n5');
  await cluster.clock.advance(2000);
  expect(cluster.members('n4')).toBe('n1 n2 n3 n4 n5');
  return cluster;
}

async function restartAll(cluster: MemoryCluster): Promise<void> {
  const { ids } = cluster;
  for (const id of ids) await cluster.crash(id);
  for (const id of ids) await cluster.startNode(id);
  await cluster.settled();
}

async function loseTwo(cluster: MemoryCluster, forMs = 2 * autopilot.deadMs): Promise<string> {
  await cluster.crash('n1');
  await cluster.crash('n2');
  await cluster.clock.advance(forMs);
  return cluster.members('n4');
}

test('G26: five voters that have not lasted shrink to three, even after a restart of all', async () => {
  const cluster = await grownToFive();
  await restartAll(cluster);
  expect(await loseTwo(cluster)).toBe('n3 n4 n5');
});

test('demoted voters that return are promoted again', async () => {
  const cluster = await grownToFive();
  expect(await loseTwo(cluster, 5000)).toBe('n1? n2? n3 n4 n5');
  await cluster.startNode('n1');
  await cluster.startNode('n2');
  await cluster.clock.advance(3000);
  expect(cluster.members('n1')).toBe('n1 n2 n3 n4 n5');
});

test('five voters that have lasted stay members, even after a restart of all', async () => {
  const cluster = await grownToFive();
  await cluster.clock.advance(autopilot.deadMs);
  await restartAll(cluster);
  expect(await loseTwo(cluster)).toBe('n1? n2? n3 n4 n5');
});

async function withTwoDemoted(): Promise<MemoryCluster> {
  const cluster = await MemoryCluster.elected({ autopilot, ids: ['n1', 'n2', 'n3', 'n4', 'n5'] });
  await cluster.clock.advance(500);
  expect(await loseTwo(cluster, autopilot.deadMs - 1000)).toBe('n1 n2 n3 n4 n5');
  await cluster.clock.advance(4000);
  expect(cluster.members('n4')).toBe('n1? n2? n3 n4 n5');
  return cluster;
}

test('G26: three of five voters tolerate another failure, and the dead ones vote again later', async () => {
  const cluster = await withTwoDemoted();
  await restartAll(cluster);
  await cluster.clock.advance(3 * autopilot.deadMs);
  await cluster.crash('n3');
  await cluster.settled();
  await cluster.register('n4', 'with-two-voters');
  // With their old configuration, these three would be a majority.
  cluster.network.partition('n1 n2 n3 | n4 n5');
  for (const id of ['n1', 'n2', 'n3']) await cluster.startNode(id);
  await cluster.clock.advance(3000);
  for (const id of ['n1', 'n2', 'n3']) expect(cluster.node(id).status().role).not.toBe('leader');
  cluster.network.heal();
  await cluster.clock.advance(5000);
  expect(cluster.members('n1')).toBe('n1 n2 n3 n4 n5');
  expect(cluster.node('n1').status()).toMatchObject({ instances: 1, problems: [] });
});

test('demoted voters are removed once new nodes have replaced them', async () => {
  const cluster = await withTwoDemoted();
  for (const id of ['n6', 'n7']) await cluster.join(id);
  await cluster.clock.advance(3000);
  expect(cluster.members('n4')).toBe('n3 n4 n5 n6 n7');
});

test('the setting overrides the number that has lasted', async () => {
  const cluster = await grownToFive(3);
  await cluster.clock.advance(autopilot.deadMs);
  expect(await loseTwo(cluster)).toBe('n3 n4 n5');
});

test('an operator who removes two of five voters lowers the number at once', async () => {
  const cluster = await MemoryCluster.elected({ autopilot, ids: ['n1', 'n2', 'n3', 'n8', 'n9'] });
  await cluster.clock.advance(500);
  for (const id of ['n8', 'n9']) {
    await cluster.change('n1', { kind: 'remove', nodeId: nodeId(id) });
    await cluster.crash(id);
  }
  await cluster.join('n4');
  await cluster.clock.advance(2000);
  await cluster.crash('n1');
  await cluster.clock.advance(4000);
  expect(cluster.members('n4')).toBe('n1? n2 n3 n4');
});
