// Cluster liveness: every change completes when nodes are added, removed, lost or left behind.
import { describe, expect, test } from 'vitest';
import { nodeId } from '../../../../src/shared/lib/ids.ts';
import { members } from '../../../support/raft/entries.ts';
import { Cluster } from './cluster.ts';
import { n1, n2, n3, payloadOf } from './single-node.ts';

const n4 = nodeId('n4');

function start(voters: string, learners = '', leader = n1): Cluster {
  const cluster = new Cluster(members(voters, learners));
  cluster.elect(leader);
  cluster.run(10);
  return cluster;
}

function agree(cluster: Cluster, ...ids: readonly (typeof n1)[]): void {
  const all = cluster.applied(cluster.leader());
  cluster.runUntil(
    () => ids.every((id) => cluster.applied(id).length >= all.length),
    'all apply what the leader has',
  );
  for (const id of ids) expect(cluster.applied(id).slice(0, all.length)).toEqual(all);
}

function untilN1IsReplaced(cluster: Cluster): void {
  const leads = (id: typeof n1): boolean => cluster.view(id).role === 'leader';
  cluster.runUntil(() => leads(n2) || leads(n3), 'another leads');
}

describe('growing', () => {
  test('a sole voter adds and promotes a learner, after which the quorum needs both', () => {
    const cluster = start('n1');
    cluster.propose('a', 'b');
    cluster.add(n2);
    cluster.run(100);
    expect(cluster.view(n2).role).toBe('follower');
    expect(cluster.change(members('n1', 'n2'))).toBeUndefined();
    cluster.run(20);
    agree(cluster, n2);
    expect(cluster.change(members('n1 n2'))).toBeUndefined();
    cluster.run(5);
    agree(cluster, n2);
    cluster.node(n2).stop();
    cluster.propose('c');
    const { commitIndex, lastIndex } = cluster.view(n1);
    expect(commitIndex).toBeLessThan(lastIndex);
    cluster.start(n2);
    cluster.runUntil(() => cluster.applied(n2).includes('c'), 'both have c');
  });

  test('a learner that needs compacted entries gets a snapshot and then the log', () => {
    const cluster = start('n1 n2 n3');
    cluster.propose('a', 'b', 'c');
    cluster.run(5);
    cluster.compact(n1);
    cluster.add(n4);
    expect(cluster.change(members('n1 n2 n3', 'n4'))).toBeUndefined();
    cluster.run(20);
    cluster.propose('d');
    agree(cluster, n4);
    expect(cluster.view(n4).firstIndex).toBeGreaterThan(1);
    expect(cluster.view(n4).membership).toEqual(members('n1 n2 n3', 'n4'));
    expect(cluster.pulls).toEqual([n4]);
    expect(cluster.change(members('n1 n2 n3 n4'))).toBeUndefined();
    agree(cluster, n4);
    cluster.elect(n4);
    agree(cluster, n1, n2, n3);
  });

  test('a second snapshot follows if the source compacts its log during the transfer', () => {
    const cluster = start('n1 n2 n3');
    cluster.network.isolated.add(n3);
    cluster.propose('a', 'b');
    cluster.run(5);
    cluster.compact(n1);
    let lost = 0;
    cluster.filter = ({ message }) => {
      if (message.kind !== 'installSnapshotResponse' || lost >= 2) return true;
      lost += 1;
      cluster.propose('more');
      cluster.compact(n1);
      return false;
    };
    cluster.network.isolated.delete(n3);
    cluster.runUntil(() => lost === 2, 'two responses are lost');
    cluster.propose('last');
    agree(cluster, n3);
  });
});

