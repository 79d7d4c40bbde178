// A peer whose stream is open but stalled, so that its send queue stays full for a while.
import { expect, test } from 'vitest';
import { electedCluster } from '../../../../support/elected-cluster.ts';

test('a full peer queue costs the leader one probe per heartbeat, and the peer catches up (G17)', async () => {
  const { cluster, leader, follower: stuck } = await electedCluster();
  const { transport } = cluster.running(leader);
  const send = transport.send.bind(transport);
  let full = true;
  let dropped = 0;
  transport.send = (to, frames) => {
    if (to !== stuck || !full) return send(to, frames);
    const lost = frames.some((one) => one.kind === 'raft' && one.message.kind === 'appendEntries');
    if (lost) dropped++;
    return false;
  };
  // A leader that reported each loss to Raft immediately would spin here.
  await cluster.register(leader, 'a');
  await cluster.clock.advance(200);
  expect(dropped).toBeGreaterThan(0);
  expect(dropped).toBeLessThan(10);
  full = false;
  await cluster.register(leader, 'b');
  await cluster.clock.advance(400);
  expect(cluster.node(stuck).status().appliedIndex).toBe(
    cluster.node(leader).status().appliedIndex,
  );
  expect(cluster.leader()).toBe(leader);
  expect(cluster.fatals).toEqual([]);
});
