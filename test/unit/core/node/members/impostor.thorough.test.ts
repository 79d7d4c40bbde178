// Two data directories under one node id (G14): the log of one never counts for the other, whatever
// configuration it has seen.
import { describe, expect, test } from 'vitest';
import { logIndex, nodeId } from '../../../../../src/shared/lib/ids.ts';
import type { PeerFrame } from '../../../../../src/core/ports/peer-protocol.ts';
import { electedCluster } from '../../../../support/elected-cluster.ts';
import { MemoryCluster, registration } from '../../../../support/memory-cluster.ts';
import { dialAsStranger } from './stranger.ts';

const newcomer = {
  nodeId: nodeId('n9'),
  incarnation: '',
  peerAddress: 'memory:n9',
  clientAddress: 'client:n9',
  learner: true,
};

/**
 * The leader crashes with a membership change at an index that the others reach only much later.
 */
async function cutOffWithChange(cluster: MemoryCluster): Promise<string> {
  const old = cluster.leader() ?? '';
  cluster.network.partition(`${old} | ${cluster.followers().join(' ')}`);
  for (let at = 0; at < 60; at++) {
    cluster.write(old, registration(`lost-${at}`)).catch(() => undefined);
  }
  await cluster.clock.advance(20);
  const add = { kind: 'add', member: newcomer } as const;
  cluster
    .node(old)
    .changeMembers(add, {})
    .catch(() => undefined);
  await cluster.clock.advance(50);
  expect(cluster.members(old)).toContain('n9?');
  await cluster.crash(old);
  cluster.network.heal();
  await cluster.settled();
  return old;
}

describe('the data directory of a removed leader', () => {
  test('does not count for its replacement, although it holds a newer configuration (G1, G14)', async () => {
    const cluster = await MemoryCluster.elected();
    const old = await cutOffWithChange(cluster);
    const first = cluster.disk(old);
    const [one = '', other = ''] = cluster.ids;
    // Meanwhile another data directory has become the member with that id.
    await cluster.change(one, { kind: 'remove', nodeId: nodeId(old) });
    cluster.wipe(old);
    await cluster.join(old);
    await cluster.change(one, { kind: 'promote', nodeId: nodeId(old) });
    const leader = cluster.leader() ?? '';
    await cluster.crash(old);
    cluster.restoreDisk(old, first);
    const impostor = await cluster.startNode(old);
    // A quorum now needs a response from this node id.
    await cluster.crash(leader === one ? other : one);
    const outcome = await cluster.outcome(cluster.write(leader, registration('alone')));
    expect('error' in outcome && outcome.error.code).toMatch(/noQuorum|outcomeUnknown/);
    // Nor does it learn that the entries in its own log were committed.
    expect(impostor.status()).toMatchObject({ revision: 0, instances: 0 });
    expect(cluster.fatals).toEqual([]);
  });
});

describe('a member with an uncommitted membership change of its own', () => {
  test('accepts an unknown leader whose configuration has a lower index', async () => {
    const cluster = await MemoryCluster.elected();
    const old = await cutOffWithChange(cluster);
    const [one = ''] = cluster.followers();
    await cluster.join('n4');
    await cluster.change(one, { kind: 'promote', nodeId: nodeId('n4') });
    await cluster.change(one, { kind: 'transfer', nodeId: nodeId('n4') });
    expect(cluster.leader()).toBe('n4');
    await cluster.startNode(old);
    await cluster.waitForSync();
    expect(cluster.members(old)).toBe('n1 n2 n3 n4');
    expect(cluster.fatals).toEqual([]);
  });
});

describe('a node that returns under the id of its previous incarnation', () => {
  test('does not become leader based on the old membership in its log (G1, G14)', async () => {
    const clock: { after?: (ms: number, then: () => void) => unknown } = {};
    const slowly = (): Promise<void> =>
      new Promise((resolve) => clock.after?.(20, () => resolve()));
    const cluster = await MemoryCluster.elected({
      ids: ['n1'],
      raftLimits: { maxAppendBytes: 200, maxInflightMessages: 1 },
      log: (id) => (id === 'n1' && clock.after !== undefined ? { beforeDurable: slowly } : {}),
    });
    for (let at = 0; at < 50; at++) await cluster.register('n1', `i-${at}`);
    await cluster.join('n2');
    await cluster.change('n1', { kind: 'promote', nodeId: nodeId('n2') });
    await cluster.change('n1', { kind: 'remove', nodeId: nodeId('n1') });
    await cluster.clock.until(() => cluster.node('n2').status().role === 'leader', 'n2 leads');
    await cluster.crash('n1');
    cluster.wipe('n1');
    clock.after = (ms, then) => cluster.clock.after(ms, then);
    const back = await cluster.startNode('n1', { join: true });
    const { log } = cluster.disk('n1');
    await cluster.clock.until(() => log.entries.length > 5, 'part of the log');
    // The one that raised the level.
    expect(log.entries.filter(({ kind }) => kind === 'membership')).toHaveLength(1);
    // In that configuration it was the only voter.
    await cluster.crash('n2');
    await cluster.clock.advance(5000);
    expect(back.status().role).not.toBe('leader');
    const outcome = await cluster.outcome(cluster.write('n1', registration('alone')));
    expect('error' in outcome && outcome.error.code).toMatch(/noQuorum|notLeader/);
    await cluster.startNode('n2');
    await cluster.waitForSync();
    expect(cluster.fatals).toEqual([]);
  });
});

async function sendForged(cluster: MemoryCluster, to: string, frames: readonly PeerFrame[]) {
  const clusterUuid = cluster.disk(to).formed ?? '';
  const others = cluster.ids.filter((other) => other !== to);
  const handshakes = await Promise.all(
    others.map((id) => dialAsStranger(cluster, { id, to, clusterUuid, frames })),
  );
  await cluster.clock.advance(10);
  // Otherwise no frame arrives, and the tests cannot fail.
  expect(handshakes.map((outcome) => outcome())).toEqual(others.map(() => 'admitted'));
}

describe('impostors with member ids, the cluster UUID and a term that no member has reached', () => {
  test('cannot mark a node as diverged with false state hashes (G12)', async () => {
    const { cluster, leader } = await electedCluster();
    for (let round = 0; round < 6; round++) {
      const writes = Array.from({ length: 200 }, (_, at) =>
        cluster.write(leader, registration(`i-${round}-${at}`)),
      );
      await cluster.finish(Promise.all(writes));
    }
    await cluster.waitForSync();
    const [follower = ''] = cluster.followers();
    expect(cluster.node(follower).status().appliedIndex).toBeGreaterThan(1024);
    await sendForged(cluster, follower, [
      { kind: 'stateHash', index: logIndex(1024), hash: 'astray' },
    ]);
    expect(cluster.fatals).toEqual([]);
    expect(cluster.node(follower).status().problems.join()).not.toContain('differs');
  });

  test('cannot stop writes with false disk reports', async () => {
    const { cluster, leader } = await electedCluster();
    await sendForged(cluster, leader, [{ kind: 'diskReport', freeBytes: 0, lowOnSpace: true }]);
    expect(cluster.node(leader).status().problems.join()).not.toContain('disk_reserve_bytes');
  });
});
