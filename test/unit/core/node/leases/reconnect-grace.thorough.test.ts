// A fleet that needs longer than its TTL to reach a new leader (G9), and its dead instances (G8).
import { expect, test } from 'vitest';
import { revision } from '../../../../../src/shared/lib/ids.ts';
import { electedCluster } from '../../../../support/elected-cluster.ts';
import { itemOf } from '../../registry/fixtures.ts';

const about = (seconds: number): unknown => expect.toBeOneOf([seconds, seconds + 1]);
const LIVE = Array.from({ length: 600 }, (_, at) => `live-${at}`);

test.for([
  { fleet: 'reconnects steadily', connected: (second: number) => 30 * second, deadAfter: 34 },
  { fleet: 'reconnects in time', connected: (second: number) => 300 * second, deadAfter: 10 },
  {
    fleet: 'starts to reconnect slowly',
    connected: (second: number) => (second < 15 ? second : 600),
    deadAfter: 29,
  },
  {
    fleet: 'has a few late instances',
    connected: (second: number) => 591 + second,
    deadAfter: 10,
  },
])('if the fleet $fleet, only dead instances expire', async ({ connected, deadAfter }) => {
  const { cluster, leader, follower } = await electedCluster();
  const items = [...LIVE, 'dead', 'dies-later'].map((instanceId) =>
    itemOf({ instanceId, ttlMs: 10_000 }),
  );
  await cluster.finish(cluster.write(leader, { kind: 'registerBatch', items }));
  // The new leader's wall clock is behind the times in the records.
  cluster.clock.shiftWallClock(-60_000);
  await cluster.crash(leader);
  await cluster.register(follower, 'new', { ttlMs: 10_000 });
  const node = cluster.node(follower);
  const removedAfter: Record<string, number> = {};
  for (let second = 1; second <= 40; second++) {
    const ids = [...LIVE.slice(0, connected(second)), ...(second === 1 ? ['dies-later'] : [])];
    const beats = ids.map((instanceId) => ({
      namespace: 'default',
      instanceId,
      generation: revision(0),
    }));
    await cluster.finish(node.heartbeat(beats, {}));
    await cluster.clock.advance(1000);
    for (const id of [...LIVE, 'dead', 'dies-later', 'new']) {
      if (node.registry.get('default', id)?.status !== 'healthy') removedAfter[id] ??= second;
    }
  }
  expect(removedAfter).toEqual({
    dead: about(deadAfter),
    'dies-later': about(10),
    new: about(10),
  });
});
