// The drain barrier on a cluster: it waits for every watcher, on any node and under any leader.
import { afterEach, describe, expect, test } from 'vitest';
import { defined } from '../../../../../src/shared/lib/assert.ts';
import { nodeId, revision } from '../../../../../src/shared/lib/ids.ts';
import { MemoryCluster } from '../../../../support/memory-cluster.ts';
import { WatchClient } from './watch-client.ts';

const DRAIN_MS = 15_000;

let cluster: MemoryCluster;
afterEach(async () => {
  expect(cluster.fatals).toEqual([]);
  await cluster.stop();
});

/** Three nodes, two instances, and on each node a watcher that has acknowledged them. */
async function withWatchers(): Promise<ReadonlyMap<string, WatchClient>> {
  cluster = await MemoryCluster.elected();
  await cluster.register('n1', 'pay-1');
  await cluster.register('n1', 'pay-2');
  await cluster.waitForSync();
  const watchers = new Map(cluster.ids.map((id) => [id, new WatchClient(cluster.node(id))]));
  await cluster.clock.settle();
  for (const watcher of watchers.values()) watcher.acknowledge();
  return watchers;
}

const watcherOf = (watchers: ReadonlyMap<string, WatchClient>, id: string): WatchClient =>
  defined(watchers.get(id), `${id} has a watcher`);

interface Drain {
  /** undefined while it waits. */
  pending: number | undefined;
  afterMs: number;
}

/** Deregisters and starts the drain, as the API servers do. Resolves once the change is applied. */
async function drain(at: string, signal?: AbortSignal, timeoutMs = DRAIN_MS): Promise<Drain> {
  const node = cluster.node(at);
  node.drains.admit();
  const [namespace, instanceId] = ['default', 'pay-1'];
  const left = await cluster.finish(
    cluster.write(at, {
      kind: 'deregister',
      namespace,
      instanceId,
      generation: revision(0),
      reason: '',
    }),
  );
  const drained: Drain = { pending: undefined, afterMs: 0 };
  const sinceMs = cluster.clock.now();
  const options = { untilMs: sinceMs + timeoutMs, ...(signal === undefined ? {} : { signal }) };
  void node.drains
    .wait({ namespace, instanceId, revision: left.revision }, options)
    .then((pending) => {
      drained.pending = pending;
      drained.afterMs = cluster.clock.now() - sinceMs;
    });
  return drained;
}

const advance = (ms: number): Promise<void> => cluster.clock.advance(ms);

describe('a drain', () => {
  test('waits for the last watcher on the last node, and no longer', async () => {
    const watchers = await withWatchers();
    const drained = await drain('n1');
    await advance(300);
    for (const [id, watcher] of watchers) {
      expect([id, drained.pending]).toEqual([id, undefined]);
      expect(watcher.healthy, 'it was notified').toEqual(new Set(['pay-2']));
      watcher.acknowledge();
      await advance(100);
    }
    expect(drained.pending).toBe(0);
    expect(drained.afterMs).toBeLessThan(700);
  });

  test('reports the number of pending watchers on timeout', async () => {
    const watchers = await withWatchers();
    const drained = await drain('n1', undefined, 2000);
    await advance(100);
    watcherOf(watchers, 'n2').acknowledge();
    await advance(2000);
    expect(drained.pending).toBe(2);
  });

  test('waits for the same change when it is retried', async () => {
    const watchers = await withWatchers();
    const [first, second] = [await drain('n1', undefined, 1000), await drain('n2')];
    await advance(1100);
    expect([first.pending, second.pending]).toEqual([3, undefined]);
    const third = await drain('n3');
    for (const watcher of watchers.values()) watcher.acknowledge();
    await advance(100);
    expect([second.pending, third.pending]).toEqual([0, 0]);
  });

  test('ends with the current count when it is canceled or its node stops', async () => {
    await withWatchers();
    const caller = new AbortController();
    const [left, stopped] = [await drain('n1', caller.signal), await drain('n2')];
    await advance(100);
    caller.abort();
    await advance(10);
    expect([left.pending, stopped.pending]).toEqual([3, undefined]);
    void cluster.node('n2').stop({ graceMs: 100 });
    await advance(10);
    expect(stopped.pending).toBe(3);
  });

  test('waits for a watcher that moves to a node that had reported none', async () => {
    const watchers = await withWatchers();
    const mover = watcherOf(watchers, 'n2');
    const drained = await drain('n1');
    await advance(100);
    for (const one of watchers.values()) if (one !== mover) one.acknowledge();
    await advance(100);
    mover.moveTo(cluster.node('n3'));
    await advance(6000);
    expect(drained.pending, 'notified twice, not acknowledged').toBeUndefined();
    mover.acknowledge();
    await advance(100);
    expect(drained.pending).toBe(0);
  });

  test('waits 5 s for a watcher that does not reconnect', async () => {
    const watchers = await withWatchers();
    watcherOf(watchers, 'n2').vanish();
    const drained = await drain('n1');
    await advance(100);
    for (const one of watchers.values()) one.acknowledge();
    await advance(4500);
    expect(drained.pending).toBeUndefined();
    await advance(500);
    expect(drained.pending).toBe(0);
  });
});

