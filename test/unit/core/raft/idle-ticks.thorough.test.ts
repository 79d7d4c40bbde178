// An idle cluster: its heartbeat rate, and how long `sleepTicks` lets the host sleep.
import { expect, test } from 'vitest';
import { raftDefaults } from '../../../../src/core/raft/index.ts';
import { nodes } from '../../../support/raft/entries.ts';
import { Cluster } from './cluster.ts';
import type { NodeId } from '../../../../src/shared/lib/ids.ts';
import { n1, n2, n3 } from './single-node.ts';

const { electionTicks, heartbeatTicks } = raftDefaults;
/** How long the leader waits before it treats the cluster as idle. */
const IDLE_TICKS = 10 * electionTicks;

function start(seed: number): Cluster {
  const cluster = new Cluster({ voters: nodes('n1 n2 n3'), learners: [] }, { seed });
  cluster.elect(n1);
  cluster.run(2);
  return cluster;
}

test('the heartbeat interval doubles once peers respond promptly, and stays so after a write', () => {
  const cluster = start(1);
  expect(cluster.heartbeatsTo(n2, 100)).toBe(100 / heartbeatTicks);
  cluster.run(IDLE_TICKS);
  expect(cluster.heartbeatsTo(n2, 100)).toBe(100 / heartbeatTicks / 2);
  cluster.step(n1, { kind: 'propose', proposals: [{ token: 7, payload: new Uint8Array(1) }] });
  cluster.run(10);
  expect(cluster.heartbeatsTo(n2, 100)).toBe(100 / heartbeatTicks / 2);
});

test('AppendEntries replaces heartbeats only while all peers acknowledge promptly', () => {
  const cluster = start(3);
  cluster.run(IDLE_TICKS);
  let token = 100;
  let muted: NodeId | undefined;
  const heartbeatsAmongWrites = (): number => {
    let count = 0;
    cluster.filter = ({ from, to, message }) => {
      if (to === n2 && message.kind === 'heartbeat') count++;
      return from !== muted;
    };
    for (let tick = 0; tick < 100; tick += heartbeatTicks) {
      cluster.step(n1, {
        kind: 'propose',
        proposals: [{ token: token++, payload: new Uint8Array(1) }],
      });
      cluster.run(heartbeatTicks);
    }
    return count;
  };
  expect(heartbeatsAmongWrites()).toBe(0);
  muted = n3;
  expect(heartbeatsAmongWrites()).toBeGreaterThanOrEqual(100 / heartbeatTicks - 2);
});

test('the normal interval applies while a peer is unresponsive or late, and after a pause', () => {
  const cluster = start(2);
  cluster.run(IDLE_TICKS);
  cluster.filter = ({ from }) => from !== n3;
  cluster.run(2 * heartbeatTicks + 1);
  expect(cluster.heartbeatsTo(n2, 100)).toBe(100 / heartbeatTicks);
  cluster.run(IDLE_TICKS);
  expect(cluster.heartbeatsTo(n2, 100)).toBe(100 / heartbeatTicks / 2);
  cluster.step(n1, { kind: 'clockGap', ticks: 8 });
  expect(cluster.heartbeatsTo(n2, 100)).toBeGreaterThanOrEqual(100 / heartbeatTicks);
});

test.each([1, 2, 3, 4, 5, 6, 7, 8])(
  'the ticks that sleepTicks allows to defer have no effect (seed %i)',
  (seed) => {
    const cluster = start(seed);
    cluster.run(seed * 61);
    let slept = 0;
    for (let round = 0; round < 200; round++) {
      for (const id of [n1, n2, n3]) {
        const raft = cluster.node(id).core;
        const before = raft.view();
        const free = raft.sleepTicks() - 1;
        for (let tick = 0; tick < free; tick++) raft.step({ kind: 'tick' });
        expect(raft.hasReady(), `${id} in round ${round}`).toBe(false);
        expect(raft.view()).toEqual(before);
        slept += free;
      }
      cluster.run(1 + ((round * seed) % 7));
    }
    expect(slept).toBeGreaterThan(1000);
  },
);

test.for([
  ['peers', 'step'],
  ['peers and the disk', 'input'],
] as const)('a leader that waits for %s sleeps, and misses no deadline', ([, method]) => {
  const cluster = start(4);
  cluster.run(IDLE_TICKS);
  const node = cluster.node(n1);
  const raft = node.core;
  node[method]({ kind: 'propose', proposals: [{ token: 7, payload: new Uint8Array(1) }] });
  if (raft.hasReady()) raft.takeReady();
  expect(raft.sleepTicks()).toBeGreaterThan(1);
  for (let round = 0; round < 3 * electionTicks; round++) {
    for (let free = raft.sleepTicks() - 1; free > 0; free--) raft.step({ kind: 'tick' });
    expect(raft.hasReady()).toBe(false);
    raft.step({ kind: 'tick' });
    if (raft.hasReady()) raft.takeReady();
  }
  expect(raft.view().role).not.toBe('leader');
});
