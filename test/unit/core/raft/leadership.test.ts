// When a leader steps down: CheckQuorum, clock gaps and messages from non-members.
import { describe, expect, test } from 'vitest';
import { nodeId } from '../../../../src/shared/lib/ids.ts';
import { inTerm, n1, n2, n3, requestVote, sentTo, startLeader, startNode } from './single-node.ts';

describe('CheckQuorum', () => {
  test('a leader steps down after an election timeout without a quorum', () => {
    const { node } = startLeader();
    node.tick(29);
    expect(node.raft.view().role).toBe('leader');
    node.tick(1);
    expect(node.raft.view()).toMatchObject({ role: 'follower', term: 1, leader: undefined });
    expect(node.settle().readys.flatMap((ready) => ready.events)).toContainEqual({
      kind: 'steppedDown',
      term: 1,
      reason: 'no quorum responded within an election timeout',
    });
  });

  test('one response per window is enough in a cluster of three', () => {
    const { node, work } = startLeader();
    for (let window = 0; window < 5; window++) {
      node.tick(29);
      node.ackHeartbeat(work);
      node.tick(1);
    }
    expect(node.raft.view().role).toBe('leader');
    node.tick(30);
    expect(node.raft.view().role).toBe('follower');
  });

  test('a response from another session does not count', () => {
    const { node, work } = startLeader();
    node.ackHeartbeat(work, 99);
    node.tick(30);
    expect(node.raft.view().role).toBe('follower');
  });

  test('a sole voter is its own quorum', () => {
    const node = startNode({ voters: [n1] });
    node.tick(60);
    node.settle();
    node.tick(500);
    expect(node.raft.view().role).toBe('leader');
  });
});

describe('a clock gap on a leader', () => {
  test('invalidates earlier responses for CheckQuorum', () => {
    const { node, work } = startLeader();
    node.ackHeartbeat(work);
    node.step({ kind: 'clockGap', ticks: 50 });
    node.tick(29);
    expect(node.raft.view().role).toBe('leader');
    node.tick(1);
    expect(node.raft.view().role).toBe('follower');
  });

  test('triggers a heartbeat and suspends stickiness until a quorum responds', () => {
    const { node, work } = startLeader();
    node.receive(n3, requestVote(2, [9, 1]));
    expect(node.raft.view()).toMatchObject({ role: 'leader', term: 1 });
    node.step({ kind: 'clockGap', ticks: 50 });
    node.tick(1);
    expect(sentTo(node.settle(), n2, 'heartbeat')).toHaveLength(1);
    node.ackHeartbeat(work);
    node.receive(n3, requestVote(2, [9, 1]));
    expect(node.raft.view()).toMatchObject({ role: 'leader', term: 1 });
    node.step({ kind: 'clockGap', ticks: 50 });
    node.receive(n3, requestVote(2, [9, 1]));
    expect(node.raft.view()).toMatchObject({ role: 'follower', term: 2 });
  });
});

describe('non-members', () => {
  const n9 = nodeId('n9');

  test('their responses do not count for CheckQuorum', () => {
    const { node } = startLeader();
    for (let ticks = 0; ticks < 30; ticks++) {
      node.receive(n9, { kind: 'heartbeatResponse', term: inTerm(1), session: 1, round: 0 });
      node.tick();
    }
    expect(node.raft.view()).toMatchObject({ role: 'follower', term: 1 });
  });

  test('their votes do not count', () => {
    const node = startNode();
    node.becomeCandidate();
    node.vote(n9);
    expect(node.raft.view().role).toBe('candidate');
  });

  test('their campaigns do not disrupt a live leader', () => {
    const { node } = startLeader();
    node.receive(n9, requestVote(7, [9, 9]));
    expect(node.settle().sent).toEqual([]);
    expect(node.raft.view()).toMatchObject({ role: 'leader', term: 1 });
  });
});
