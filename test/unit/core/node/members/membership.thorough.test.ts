// Membership changes in a running cluster: adding, promoting, removing and replacing members.
import { describe, expect, test } from 'vitest';
import { nodeId } from '../../../../../src/shared/lib/ids.ts';
import { electedCluster } from '../../../../support/elected-cluster.ts';
import { selectorOf } from '../../registry/fixtures.ts';
import { simWatchFormat } from '../../../../sim/clients/record-text.ts';
import { LINEARIZABLE, MemoryCluster, registration } from '../../../../support/memory-cluster.ts';
import { announced } from '../identities.ts';

const promote = (id: string) => ({ kind: 'promote', nodeId: nodeId(id) }) as const;
const remove = (id: string) => ({ kind: 'remove', nodeId: nodeId(id) }) as const;

/** Returns the leader, then the followers in order. */
function roles(cluster: MemoryCluster): readonly [string, ...string[]] {
  const leader = cluster.leader();
  if (leader === undefined) throw new Error('no leader');
  return [leader, ...cluster.followers()];
}

/** Every node has the instance, and the same state. */
async function expectEqualStates(cluster: MemoryCluster): Promise<void> {
  await cluster.waitForSync();
  const states = new Set(cluster.ids.map((id) => cluster.node(id).status().stateHash));
  expect(states.size).toBe(1);
  expect(cluster.fatals).toEqual([]);
}

describe('a node that joins', () => {
  test('is added as a learner, replicates the log, and counts towards the quorum only once promoted', async () => {
    const cluster = await MemoryCluster.elected();
    for (let i = 0; i < 50; i++) await cluster.register('n1', `before-${i}`);
    const node = await cluster.join('n4');
    expect(cluster.members('n4')).toBe('n1 n2 n3 n4?');
    expect(node.status()).toMatchObject({ learner: true, problems: [], instances: 50 });
    await cluster.read('n4');
    // Two of three voters are down, and the learner does not make a quorum.
    const [leader, one = '', other = ''] = roles(cluster).filter((id) => id !== 'n4');
    await cluster.crash(one);
    await cluster.register('n4', 'with one gone');
    await cluster.startNode(one);
    await cluster.settled();
    expect(await cluster.change(other, promote('n4'))).toEqual(['n1', 'n2', 'n3', 'n4']);
    expect(cluster.node('n4').status().learner).toBe(false);
    // Three of four voters, including the new one, are a quorum.
    await cluster.crash(other);
    await cluster.register('n4', 'as a voter');
    expect(leader).toBeDefined();
    await cluster.startNode(other);
    await expectEqualStates(cluster);
  });

  test('does not let a majority that includes learners commit', async () => {
    const cluster = await MemoryCluster.elected();
    await cluster.join('n4');
    await cluster.join('n5');
    const voters = roles(cluster).filter((id) => id !== 'n4' && id !== 'n5');
    await cluster.crash(voters[1] ?? '');
    await cluster.crash(voters[2] ?? '');
    const outcome = await cluster.outcome(cluster.write(voters[0] ?? '', registration('lonely')));
    expect('error' in outcome && outcome.error.code).toMatch(/noQuorum|outcomeUnknown/);
  });

  test('marks its data directory as formed only once its log lists it as a member', async () => {
    const cluster = await MemoryCluster.elected();
    await cluster.join('n4');
    await cluster.clock.advance(100);
    expect(cluster.disk('n4').formed).toBe(cluster.node('n1').status().clusterUuid);
    expect(cluster.disk('n4').log.entries[0]?.kind).toBe('bootstrap');
  });

  test('remains the same member after a restart midway', async () => {
    const cluster = await MemoryCluster.elected();
    for (const id of ['n1', 'n2', 'n3']) cluster.network.cut(id, 'n4');
    await cluster.startNode('n4', { join: true });
    await cluster.clock.until(() => cluster.members('n1') === 'n1 n2 n3 n4?', 'n4 added');
    expect(cluster.node('n4').status().problems[0]).toContain('is waiting for the leader');
    expect(cluster.node('n4').status().caughtUp).toBe(false);
    await cluster.crash('n4');
    cluster.network.heal();
    await cluster.join('n4');
    expect(cluster.members('n1')).toBe('n1 n2 n3 n4?');
    await expectEqualStates(cluster);
  });

  test('is not formed while it has only entries from before it was added, and restarts with them', async () => {
    const clock: { after?: (ms: number, then: () => void) => unknown } = {};
    const slowly = (): Promise<void> =>
      new Promise((resolve) => clock.after?.(20, () => resolve()));
    const cluster = await MemoryCluster.elected({
      raftLimits: { maxAppendBytes: 200, maxInflightMessages: 1 },
      log: (id) => (id === 'n3' && clock.after !== undefined ? { beforeDurable: slowly } : {}),
    });
    clock.after = (ms, then) => cluster.clock.after(ms, then);
    for (let i = 0; i < 50; i++) await cluster.register('n1', `i-${i}`);
    // The id belonged to a former member, so the log first names another incarnation.
    await cluster.crash('n3');
    cluster.wipe('n3');
    await cluster.settled();
    await cluster.change('n1', remove('n3'));
    await cluster.startNode('n3', { join: true });
    const { log } = cluster.disk('n3');
    await cluster.clock.until(() => log.entries.length > 5, 'part of the log');
    // The one that raised the level.
    expect(log.entries.filter(({ kind }) => kind === 'membership')).toHaveLength(1);
    expect(cluster.disk('n3').formed).toBeUndefined();
    await cluster.crash('n3');
    await cluster.startNode('n3', { join: true });
    await expectEqualStates(cluster);
    await cluster.clock.advance(200);
    expect(cluster.disk('n3').formed).toBeDefined();
    expect(cluster.members('n3')).toBe('n1 n2 n3?');
  });

  test('waits, serves nothing and reports why until it is added', async () => {
    const cluster = await MemoryCluster.start({ started: [] });
    await cluster.startNode('n4', { join: true });
    await cluster.clock.advance(5000);
    const { problems, caughtUp } = cluster.node('n4').status();
    expect(problems[0]).toContain('requesting to join the cluster');
    expect(problems[0]).toContain('no node is running');
    expect(caughtUp).toBe(false);
    const stale = { ...LINEARIZABLE, consistency: 'stale' } as const;
    const outcome = await cluster.outcome(cluster.node('n4').read(stale));
    expect('error' in outcome && outcome.error.code).toBe('noQuorum');
  });

  test('is promoted although the entry before the promotion has not reached it yet', async () => {
    const cluster = await MemoryCluster.elected();
    const [leader] = roles(cluster);
    await cluster.join('n4');
    cluster.network.setRoundTrip(leader, 'n4', 100);
    await cluster.change(leader, { kind: 'add', member: announced('n5') });
    await cluster.change(leader, promote('n4'));
    expect(cluster.members(leader)).toBe('n1 n2 n3 n4 n5?');
  });

  test('can be announced first, and is bound to the data directory that joins', async () => {
    const cluster = await MemoryCluster.elected();
    const add = { kind: 'add', member: announced('n4') } as const;
    await cluster.change('n1', add);
    const promotion = await cluster.outcome(cluster.node('n2').changeMembers(promote('n4'), {}));
    expect('error' in promotion && promotion.error).toMatchObject({
      code: 'failedPrecondition',
      message: expect.stringContaining('has not joined yet'),
    });
    await cluster.join('n4');
    const member = cluster
      .node('n1')
      .status()
      .members.find((one) => one.nodeId === 'n4');
    expect(member?.incarnation).toBe(cluster.disk('n4').incarnation);
    await cluster.change('n4', promote('n4'));
    await expectEqualStates(cluster);
  });
});

