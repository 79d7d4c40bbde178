// A leader whose host pauses it repeatedly still meets its deadlines.
import { expect, test } from 'vitest';
import { revision } from '../../../../src/shared/lib/ids.ts';
import { electedCluster, unprotect } from '../../../support/elected-cluster.ts';
import { MemoryCluster, registration } from '../../../support/memory-cluster.ts';

/** The leader runs for the rest of each `everyMs`. `during` runs while it is paused. */
async function throttle(
  cluster: MemoryCluster,
  leader: string,
  cycle: { readonly stopsMs: number; readonly everyMs: number },
  forMs: number,
  during: () => Promise<void> | undefined = () => undefined,
): Promise<void> {
  const { clock } = cluster.running(leader);
  for (let elapsedMs = 0; elapsedMs < forMs; elapsedMs += cycle.everyMs) {
    clock.pause();
    await cluster.clock.advance(cycle.stopsMs);
    const done = during();
    clock.resume();
    await cluster.clock.advance(cycle.everyMs - cycle.stopsMs);
    await done;
  }
}

test.each([
  { stopsMs: 130, everyMs: 200 },
  { stopsMs: 170, everyMs: 200 },
])(
  'paused for $stopsMs ms of every $everyMs, it expires silent instances in time, and no others (G8, G9)',
  async (cycle) => {
    const { cluster, leader, follower } = await electedCluster();
    await unprotect(cluster);
    const { term } = cluster.node(leader).status();
    const has = (id: string): boolean =>
      cluster.node(leader).registry.get('default', id) !== undefined;
    await cluster.register(leader, 'silent', { ttlMs: 2000 });
    await cluster.register(leader, 'beating', { ttlMs: 2000 });
    const beat = { namespace: 'default', instanceId: 'beating', generation: revision(0) };
    const beats = async (): Promise<void> => {
      await cluster.node(follower).heartbeat([beat], {});
    };
    await throttle(cluster, leader, cycle, 1800, beats);
    expect([has('silent'), has('beating')]).toEqual([true, true]);
    await throttle(cluster, leader, cycle, 1200, beats);
    expect([has('silent'), has('beating')]).toEqual([false, true]);
    expect(cluster.node(leader).status().term).toBe(term);
  },
);

test('paused for 70 ms of every 250 and partitioned, it steps down and rejects writes with noQuorum', async () => {
  const { cluster, leader } = await electedCluster();
  await unprotect(cluster);
  cluster.network.partition(`${leader} | ${cluster.followers().join(' ')}`);
  const cycle = { stopsMs: 70, everyMs: 250 };
  await throttle(cluster, leader, cycle, 1250);
  expect(cluster.node(leader).status().role).not.toBe('leader');
  const write = cluster.outcome(cluster.write(leader, registration('a')));
  await throttle(cluster, leader, cycle, 2250);
  expect(await write).toMatchObject({ error: { code: 'noQuorum' } });
});
