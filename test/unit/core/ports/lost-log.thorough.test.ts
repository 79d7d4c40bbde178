// A node that loses its log rejoins automatically as a new incarnation, without losing acknowledged
// writes.
import { describe, expect, test } from 'vitest';
import { nodeId } from '../../../../src/shared/lib/ids.ts';
import { electedCluster } from '../../../support/elected-cluster.ts';
import { LINEARIZABLE, MemoryCluster, registration } from '../../../support/memory-cluster.ts';

/** Crashes the node and restarts it with a corrupt log. */
async function corrupt(
  cluster: MemoryCluster,
  id: string,
  known?: readonly string[],
): Promise<void> {
  await cluster.crash(id);
  cluster.loseLog(id, known);
  await cluster.startNode(id);
}

const problemsOf = (cluster: MemoryCluster, id: string): string =>
  cluster.node(id).status().problems.join('\n');

/** Waits until all running nodes agree on these members and no rejoin is pending. */
async function restored(cluster: MemoryCluster, members: string): Promise<void> {
  const isHealthy = (): boolean =>
    cluster.ids.every((id) => {
      const { problems } = cluster.node(id).status();
      return cluster.members(id) === members && problems.length === 0;
    });
  await cluster.clock.until(isHealthy, `members ${members}`, 20_000, () => cluster.describe());
}

async function expectInSync(cluster: MemoryCluster, instances: number): Promise<void> {
  await cluster.waitForSync();
  const states = cluster.ids.map((id) => cluster.node(id).status());
  expect(new Set(states.map(({ stateHash }) => stateHash)).size).toBe(1);
  expect(new Set(states.map((status) => status.instances))).toEqual(new Set([instances]));
  expect(cluster.fatals).toEqual([]);
}

async function populate(cluster: MemoryCluster, count: number): Promise<void> {
  const at = cluster.leader() ?? '';
  for (let i = 0; i < count; i++) await cluster.register(at, `i-${i}`);
}

