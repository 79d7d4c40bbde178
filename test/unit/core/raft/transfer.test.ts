// Leadership transfer (dissertation 3.10): the target campaigns once it has the whole log, writes
// are blocked meanwhile, and no transfer state outlives the leadership.
import { describe, expect, test } from 'vitest';
import { nodeId, type NodeId } from '../../../../src/shared/lib/ids.ts';
import { Cluster } from './cluster.ts';
import {
  appendEntries,
  entries,
  heartbeat,
  inTerm,
  type SingleNode,
  n1,
  n2,
  n3,
  payloadOf,
  requestVote,
  sentTo,
  startAcknowledged,
  startNode,
} from './single-node.ts';

const n4 = nodeId('n4');

function transfer(node: SingleNode, target?: NodeId): void {
  node.step({ kind: 'transferLeadership', target });
}

function rejected(node: SingleNode): readonly string[] {
  return node.settle().readys.flatMap((ready) => ready.rejected.map(({ reason }) => reason));
}

describe('a transfer', () => {
  test('sends TimeoutNow only once the target has the whole log', () => {
    const { node, work } = startAcknowledged(1);
    node.propose('a');
    node.settle();
    transfer(node, n2);
    expect(sentTo(node.settle(), n2, 'timeoutNow')).toEqual([]);
    expect(node.raft.view().transferTarget).toBe(n2);
    node.acknowledge(n2, work, 2);
    expect(sentTo(node.settle(), n2, 'timeoutNow')).toEqual([{ kind: 'timeoutNow', term: 1 }]);
    node.acknowledge(n2, work, 2);
    expect(sentTo(node.settle(), n2, 'timeoutNow')).toEqual([]);
  });

  test('blocks proposals and membership changes', () => {
    const { node } = startAcknowledged(1);
    transfer(node, n2);
    node.settle();
    node.propose('a', 'b');
    const payload = payloadOf({ voters: [n1, n2, n3], learners: [n4] });
    node.step({ kind: 'proposeMembership', token: 3, payload });
    expect(rejected(node)).toEqual(['transferring', 'transferring', 'transferring']);
    expect(node.raft.view().lastIndex).toBe(1);
  });

  test('is aborted after an election timeout, and writes resume', () => {
    const { node, work } = startAcknowledged(1);
    transfer(node, n2);
    node.tick(15);
    node.acknowledge(n2, work, 1);
    node.tick(14);
    expect(node.raft.view().transferTarget).toBe(n2);
    node.tick(1);
    expect(node.raft.view()).toMatchObject({ transferTarget: undefined, role: 'leader' });
    node.propose('a');
    expect(rejected(node)).toEqual([]);
  });

  test('does not block writes when the same node leads a later term', () => {
    const { node } = startAcknowledged(1);
    transfer(node, n2);
    node.settle();
    node.receive(n3, heartbeat(2));
    expect(node.settle().readys.flatMap(({ events }) => events)).toContainEqual({
      kind: 'transferEnded',
      reason: 'this node is no longer the leader',
    });
    node.becomeLeader();
    expect(node.raft.view()).toMatchObject({ role: 'leader', transferTarget: undefined });
    node.propose('a');
    expect(rejected(node)).toEqual([]);
  });

  test('defaults to the most up-to-date active voter', () => {
    const { node, work } = startAcknowledged(1, { learners: [n4] });
    node.acknowledge(n4, work, 1);
    node.propose('a');
    node.settle();
    node.acknowledge(n3, work, 2);
    node.acknowledge(n4, work, 2);
    transfer(node);
    expect(node.raft.view().transferTarget).toBe(n3);
  });

  test.for<readonly [string, NodeId]>([
    ['this node itself', n1],
    ['a learner', n4],
    ['a non-member', nodeId('n9')],
    ['an unresponsive voter', n3],
  ])('to %s is not started', ([, target]) => {
    const { node, work } = startAcknowledged(1, { learners: [n4] });
    node.acknowledge(n4, work, 1);
    node.settle();
    transfer(node, target);
    expect(node.raft.view().transferTarget).toBeUndefined();
    expect(node.raft.hasReady()).toBe(false);
  });

  test('is not started twice or by a non-leader', () => {
    const { node, work } = startAcknowledged(1);
    node.acknowledge(n3, work, 1);
    transfer(node, n2);
    transfer(node, n3);
    expect(node.raft.view().transferTarget).toBe(n2);
    const follower = startNode();
    transfer(follower);
    expect(follower.raft.view().transferTarget).toBeUndefined();
  });
});

