// How long nodes wait for silent peers, depending on their own load.
import { expect, test } from 'vitest';
import { electedCluster } from '../../../../support/elected-cluster.ts';
import { type MemoryCluster, registration } from '../../../../support/memory-cluster.ts';

function overload(cluster: MemoryCluster, id: string, forMs: number): void {
  const { clock, node } = cluster.running(id);
  const endMs = clock.now() + forMs;
  // Each event loop iteration takes time.
  clock.defer = (callback) => void clock.after(2, callback);
  node.slicer.schedule(() => clock.now() < endMs);
}

type Load = (cluster: MemoryCluster, leader: string, followers: readonly string[]) => Promise<void>;

const backlog =
  (forMs: number, restMs = 0): Load =>
  (cluster, _leader, followers) => {
    for (const id of followers) overload(cluster, id, forMs);
    return cluster.clock.advance(forMs + restMs);
  };

/** Writes of which each takes a follower `applyMs` to apply, with pauses between them. */
const writes =
  (applyMs: number, pauseMs: number): Load =>
  async (cluster, leader, followers) => {
    const subscriber = { changed: () => cluster.clock.spend(applyMs), reset: () => undefined };
    for (const id of followers)
      cluster.running(id).node.watches.subscribe({ namespace: '*', services: [] }, subscriber);
    for (let at = 0; at < 50; at++) {
      await cluster.register(leader, `bulk-${at}`);
      await cluster.clock.advance(pauseMs);
    }
  };

/** Returns the time to a new leader, after a fault that follows the load. */
async function failoverMs(fault: 'pause' | 'crash', load: Load): Promise<number> {
  const { cluster, leader, follower, other } = await electedCluster();
  await load(cluster, leader, [follower, other]);
  await cluster.register(leader, 'ends-quiescence');
  const startMs = cluster.clock.now();
  if (fault === 'crash') await cluster.crash(leader);
  else cluster.running(leader).clock.pause();
  await cluster.clock.until(
    () => [follower, other].some((id) => cluster.node(id).status().role === 'leader'),
    'a new leader',
  );
  if (fault === 'pause') cluster.running(leader).clock.resume();
  return cluster.clock.now() - startMs;
}

test('overloaded followers outwait a long garbage collection, but replace a frozen leader', async () => {
  const ms = await failoverMs('pause', backlog(5000));
  expect(ms).toBeGreaterThan(1100);
  expect(ms).toBeLessThan(2500);
});

test('they replace a leader whose process has exited at once', async () => {
  expect(await failoverMs('crash', backlog(5000))).toBeLessThan(150);
});

const leaderBacklog =
  (forMs: number, restMs = 0): Load =>
  (cluster, leader) =>
    backlog(forMs, restMs)(cluster, leader, [leader]);

test('idle followers outwait the stall of a leader that has reported overload', async () => {
  const ms = await failoverMs('pause', leaderBacklog(5000));
  expect(ms).toBeGreaterThan(1100);
  expect(ms).toBeLessThan(2500);
  expect(await failoverMs('crash', leaderBacklog(5000))).toBeLessThan(150);
  expect(await failoverMs('pause', leaderBacklog(15_000, 12_000))).toBeLessThan(700);
});

test('a short or past backlog does not delay the election', async () => {
  expect(await failoverMs('pause', backlog(800))).toBeLessThan(700);
  expect(await failoverMs('pause', backlog(15_000, 10_000))).toBeLessThan(700);
});

test('followers that apply a bulk load wait as long, although they have no clients', async () => {
  const ms = await failoverMs('pause', writes(100, 30));
  expect(ms).toBeGreaterThan(1100);
  expect(ms).toBeLessThan(2500);
});

test('occasional large entries do not delay the election', async () => {
  expect(await failoverMs('pause', writes(30, 100))).toBeLessThan(700);
});

test('an overloaded leader outwaits a silent quorum, acknowledges nothing, and steps down (G15)', async () => {
  const { cluster, leader, follower, other } = await electedCluster();
  overload(cluster, leader, 5000);
  await cluster.clock.advance(5000);
  await cluster.register(leader, 'ends-quiescence');
  cluster.network.partition(`${leader} | ${follower} ${other}`);
  const write = cluster.write(leader, registration('a')).catch(() => 'not acknowledged');
  await cluster.clock.advance(1100);
  expect(cluster.node(leader).status().role).toBe('leader');
  await cluster.clock.advance(1400);
  expect(cluster.node(leader).status().role).not.toBe('leader');
  expect(await cluster.finish(write)).toBe('not acknowledged');
});

test.for([
  { name: 'a backlog', load: backlog(5000) },
  { name: 'a bulk load', load: writes(100, 30) },
])('the metrics report overload from $name until it has passed', async ({ load }) => {
  const { cluster, leader, follower } = await electedCluster();
  const { node } = cluster.running(follower);
  await load(cluster, leader, [follower]);
  expect(node.metrics().isOverloaded).toBe(true);
  await cluster.clock.advance(11_000);
  expect(node.metrics().isOverloaded).toBe(false);
});

test('a leader outwaits a follower that is behind with its input, and both report overload', async () => {
  const { cluster, leader, follower, other } = await electedCluster();
  await cluster.crash(other);
  await cluster.register(leader, 'ends-quiescence');
  const { term } = cluster.node(leader).status();
  const { node, clock } = cluster.running(follower);
  const reported = () => [node, cluster.node(leader)].map((one) => one.metrics().isOverloaded);
  node.slicer.postpone(2000);
  await cluster.clock.advance(700);
  clock.pause();
  await cluster.clock.advance(1000);
  expect(cluster.node(leader).status()).toMatchObject({ role: 'leader', term });
  clock.resume();
  expect(reported()).toEqual([true, true]);
  await cluster.clock.advance(10_000);
  expect(reported()).toEqual([false, false]);
});