/** The ways in which the leader can change, and whether the former leader stays reachable. */
const changes: readonly (readonly [string, (leader: string) => Promise<unknown>])[] = [
  ['transfers leadership', (leader) => cluster.change(leader, { kind: 'transfer', nodeId: '' })],
  [
    'is partitioned',
    async (leader) => {
      cluster.network.partition(`${leader} | ${cluster.followers().join(' ')}`);
      await advance(3000);
    },
  ],
];

describe('a watcher on a leader that', () => {
  test.for(changes)('%s before the instance leaves is waited for', async ([, change]) => {
    const watchers = await withWatchers();
    const leader = defined(cluster.leader(), 'a leader');
    const [other = ''] = cluster.followers();
    await change(leader);
    const drained = await drain(other);
    for (const [id, one] of watchers) if (id !== leader) one.acknowledge();
    await advance(500);
    for (const [id, one] of watchers) if (id !== leader) one.acknowledge();
    await advance(5500);
    expect(drained.pending).toBeUndefined();
    cluster.network.heal();
    await advance(3000);
    expect(drained.pending, 'notified, not acknowledged').toBeUndefined();
    watcherOf(watchers, leader).acknowledge();
    await advance(600);
    expect(drained.pending).toBe(0);
  });

  test.for(changes)('%s while the drain waits is waited for', async ([, change]) => {
    const watchers = await withWatchers();
    const leader = defined(cluster.leader(), 'a leader');
    const [other = ''] = cluster.followers();
    const drained = await drain(other);
    await advance(100);
    for (const [id, one] of watchers) if (id !== leader) one.acknowledge();
    await change(leader);
    await advance(5500);
    expect(drained.pending).toBeUndefined();
    cluster.network.heal();
    watcherOf(watchers, leader).acknowledge();
    await advance(1000);
    expect(drained.pending).toBe(0);
  });
});

test('a drain waits for the watcher of a leader killed mid-drain, wherever it reconnects', async () => {
  const watchers = await withWatchers();
  const leader = defined(cluster.leader(), 'a leader');
  const [origin = '', other = ''] = cluster.followers();
  const drained = await drain(origin);
  await advance(100);
  for (const [id, one] of watchers) if (id !== leader) one.acknowledge();
  await cluster.crash(leader);
  const mover = watcherOf(watchers, leader);
  mover.moveTo(cluster.node(other));
  await advance(1000);
  expect(cluster.leader(), 'another node leads').not.toBe(leader);
  await cluster.startNode(leader);
  await advance(7000);
  expect(drained.pending, 'notified, not acknowledged').toBeUndefined();
  mover.acknowledge();
  await advance(600);
  expect(drained.pending).toBe(0);
});

describe('a member', () => {
  test('that is unavailable counts as one watcher, and its former watchers count for 5 s after it returns', async () => {
    const watchers = await withWatchers();
    const [down = '', origin = ''] = cluster.followers();
    await cluster.crash(down);
    const short = await drain(origin, undefined, 1000);
    await advance(100);
    for (const one of watchers.values()) one.acknowledge();
    await advance(1000);
    expect(short.pending).toBe(1);
    const drained = await drain(origin);
    await cluster.startNode(down);
    await advance(4500);
    expect(drained.pending).toBeUndefined();
    await advance(1500);
    expect(drained.pending).toBe(0);
  });

  test('that is removed stops counting, even during a drain', async () => {
    const watchers = await withWatchers();
    const [down = '', origin = ''] = cluster.followers();
    await cluster.crash(down);
    const drained = await drain(origin);
    await advance(100);
    for (const one of watchers.values()) one.acknowledge();
    await advance(100);
    expect(drained.pending).toBeUndefined();
    await cluster.change(origin, { kind: 'remove', nodeId: nodeId(down) });
    await advance(100);
    expect(drained.pending).toBe(0);
  });
});
