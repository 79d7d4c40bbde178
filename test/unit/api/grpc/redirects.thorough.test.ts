// Which connections a node closes to send an xDS client to its next address (docs/design/watches-and-drains.md).
import { expect, test } from 'vitest';
import { Redirects } from '../../../../src/api/grpc/redirects.ts';
import { electedCluster } from '../../../support/elected-cluster.ts';

const HOST = '10.0.0.7';

async function isolatedFollower() {
  const { cluster, leader, follower, other } = await electedCluster();
  const node = cluster.node(follower);
  const redirects = new Redirects(node, cluster.clock);
  const isolate = (): Promise<void> => {
    cluster.network.partition(`${follower} | ${leader} ${other}`);
    return cluster.clock.advance(4000);
  };
  await isolate();
  const closedOfThree = (): number => [1, 2, 3].filter(() => redirects.take(HOST)).length;
  const evict = (): number => {
    redirects.add(HOST);
    return closedOfThree();
  };
  return { cluster, node, redirects, isolate, closedOfThree, evict };
}

test('G24: a node that is cut off on all ports closes all connections if the client has returned', async () => {
  const { cluster, redirects, closedOfThree, evict } = await isolatedFollower();
  expect([evict(), evict()]).toEqual([1, 3]);
  expect(redirects.take('10.0.0.8')).toBe(false);
  await cluster.clock.advance(5000);
  expect(closedOfThree()).toBe(0);
});

test('G25: it may be the last node, so it does that again only once it is outdated', async () => {
  const { cluster, node, evict } = await isolatedFollower();
  expect([evict(), evict()]).toEqual([1, 3]);
  await cluster.clock.advance(5000);
  expect([evict(), evict(), evict()]).toEqual([1, 1, 1]);
  node.markOutdated();
  expect(evict()).toBe(3);
});

test('a node that is current again closes nothing, and starts over in the next partition', async () => {
  const { cluster, isolate, closedOfThree, evict } = await isolatedFollower();
  expect([evict(), evict()]).toEqual([1, 3]);
  cluster.network.heal();
  await cluster.clock.advance(2000);
  expect(closedOfThree()).toBe(0);
  await isolate();
  expect([evict(), evict()]).toEqual([1, 3]);
});

test('no connection is closed for a client that went elsewhere', async () => {
  const { cluster, redirects, closedOfThree, evict } = await isolatedFollower();
  redirects.add(HOST);
  await cluster.clock.advance(10_000);
  expect([closedOfThree(), evict()]).toEqual([0, 1]);
});
