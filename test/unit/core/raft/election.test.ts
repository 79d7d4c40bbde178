// Elections beyond Figure 2: pre-vote, leader stickiness, fast failover and clock gaps.
import { describe, expect, test } from 'vitest';
import { type NodeId, nodeId } from '../../../../src/shared/lib/ids.ts';
import type { PreVote } from '../../../../src/core/raft/index.ts';
import {
  appendEntries,
  entries,
  heartbeat,
  inTerm,
  type SingleNode,
  n1,
  n2,
  n3,
  requestVote,
  sentTo,
  startNode,
} from './single-node.ts';

function preVote(atTerm: number, last: readonly [number, number]): PreVote {
  return { ...requestVote(atTerm, last), kind: 'preVote' };
}

function followerOfN3(): SingleNode {
  const node = startNode();
  node.receive(n3, heartbeat(1));
  return node;
}

function responseTo(node: SingleNode, from: NodeId, request: PreVote): object | undefined {
  node.receive(from, request);
  return node.messages('preVoteResponse').at(-1);
}

/** Counts the ticks until the node sends a pre-vote, up to 100. */
function ticksToPreVote(node: SingleNode, peer = n3): number {
  for (let ticks = 1; ticks <= 100; ticks++) {
    node.tick();
    if (sentTo(node.settle(), peer, 'preVote').length > 0) return ticks;
  }
  return Number.POSITIVE_INFINITY;
}

describe('pre-vote', () => {
  test('a grant echoes the requested term and a rejection carries the current term', () => {
    const node = startNode({ log: entries(1, 2), term: 4 });
    expect(responseTo(node, n2, preVote(6, [2, 2]))).toMatchObject({ term: 6, voteGranted: true });
    expect(responseTo(node, n2, preVote(6, [9, 1]))).toMatchObject({ term: 4, voteGranted: false });
  });

  test('a request for a stale term is rejected and the sender catches up', () => {
    const behind = startNode({ term: 1 });
    behind.timeOut();
    behind.settle();
    const ahead = startNode({ term: 6 });
    expect(responseTo(ahead, n2, preVote(2, [0, 0]))).toMatchObject({
      term: 6,
      voteGranted: false,
    });
    expect(responseTo(ahead, n2, preVote(6, [0, 0]))).toMatchObject({
      term: 6,
      voteGranted: false,
    });
    behind.receive(n2, { kind: 'preVoteResponse', term: inTerm(6), voteGranted: false });
    expect(behind.raft.view()).toMatchObject({ role: 'follower', term: 6 });
    behind.timeOut();
    expect(sentTo(behind.settle(), n3, 'preVote')).toMatchObject([{ term: 7 }]);
  });

  test('a stale grant for another term is ignored', () => {
    const node = startNode({ term: 3 });
    node.timeOut();
    node.receive(n2, { kind: 'preVoteResponse', term: inTerm(3), voteGranted: true });
    node.receive(n2, { kind: 'preVoteResponse', term: inTerm(9), voteGranted: true });
    expect(node.raft.view()).toMatchObject({ role: 'preCandidate', term: 3 });
    node.receive(n2, { kind: 'preVoteResponse', term: inTerm(4), voteGranted: true });
    expect(node.raft.view()).toMatchObject({ role: 'candidate', term: 4 });
  });

  test('granting a pre-vote does not reset the election timer', () => {
    const node = startNode();
    for (let ticks = 0; ticks < 60; ticks++) {
      node.receive(n2, preVote(1, [0, 0]));
      node.tick();
    }
    expect(node.raft.view().role).toBe('preCandidate');
  });

  test('is rejected by a leader and by a follower in contact with one', () => {
    const leader = startNode();
    leader.becomeLeader();
    expect(responseTo(leader, n2, preVote(2, [9, 9]))).toMatchObject({ voteGranted: false });
    const follower = startNode();
    follower.receive(n3, heartbeat(1));
    expect(responseTo(follower, n2, preVote(2, [9, 9]))).toMatchObject({ voteGranted: false });
    follower.tick(29);
    expect(responseTo(follower, n2, preVote(2, [9, 9]))).toMatchObject({ voteGranted: false });
    follower.tick(1);
    expect(responseTo(follower, n2, preVote(2, [9, 9]))).toMatchObject({ voteGranted: true });
  });

  test('a sole voter campaigns on its first tick and leads once its vote is durable', () => {
    const node = startNode({ voters: [nodeId('n1')] });
    node.tick();
    expect(node.raft.view().role).toBe('candidate');
    node.settle();
    expect(node.raft.view()).toMatchObject({ role: 'leader', term: 1, commitIndex: 1 });
  });
});

