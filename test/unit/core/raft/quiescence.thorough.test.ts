// Quiescence: the leader of an idle cluster announces a pause in heartbeats
// (core/raft/quiescence.ts).
import { describe, expect, test } from 'vitest';
import { nodeId } from '../../../../src/shared/lib/ids.ts';
import { raftDefaults } from '../../../../src/core/raft/index.ts';
import { nodes } from '../../../support/raft/entries.ts';
import { Cluster } from './cluster.ts';
import { n1, n2, n3 } from './single-node.ts';

const { electionTicks, heartbeatTicks, quiesceTicks } = raftDefaults;
const IDLE_TICKS = 25 * electionTicks;

function start(seed: number, voters = 'n1 n2 n3'): Cluster {
  const cluster = new Cluster(
    { voters: nodes(voters), learners: [] },
    {
      seed,
      quiesceTicks,
    },
  );
  cluster.elect(n1);
  cluster.propose('a');
  return cluster;
}

describe('the leader of an idle cluster', () => {
  test('sends one heartbeat per quiescence interval, and no follower campaigns', () => {
    const cluster = start(1);
    cluster.run(IDLE_TICKS);
    const { term } = cluster.view(n1);
    expect(cluster.heartbeatsTo(n2, 100 * quiesceTicks)).toBe(100);
    expect(cluster.leader()).toBe(n1);
    expect(cluster.view(n1).term).toBe(term);
  });

  test('resumes normal heartbeats on local activity', () => {
    const cluster = start(3);
    cluster.run(IDLE_TICKS);
    cluster.propose('b');
    expect(cluster.applied(n3)).toContain('b');
    expect(cluster.heartbeatsTo(n2, 100)).toBeGreaterThanOrEqual(100 / heartbeatTicks / 2 - 1);
  });

  test('responds immediately to any activity on a follower', () => {
    const cluster = start(4);
    cluster.run(IDLE_TICKS + 3);
    expect(cluster.node(n2).core.quiescent).toBe(true);
    cluster.step(n2, { kind: 'unquiesce' });
    expect(cluster.heartbeatsTo(n2, 2)).toBe(1);
    expect(cluster.node(n2).core.quiescent).toBe(false);
    expect(cluster.node(n3).core.quiescent).toBe(false);
  });

  test('steps down soon after quiescence ends if it is partitioned', () => {
    const cluster = start(5);
    cluster.run(IDLE_TICKS);
    cluster.heartbeatsTo(n2, quiesceTicks + 3 * electionTicks, n1);
    expect(cluster.view(n1).role).not.toBe('leader');
  });
});

test('steps down within the remaining quiescence plus two election timeouts of any partition', () => {
  for (let phase = 0; phase < quiesceTicks; phase += 7) {
    const cluster = start(12);
    cluster.run(IDLE_TICKS + phase);
    cluster.heartbeatsTo(n2, quiesceTicks + 2 * electionTicks + heartbeatTicks, n1);
    expect([phase, cluster.view(n1).role]).not.toEqual([phase, 'leader']);
  }
});

test('overload does not extend the quiescence of a follower', () => {
  const cluster = start(15);
  cluster.run(IDLE_TICKS);
  while (cluster.heartbeatsTo(n2, 1) === 0);
  expect(cluster.node(n2).core.quiescent).toBe(true);
  for (let tick = 0; tick < quiesceTicks; tick++)
    cluster.step(n2, { kind: 'tick', isOverloaded: true });
  expect(cluster.node(n2).core.quiescent).toBe(false);
});

test('quiesces for the same interval as a sole voter', () => {
  const cluster = start(14, 'n1');
  cluster.run(IDLE_TICKS);
  const sleeps: number[] = [];
  for (let tick = 0; tick < quiesceTicks; tick++) {
    sleeps.push(cluster.node(n1).core.sleepTicks());
    cluster.run(1);
  }
  expect(Math.max(...sleeps)).toBe(quiesceTicks);
  cluster.propose('b');
  expect(cluster.applied(n1)).toContain('b');
  expect(cluster.node(n1).core.sleepTicks()).toBeLessThanOrEqual(2 * heartbeatTicks);
});

test.each([
  ['n1 n2 n3', n1],
  ['n1 n2 n3', n2],
  ['n1', n1],
])(
  'in cluster %s, %s evicts all entries during quiescence and can still serve a later member',
  (voters, leader) => {
    const cluster = start(13, voters);
    cluster.run(IDLE_TICKS);
    if (leader !== n1) cluster.elect(leader);
    expect(cluster.fetches).not.toContain(leader);
    const n4 = nodeId('n4');
    cluster.add(n4);
    cluster.change({ voters: nodes(voters), learners: [n4] });
    cluster.run(100);
    expect(cluster.applied(n4)).toEqual(cluster.applied(leader));
    expect(cluster.fetches).toContain(leader);
  },
);

describe('a leader that fails during quiescence', () => {
  test('is replaced by an election after quiescence ends', () => {
    const cluster = start(6);
    cluster.run(IDLE_TICKS);
    cluster.heartbeatsTo(n2, quiesceTicks + 4 * electionTicks, n1);
    expect([n2, n3]).toContain(cluster.view(n2).leader);
  });

  test.each([7, 8, 9, 10])(
    'is detected promptly by a follower with a pending request (seed %i)',
    (seed) => {
      const cluster = start(seed);
      cluster.run(IDLE_TICKS);
      while (!cluster.node(n2).core.quiescent) cluster.run(1);
      cluster.step(n2, { kind: 'unquiesce' });
      // The follower's own election timeout, plus that of n3, whose vote it needs.
      cluster.heartbeatsTo(n2, 4 * electionTicks + heartbeatTicks, n1);
      expect([n2, n3]).toContain(cluster.view(n2).leader);
    },
  );

  test('is replaced even if it announced endless quiescence', () => {
    const cluster = start(11);
    cluster.run(IDLE_TICKS);
    const { term, commitIndex: leaderCommit } = cluster.view(n1);
    const message = { kind: 'heartbeat', term, session: 1, leaderCommit, round: 0 } as const;
    cluster.step(n2, {
      kind: 'message',
      from: n1,
      message: { ...message, quiesceTicks: Number.MAX_SAFE_INTEGER },
    });
    cluster.heartbeatsTo(n2, 14 * electionTicks, n1);
    expect([n2, n3]).toContain(cluster.view(n2).leader);
  });
});
