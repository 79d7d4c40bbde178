// Membership changes that are rejected, run concurrently, lose their response or are rolled back.
import { describe, expect, test } from 'vitest';
import { nodeId } from '../../../../../src/shared/lib/ids.ts';
import type { MemberChange } from '../../../../../src/core/ports/peer-protocol.ts';
import { electedCluster } from '../../../../support/elected-cluster.ts';
import { MemoryCluster } from '../../../../support/memory-cluster.ts';
import { announced } from '../identities.ts';

const promote = (id: string) => ({ kind: 'promote', nodeId: nodeId(id) }) as const;
const remove = (id: string) => ({ kind: 'remove', nodeId: nodeId(id) }) as const;
const announce = (id: string, incarnation = '') =>
  ({ kind: 'add', member: announced(id, { incarnation }) }) as const;

async function attempt(cluster: MemoryCluster, at: string, change: MemberChange) {
  const outcome = await cluster.outcome(cluster.node(at).changeMembers(change, {}));
  return 'error' in outcome ? `${outcome.error.code}: ${outcome.error.message}` : 'done';
}

describe('a change is rejected', () => {
  test('while the learner to be promoted lags too far behind', async () => {
    const cluster = await MemoryCluster.elected({ raftLimits: { maxPromotionLag: 5 } });
    await cluster.join('n4');
    for (const id of ['n1', 'n2', 'n3']) cluster.network.cut(id, 'n4');
    for (let i = 0; i < 20; i++) await cluster.register('n1', `i-${i}`);
    expect(await attempt(cluster, 'n2', promote('n4'))).toMatch(
      /^failedPrecondition: n4 (has the log up to \d+ of \d+|is not responding)/,
    );
    cluster.network.heal();
    await cluster.waitForSync();
    // The leader learns of it shortly afterwards.
    await cluster.clock.advance(5);
    expect(await attempt(cluster, 'n2', promote('n4'))).toBe('done');
  });

  test('when a majority of the resulting voters is not reachable', async () => {
    const { cluster, leader, follower: down, other } = await electedCluster();
    await cluster.crash(down);
    await cluster.clock.advance(2000);
    expect(await attempt(cluster, leader, remove(other))).toMatch(
      /^failedPrecondition: after this change, a majority of the voters would not be reachable/,
    );
    expect(await attempt(cluster, leader, remove(down))).toBe('done');
    expect(await attempt(cluster, leader, remove(leader))).toBe('done');
    await cluster.register(other, 'alone');
    expect(cluster.members(other)).toBe(other);
  });

  test('in time when there is no leader, and is definitely not applied', async () => {
    const { cluster, leader, follower: one, other } = await electedCluster();
    await cluster.crash(leader);
    await cluster.crash(other);
    await cluster.clock.advance(1000);
    const outcome = await cluster.outcome(cluster.node(one).changeMembers(remove(other), {}));
    expect('error' in outcome && outcome.error.code).toBe('noQuorum');
    expect(outcome.afterMs).toBeLessThanOrEqual(2020);
  });

  test('while another one is not committed', async () => {
    const { cluster, leader, follower: one, other } = await electedCluster();
    // For a moment, the leader's new entries reach no follower.
    cluster.network.cut(leader, one);
    cluster.network.cut(leader, other);
    const first = cluster.outcome(cluster.node(leader).changeMembers(announce('n4'), {}));
    await cluster.clock.advance(20);
    expect(await attempt(cluster, leader, announce('n5'))).toContain(
      'failedPrecondition: another membership change is not committed yet',
    );
    cluster.network.heal();
    expect('value' in (await first)).toBe(true);
    expect(await attempt(cluster, leader, announce('n5'))).toBe('done');
  });
});