describe('leader stickiness', () => {
  test('is renewed by each message from the leader', () => {
    const node = startNode();
    for (const message of [heartbeat(1), appendEntries(1, [0, 0], []), heartbeat(1)]) {
      node.receive(n3, message);
      node.tick(20);
      expect(responseTo(node, n2, preVote(2, [9, 9]))).toMatchObject({ voteGranted: false });
    }
  });

  test('survives a broken stream to the leader', () => {
    const node = followerOfN3();
    node.step({ kind: 'peerUnreachable', peer: n3 });
    expect(responseTo(node, n2, preVote(2, [9, 9]))).toMatchObject({ voteGranted: false });
    expect(ticksToPreVote(node)).toBeGreaterThanOrEqual(30);
  });

  test('ends when the leader process dies, and a campaign follows within five ticks', () => {
    const node = followerOfN3();
    node.step({ kind: 'peerDisconnected', peer: n3 });
    expect(node.raft.view()).toMatchObject({ role: 'follower', leader: undefined });
    expect(responseTo(node, n2, preVote(2, [9, 9]))).toMatchObject({ voteGranted: true });
    expect(ticksToPreVote(node)).toBeLessThanOrEqual(5);
  });

  test('survivors campaign in staggered slots regardless of jitter', () => {
    for (let inTheTerm = 1; inTheTerm <= 4; inTheTerm++) {
      for (let seed = 1; seed <= 20; seed++) {
        const waits = ([n1, n3] as const).map((id, at) => {
          const node = startNode({ config: { id, seed: seed + 100 * at } });
          node.receive(n2, heartbeat(inTheTerm));
          node.step({ kind: 'peerDisconnected', peer: n2 });
          return ticksToPreVote(node, id === n1 ? n3 : n1);
        });
        const first = inTheTerm % 2;
        expect(waits[first]).toBeLessThanOrEqual(2);
        expect(waits[1 - first]).toBeGreaterThanOrEqual(3);
        expect(waits[1 - first]).toBeLessThanOrEqual(4);
      }
    }
  });

  test('survives the death of another peer', () => {
    const node = followerOfN3();
    node.step({ kind: 'peerDisconnected', peer: n2 });
    expect(node.raft.view().leader).toBe(n3);
    expect(ticksToPreVote(node)).toBeGreaterThanOrEqual(30);
  });

  test('fast failover retries every few ticks and ends after an election timeout', () => {
    const node = startNode();
    node.receive(n2, heartbeat(1));
    node.step({ kind: 'peerDisconnected', peer: n2 });
    const waits: number[] = [];
    while (waits.reduce((sum, wait) => sum + wait, 0) < 30) {
      waits.push(ticksToPreVote(node));
      node.receive(n3, { kind: 'preVoteResponse', term: inTerm(1), voteGranted: false });
    }
    expect(Math.max(...waits.slice(0, -1))).toBeLessThanOrEqual(5);
    expect(new Set(waits).size).toBeGreaterThan(1);
    ticksToPreVote(node);
    expect(ticksToPreVote(node)).toBeGreaterThanOrEqual(30);
  });

  test('contact with the leader ends fast failover and restores the full timeout', () => {
    const node = startNode();
    node.receive(n2, heartbeat(1));
    node.step({ kind: 'peerDisconnected', peer: n2 });
    node.receive(n2, heartbeat(1));
    expect(node.raft.view().leader).toBe(n2);
    expect(ticksToPreVote(node)).toBeGreaterThanOrEqual(30);
  });

  test('fast failover continues after a rejection with a higher term', () => {
    const node = startNode();
    node.receive(n2, heartbeat(1));
    node.step({ kind: 'peerDisconnected', peer: n2 });
    ticksToPreVote(node);
    node.receive(n3, { kind: 'preVoteResponse', term: inTerm(4), voteGranted: false });
    expect(node.raft.view().term).toBe(4);
    expect(ticksToPreVote(node)).toBeLessThanOrEqual(5);
  });

  test('fast failover ends if another node has won the pre-vote for the same term', () => {
    const node = startNode();
    node.receive(n2, heartbeat(1));
    node.step({ kind: 'peerDisconnected', peer: n2 });
    ticksToPreVote(node);
    node.receive(n3, { kind: 'preVoteResponse', term: inTerm(2), voteGranted: false });
    expect(ticksToPreVote(node)).toBeGreaterThanOrEqual(30);
  });

  test('a split vote is retried soon during fast failover, otherwise after the timeout', () => {
    const fast = startNode();
    fast.receive(n2, heartbeat(1));
    fast.step({ kind: 'peerDisconnected', peer: n2 });
    ticksToPreVote(fast);
    fast.grantPreVotes(n3);
    fast.settle();
    fast.vote(n3, false);
    expect(fast.raft.view()).toMatchObject({ role: 'follower', term: 2 });
    expect(ticksToPreVote(fast)).toBeLessThanOrEqual(5);
    const normal = startNode();
    normal.becomeCandidate();
    normal.step({ kind: 'peerDisconnected', peer: n2 });
    normal.vote(n3, false);
    expect(normal.raft.view().role).toBe('candidate');
  });

  test('granting a vote ends fast failover', () => {
    const node = startNode();
    node.receive(n2, heartbeat(1));
    node.step({ kind: 'peerDisconnected', peer: n2 });
    node.receive(n3, requestVote(2, [0, 0]));
    expect(ticksToPreVote(node)).toBeGreaterThanOrEqual(30);
  });
});

