// A new member does not act as one until its data directory records the membership. Until then, the
// directory may lose everything and start over under the same incarnation (G14).
import { expect, test } from 'vitest';
import { nodeId } from '../../../../../src/shared/lib/ids.ts';
import type { PeerFrame } from '../../../../../src/core/ports/peer-protocol.ts';
import { electedCluster } from '../../../../support/elected-cluster.ts';
import { MemoryCluster } from '../../../../support/memory-cluster.ts';

/** Collects, from now on, the messages in which `id` vouches for its disk. */
function promisesOf(cluster: MemoryCluster, id: string): readonly string[] {
  const { transport } = cluster.running(id);
  const send = transport.send.bind(transport);
  const promises: string[] = [];
  transport.send = (to, frames) => {
    promises.push(...frames.flatMap(promiseOf));
    return send(to, frames);
  };
  return promises;
}

function promiseOf(frame: PeerFrame): readonly string[] {
  if (frame.kind !== 'raft') return [];
  const { message } = frame;
  if (message.kind === 'requestVoteResponse' && message.voteGranted) return ['vote'];
  if (message.kind === 'appendEntriesResponse' && message.success) return ['acknowledgement'];
  return message.kind === 'installSnapshotResponse' ? ['snapshot'] : [];
}

const TRIMMED = { logEntries: 8, logBytes: 1, chunkBytes: 512 };

test.for([
  ['whose log begins with the first entry', {}],
  ['that begins with a snapshot', TRIMMED],
] as const)(
  'a node %s acknowledges no membership while its identity cannot be written, and gets no vote (G14)',
  async ([, retention]) => {
    const identity = Promise.withResolvers<void>();
    const { cluster, leader } = await electedCluster({
      retention,
      identity: async (id) => {
        if (id === 'n4') await identity.promise;
      },
    });
    for (let i = 0; i < 40; i++) await cluster.register(leader, `i-${i}`);
    await cluster.startNode('n4', { join: true });
    const promises = promisesOf(cluster, 'n4');
    const problems = (): string => cluster.node('n4').status().problems.join();
    const isRecording = (): boolean => problems().includes('recording its membership');
    await cluster.clock.until(isRecording, 'n4 learns that it is a member', 20_000, () =>
      cluster.describe(),
    );
    const before = promises.length;
    const promote = { kind: 'promote', nodeId: nodeId('n4') } as const;
    const outcome = await cluster.outcome(cluster.node(leader).changeMembers(promote, {}));
    expect('error' in outcome && outcome.error.code).toBe('failedPrecondition');
    // Its log has the entry and more follow, but it grants no vote.
    await cluster.register(leader, 'more');
    await cluster.crash(leader);
    await cluster.clock.advance(5000);
    expect(cluster.disk('n4').formed).toBeUndefined();
    expect(promises.slice(before)).toEqual([]);

    identity.resolve();
    await cluster.clock.until(() => promises.length > before, 'n4 acknowledges');
    await cluster.clock.advance(500);
    expect(cluster.disk('n4').formed).toBeDefined();
    expect(await cluster.change(cluster.leader() ?? '', promote)).toContain('n4');
    expect(cluster.fatals).toEqual([]);
  },
);

async function expectJoinToExit(cluster: MemoryCluster): Promise<void> {
  await cluster.startNode('n4', { join: true });
  await cluster.clock.until(() => cluster.fatals.length > 0, 'n4 exits');
  const reason = 'the cluster membership could not be recorded in the data directory';
  expect(cluster.fatals).toMatchObject([{ id: 'n4', code: 10, reason }]);
}

test('a node that cannot write its identity exits with code 10', async () => {
  const cluster = await MemoryCluster.elected({
    identity: (id) => (id === 'n4' ? Promise.reject(new Error('EIO')) : Promise.resolve()),
  });
  await expectJoinToExit(cluster);
});

test('a node that cannot write its identity on restart also exits with code 10, without blaming its log', async () => {
  const writes = [Promise.withResolvers<void>().promise, Promise.reject(new Error('EIO'))];
  for (const write of writes) write.catch(() => undefined);
  const cluster = await MemoryCluster.elected({
    identity: async (id) => {
      if (id === 'n4') await writes.shift();
    },
  });
  await cluster.startNode('n4', { join: true });
  await cluster.clock.until(() => writes.length === 1, 'n4 learns that it is a member');
  await cluster.crash('n4');
  await expectJoinToExit(cluster);
});

test('a node that crashed before recording its membership records it on restart, before sending anything (G14)', async () => {
  const never = Promise.withResolvers<void>();
  const second = Promise.withResolvers<void>();
  const writes: Promise<void>[] = [never.promise, second.promise];
  const { cluster, leader } = await electedCluster({
    identity: async (id) => {
      if (id === 'n4') await writes.shift();
    },
  });
  await cluster.startNode('n4', { join: true });
  const isRecording = (): boolean =>
    cluster.node('n4').status().problems.join().includes('recording its membership');
  await cluster.clock.until(isRecording, 'n4 learns that it is a member');
  await cluster.crash('n4');
  await cluster.startNode('n4', { join: true });
  const promises = promisesOf(cluster, 'n4');
  await cluster.register(leader, 'more');
  await cluster.clock.advance(3000);
  expect(writes).toEqual([]);
  expect(cluster.disk('n4').formed).toBeUndefined();
  expect(promises).toEqual([]);

  second.resolve();
  await cluster.clock.until(() => promises.length > 0, 'n4 acknowledges');
  expect(cluster.disk('n4').formed).toBeDefined();
  expect(cluster.fatals).toEqual([]);
});
