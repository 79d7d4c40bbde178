// Learner promotion, in addition to membership.test.ts. A learner must acknowledge its own
// membership entry first, and its acknowledgements expire with the session, because until then it
// may restart with an empty data directory.
import { expect, test } from 'vitest';
import { nodeId } from '../../../../src/shared/lib/ids.ts';
import type { Membership } from '../../../../src/core/raft/index.ts';
import { n1, n2, n3, payloadOf, sentTo, startLeader, startNode } from './single-node.ts';

const n4 = nodeId('n4');
const withLearner: Membership = { voters: [n1, n2, n3], learners: [n4] };
const four: Membership = { voters: [n1, n2, n3, n4], learners: [] };

test('a learner is promoted only once it has its membership entry, however small its lag (G14)', () => {
  const node = startNode();
  const change = (membership: Membership): void =>
    node.step({ kind: 'proposeMembership', token: 77, payload: payloadOf(membership) });
  node.acknowledge(n2, node.becomeLeader(), 1);
  node.propose('a');
  change(withLearner);
  const work = node.settle();
  node.acknowledge(n2, work, 3);
  node.acknowledge(n4, work, 2);
  node.settle();
  change(four);
  expect(node.settle().readys.flatMap(({ rejected }) => rejected)).toEqual([
    { token: 77, reason: 'notCaughtUp' },
  ]);
  node.acknowledge(n4, work, 3);
  change(four);
  expect(node.settle().readys.flatMap(({ rejected }) => rejected)).toEqual([]);
  expect(node.raft.view().membership).toEqual(four);
});

test('a learner is probed again in each session, and its matchIndex may decrease (G14)', () => {
  const node = startNode();
  node.acknowledge(n2, node.becomeLeader(), 1);
  node.propose('a', 'b');
  node.step({ kind: 'proposeMembership', token: 77, payload: payloadOf(withLearner) });
  const before = node.settle();
  node.acknowledge(n2, before, 4);
  node.acknowledge(n4, before, 3);
  node.settle();
  node.step({ kind: 'peerUnreachable', peer: n4 });
  const work = node.settle();
  expect(sentTo(work, n4, 'appendEntries')).toMatchObject([{ prevLogIndex: 3 }]);
  node.tick(10);
  // A commit index beyond the learner's log would violate an invariant there.
  const commits = sentTo(node.settle(), n4, 'heartbeat').map(({ leaderCommit }) => leaderCommit);
  expect(commits.length).toBeGreaterThan(0);
  expect(Math.max(...commits)).toBe(0);
  node.rejectAppend(n4, work, 3, [0, 0]);
  expect(sentTo(node.settle(), n4, 'appendEntries')).toMatchObject([{ prevLogIndex: 0 }]);
});

test('a voter keeps its matchIndex across sessions', () => {
  const { node, work } = startLeader();
  node.acknowledge(n2, work, 1);
  node.step({ kind: 'peerUnreachable', peer: n2 });
  node.tick(10);
  const commits = sentTo(node.settle(), n2, 'heartbeat').map(({ leaderCommit }) => leaderCommit);
  expect(Math.max(...commits)).toBe(1);
});