/** Counts the repeated vote requests to n2, which has granted the pre-vote, until the next one. */
function retriesOf(node: SingleNode): number {
  let retries = 0;
  while (node.raft.view().role === 'candidate') {
    node.tick();
    retries += sentTo(node.settle(), n2, 'requestVote').length;
  }
  return retries;
}

describe('a candidate that a rival has rejected', () => {
  test('waits two more timeouts for a majority that granted its pre-vote', () => {
    const node = startNode();
    node.becomeCandidate();
    node.vote(n3, false);
    expect(retriesOf(node)).toBe(2);
  });

  test('does not wait for a voter whose process is gone', () => {
    const node = startNode();
    node.becomeCandidate();
    node.vote(n3, false);
    node.step({ kind: 'peerDisconnected', peer: n2 });
    expect(retriesOf(node)).toBe(0);
  });

  test('does not wait for a voter that has been silent since the pre-vote', () => {
    const node = startNode();
    node.timeOut();
    node.grantPreVotes(n3);
    node.settle();
    node.vote(n3, false);
    expect(retriesOf(node)).toBe(0);
  });

  test('counts on a voter whose pre-vote arrived late', () => {
    const node = startNode();
    node.timeOut();
    node.grantPreVotes(n3);
    node.settle();
    node.receive(n2, { kind: 'preVoteResponse', term: inTerm(1), voteGranted: true });
    node.vote(n3, false);
    expect(retriesOf(node)).toBe(2);
  });
});

describe('a clock gap', () => {
  test('does not trigger a campaign, but ends leader stickiness', () => {
    const node = startNode();
    node.receive(n3, appendEntries(1, [0, 0], []));
    node.tick(29);
    node.step({ kind: 'clockGap', ticks: 100 });
    expect(responseTo(node, n2, preVote(2, [0, 0]))).toMatchObject({ voteGranted: true });
    expect(ticksToPreVote(node)).toBeGreaterThanOrEqual(30);
  });

  test('neither ends nor extends stickiness if it is short', () => {
    const node = followerOfN3();
    node.tick(10);
    node.step({ kind: 'clockGap', ticks: 10 });
    expect(responseTo(node, n2, preVote(2, [0, 0]))).toMatchObject({ voteGranted: false });
    node.tick(10);
    expect(responseTo(node, n2, preVote(2, [0, 0]))).toMatchObject({ voteGranted: true });
  });

  test('cannot postpone an election forever when short gaps repeat', () => {
    const node = startNode();
    let ticksRun = 0;
    while (node.raft.view().role === 'follower' && ticksRun < 100) {
      node.step({ kind: 'clockGap', ticks: 6 });
      node.tick(1);
      ticksRun += 1;
    }
    expect(ticksRun).toBeGreaterThanOrEqual(30);
    expect(ticksRun).toBeLessThan(60);
  });
});

const waitOf = (seed: number): number => ticksToPreVote(startNode({ config: { seed } }));

describe('randomness', () => {
  test('equal seeds and inputs give equal outputs; another seed gives another timeout', () => {
    expect(waitOf(5)).toBe(waitOf(5));
    expect(new Set([1, 2, 3, 4, 5, 6, 7, 8].map(waitOf)).size).toBeGreaterThan(3);
  });
});
