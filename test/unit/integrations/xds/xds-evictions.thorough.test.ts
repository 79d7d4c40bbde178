// When a node that is not current ends xDS streams (docs/design/watches-and-drains.md).
import { expect, test } from 'vitest';
import { Evictions } from '../../../../src/integrations/xds/evictions.ts';
import { electedCluster } from '../../../support/elected-cluster.ts';

/** A follower with one client, which returns after each eviction. */
async function start() {
  const { cluster, leader, follower, other } = await electedCluster();
  const node = cluster.node(follower);
  const evictions = new Evictions(node, cluster.clock);
  const client = { evictions: 0 };
  const connect = (): void => {
    const remove = evictions.add({
      clientKey: 'client',
      evict() {
        client.evictions++;
        remove();
        connect();
      },
    });
  };
  connect();
  const isolate = (): void => cluster.network.partition(`${follower} | ${leader} ${other}`);
  return { cluster, node, client, isolate };
}

test("G25: a client without a better node keeps its stream for longer than gRPC's backoff", async () => {
  const { cluster, client, isolate } = await start();
  await cluster.clock.advance(5000);
  expect(client.evictions).toBe(0);
  isolate();
  await cluster.clock.advance(145_000);
  expect(client.evictions).toBe(2);
  await cluster.clock.advance(15_000);
  expect(client.evictions).toBe(3);
});

test('G24: it is sent away again once another member is current, and in the next outage', async () => {
  const { cluster, node, client, isolate } = await start();
  isolate();
  await cluster.clock.advance(10_000);
  for (let second = 0; second < 10; second++) {
    node.markOutdated();
    await cluster.clock.advance(1000);
  }
  expect(client.evictions).toBe(5);
  cluster.network.heal();
  await cluster.clock.advance(2000);
  isolate();
  await cluster.clock.advance(10_000);
  expect(client.evictions).toBe(7);
});
