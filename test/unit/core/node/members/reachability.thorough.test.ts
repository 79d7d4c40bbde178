// The leader's report of unreachable members and of the remaining failure tolerance.
import { expect, test } from 'vitest';
import { nodeId } from '../../../../../src/shared/lib/ids.ts';
import { MemoryCluster } from '../../../../support/memory-cluster.ts';

test('the leader reports dead members until they return, and stays ready', async () => {
  const cluster = await MemoryCluster.elected({ ids: ['n1', 'n2', 'n3', 'n4', 'n5'] });
  const leader = cluster.node(cluster.leader() ?? '');
  const report = () => [leader.metrics().failureTolerance, ...leader.status().problems];
  const [first = '', second = '', follower = ''] = cluster.followers();
  await cluster.clock.advance(10_000);
  expect(report()).toEqual([2]);

  await cluster.crash(first);
  await cluster.clock.advance(4000);
  expect(report()).toEqual([2]);
  await cluster.clock.advance(4000);
  expect(report()).toEqual([
    1,
    expect.stringMatching(`^${first} is unreachable: failure tolerance is 1`),
  ]);

  cluster.running(second).clock.pause();
  await cluster.clock.advance(8000);
  expect(report()).toEqual([
    0,
    ...[first, second].map((id) =>
      expect.stringMatching(`^${id} is unreachable: failure tolerance is 0`),
    ),
  ]);
  expect(leader.status().caughtUp).toBe(true);
  expect(cluster.node(follower).status().problems).toEqual([]);
  expect(cluster.node(follower).metrics().failureTolerance).toBeUndefined();

  cluster.running(second).clock.resume();
  await cluster.startNode(first);
  await cluster.waitForSync();
  expect(report()).toEqual([2]);
  await cluster.stop();
});

test('a dead learner does not reduce the tolerance, and an announced one is not reported', async () => {
  const cluster = await MemoryCluster.elected();
  await cluster.join('n4');
  const addresses = { peerAddress: 'memory:n5', clientAddress: 'client:n5' };
  const member = { nodeId: nodeId('n5'), incarnation: '', learner: true, ...addresses };
  await cluster.change('n1', { kind: 'add', member });
  await cluster.crash('n4');
  await cluster.clock.advance(8000);
  expect(cluster.node(cluster.leader() ?? '').status().problems).toEqual([
    expect.stringMatching(/^the learner n4 is unreachable: failure tolerance is 1/),
  ]);
  await cluster.stop();
});

test('with autopilot, the advice is to start a replacement and then to wait', async () => {
  const cluster = await MemoryCluster.elected({ autopilot: { stableMs: 1000, deadMs: 60_000 } });
  const leader = cluster.node(cluster.leader() ?? '');
  const advice = () => leader.status().problems.map((problem) => problem.split('; ')[1]);
  const [dead = ''] = cluster.followers();
  await cluster.crash(dead);
  await cluster.clock.advance(8000);
  expect(advice()).toEqual([`restart ${dead}, or start a new node for autopilot to replace it`]);
  await cluster.join('n4');
  await cluster.clock.advance(8000);
  expect(advice()).toEqual([
    `autopilot removes ${dead} after --autopilot-dead-ms if all voters respond`,
  ]);
  await cluster.stop();
});

test('a running member that has lost its data is not reported as needing a restart', async () => {
  const cluster = await MemoryCluster.elected();
  const [wiped = ''] = cluster.followers();
  await cluster.crash(wiped);
  cluster.wipe(wiped);
  await cluster.startNode(wiped);
  await cluster.clock.advance(8000);
  expect(cluster.node(cluster.leader() ?? '').status().problems).toEqual([
    expect.stringContaining(`rollcall member remove ${wiped}`),
    expect.stringMatching(`^${wiped} is unreachable: .*; it is running, but the handshake fails`),
  ]);
  await cluster.stop();
});
