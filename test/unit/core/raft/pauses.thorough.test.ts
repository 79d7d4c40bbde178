// Repeated host pauses. A node distrusts contact from before a pause, but pauses do not keep
// resetting its timers: every timeout fires within a bounded amount of running time.
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { nodeId } from '../../../../src/shared/lib/ids.ts';
import { raftDefaults } from '../../../../src/core/raft/index.ts';
import { forAll } from '../../../support/properties.ts';
import { nodes } from '../../../support/raft/entries.ts';
import { Cluster } from './cluster.ts';
import { n1, n2, n3 } from './single-node.ts';

const { electionTicks } = raftDefaults;

/** A number of running ticks followed by a number of paused ticks. */
interface Cycle {
  readonly runs: number;
  readonly pauses: number;
}

const cycles = fc.array(
  fc.record({ runs: fc.integer({ min: 1, max: 25 }), pauses: fc.integer({ min: 1, max: 60 }) }),
  { minLength: 1, maxLength: 12 },
);

function start(seed: number, voters = 'n1 n2 n3'): Cluster {
  const cluster = new Cluster({ voters: nodes(voters), learners: [] }, { seed });
  cluster.elect(n1);
  cluster.run(10 + (seed % 40));
  return cluster;
}

/** Repeats the pause pattern on this node until `done`. Returns the ticks that it ran. */
function throttle(
  cluster: Cluster,
  id: typeof n1,
  pattern: readonly Cycle[],
  done: (ran: number) => boolean,
): number {
  let ran = 0;
  for (;;) {
    for (const { runs, pauses } of pattern) {
      for (let tick = 0; tick < runs; tick++) {
        if (done(ran)) return ran;
        cluster.run(1);
        ran += 1;
      }
      cluster.pause(id, pauses);
      cluster.run(pauses);
    }
  }
}

describe('under any pattern of pauses', () => {
  test('a partitioned leader steps down within two election timeouts of running time', async () => {
    await forAll([cycles, fc.nat(1000)], { numRuns: 150 }, (pattern, seed) => {
      const cluster = start(seed);
      cluster.network.isolated.add(n1);
      const over = (ran: number): boolean =>
        cluster.view(n1).role !== 'leader' || ran > 10 * electionTicks;
      expect(throttle(cluster, n1, pattern, over)).toBeLessThanOrEqual(2 * electionTicks);
    });
  });

  test('a follower with a dead leader campaigns within four election timeouts of running time', async () => {
    await forAll([cycles, fc.nat(1000)], { numRuns: 150 }, (pattern, seed) => {
      const cluster = start(seed);
      cluster.node(n1).stop();
      cluster.node(n3).stop();
      const over = (ran: number): boolean =>
        cluster.view(n2).role !== 'follower' || ran > 10 * electionTicks;
      expect(throttle(cluster, n2, pattern, over)).toBeLessThanOrEqual(4 * electionTicks);
    });
  });
});

describe('a leader that is paused for 70 of every 250 ms, or 170 of every 200 ms', () => {
  test.each([
    { runs: 18, pauses: 7 },
    { runs: 3, pauses: 17 },
  ])(
    'stays leader while peers respond, and completes transfers and membership changes: %o',
    (cycle) => {
      const cluster = start(1, 'n1 n2 n3 n4');
      const { term } = cluster.view(n1);
      throttle(cluster, n1, [cycle], (ran) => ran >= 200);
      expect(cluster.view(n1)).toMatchObject({ role: 'leader', term });
      cluster.pause(n1, cycle.pauses);
      cluster.run(cycle.pauses + 1);
      const fewer = { voters: nodes('n1 n2 n3'), learners: [] };
      cluster.step(n1, { kind: 'clockGap', ticks: cycle.pauses });
      expect(cluster.change(fewer)).toBeUndefined();
      cluster.run(1);
      cluster.step(n1, { kind: 'clockGap', ticks: cycle.pauses });
      cluster.step(n1, { kind: 'transferLeadership', target: n2 });
      cluster.run(2);
      expect(cluster.view(nodeId('n2')).role).toBe('leader');
    },
  );
});
