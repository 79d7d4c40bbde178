// Read replicas: members that serve reads and are never promoted.
import { expect, test } from 'vitest';
import { nodeId } from '../../../../../src/shared/lib/ids.ts';
import { MemoryCluster } from '../../../../support/memory-cluster.ts';

const autopilot = { stableMs: 500, deadMs: 2000 };

async function withReplica() {
  const cluster = await MemoryCluster.elected({ autopilot });
  cluster.replicas.add('r1');
  await cluster.join('r1');
  return { cluster, leader: cluster.leader() ?? '' };
}

test('a replica serves linearizable reads, and neither an operator nor autopilot promotes it', async () => {
  const { cluster, leader } = await withReplica();
  await cluster.register('r1', 'through-replica');
  await cluster.read('r1');
  expect(cluster.node('r1').status().instances).toBe(1);
  const promotion = cluster.change('r1', { kind: 'promote', nodeId: nodeId('r1') });
  await expect(promotion).rejects.toThrow('r1 is a read replica');
  const transfer = cluster.change('r1', { kind: 'transfer', nodeId: nodeId('r1') });
  await expect(transfer).rejects.toThrow('r1 is a read replica: choose a voter');
  // Its stream breaks, while Raft still counts it as active.
  await cluster.clock.advance(1000);
  await cluster.crash('r1');
  await cluster.clock.advance(200);
  await cluster.startNode('r1');
  await cluster.crash(leader);
  await cluster.clock.advance(3 * autopilot.deadMs);
  expect(cluster.members('r1')).toBe('n1 n2 n3 r1?');
});

test('a dead replica keeps its label when all voters restart, and autopilot removes it', async () => {
  const { cluster } = await withReplica();
  await cluster.clock.advance(300);
  for (const id of ['r1', 'n1', 'n2', 'n3']) await cluster.crash(id);
  for (const id of ['n1', 'n2', 'n3']) await cluster.startNode(id);
  await cluster.settled();
  expect(cluster.node('n1').status().members.at(-1)).toMatchObject({ nodeId: 'r1', replica: true });
  await cluster.clock.advance(autopilot.deadMs + 1000);
  expect(cluster.members('n1')).toBe('n1 n2 n3');
});

async function withAbsentReplica() {
  const { cluster, leader } = await withReplica();
  await cluster.clock.advance(300);
  await cluster.crash('r1');
  await cluster.clock.advance(autopilot.deadMs + 1000);
  expect(cluster.members(leader)).toBe('n1 n2 n3');
  return { cluster, leader };
}

test('a replica that autopilot removed returns with its data, also under another leader', async () => {
  const { cluster, leader } = await withAbsentReplica();
  await cluster.register(leader, 'while-away');
  await cluster.crash(leader);
  await cluster.startNode('r1');
  await cluster.clock.advance(3000);
  expect(cluster.members('r1')).toBe('n1 n2 n3 r1?');
  expect(cluster.node('r1').status()).toMatchObject({ instances: 1, retirement: undefined });
  await cluster.read('r1');
});

test('a replica that autopilot removed during a partition returns without a restart', async () => {
  const { cluster, leader } = await withReplica();
  cluster.network.partition('r1 | n1 n2 n3');
  await cluster.clock.advance(autopilot.deadMs + 1000);
  expect(cluster.members(leader)).toBe('n1 n2 n3');
  cluster.network.heal();
  await cluster.clock.advance(3000);
  expect(cluster.members(leader)).toBe('n1 n2 n3 r1?');
  await cluster.read('r1');
});

test('a replica that autopilot removed before it got any state joins once it is reachable', async () => {
  const cluster = await MemoryCluster.elected({ autopilot });
  cluster.replicas.add('r1');
  cluster.network.partition('r1 | n1 n2 n3');
  await cluster.startNode('r1', { join: true });
  for (const members of ['n1 n2 n3 r1?', 'n1 n2 n3'])
    await cluster.clock.until(() => cluster.members('n1') === members, members);
  cluster.network.heal();
  await cluster.clock.advance(3000);
  expect(cluster.members('r1')).toBe('n1 n2 n3 r1?');
  await cluster.read('r1');
});

test.for(['before', 'after'])("an operator's removal %s the return is final", async (when) => {
  const { cluster, leader } = await withAbsentReplica();
  const remove = () => cluster.change(leader, { kind: 'remove', nodeId: nodeId('r1') });
  if (when === 'before') await remove();
  await cluster.startNode('r1');
  await cluster.clock.advance(2000);
  if (when === 'after') await remove();
  await cluster.clock.advance(3000);
  expect(cluster.members(leader)).toBe('n1 n2 n3');
  expect(cluster.node('r1').status().retirement).toContain('was removed');
});

test('after a restart without the flag, only an operator promotes it', async () => {
  const { cluster, leader } = await withReplica();
  await cluster.clock.advance(300);
  await cluster.crash('r1');
  cluster.replicas.delete('r1');
  await cluster.startNode('r1');
  await cluster.clock.advance(2000);
  expect(cluster.members(leader)).toBe('n1 n2 n3 r1?');
  expect(cluster.node(leader).status().problems).toEqual([
    expect.stringMatching(/^r1 is a read replica, but runs without --replica/),
  ]);
  await cluster.change(leader, { kind: 'promote', nodeId: nodeId('r1') });
  expect(cluster.members(leader)).toBe('n1 n2 n3 r1');
  expect(cluster.node(leader).status().problems).toEqual([]);
});

test('a voter with the flag keeps its vote, and every node reports the conflict', async () => {
  const cluster = await MemoryCluster.elected();
  await cluster.crash('n1');
  cluster.replicas.add('n1');
  await cluster.startNode('n1');
  await cluster.settled();
  expect(cluster.node('n1').status().voter).toBe(true);
  for (const id of ['n1', 'n2', 'n3']) {
    const { problems } = cluster.node(id).status();
    expect(problems).toEqual([expect.stringMatching(/^n1 runs with --replica, but is a voter/)]);
  }
});
