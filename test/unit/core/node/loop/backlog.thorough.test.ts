// Nodes that receive entries faster than they apply them: only part of the backlog stays in memory
// (G17), and they still count towards the quorum.
import { expect, test } from 'vitest';
import { electedCluster } from '../../../../support/elected-cluster.ts';
import { MemoryCluster, registration } from '../../../../support/memory-cluster.ts';
import { slowDown } from '../slow-down.ts';

/** About ten entries. */
const options = { limits: { maxUnappliedBytes: 4000 }, raftLimits: { maxCachedBytes: 1000 } };

const ids = (count: number, name = 'i'): readonly string[] =>
  Array.from({ length: count }, (_, at) => `${name}-${at}`);

/** 300 instances, ten at a time. */
async function registerMany(cluster: MemoryCluster, at: string): Promise<void> {
  for (const group of ids(30, 'group')) {
    await Promise.all(ids(10, group).map((id) => cluster.register(at, id)));
  }
}

/** How many entries a node reads back from its log, from now on. */
function readsOf(cluster: MemoryCluster, id: string): { entries: number } {
  const { logStore } = cluster.running(id);
  const read = logStore.read.bind(logStore);
  const seen = { entries: 0 };
  logStore.read = async (from, to, maxBytes) => {
    const entries = await read(from, to, maxBytes);
    seen.entries += entries.length;
    return entries;
  };
  return seen;
}

test('a lagging follower stores all entries on disk and applies them from there', async () => {
  const { cluster, leader, follower } = await electedCluster(options);
  slowDown(cluster, follower);
  const reads = readsOf(cluster, follower);
  await registerMany(cluster, leader);
  await cluster.clock.advance(100);
  const { appliedIndex, lastIndex } = cluster.node(follower).status();
  expect(lastIndex).toBe(cluster.node(leader).status().lastIndex);
  expect(appliedIndex).toBeLessThan(lastIndex - 50);
  expect(cluster.node(follower).metrics().waiting.entries).toBe(lastIndex - appliedIndex);
  await cluster.waitForSync();
  expect(cluster.node(follower).registry.instanceCount).toBe(300);
  expect(reads.entries).toBeGreaterThan(50);
  expect(cluster.fatals).toEqual([]);
});

test('a leader that needs a lagging follower for its quorum does not wait for it', async () => {
  const { cluster, leader, follower, other } = await electedCluster(options);
  const { term } = cluster.node(leader).status();
  slowDown(cluster, follower);
  await registerMany(cluster, leader);
  await cluster.crash(other);
  const outcome = await cluster.outcome(cluster.write(leader, registration('afterwards')));
  expect(outcome).toMatchObject({ value: { kind: 'registered' } });
  expect(outcome.afterMs).toBeLessThan(100);
  expect(cluster.node(follower).registry.instanceCount).toBeLessThan(250);
  expect(cluster.node(leader).status()).toMatchObject({ role: 'leader', term });
});

test.each([{ members: ['n1'] }, { members: ['n1', 'n2', 'n3'] }])(
  'a lagging leader of $members.length members answers every request in time',
  async ({ members }) => {
    const { cluster, leader } = await electedCluster({ ...options, ids: members });
    slowDown(cluster, leader);
    const reads = readsOf(cluster, leader);
    const writes = ids(200).map((id) => cluster.write(leader, registration(id)));
    await cluster.finish(Promise.all(writes));
    expect(cluster.node(leader).registry.instanceCount).toBe(200);
    expect(reads.entries).toBeGreaterThan(50);
  },
);

test('a lagging node continues from a snapshot after a long partition', async () => {
  const { cluster, leader, follower } = await electedCluster({
    ...options,
    retention: { logEntries: 20 },
  });
  slowDown(cluster, follower);
  await Promise.all(ids(100, 'a').map((id) => cluster.register(leader, id)));
  cluster.network.partition(
    `${follower} | ${cluster.ids.filter((id) => id !== follower).join(' ')}`,
  );
  await registerMany(cluster, leader);
  await cluster.clock.advance(100);
  cluster.network.heal();
  await registerMany(cluster, leader);
  await cluster.waitForSync();
  expect(cluster.node(follower).registry.instanceCount).toBe(400);
  expect(cluster.fatals).toEqual([]);
});
