// The age that a node reports for its state (docs/design/watches-and-drains.md).
import { expect, test } from 'vitest';
import { STALE_AFTER_MS } from '../../../../../src/shared/model/protocol/freshness.ts';
import { electedCluster } from '../../../../support/elected-cluster.ts';
import type { MemoryCluster } from '../../../../support/memory-cluster.ts';

const ageAt = (cluster: MemoryCluster, id: string): number => cluster.node(id).status().ageMs;

/** Advances the time, and returns the highest age that these nodes report meanwhile. */
async function highestAge(cluster: MemoryCluster, ids: readonly string[], forMs: number) {
  let highestMs = 0;
  for (let elapsedMs = 0; elapsedMs < forMs; elapsedMs += 50) {
    await cluster.clock.advance(50);
    highestMs = Math.max(highestMs, ...ids.map((id) => ageAt(cluster, id)));
  }
  return highestMs;
}

test('an idle cluster stays current, and sends no more messages than its heartbeats', async () => {
  const { cluster, leader, follower } = await electedCluster();
  cluster.replicas.add('r1');
  await cluster.join('r1');
  await cluster.clock.advance(10_000);
  let messages = 0;
  const { transport } = cluster.running(follower);
  const send = transport.send.bind(transport);
  transport.send = (to, frames) => {
    if (to === leader && frames.some(({ kind }) => kind === 'raft' || kind === 'freshnessReport'))
      messages++;
    return send(to, frames);
  };
  expect(await highestAge(cluster, cluster.ids, 10_000)).toBeLessThan(1100);
  expect(messages).toBeLessThanOrEqual(21);
});

test('a distant node stays current', async () => {
  const { cluster, leader, follower, other } = await electedCluster();
  for (const peer of [leader, other]) cluster.network.setRoundTrip(follower, peer, 250);
  expect(await highestAge(cluster, cluster.ids, 15_000)).toBeLessThan(1500);
});

test.for([0, 130, 260, 390])('G24: an election leaves the others current (%i ms)', async (ms) => {
  const { cluster, leader, follower, other } = await electedCluster({ seed: 1 + ms });
  await cluster.clock.advance(10_000 + ms);
  cluster.running(leader).clock.pause();
  expect(await highestAge(cluster, [follower, other], 5000)).toBeLessThan(STALE_AFTER_MS);
});

test.for(['leader', 'follower'] as const)(
  'G24: an isolated %s reports its true age until the partition heals',
  async (role) => {
    const { cluster, ...ids } = await electedCluster();
    const others = cluster.ids.filter((id) => id !== ids[role]);
    await cluster.clock.advance(10_000);
    cluster.network.partition(`${ids[role]} | ${others.join(' ')}`);
    await cluster.clock.advance(STALE_AFTER_MS + 10);
    expect(cluster.node(ids[role]).status().current).toBe(false);
    await cluster.clock.advance(20_000 - STALE_AFTER_MS);
    expect(ageAt(cluster, ids[role])).toBeGreaterThan(20_000);
    expect(ageAt(cluster, ids[role])).toBeLessThan(21_100);
    expect(others.map((id) => cluster.node(id).status().current)).toEqual([true, true]);
    cluster.network.heal();
    await cluster.clock.until(() => cluster.node(ids[role]).status().current, 'it is current');
  },
);

test('a follower that receives heartbeats but no entries is not current', async () => {
  const { cluster, leader, follower } = await electedCluster();
  const { transport } = cluster.running(leader);
  const send = transport.send.bind(transport);
  transport.send = (to, frames) =>
    send(
      to,
      frames.filter(
        (one) => to !== follower || one.kind !== 'raft' || one.message.kind !== 'appendEntries',
      ),
    );
  await cluster.register(leader, 'a');
  await cluster.clock.advance(4000);
  expect(cluster.node(follower).status()).toMatchObject({ leaderId: leader, current: false });
  expect(ageAt(cluster, follower)).toBeGreaterThanOrEqual(4000);
});

test('reports that waited in a queue do not make a node look current', async () => {
  const { cluster, leader, follower, other } = await electedCluster();
  await cluster.clock.advance(2000);
  cluster.network.setRoundTrip(leader, follower, 20_000);
  await cluster.clock.advance(500);
  await cluster.register(other, 'a');
  // The first delayed reports arrive, and the entry does not.
  await cluster.clock.advance(9900);
  expect(cluster.node(follower).registry.instanceCount).toBe(0);
  expect(ageAt(cluster, follower)).toBeGreaterThanOrEqual(9900);
});