describe('a node that receives TimeoutNow', () => {
  test('campaigns immediately with the transfer flag and no pre-vote', () => {
    const node = startNode();
    node.receive(n2, appendEntries(1, [0, 0], entries(1)));
    node.settle();
    node.receive(n2, { kind: 'timeoutNow', term: inTerm(1) });
    const work = node.settle();
    expect(sentTo(work, n3, 'preVote')).toEqual([]);
    expect(sentTo(work, n3, 'requestVote')).toMatchObject([{ term: 2, transfer: true }]);
    expect(sentTo(work, n2, 'requestVote')).toMatchObject([{ term: 2, transfer: true }]);
  });

  test('requests votes only once its own is durable', () => {
    const node = startNode();
    node.receive(n2, { kind: 'timeoutNow', term: inTerm(1) });
    const ready = node.take();
    expect(ready.persist?.hardState).toMatchObject({ term: 2, votedFor: n1 });
    expect(ready.sendNow).toEqual([]);
    expect(ready.sendAfterPersist).toHaveLength(2);
  });

  test('ignores it from a leader of an earlier term', () => {
    const node = startNode({ term: 3 });
    node.receive(n2, { kind: 'timeoutNow', term: inTerm(2) });
    expect(node.raft.view()).toMatchObject({ role: 'follower', term: 3 });
  });

  test('ignores it as a learner or without its state machine', () => {
    const learner = startNode({ voters: [n2, n3], learners: [n1] });
    learner.receive(n2, { kind: 'timeoutNow', term: inTerm(1) });
    expect(learner.raft.view().role).toBe('follower');
    const stateless = startNode({ compacted: [4, 1], appliedIndex: 0 });
    stateless.receive(n2, { kind: 'timeoutNow', term: inTerm(1) });
    expect(stateless.raft.view().role).toBe('follower');
  });

  test('gets votes despite stickiness, even from the leader, unlike other candidates', () => {
    const follower = startNode();
    follower.receive(n2, heartbeat(1));
    follower.settle();
    follower.receive(n3, requestVote(2, [0, 0]));
    expect(follower.settle().sent).toEqual([]);
    follower.receive(n3, { ...requestVote(2, [0, 0]), transfer: true });
    expect(follower.messages('requestVoteResponse')).toMatchObject([
      { term: 2, voteGranted: true },
    ]);
    const { node } = startAcknowledged(1);
    node.receive(n2, { ...requestVote(2, [1, 1]), transfer: true });
    expect(node.raft.view()).toMatchObject({ role: 'follower', term: 2 });
    expect(node.messages('requestVoteResponse')).toMatchObject([{ term: 2, voteGranted: true }]);
  });
});

describe('in a cluster', () => {
  test('the target leads within two ticks and no committed entry is lost', () => {
    const cluster = new Cluster({ voters: [n1, n2, n3], learners: [] });
    cluster.elect(n1);
    cluster.propose('a', 'b');
    cluster.run(5);
    cluster.step(n1, { kind: 'transferLeadership', target: n3 });
    cluster.run(2);
    expect(cluster.leader()).toBe(n3);
    cluster.propose('c');
    cluster.run(10);
    for (const id of [n1, n2, n3])
      expect(cluster.applied(id)).toEqual(['noop', 'a', 'b', 'noop', 'c']);
  });

  test('an unresponsive target blocks writes for an election timeout, and the leader stays', () => {
    const cluster = new Cluster({ voters: [n1, n2, n3], learners: [] });
    cluster.elect(n1);
    cluster.run(5);
    const { term } = cluster.view(n1);
    cluster.filter = ({ message }) => message.kind !== 'timeoutNow';
    cluster.step(n1, { kind: 'transferLeadership', target: n2 });
    cluster.run(31);
    expect(cluster.view(n1)).toMatchObject({ role: 'leader', term, transferTarget: undefined });
    cluster.propose('a');
    cluster.run(5);
    expect(cluster.applied(n2)).toContain('a');
  });
});