describe('two operators', () => {
  test('cannot split the cluster by each removing a node at the same time', async () => {
    for (let seed = 1; seed <= 5; seed++) {
      const { cluster, leader } = await electedCluster({
        ids: ['n1', 'n2', 'n3', 'n4', 'n5'],
        seed,
      });
      const [a = '', b = ''] = cluster.followers();
      const outcomes = await Promise.all([
        attempt(cluster, a, remove(b)),
        attempt(cluster, b, remove(a)),
      ]);
      expect(outcomes).toContain('done');
      const rejected = outcomes.filter((outcome) => outcome !== 'done');
      expect(rejected.length).toBeLessThanOrEqual(1);
      const gone = outcomes[0] === 'done' ? b : a;
      await cluster.crash(gone);
      await cluster.waitForSync();
      const views = new Set(cluster.ids.map((id) => cluster.members(id)));
      expect(views.size).toBe(1);
      await cluster.register(leader, 'after');
      expect(cluster.fatals).toEqual([]);
    }
  });

  test('who add the same node id end up with one data directory', async () => {
    const cluster = await MemoryCluster.elected();
    const outcomes = await Promise.all([
      attempt(cluster, 'n1', announce('n4', 'a'.repeat(32))),
      attempt(cluster, 'n2', announce('n4', 'b'.repeat(32))),
    ]);
    expect(outcomes.filter((outcome) => outcome === 'done')).toHaveLength(1);
    expect(outcomes.join()).toMatch(/alreadyExists|another membership change/);
  });
});

describe('a change whose response is lost', () => {
  test('is retried and applied once', async () => {
    const { cluster, leader, follower: at, other: gone } = await electedCluster();
    cluster.network.cut(leader, at);
    const change = cluster.outcome(cluster.node(at).changeMembers(remove(gone), {}));
    await cluster.clock.advance(30);
    expect(cluster.members(leader)).not.toContain(gone);
    cluster.network.heal();
    const outcome = await change;
    expect('value' in outcome && outcome.value.map(({ nodeId: id }) => id)).toEqual(
      [leader, at].toSorted(),
    );
  });

  test('continues at the next leader when the first one crashes', async () => {
    const { cluster, leader, follower: at } = await electedCluster();
    const change = cluster.outcome(cluster.node(at).changeMembers(announce('n4'), {}));
    await cluster.clock.advance(1);
    await cluster.crash(leader);
    expect('value' in (await change)).toBe(true);
    expect(cluster.members(at)).toBe('n1 n2 n3 n4?');
  });
});

describe('a change that was never committed', () => {
  test('is rolled back, and the member that it removed leads the node that proposed it', async () => {
    const { cluster, leader: old, follower: removed, other } = await electedCluster();
    cluster.network.partition(`${old} | ${removed} ${other}`);
    // This never resolves, because the node crashes first.
    void cluster.node(old).changeMembers(remove(removed), {});
    await cluster.clock.advance(50);
    expect(cluster.members(old)).not.toContain(removed);
    // Long enough for the others to elect a leader, and for the old leader to restart with its
    // appended entry.
    await cluster.crash(old);
    await cluster.clock.until(
      () => [removed, other].some((id) => cluster.node(id).status().role === 'leader'),
      'a new leader',
    );
    const leads = (id: string): boolean => cluster.node(id).status().role === 'leader';
    if (!leads(removed)) {
      await cluster.change(other, { kind: 'transfer', nodeId: nodeId(removed) });
    }
    cluster.network.heal();
    await cluster.startNode(old);
    await cluster.waitForSync();
    expect(cluster.leader()).toBe(removed);
    expect(cluster.members(old)).toBe('n1 n2 n3');
    await cluster.register(old, 'through it');
    expect(cluster.fatals).toEqual([]);
  });
});

describe('a leadership transfer request', () => {
  test('that a follower forwards is executed once', async () => {
    const { cluster, follower } = await electedCluster();
    const { term } = cluster.node(follower).status();
    await cluster.change(follower, { kind: 'transfer', nodeId: '' });
    await cluster.clock.advance(2000);
    expect(cluster.node(follower).status().term).toBe(term + 1);
  });
});

describe('an announced node id', () => {
  test('is bound by the leader when a previously added empty node reconnects', async () => {
    const cluster = await MemoryCluster.elected();
    // n4 is added, partitioned before it has a log, removed and announced again. It is still
    // running and empty.
    for (const id of ['n1', 'n2', 'n3']) cluster.network.cut(id, 'n4');
    await cluster.startNode('n4', { join: true });
    await cluster.clock.until(() => cluster.members('n1') === 'n1 n2 n3 n4?', 'n4 added');
    await cluster.change('n1', remove('n4'));
    await cluster.change('n1', announce('n4'));
    cluster.network.heal();
    await cluster.waitForSync();
    expect(cluster.members('n4')).toBe('n1 n2 n3 n4?');
    expect(cluster.node('n4').status().problems).toEqual([]);
  });
});
