// The latency of a drain whose last watcher disappeared from an idle node.
import { expect, test } from 'vitest';
import { revision } from '../../../../../src/shared/lib/ids.ts';
import { electedCluster } from '../../../../support/elected-cluster.ts';
import { WatchClient } from './watch-client.ts';

test('a drain ends on time after a vanished watcher stops counting', async () => {
  const lateMs: number[] = [];
  for (const lagMs of [100, 230, 370]) {
    const { cluster, leader, follower: other } = await electedCluster();
    await cluster.register(leader, 'pay-1');
    await cluster.waitForSync();
    const watcher = new WatchClient(cluster.node(other));
    await cluster.clock.settle();
    watcher.acknowledge();
    await cluster.clock.advance(5000);
    watcher.vanish();
    const goneMs = cluster.clock.now();
    await cluster.clock.advance(lagMs);
    const ref = { namespace: 'default', instanceId: 'pay-1' };
    const left = await cluster.finish(
      cluster.write(leader, { kind: 'deregister', ...ref, generation: revision(0), reason: '' }),
    );
    const untilMs = cluster.clock.now() + 15_000;
    const pending = await cluster.finish(
      cluster.node(leader).drains.wait({ ...ref, revision: left.revision }, { untilMs }),
    );
    expect(pending).toBe(0);
    lateMs.push(cluster.clock.now() - goneMs - 5000);
  }
  expect(Math.max(...lateMs)).toBeLessThan(50);
});