describe('a removed member', () => {
  test('that is a follower is notified, does not disrupt the cluster, and serves no reads', async () => {
    const cluster = await MemoryCluster.elected();
    await cluster.register('n1', 'kept');
    const [leader, gone, other = ''] = roles(cluster);
    const { term } = cluster.node(leader).status();
    const removed = cluster.node(gone ?? '');
    const ends: string[] = [];
    removed.watches.open({
      selector: selectorOf({ namespace: 'default' }),
      resumeToken: '',
      format: simWatchFormat,
      sink: { write: () => true, end: ({ message }) => ends.push(message) },
      acknowledges: false,
    });
    expect(await cluster.change(other, remove(gone ?? ''))).toHaveLength(2);
    await cluster.clock.until(
      () => removed.status().problems.some((problem) => problem.includes('was removed')),
      'the node reports its removal',
      10_000,
      () => cluster.describe(),
    );
    await cluster.clock.advance(10_000);
    // The node gets no more updates, so its watchers are sent elsewhere (G6).
    expect(ends).toEqual([expect.stringContaining('was removed')]);
    expect(cluster.node(leader).status()).toMatchObject({ role: 'leader', term });
    await cluster.register(other, 'without it');
    expect(removed.registry.get('default', 'kept')).toBeDefined();
    for (const consistency of ['stale', 'linearizable'] as const) {
      const read = await cluster.outcome(cluster.read(gone ?? '', { consistency }));
      expect('error' in read && read.error.message).toContain('was removed');
    }
    // Writes fail immediately instead of waiting for a leader.
    const sentMs = cluster.clock.now();
    const write = await cluster.outcome(cluster.write(gone ?? '', registration('there')));
    expect('error' in write && write.error.message).toContain('was removed');
    expect(cluster.clock.now() - sentMs).toBeLessThan(1100);
    expect(removed.status().problems[0]).toContain('--join');
    // The same holds after a restart.
    await cluster.crash(gone ?? '');
    await cluster.startNode(gone ?? '');
    await cluster.clock.advance(5000);
    expect(cluster.node(leader).status()).toMatchObject({ role: 'leader', term });
    expect(
      cluster
        .node(gone ?? '')
        .status()
        .problems.join(),
    ).toContain('was removed');
  });

  test('that forwarded its own removal reports success although the response is lost', async () => {
    const cluster = await MemoryCluster.elected();
    const [leader, gone = ''] = roles(cluster);
    cluster.network.cut(leader, gone);
    const removal = cluster.node(gone).changeMembers(remove(gone), {});
    await cluster.clock.advance(50);
    cluster.network.heal();
    expect(await cluster.finish(removal)).toHaveLength(2);
  });

  test('that is the leader transfers leadership once the removal commits, and the rest continue', async () => {
    const cluster = await MemoryCluster.elected();
    await cluster.register('n1', 'kept');
    const [leader, one = '', other = ''] = roles(cluster);
    const startMs = cluster.clock.now();
    expect(await cluster.change(leader, remove(leader))).toEqual([one, other].toSorted());
    await cluster.register(one, 'after');
    expect(cluster.clock.now() - startMs).toBeLessThan(300);
    await cluster.clock.until(
      () =>
        cluster
          .node(leader)
          .status()
          .problems.some((problem) => problem.includes('was removed')),
      'the leader reports its removal',
    );
    expect(cluster.members(one)).toBe([one, other].toSorted().join(' '));
    await cluster.clock.advance(5000);
    expect(cluster.node(one).status().term).toBe(cluster.node(other).status().term);
    expect(cluster.fatals).toEqual([]);
  });

  test('that leads under load transfers as quickly, although the others have applied its removal', async () => {
    const clock: { after?: (ms: number, then: () => void) => unknown } = {};
    const slowly = (): Promise<void> =>
      new Promise((resolve) => {
        if (clock.after === undefined) resolve();
        else clock.after(25, () => resolve());
      });
    const cluster = await MemoryCluster.elected({ log: () => ({ beforeDurable: slowly }) });
    const [leader, one = ''] = roles(cluster);
    clock.after = (ms, then) => cluster.clock.after(ms, then);
    const removal = cluster.outcome(cluster.node(leader).changeMembers(remove(leader), {}));
    let writes = 0;
    const startMs = cluster.clock.now();
    const leads = (id: string): boolean => cluster.node(id).status().role === 'leader';
    while (!cluster.ids.some((id) => id !== leader && leads(id))) {
      void cluster.outcome(cluster.write(one, registration(`load-${++writes}`)));
      await cluster.clock.advance(3);
      expect(cluster.clock.now() - startMs).toBeLessThan(280);
    }
    expect('value' in (await removal)).toBe(true);
    await cluster.clock.advance(2000);
    await cluster.read(one);
    expect(cluster.node(one).registry.instanceCount).toBe(writes);
  });

  test('that lost its disk returns as a new incarnation and votes again', async () => {
    const cluster = await MemoryCluster.elected();
    await cluster.register('n1', 'precious');
    const [leader, lost = ''] = roles(cluster);
    await cluster.crash(lost);
    cluster.wipe(lost);
    await cluster.startNode(lost, { join: true });
    await cluster.clock.until(
      () => cluster.node(lost).status().problems.join().includes('is a member already'),
      'the old id is rejected',
    );
    await cluster.change(leader, remove(lost));
    await cluster.waitForSync();
    expect(cluster.node(lost).registry.get('default', 'precious')).toBeDefined();
    await cluster.change(leader, promote(lost));
    expect(cluster.members(lost)).toBe('n1 n2 n3');
    const member = cluster
      .node(leader)
      .status()
      .members.find((one) => one.nodeId === lost);
    expect(member?.incarnation).toBe(cluster.disk(lost).incarnation);
    // It counts towards the quorum: one of the other two may now fail.
    await cluster.crash(leader);
    await cluster.settled();
    await cluster.register(lost, 'with two of three');
    // It replays its previous incarnation's membership without rejecting the log as another node's.
    await cluster.crash(lost);
    await cluster.startNode(lost);
    await cluster.startNode(leader);
    await expectEqualStates(cluster);
  });
});

describe('a node that was down', () => {
  test('during three changes catches up from a leader that it has never seen', async () => {
    const { cluster, follower: down } = await electedCluster();
    await cluster.crash(down);
    const rest = cluster.ids;
    for (const id of ['n4', 'n5']) {
      await cluster.join(id);
      await cluster.change(id, promote(id));
    }
    // Both members that it knew are gone.
    for (const id of rest) {
      await cluster.change('n4', remove(id));
      await cluster.crash(id);
      await cluster.settled();
    }
    await cluster.register('n5', 'news');
    await cluster.startNode(down);
    await expectEqualStates(cluster);
    expect(cluster.node(down).registry.get('default', 'news')).toBeDefined();
    expect(cluster.members(down)).toBe([down, 'n4', 'n5'].toSorted().join(' '));
    expect(cluster.node(down).status().problems).toEqual([]);
  });
});