describe('a node whose log is lost', () => {
  test.for(['leader', 'follower'] as const)(
    'regains its vote automatically when it was the %s (G14)',
    async (role) => {
      const cluster = await MemoryCluster.elected();
      await populate(cluster, 20);
      const id = role === 'leader' ? (cluster.leader() ?? '') : (cluster.followers()[0] ?? '');
      const { incarnation } = cluster.disk(id);
      await corrupt(cluster, id);
      await restored(cluster, 'n1 n2 n3');
      await expectInSync(cluster, 20);
      await cluster.clock.advance(50);
      expect(cluster.disk(id)).toMatchObject({ restored: true, lost: undefined });
      expect(cluster.disk(id).incarnation).not.toBe(incarnation);
      // It counts towards the quorum again: writes continue with another node down.
      await cluster.crash(cluster.ids.find((other) => other !== id) ?? '');
      await cluster.register(id, 'with one away');
    },
  );

  test('does not vote, acknowledge or serve while a peer is down, reports that, and then recovers', async () => {
    const cluster = await MemoryCluster.elected();
    await populate(cluster, 5);
    const [down = '', id = ''] = cluster.followers();
    const survivor = cluster.leader() ?? '';
    await cluster.crash(down);
    await corrupt(cluster, id);
    await cluster.clock.advance(35_000);
    expect(problemsOf(cluster, id)).toContain('the log is damaged: 1.wal, byte 512');
    expect(problemsOf(cluster, id)).toContain(`requesting readmission from ${survivor}`);
    expect(problemsOf(cluster, id)).toContain('needs a leader');
    expect(cluster.node(survivor).status().role).not.toBe('leader');
    for (const at of [id, survivor]) {
      const write = await cluster.outcome(cluster.write(at, registration('lost')));
      expect('error' in write && write.error.code).toBe('noQuorum');
    }
    for (const consistency of ['linearizable', 'bounded', 'stale'] as const) {
      const read = await cluster.outcome(cluster.node(id).read({ ...LINEARIZABLE, consistency }));
      expect('error' in read).toBe(true);
    }
    expect(cluster.disk(id).log.entries).toEqual([]);
    expect(cluster.fatals).toEqual([]);
    await cluster.startNode(down);
    await restored(cluster, 'n1 n2 n3');
    await expectInSync(cluster, 5);
  });

  test('does not help elect a node that lacks writes it had acknowledged (G1)', async () => {
    const { cluster, leader } = await electedCluster({ ids: ['n1', 'n2', 'n3'] });
    const [victim = '', behind = ''] = cluster.followers();
    // Acknowledged by the leader and by the one whose log will be lost.
    await cluster.crash(behind);
    await cluster.register(leader, 'acknowledged');
    await cluster.crash(leader);
    await corrupt(cluster, victim);
    await cluster.startNode(behind);
    await cluster.clock.advance(5000);
    expect(cluster.leader()).toBeUndefined();
    await cluster.startNode(leader);
    await restored(cluster, 'n1 n2 n3');
    await expectInSync(cluster, 1);
  });

  test('rejoins when two of five lose their logs at once', async () => {
    const ids = ['n1', 'n2', 'n3', 'n4', 'n5'];
    const cluster = await MemoryCluster.elected({ ids });
    await populate(cluster, 10);
    const victim = [cluster.leader() ?? '', cluster.followers()[0] ?? ''];
    for (const id of victim) await cluster.crash(id);
    for (const id of victim) {
      cluster.loseLog(id);
      await cluster.startNode(id);
    }
    await restored(cluster, ids.join(' '));
    await expectInSync(cluster, 10);
  });

  test('leads a node that saw only the first step of its readmission', async () => {
    const ids = ['n1', 'n2', 'n3', 'n4', 'n5'];
    const cluster = await MemoryCluster.elected({ ids });
    await populate(cluster, 3);
    const leader = cluster.leader() ?? '';
    const [victim = '', lagging = ''] = cluster.followers();
    await corrupt(cluster, victim);
    await cluster.clock.until(() => !cluster.members(lagging).includes(victim), 'the removal');
    cluster.network.cut(leader, lagging);
    await cluster.clock.until(() => cluster.members(leader) === ids.join(' '), 'the promotion');
    await cluster.change(leader, { kind: 'transfer', nodeId: nodeId(victim) });
    cluster.network.heal();
    await restored(cluster, ids.join(' '));
    expect(cluster.leader()).toBe(victim);
    await expectInSync(cluster, 3);
  });

  test('waits indefinitely when two of three lose their logs, because writes may be lost', async () => {
    const cluster = await MemoryCluster.elected();
    await populate(cluster, 3);
    const [one = '', other = ''] = cluster.followers();
    const survivor = cluster.leader() ?? '';
    for (const id of [one, other]) await cluster.crash(id);
    await cluster.crash(survivor);
    await cluster.startNode(survivor);
    for (const id of [one, other]) {
      cluster.loseLog(id);
      await cluster.startNode(id);
    }
    await cluster.clock.advance(35_000);
    expect(cluster.leader()).toBeUndefined();
    for (const id of [one, other]) expect(problemsOf(cluster, id)).toContain('needs a leader');
    expect(cluster.fatals).toEqual([]);
  });

  test('exits with code 11 and reports no leader when all nodes lose their logs', async () => {
    const cluster = await MemoryCluster.elected();
    for (const id of ['n1', 'n2', 'n3']) await cluster.crash(id);
    for (const id of ['n1', 'n2', 'n3']) {
      cluster.loseLog(id);
      await cluster.startNode(id);
    }
    await cluster.clock.advance(32_000);
    expect(cluster.fatals.map(({ code }) => code)).toEqual([11, 11, 11]);
    expect(cluster.fatals[0]?.reason).toContain('for 30 s no member of the cluster was available');
  });

  test('is readmitted through the only member it knows', async () => {
    const cluster = await MemoryCluster.elected();
    await populate(cluster, 3);
    const id = cluster.leader() ?? '';
    await corrupt(cluster, id, ['n1', 'n2', 'n3'].filter((other) => other !== id).slice(0, 1));
    await restored(cluster, 'n1 n2 n3');
  });

  test('stays a learner if it was one', async () => {
    const cluster = await MemoryCluster.elected();
    await cluster.join('n4');
    await cluster.clock.advance(200);
    await corrupt(cluster, 'n4');
    await restored(cluster, 'n1 n2 n3 n4?');
    expect(cluster.disk('n4').restored).toBe(true);
    await expectInSync(cluster, 0);
  });

  test('is not readmitted if it was removed meanwhile, and exits with code 11', async () => {
    const { cluster, follower: id } = await electedCluster();
    await cluster.crash(id);
    await cluster.settled();
    await cluster.change(cluster.leader() ?? '', { kind: 'remove', nodeId: nodeId(id) });
    cluster.loseLog(id);
    await cluster.startNode(id);
    await cluster.clock.advance(32_000);
    expect(cluster.fatals).toMatchObject([
      { id, code: 11, reason: expect.stringContaining('start it with an empty data directory') },
    ]);
    expect(cluster.members(cluster.leader() ?? '')).not.toContain(id);
  });

  test('does not take the slot that an operator added for another machine with its node id', async () => {
    const { cluster, follower: id } = await electedCluster();
    await cluster.crash(id);
    await cluster.settled();
    const leader = cluster.leader() ?? '';
    await cluster.change(leader, { kind: 'remove', nodeId: nodeId(id) });
    const addresses = { peerAddress: 'elsewhere:7401', clientAddress: 'elsewhere:7400' };
    const member = { nodeId: nodeId(id), incarnation: '', learner: true, ...addresses };
    await cluster.change(leader, { kind: 'add', member });
    cluster.loseLog(id);
    await cluster.startNode(id);
    await cluster.clock.advance(32_000);
    expect(cluster.fatals).toMatchObject([{ id, code: 11 }]);
    const { members } = cluster.node(cluster.leader() ?? '').status();
    expect(members.find(({ nodeId: name }) => name === id)).toMatchObject({
      incarnation: '',
      peerAddress: 'elsewhere:7401',
    });
  });

  test('is not admitted by a new cluster at the same addresses, and reports both uuids (G14)', async () => {
    const former = await MemoryCluster.elected({ ids: ['n3', 'n2', 'n1'] });
    const formerUuid = former.node('n3').status().clusterUuid.slice(0, 8);
    await former.crash('n3');
    former.loseLog('n3');
    const cluster = await MemoryCluster.elected();
    const uuid = cluster.node('n1').status().clusterUuid.slice(0, 8);
    const members = cluster.members('n1');
    await cluster.crash('n3');
    const lost = cluster.disk('n3');
    cluster.restoreDisk('n3', former.disk('n3'));
    await cluster.startNode('n3');
    await cluster.clock.advance(5000);
    // A member with that id exists, so the peer may be a version that does not know the request.
    for (const named of [`(uuid ${uuid})`, `cluster with the uuid ${formerUuid}`, '--join'])
      expect(problemsOf(cluster, 'n3')).toContain(named);
    await cluster.crash('n3');
    cluster.restoreDisk('n3', lost);
    await cluster.settled();
    await cluster.change(cluster.leader() ?? '', { kind: 'remove', nodeId: nodeId('n3') });
    cluster.restoreDisk('n3', former.disk('n3'));
    await cluster.startNode('n3');
    await cluster.clock.advance(5000);
    expect(problemsOf(cluster, 'n3')).not.toContain('none is reachable');
    expect(problemsOf(cluster, 'n3')).toContain(`is not a member of cluster "test" (uuid ${uuid})`);
    await cluster.clock.advance(30_000);
    const [end] = cluster.fatals;
    expect(end).toMatchObject({ id: 'n3', code: 11 });
    for (const named of [`(uuid ${uuid})`, `cluster with the uuid ${formerUuid}`, 'restore or'])
      expect(end?.reason).toContain(named);
    expect(members).toBe('n1 n2 n3');
    expect(cluster.members('n1')).toBe('n1 n2');
  });

  test('does not replace another data directory with its node id', async () => {
    const { cluster, follower: id } = await electedCluster();
    await cluster.crash(id);
    cluster.loseLog(id);
    const lost = cluster.disk(id);
    // An operator replaces the node first.
    cluster.wipe(id);
    await cluster.settled();
    await cluster.change(cluster.leader() ?? '', { kind: 'remove', nodeId: nodeId(id) });
    await cluster.join(id);
    const { incarnation } = cluster.disk(id);
    await cluster.crash(id);
    cluster.restoreDisk(id, lost);
    await cluster.startNode(id);
    await cluster.clock.advance(32_000);
    expect(problemsOf(cluster, id)).toContain('with another data directory');
    const members = cluster.node(cluster.leader() ?? '').status().members;
    expect(members.find(({ nodeId: name }) => name === id)?.incarnation).toBe(incarnation);
  });
});