describe('shrinking', () => {
  test('a removed follower cannot disrupt the cluster', () => {
    const cluster = start('n1 n2 n3');
    expect(cluster.change(members('n1 n2'))).toBeUndefined();
    cluster.run(10);
    const { term } = cluster.view(n1);
    cluster.run(500);
    expect(cluster.view(n1)).toMatchObject({ role: 'leader', term });
    cluster.propose('a');
    agree(cluster, n2);
    expect(cluster.applied(n3)).not.toContain('a');
  });

  test('a leader of three removes itself and is replaced within a few ticks', () => {
    const cluster = start('n1 n2 n3');
    expect(cluster.change(members('n2 n3'))).toBeUndefined();
    cluster.run(3);
    expect([n2, n3]).toContain(cluster.leader());
    cluster.run(200);
    expect(cluster.view(n1)).toMatchObject({ role: 'follower', leader: undefined });
    cluster.propose('a');
    agree(cluster, n2, n3);
  });

  test('a leader of two removes itself and the other node takes over', () => {
    const cluster = start('n1 n2');
    expect(cluster.change(members('n2'))).toBeUndefined();
    cluster.run(3);
    expect(cluster.leader()).toBe(n2);
    cluster.propose('a');
    cluster.run(200);
    expect(cluster.applied(n2)).toContain('a');
    expect(cluster.applied(n1)).not.toContain('a');
  });

  test('a sole voter cannot remove itself', () => {
    const cluster = start('n1');
    expect(cluster.change(members('', 'n1'))).toBe('invalidChange');
    expect(cluster.leader()).toBe(n1);
  });

  test('a removal persisted only by the removed leader still completes (figure 4.6)', () => {
    const cluster = start('n1 n2');
    cluster.filter = ({ message }) => message.kind !== 'appendEntries';
    expect(cluster.change(members('n2'))).toBeUndefined();
    cluster.node(n1).stop();
    cluster.filter = () => true;
    cluster.run(100);
    expect(cluster.view(n2).role).not.toBe('leader');
    cluster.start(n1);
    cluster.runUntil(
      () => cluster.view(n2).role === 'leader' && cluster.view(n2).committedInTerm,
      'n2 leads alone',
    );
    expect(cluster.view(n2).membership).toEqual(members('n2'));
    cluster.run(100);
    expect(cluster.leader()).toBe(n2);
  });

  test('an uncommitted change is rolled back by the next leader', () => {
    const cluster = start('n1 n2 n3');
    cluster.network.isolated.add(n1);
    cluster.step(n1, {
      kind: 'proposeMembership',
      token: 900,
      payload: payloadOf(members('n1 n2')),
    });
    expect(cluster.view(n1).membership).toEqual(members('n1 n2'));
    untilN1IsReplaced(cluster);
    cluster.run(5);
    expect(cluster.change(members('n1 n2 n3', 'n4'))).toBeUndefined();
    cluster.network.isolated.delete(n1);
    agree(cluster, n1, n3);
    expect(cluster.view(n1).membership).toEqual(members('n1 n2 n3', 'n4'));
  });
});

describe('replacing a dead node', () => {
  test('the replacement joins, catches up from a snapshot and votes', () => {
    const cluster = start('n1 n2 n3');
    cluster.node(n3).stop();
    cluster.propose('a', 'b');
    cluster.run(40);
    cluster.compact(n1);
    expect(cluster.change(members('n1 n2'))).toBeUndefined();
    cluster.run(5);
    cluster.add(n4);
    expect(cluster.change(members('n1 n2', 'n4'))).toBeUndefined();
    cluster.run(30);
    agree(cluster, n4);
    expect(cluster.change(members('n1 n2 n4'))).toBeUndefined();
    agree(cluster, n4);
    cluster.node(n2).stop();
    cluster.propose('c');
    cluster.runUntil(() => cluster.applied(n4).includes('c'), 'n1 and n4 are a majority');
  });
});

describe('a node that was unavailable', () => {
  test('a new member can be elected by voters that do not have its configuration yet', () => {
    const cluster = start('n1 n2 n3');
    cluster.add(n4);
    expect(cluster.change(members('n1 n2 n3', 'n4'))).toBeUndefined();
    cluster.run(20);
    cluster.network.isolated.add(n3);
    expect(cluster.change(members('n1 n2 n3 n4'))).toBeUndefined();
    cluster.run(5);
    // n3 has never heard of n4, and its vote is needed.
    cluster.node(n1).stop();
    cluster.node(n2).stop();
    cluster.network.isolated.delete(n3);
    cluster.start(n2);
    cluster.runUntil(() => {
      const roles = [n2, n3, n4].map((id) => cluster.view(id).role);
      return roles.includes('leader');
    }, 'a leader of three of four');
    cluster.propose('a');
    agree(cluster, n2, n3, n4);
  });

  test('a node that lost its state but not its log restores it and applies later entries', () => {
    const cluster = start('n1 n2 n3');
    cluster.propose('a', 'b');
    cluster.run(10);
    cluster.compact(n3);
    cluster.node(n3).stop();
    cluster.node(n3).rollBack(0);
    cluster.propose('c');
    cluster.start(n3);
    expect(cluster.view(n3).awaitsSnapshot).toBe(true);
    cluster.run(20);
    agree(cluster, n3);
    expect(cluster.view(n3).awaitsSnapshot).toBe(false);
    cluster.elect(n3);
  });

  test('a leader that restarts without its state is replaced by an election', () => {
    const cluster = start('n1 n2 n3');
    cluster.propose('a');
    cluster.run(10);
    cluster.compact(n1);
    cluster.node(n1).stop();
    cluster.node(n1).rollBack(0);
    cluster.start(n1);
    untilN1IsReplaced(cluster);
    cluster.run(20);
    agree(cluster, n1);
  });

  test('a node with a long divergent log recovers with one snapshot', () => {
    const cluster = start('n1 n2 n3');
    cluster.network.isolated.add(n1);
    cluster.step(n1, {
      kind: 'propose',
      proposals: ['x', 'y', 'z', 'w'].map((text, at) => ({
        token: 900 + at,
        payload: new TextEncoder().encode(text),
      })),
    });
    untilN1IsReplaced(cluster);
    cluster.propose('a', 'b', 'c', 'd', 'e');
    cluster.run(5);
    cluster.compact(cluster.leader());
    cluster.network.isolated.delete(n1);
    cluster.run(60);
    agree(cluster, n1);
    expect(cluster.applied(n1)).not.toContain('x');
    expect(cluster.pulls).toEqual([n1]);
  });
});
