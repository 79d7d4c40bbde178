// ReadIndex on leaders and followers: batching into rounds, unique contexts and quorum
// confirmation.
import { describe, expect, test } from 'vitest';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { logIndex, type NodeId, nodeId } from '../../../../src/shared/lib/ids.ts';
import {
  heartbeat,
  inTerm,
  type SingleNode,
  type SingleNodeStart,
  n1,
  n2,
  n3,
  sentTo,
  startAcknowledged,
  startLeader,
  startNode,
  type Work,
} from './single-node.ts';

function leading(start: SingleNodeStart = {}): SingleNode {
  return startAcknowledged(1, start).node;
}

/** A leader of five, so that one follower does not complete a quorum. */
function leadingFive(start: SingleNodeStart = {}): SingleNode {
  const node = startNode({ ...start, voters: ['n1', 'n2', 'n3', 'n4', 'n5'].map(nodeId) });
  const granted = { term: inTerm(1), voteGranted: true };
  node.tick(60);
  node.settle();
  for (const voter of [n2, n3]) node.receive(voter, { kind: 'preVoteResponse', ...granted });
  node.settle();
  for (const voter of [n2, n3]) node.receive(voter, { kind: 'requestVoteResponse', ...granted });
  const work = node.settle();
  for (const voter of [n2, n3]) node.acknowledge(voter, work, 1);
  node.settle();
  return node;
}

function following(start: SingleNodeStart = {}): SingleNode {
  const node = startNode(start);
  node.receive(n2, heartbeat(1));
  node.settle();
  return node;
}

function read(node: SingleNode, ...tokens: number[]): void {
  for (const token of tokens) node.step({ kind: 'readIndex', token });
}

function confirm(node: SingleNode, from: NodeId, work: Work, round?: number): void {
  const sent = defined(sentTo(work, from, 'heartbeat').at(-1), 'a heartbeat');
  node.receive(from, {
    kind: 'heartbeatResponse',
    term: node.raft.view().term,
    session: sent.session,
    round: round ?? sent.round,
  });
}

const n4 = nodeId('n4');
const request = { kind: 'readIndexRequest', term: inTerm(1), context: 5 } as const;
const responses = [{ context: 5, readIndex: 1 }];

function readsOf(work: Work): { token: number; index: number }[] {
  return work.readys.flatMap((ready) => [...ready.reads]);
}

