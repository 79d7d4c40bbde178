// Nodes that start with both --initial-members and --join (docs/design/consensus.md). Random faults are covered
// by test/sim/scenarios/bootstrap-scenarios.ts.
import { expect, test } from 'vitest';
import { nodeId, term } from '../../../../../src/shared/lib/ids.ts';
import { electedCluster } from '../../../../support/elected-cluster.ts';
import { MemoryCluster } from '../../../../support/memory-cluster.ts';
import { dialAsStranger } from './stranger.ts';

const BOTH = { join: true, listed: true };

const problemsOf = (cluster: MemoryCluster, id: string): string =>
  cluster.node(id).status().problems.join('\n');

const untilProblem = (cluster: MemoryCluster, id: string, text: string): Promise<unknown> =>
  cluster.clock.until(
    () => problemsOf(cluster, id).includes(text),
    text,
    20_000,
    () => problemsOf(cluster, id),
  );

async function loseDisk(cluster: MemoryCluster, id: string): Promise<void> {
  await cluster.crash(id);
  cluster.wipe(id);
}

test('a node with a lost disk joins as a learner, but only after its removal (G14)', async () => {
  const { cluster } = await electedCluster();
  await loseDisk(cluster, 'n3');
  await cluster.settled();
  const node = await cluster.startNode('n3', BOTH);
  await untilProblem(cluster, 'n3', 'was rejected: n3 is a member already');
  expect(node.status()).toMatchObject({ clusterUuid: '', voter: false });

  await cluster.change('n1', { kind: 'remove', nodeId: nodeId('n3') });
  await cluster.waitForSync();
  expect(node.status()).toMatchObject({ learner: true, voter: false });
  await cluster.change('n1', { kind: 'promote', nodeId: nodeId('n3') });
  await cluster.waitForSync();
  expect(node.status()).toMatchObject({ voter: true, problems: [] });

  await cluster.change('n1', { kind: 'remove', nodeId: nodeId('n3') });
  await untilProblem(cluster, 'n3', 'this node was removed');
  expect(node.status().voter).toBe(false);
});

test('a node follows a leader that it first met while both were empty', async () => {
  const ids = ['n1', 'n2', 'n3', 'n4', 'n5'];
  const { cluster } = await electedCluster({ ids });
  for (const id of ['n4', 'n5']) await loseDisk(cluster, id);
  await cluster.settled();
  await cluster.change('n1', { kind: 'remove', nodeId: nodeId('n4') });
  await cluster.change('n1', { kind: 'remove', nodeId: nodeId('n5') });
  const addresses = { peerAddress: 'memory:n5', clientAddress: 'client:n5' };
  const member = { nodeId: nodeId('n5'), incarnation: '', learner: true, ...addresses };
  await cluster.change('n1', { kind: 'add', member });
  // n5 reaches only n4, and keeps its handshake from before n4 joined.
  for (const id of ['n1', 'n2', 'n3']) cluster.network.cut('n5', id);
  await cluster.startNode('n5', BOTH);
  const leader = await cluster.startNode('n4', BOTH);
  await cluster.clock.until(() => leader.status().caughtUp, 'n4 has joined', 20_000);
  await cluster.change('n1', { kind: 'promote', nodeId: nodeId('n4') });
  await cluster.change('n1', { kind: 'transfer', nodeId: nodeId('n4') });
  cluster.network.heal();
  await cluster.waitForSync();
  expect(cluster.node('n5').status().leaderId).toBe('n4');
});

test('a node that joins rejects a peer of another cluster that its bootstrap had admitted', async () => {
  const { cluster } = await electedCluster({ ids: ['n1', 'n2', 'n3', 'n4', 'n5'] });
  for (const id of ['n4', 'n5']) await loseDisk(cluster, id);
  await cluster.settled();
  const node = await cluster.startNode('n5', BOTH);
  const stranger = { id: 'n4', to: 'n5', clusterUuid: 'f'.repeat(32), frames: [] };
  const handshake = await dialAsStranger(cluster, stranger);
  await untilProblem(cluster, 'n5', 'was rejected: n5 is a member already');
  expect(handshake()).toBe('admitted');

  await cluster.change('n1', { kind: 'remove', nodeId: nodeId('n5') });
  await cluster.clock.until(() => node.status().caughtUp, 'n5 has joined', 20_000);
  await cluster.clock.advance(1000);
  expect(handshake()).toBe('otherCluster');
});

test('an initial member that lacks the bootstrap record does not join as a voter (G14)', async () => {
  const cluster = await MemoryCluster.start({ started: ['n1', 'n2'] });
  await cluster.startNode('n3', BOTH);
  for (const id of ['n1', 'n2']) {
    const { transport } = cluster.running(id);
    const send = transport.send.bind(transport);
    transport.send = (to, frames) =>
      send(to, to === 'n3' ? frames.filter(({ kind }) => kind !== 'formation') : frames);
  }
  await cluster.clock.until(() => cluster.node('n1').status().leaderId !== '', 'a leader', 20_000);
  await cluster.crash('n3');
  const node = await cluster.startNode('n3', BOTH);
  await untilProblem(cluster, 'n3', 'n3 is a voter but has not received the bootstrap record');
  expect(node.status()).toMatchObject({ term: 0, lastIndex: 0 });
});

test('a node that has a term from an interrupted join never bootstraps', async () => {
  const cluster = await MemoryCluster.start({ ids: ['n1'], started: [] });
  const { log } = cluster.disk('n1');
  log.hardState = { ...log.hardState, term: term(5) };
  const node = await cluster.startNode('n1', BOTH);
  await untilProblem(cluster, 'n1', 'requesting to join');
  expect(node.status()).toMatchObject({ term: 5, clusterUuid: '' });
});
