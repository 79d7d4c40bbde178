// The snapshot source, driven directly: resent requests do not slow a slow source down further.
import { expect, test } from 'vitest';
import type { SnapshotChunk } from '../../../../../src/core/ports/peer-protocol.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { flipBit } from '../../../../support/memory-state-store.ts';
import { leftBehind } from './snapshot-cluster.ts';
import { OTHER, SOURCE, SourceNode, TransferFixture } from './snapshot-fixture.ts';

test('a chunk requested again while queued is sent once, for the newest request', async () => {
  const clock = new FakeClock();
  const node = new SourceNode(clock);
  await node.fill(50);
  const replies: SnapshotChunk[] = [];
  const send = (id: number, snapshotId: string, chunk: number): void => {
    const request = { kind: 'snapshotRequest', id, snapshotId, chunk } as const;
    node.source.serve(OTHER, request, (reply) => replies.push(reply));
  };
  send(1, '', 0);
  await clock.settle();
  const snapshotId = replies[0]?.snapshotId ?? '';
  // The first request is served immediately, and the others queue behind it.
  send(2, snapshotId, 1);
  send(3, snapshotId, 2);
  send(4, snapshotId, 3);
  send(5, snapshotId, 2);
  send(6, snapshotId, 3);
  // The same chunk of another snapshot is a different request.
  send(7, 'gone', 3);
  await clock.settle();
  expect(replies.map(({ id, chunk }) => [id, chunk])).toEqual([
    [1, 0],
    [2, 1],
    [5, 2],
    [6, 3],
    [7, 3],
  ]);
  expect(replies.at(-1)?.snapshotId).toBe('');
  expect(node.failures).toEqual([]);
});

test.for([
  { records: 50, snapshots: 1 },
  { records: 1, snapshots: 2 },
])(
  'a repeated first request reuses a snapshot of $records records unless all of it was sent',
  async ({ records, snapshots }) => {
    const clock = new FakeClock();
    const node = new SourceNode(clock);
    await node.fill(records);
    const ids = new Set<string>();
    for (const id of [1, 2]) {
      const request = { kind: 'snapshotRequest', id, snapshotId: '', chunk: 0 } as const;
      node.source.serve(OTHER, request, ({ snapshotId }) => ids.add(snapshotId));
      await clock.settle();
    }
    expect(ids.size).toBe(snapshots);
  },
);

test('a corrupt state is detected during the transfer, and its last chunk is not sent (G13)', async () => {
  const env = new TransferFixture();
  const source = env.node();
  await source.fill(50);
  flipBit(source.state.records);
  await env.run(1000);
  expect(source.failures[0]).toMatch(/^the state on disk is damaged: its 50 records at index 10 /);
  expect(env.offered).toBe(false);
  expect(env.events).not.toContain('snapshot_pull_ended');
});

test('a state is not reported as corrupt because a chunk is requested again (G13)', async () => {
  const env = new TransferFixture();
  const source = env.node();
  await source.fill(50);
  const lost = new Set<number>();
  env.mangle = (chunk) => {
    if (lost.has(chunk.chunk)) return chunk;
    lost.add(chunk.chunk);
    return undefined;
  };
  await env.run(60_000, SOURCE);
  expect(env.offered).toBe(true);
  expect(source.failures).toEqual([]);
});

test('a leader with a corrupt state exits when it serves a snapshot, and the next leader serves it (G13)', async () => {
  const { cluster, lagging, leader } = await leftBehind();
  flipBit(cluster.disk(leader).state.records);
  const sinceMs = cluster.clock.now();
  await cluster.startNode(lagging);
  await cluster.clock.until(() => cluster.fatals.length > 0, 'the leader to detect corruption');
  expect(cluster.fatals).toMatchObject([
    {
      id: leader,
      code: 10,
      reason: expect.stringContaining('the state on disk is damaged: its 63 records'),
    },
  ]);
  await cluster.crash(leader);
  await cluster.waitForSync();
  expect(cluster.node(lagging).registry.instanceCount).toBe(60);
  // Long before a scrub would have found it.
  expect(cluster.clock.now() - sinceMs).toBeLessThan(5000);
  expect(cluster.node(lagging).status().scrubbedAtMs).toBe(0);
  expect(cluster.fatals).toHaveLength(1);
});