describe('reads at the leader', () => {
  test('all reads since the last Ready share one round, confirmed by a majority', () => {
    const node = leading();
    read(node, 1, 2, 3);
    const work = node.settle();
    expect(sentTo(work, n2, 'heartbeat')).toMatchObject([{ round: 1 }]);
    expect(readsOf(work)).toEqual([]);
    confirm(node, n2, work);
    expect(readsOf(node.settle())).toEqual([1, 2, 3].map((token) => ({ token, index: 1 })));
  });

  test('a response to an earlier round does not confirm a later one', () => {
    const node = leading();
    read(node, 1);
    const first = node.settle();
    read(node, 2);
    const second = node.settle();
    expect(sentTo(second, n2, 'heartbeat')).toMatchObject([{ round: 2 }]);
    confirm(node, n2, first);
    expect(readsOf(node.settle())).toEqual([{ token: 1, index: 1 }]);
    confirm(node, n2, first);
    expect(readsOf(node.settle())).toEqual([]);
    confirm(node, n2, second);
    expect(readsOf(node.settle())).toEqual([{ token: 2, index: 1 }]);
  });

  test('a response to a heartbeat without a round confirms nothing', () => {
    const node = leading();
    read(node, 1);
    const work = node.settle();
    confirm(node, n2, work, 0);
    expect(readsOf(node.settle())).toEqual([]);
  });

  test('one response is not a quorum in a cluster of five', () => {
    const node = leadingFive();
    read(node, 1);
    const probe = node.settle();
    confirm(node, n2, probe);
    confirm(node, n2, probe);
    expect(readsOf(node.settle())).toEqual([]);
    confirm(node, n3, probe);
    expect(readsOf(node.settle())).toEqual([{ token: 1, index: 1 }]);
  });

  test('heartbeats repeat a round until it is confirmed', () => {
    const node = leading();
    read(node, 1);
    node.settle();
    node.tick(5);
    const work = node.settle();
    expect(sentTo(work, n2, 'heartbeat')).toMatchObject([{ round: 1 }]);
    confirm(node, n2, work);
    node.settle();
    node.tick(5);
    expect(sentTo(node.settle(), n2, 'heartbeat')).toMatchObject([{ round: 0 }]);
  });

  test('a new leader defers reads until it has committed in its term', () => {
    const { node, work } = startLeader();
    read(node, 1);
    expect(node.raft.hasReady()).toBe(false);
    node.acknowledge(n2, work, 1);
    const probe = node.settle();
    confirm(node, n2, probe);
    expect(readsOf(node.settle())).toEqual([{ token: 1, index: 1 }]);
  });

  test('a leader that steps down rejects local and forwarded reads', () => {
    const node = leadingFive();
    read(node, 1);
    node.receive(n3, { kind: 'readIndexRequest', term: inTerm(1), context: 5 });
    node.settle();
    read(node, 2);
    node.receive(n2, heartbeat(2));
    const work = node.settle();
    expect(work.readys.flatMap((ready) => [...ready.rejected])).toEqual([
      { token: 1, reason: 'noLeader' },
      { token: 2, reason: 'noLeader' },
    ]);
    expect(sentTo(work, n3, 'readIndexResponse')).toMatchObject([
      { term: 2, context: 5, readIndex: undefined },
    ]);
  });

  test('local and forwarded reads are rejected at maxPendingReads', () => {
    const node = leadingFive({ config: { maxPendingReads: 2 } });
    read(node, 1, 2, 3);
    node.receive(n3, { kind: 'readIndexRequest', term: inTerm(1), context: 5 });
    const work = node.settle();
    expect(work.readys.flatMap((ready) => [...ready.rejected])).toEqual([
      { token: 3, reason: 'overloaded' },
    ]);
    expect(sentTo(work, n3, 'readIndexResponse')).toMatchObject([{ readIndex: undefined }]);
    for (const peer of [n2, n3]) confirm(node, peer, work);
    read(node, 4);
    expect(node.settle().readys.flatMap((ready) => [...ready.rejected])).toEqual([]);
  });

  test('a sole voter confirms reads by itself', () => {
    const node = startNode({ voters: [n1] });
    node.tick(60);
    node.settle();
    read(node, 1);
    expect(readsOf(node.settle())).toEqual([{ token: 1, index: 1 }]);
  });

  test('a forwarded read joins the round and gets the commit index', () => {
    const node = leadingFive();
    read(node, 1);
    node.receive(n3, request);
    const work = node.settle();
    expect(sentTo(work, n3, 'readIndexResponse')).toEqual([]);
    expect(sentTo(work, n2, 'heartbeat')).toHaveLength(1);
    for (const peer of [n2, n4]) confirm(node, peer, work);
    expect(sentTo(node.settle(), n3, 'readIndexResponse')).toMatchObject(responses);
  });

  test('a forwarded read is confirmed immediately if its sender completes a quorum', () => {
    const node = leading();
    node.receive(n3, request);
    const work = node.settle();
    expect(sentTo(work, n2, 'heartbeat')).toEqual([]);
    expect(sentTo(work, n3, 'readIndexResponse')).toMatchObject(responses);
  });

  test('a read forwarded by a learner does not complete a quorum', () => {
    const node = leading({ learners: [n4] });
    node.receive(n4, request);
    const work = node.settle();
    expect(sentTo(work, n4, 'readIndexResponse')).toEqual([]);
    confirm(node, n2, work);
    expect(sentTo(node.settle(), n4, 'readIndexResponse')).toMatchObject(responses);
  });

  test('a new leader defers forwarded reads until it has committed in its term', () => {
    const { node, work } = startLeader();
    node.receive(n3, request);
    expect(sentTo(node.settle(), n3, 'readIndexResponse')).toEqual([]);
    node.acknowledge(n2, work, 1);
    const probe = node.settle();
    confirm(node, n2, probe);
    expect(sentTo(node.settle(), n3, 'readIndexResponse')).toMatchObject(responses);
  });
});

function forward(node: SingleNode, ...tokens: number[]): number {
  read(node, ...tokens);
  const sent = sentTo(node.settle(), n2, 'readIndexRequest');
  expect(sent).toHaveLength(1);
  return defined(sent[0], 'a request').context;
}

function respond(node: SingleNode, context: number, readIndex: number | undefined): Work {
  node.receive(n2, {
    kind: 'readIndexResponse',
    term: inTerm(1),
    context,
    readIndex: readIndex === undefined ? undefined : logIndex(readIndex),
  });
  return node.settle();
}

function rejected(work: Work): object[] {
  return work.readys.flatMap((ready) => [...ready.rejected]);
}

