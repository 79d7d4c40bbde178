// A leader that has committed more than it can apply in one iteration, so its followers are ahead.
// Its responses must be consistent with what they show.
import { expect, test } from 'vitest';
import { revision } from '../../../../src/shared/lib/ids.ts';
import { electedCluster } from '../../../support/elected-cluster.ts';
import { LINEARIZABLE } from '../../../support/memory-cluster.ts';
import { slowDown } from './slow-down.ts';

test('a leader that lags its followers knows the instances they show (G2, G7)', async () => {
  const { cluster, leader, follower } = await electedCluster();
  const ids = Array.from({ length: 30 }, (_, at) => `i-${at}`);
  slowDown(cluster, leader);
  const writes = Promise.all(ids.map((id) => cluster.register(leader, id)));
  const lastOn = (at: string) => cluster.node(at).registry.get('default', 'i-29');
  await cluster.clock.until(
    () => lastOn(follower) !== undefined,
    'the follower to apply the last write',
  );
  expect(lastOn(leader)).toBeUndefined();
  const beat = { namespace: 'default', instanceId: 'i-29', generation: revision(0) };
  const renewal = cluster.node(follower).heartbeat([beat], {});
  await cluster.read(leader);
  expect(lastOn(leader)).toBeDefined();
  expect(await cluster.finish(renewal)).toMatchObject({ failures: [] });
  await writes;
});

test('a lagging follower fails reads with behind, not noQuorum', async () => {
  const { cluster, follower } = await electedCluster();
  slowDown(cluster, follower);
  const ids = Array.from({ length: 300 }, (_, at) => `i-${at}`);
  await Promise.all(ids.map((id) => cluster.register(cluster.leader() ?? '', id)));
  const read = await cluster.outcome(cluster.node(follower).read(LINEARIZABLE));
  expect(read).toMatchObject({ error: { code: 'behind' } });
});
