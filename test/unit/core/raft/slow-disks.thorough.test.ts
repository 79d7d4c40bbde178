// Slow disks must not leave a cluster leaderless. An election waits for votes to be persisted, and
// a leader does not step down for a disk that is no slower than its peers'.
import { describe, expect, test } from 'vitest';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { nodeId } from '../../../../src/shared/lib/ids.ts';
import { seededRandom } from '../../../../src/shared/lib/random.ts';
import { Cluster } from './cluster.ts';
import { n1 } from './single-node.ts';

/** Starts a cluster led by n1 with these sync latencies, in ticks of 10 ms. */
function start(syncTicks: readonly number[], seed: number): Cluster {
  const voters = syncTicks.map((_, at) => nodeId(`n${at + 1}`));
  const cluster = new Cluster({ voters, learners: [] }, { seed: 7919 * seed });
  cluster.elect(n1);
  cluster.run(10 + (seed % 37));
  for (const [at, voter] of voters.entries()) cluster.node(voter).syncTicks = syncTicks[at] ?? 0;
  cluster.run(50);
  return cluster;
}

/** Ticks until a leader has committed in its term, waiting at most a minute. */
function ticksToLead(cluster: Cluster): number {
  for (let ticks = 1; ticks < 6000; ticks++) {
    cluster.run(1);
    const leader = cluster.someLeader();
    if (leader !== undefined && cluster.view(leader).committedInTerm) return ticks;
  }
  return Number.POSITIVE_INFINITY;
}

function loseLeader(cluster: Cluster, seen: boolean): void {
  const leader = cluster.leader();
  const { voters } = cluster.view(leader).membership;
  cluster.node(leader).stop();
  if (!seen) return;
  for (const voter of voters) {
    if (voter !== leader) cluster.step(voter, { kind: 'peerDisconnected', peer: leader });
  }
}

const seeds = Array.from({ length: 12 }, (_, seed) => seed);

describe('the leader dies', () => {
  // Three sequential syncs (two votes and the no-op), plus an election timeout if the death is not
  // detected.
  test.each([
    { syncTicks: [35, 35, 35], seen: true, within: 3 * 35 + 10 },
    { syncTicks: [35, 35, 35], seen: false, within: 3 * 35 + 140 },
    { syncTicks: [0, 0, 70], seen: true, within: 2 * 70 + 10 },
    { syncTicks: [0, 0, 70], seen: false, within: 2 * 70 + 140 },
    { syncTicks: [55, 55, 55], seen: true, within: 3 * 55 + 10 },
    { syncTicks: [150, 150, 150], seen: true, within: 3 * 150 + 10 },
    { syncTicks: [35, 35, 35, 35, 35], seen: true, within: 300 },
    { syncTicks: [0, 0, 70, 70, 70], seen: true, within: 2 * 70 + 10 },
    { syncTicks: [0, 0, 70, 70, 70], seen: false, within: 1500 },
  ])(
    'with syncs of $syncTicks ticks and death detected: $seen, a new leader takes over within $within',
    ({ syncTicks, seen, within }) => {
      for (const seed of seeds) {
        const cluster = start(syncTicks, seed);
        loseLeader(cluster, seen);
        expect(ticksToLead(cluster), `seed ${seed}`).toBeLessThanOrEqual(within);
      }
    },
  );

  test('a new leader is elected with any latency up to 1.5 s, and elections speed up with the disks', () => {
    const random = seededRandom(20);
    for (const seed of seeds) {
      const count = random.next() < 0.7 ? 3 : 5;
      const syncTicks = Array.from({ length: count }, () => random.integer(0, 150));
      const slowest = Math.max(...syncTicks);
      const cluster = start(syncTicks, seed);
      loseLeader(cluster, random.next() < 0.5);
      const evidence = `seed ${seed}, syncs of ${syncTicks.join(', ')}`;
      expect(ticksToLead(cluster), evidence).toBeLessThanOrEqual(100 + 25 * slowest);
      cluster.start(n1);
      for (const id of cluster.ids) cluster.node(id).syncTicks = 0;
      cluster.run(2 * slowest + 100);
      loseLeader(cluster, false);
      expect(ticksToLead(cluster), evidence).toBeLessThanOrEqual(150);
    }
  });
});

/** Proposes on each tick and returns the number of ticks without a leader. */
function work(cluster: Cluster, ticks: number): number {
  let leaderless = 0;
  for (let tick = 0; tick < ticks; tick++) {
    if (cluster.someLeader() === undefined) leaderless += 1;
    else cluster.propose('a');
    cluster.run(1);
  }
  return leaderless;
}

describe('a busy leader', () => {
  test.each([
    { syncTicks: [55, 55, 55] },
    { syncTicks: [150, 150, 150] },
    { syncTicks: [150, 0, 150] },
    { syncTicks: [90, 90, 90, 90, 90] },
  ])('stays leader if a majority is equally slow: $syncTicks', ({ syncTicks }) => {
    for (const seed of seeds.slice(0, 2)) {
      const cluster = start(syncTicks, seed);
      const { term } = cluster.view(n1);
      expect(work(cluster, 1500)).toBe(0);
      expect(cluster.view(n1), `seed ${seed}`).toMatchObject({ role: 'leader', term });
      const { commitIndex, lastIndex } = cluster.view(n1);
      expect(lastIndex - commitIndex).toBeLessThan(3 * Math.max(...syncTicks));
    }
  });

  test('steps down if its peers are faster', () => {
    const cluster = start([150, 0, 0], 1);
    expect(work(cluster, 1000)).toBeLessThan(100);
    expect(defined(cluster.someLeader(), 'a node leads')).not.toBe(n1);
  });
});