describe('reads at a follower', () => {
  test('all reads since the last Ready share one request', () => {
    const node = following();
    const context = forward(node, 1, 2);
    expect(readsOf(respond(node, context, 7))).toEqual([
      { token: 1, index: 7 },
      { token: 2, index: 7 },
    ]);
    expect(readsOf(respond(node, context, 7))).toEqual([]);
  });

  test('contexts are never reused, and a restarted node starts at another offset', () => {
    const node = following();
    const first = forward(node, 1);
    expect(forward(node, 2)).not.toBe(first);
    const again = following({ config: { seed: 8 } });
    expect(Math.abs(forward(again, 1) - first)).toBeGreaterThan(1000);
  });

  test('a read is rejected if the leader rejects it or changes', () => {
    const denied = following();
    expect(rejected(respond(denied, forward(denied, 1), undefined))).toEqual([
      { token: 1, reason: 'noLeader' },
    ]);
    const deposed = following();
    forward(deposed, 1);
    read(deposed, 2);
    deposed.receive(n3, heartbeat(2));
    expect(rejected(deposed.settle())).toEqual([
      { token: 1, reason: 'noLeader' },
      { token: 2, reason: 'noLeader' },
    ]);
  });

  test('a delayed response is accepted, and the request is sent only once', () => {
    const node = following();
    const context = forward(node, 1);
    for (let beat = 0; beat < 30; beat++) {
      node.tick(5);
      node.receive(n2, heartbeat(1));
      expect(sentTo(node.settle(), n2, 'readIndexRequest')).toEqual([]);
    }
    expect(readsOf(respond(node, context, 3))).toEqual([{ token: 1, index: 3 }]);
  });

  test('a response is accepted after losing contact with the leader in the same term', () => {
    const node = following();
    const context = forward(node, 1);
    node.timeOut();
    expect(node.raft.view()).toMatchObject({ role: 'preCandidate', term: 1 });
    expect(rejected(node.settle())).toEqual([]);
    expect(readsOf(respond(node, context, 3))).toEqual([{ token: 1, index: 3 }]);
  });

  test.for(['peerUnreachable', 'peerDisconnected', 'responsesLost'] as const)(
    'a read must be retried after %s for the leader',
    (kind) => {
      const node = following();
      const context = forward(node, 1);
      node.step({ kind, peer: n3 });
      expect(rejected(node.settle())).toEqual([]);
      node.step({ kind, peer: n2 });
      expect(rejected(node.settle())).toEqual([{ token: 1, reason: 'noLeader' }]);
      expect(readsOf(respond(node, context, 3))).toEqual([]);
    },
  );

  test('a response covers all earlier requests, a rejection only its own', () => {
    const node = following();
    const [first, second, third, last] = [
      forward(node, 1),
      forward(node, 2),
      forward(node, 3),
      forward(node, 4),
    ];
    expect(rejected(respond(node, second, undefined))).toEqual([{ token: 2, reason: 'noLeader' }]);
    expect(readsOf(respond(node, third, 7))).toEqual([
      { token: 1, index: 7 },
      { token: 3, index: 7 },
    ]);
    expect(readsOf(respond(node, first, 7))).toEqual([]);
    expect(readsOf(respond(node, last, 8))).toEqual([{ token: 4, index: 8 }]);
  });

  test('a read is dropped after its timeout, which frees capacity', () => {
    const node = following({ config: { maxPendingReads: 1, readTimeoutTicks: 50 } });
    const context = forward(node, 1);
    for (let beat = 0; beat < 10; beat++) {
      read(node, 2);
      expect(node.take().rejected).toEqual([{ token: 2, reason: 'overloaded' }]);
      node.tick(5);
      node.receive(n2, heartbeat(1));
    }
    expect(rejected(node.settle())).toEqual([{ token: 1, reason: 'noLeader' }]);
    expect(readsOf(respond(node, context, 3))).toEqual([]);
    read(node, 3);
    expect(rejected(node.settle())).toEqual([]);
  });

  test('a response from a node other than the leader is ignored', () => {
    const node = following();
    const context = forward(node, 1);
    node.receive(n3, {
      kind: 'readIndexResponse',
      term: inTerm(1),
      context,
      readIndex: logIndex(3),
    });
    expect(readsOf(node.settle())).toEqual([]);
  });

  test('reads are rejected at maxPendingReads, and a response frees capacity', () => {
    const node = following({ config: { maxPendingReads: 2 } });
    const context = forward(node, 1, 2);
    read(node, 3);
    expect(node.take().rejected).toEqual([{ token: 3, reason: 'overloaded' }]);
    respond(node, context, 1);
    read(node, 4);
    expect(node.take().rejected).toEqual([]);
  });

  test('reads are rejected without a leader', () => {
    const node = startNode();
    read(node, 1);
    expect(node.take().rejected).toEqual([{ token: 1, reason: 'noLeader' }]);
  });

  test('a non-leader rejects forwarded reads', () => {
    const node = following();
    node.receive(n3, { kind: 'readIndexRequest', term: inTerm(1), context: 5 });
    expect(node.messages('readIndexResponse')).toMatchObject([{ readIndex: undefined }]);
  });
});
