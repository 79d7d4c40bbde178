// Responses to messages that a leader sent before it restarted and was re-elected. Session and
// round numbers start over after a restart, so stale responses can carry current numbers.
import { describe, expect, test } from 'vitest';
import {
  appendEntries,
  entries,
  heartbeat,
  inTerm,
  n2,
  n3,
  requestVote,
  sentTo,
  startNode,
} from './single-node.ts';

/** Returns the responses of a node in term 3 to a request from term 1. */
function repliesToOldLeader(request: ReturnType<typeof heartbeat | typeof appendEntries>) {
  const node = startNode({ term: 3, log: entries(1) });
  node.receive(n2, request);
  return node.settle().sent.map(({ message }) => message);
}

describe('a response to a leader of an earlier term', () => {
  test('carries the current term, so that the sender steps down', () => {
    expect(repliesToOldLeader(heartbeat(1, 0, 1))).toMatchObject([
      { kind: 'heartbeatResponse', term: 3 },
    ]);
    expect(repliesToOldLeader(appendEntries(1, [0, 0], []))).toMatchObject([
      { kind: 'appendEntriesResponse', term: 3, success: false },
    ]);
  });

  test('G2: confirms no read round of a restarted, re-elected leader', () => {
    const leader = startNode({ term: 2, log: entries(1) });
    const work = leader.becomeLeader();
    leader.acknowledge(n2, work, 2);
    leader.settle();
    leader.step({ kind: 'readIndex', token: 1 });
    const request = sentTo(leader.settle(), n2, 'heartbeat')[0];
    expect(request).toMatchObject({ term: 3, round: 1 });
    // The current session and round numbers, but sent in term 1.
    for (const reply of repliesToOldLeader({
      ...heartbeat(1, 0, 1),
      session: request?.session ?? 0,
    })) {
      leader.receive(n2, reply);
    }
    expect(leader.settle().readys.flatMap(({ reads }) => reads)).toEqual([]);
  });

  test('is not mistaken for a response to a round that was never started', () => {
    const leader = startNode({ term: 2, log: entries(1) });
    const session = sentTo(leader.becomeLeader(), n3, 'appendEntries')[0]?.session ?? 0;
    for (const reply of repliesToOldLeader({ ...heartbeat(1, 0, 1), session })) {
      expect(() => leader.receive(n3, reply)).not.toThrow();
    }
    expect(leader.raft.view().role).toBe('leader');
  });

  test('does not affect probing for the matching index', () => {
    const leader = startNode({ term: 2, log: entries(1, 1, 1) });
    const sent = sentTo(leader.becomeLeader(), n2, 'appendEntries')[0];
    for (const reply of repliesToOldLeader({
      ...appendEntries(1, [3, 1], []),
      session: sent?.session ?? 0,
    })) {
      leader.receive(n2, reply);
    }
    expect(leader.messages('appendEntries')).toEqual([]);
  });
});

describe('an implausibly high term', () => {
  const far = Number.MAX_SAFE_INTEGER;

  test('is not adopted, because no election could follow', () => {
    for (const message of [
      heartbeat(far, 0, 1),
      appendEntries(far, [0, 0], []),
      { ...requestVote(far, [9, far]), transfer: true },
      { kind: 'preVoteResponse', term: inTerm(far), voteGranted: false } as const,
    ]) {
      const node = startNode({ term: 3, log: entries(1) });
      node.receive(n2, message);
      expect(node.settle().sent, message.kind).toEqual([]);
      expect(node.raft.view(), message.kind).toMatchObject({ term: 3, leader: undefined });
      expect(() => node.becomeLeader()).not.toThrow();
    }
  });

  test('starts at 2^40 ahead of the current term', () => {
    const node = startNode({ term: 3, log: entries(1) });
    node.receive(n2, heartbeat(2 ** 40 + 4, 0, 1));
    expect(node.raft.view().term).toBe(3);
    node.receive(n2, heartbeat(2 ** 40 + 3, 0, 1));
    expect(node.raft.view().term).toBe(2 ** 40 + 3);
  });
});
