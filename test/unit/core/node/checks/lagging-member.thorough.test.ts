// A member whose state is behind runs no checks, because it does not know the newer instances.
import { expect, test } from 'vitest';
import { defined } from '../../../../../src/shared/lib/assert.ts';
import { compacted, SMALL } from '../snapshots/snapshot-cluster.ts';
import { addressOf, checkCluster } from './check-cluster.ts';

test('the others check all instances until a restarted member has installed a snapshot', async () => {
  let disk = Promise.resolve();
  const env = await checkCluster({ retention: SMALL, state: () => ({ beforeStep: () => disk }) });
  const { cluster, targets } = env;
  const { clock } = cluster;
  targets.set('10.0.0.1:8001', 200);
  await env.until(await env.add(8001), 'healthy');
  await clock.advance(5000);
  const lagging = defined(cluster.followers()[0], 'there is a follower');
  await cluster.crash(lagging);
  const ids: string[] = [];
  for (let port = 8002; port < 8062; port++) ids.push(await env.add(port));
  await compacted(cluster);

  const transfer = Promise.withResolvers<undefined>();
  disk = transfer.promise;
  await cluster.startNode(lagging);
  await clock.advance(2000);
  for (const id of ids) targets.set(addressOf(id), 200);
  await clock.advance(25_000);
  expect(cluster.node(lagging).registry.get('default', 'i8061')).toBeUndefined();
  expect(ids.filter((id) => env.status(id) !== 'healthy')).toEqual([]);

  transfer.resolve(undefined);
  await cluster.waitForSync();
  const sinceMs = clock.now();
  await clock.advance(15_000);
  expect(ids.flatMap((id) => env.probers(id, sinceMs))).toContain(lagging);
});
