// Membership changes (dissertation chapter 4): configurations take effect when appended and roll
// back on truncation, learners count towards no quorum, and invalid changes are rejected.
import { describe, expect, test } from 'vitest';
import { handlePeerExit } from '../../../../src/core/raft/election.ts';
import {
  type LogEntry,
  type Membership,
  raftDefaults,
  type RejectReason,
} from '../../../../src/core/raft/index.ts';
import { appendToLog } from '../../../../src/core/raft/membership.ts';
import { createState } from '../../../../src/core/raft/state.ts';
import {
  appendEntries,
  at,
  committedBy,
  entry,
  logStart,
  heartbeat,
  inTerm,
  type SingleNode,
  membershipOf,
  n1,
  n2,
  n3,
  payloadOf,
  sentTo,
  startLeader,
  startNode,
  type Work,
} from './single-node.ts';
import { nodeId } from '../../../../src/shared/lib/ids.ts';

const n4 = nodeId('n4');
const three: Membership = { voters: [n1, n2, n3], learners: [] };
const withLearner: Membership = { voters: [n1, n2, n3], learners: [n4] };
const four: Membership = { voters: [n1, n2, n3, n4], learners: [] };
const two: Membership = { voters: [n1, n2], learners: [] };

function members(index: number, term: number, membership: Membership): LogEntry {
  return { ...entry(index, term), kind: 'membership', payload: payloadOf(membership) };
}

function change(node: SingleNode, membership: Membership): void {
  node.step({ kind: 'proposeMembership', token: 77, payload: payloadOf(membership) });
}

/** Proposes a change and returns the rejection reason, or undefined if it was appended. */
function tryChange(node: SingleNode, membership: Membership): RejectReason | undefined {
  change(node, membership);
  return node.settle().readys.flatMap(({ rejected }) => rejected)[0]?.reason;
}

/** Makes the node leader of term 1, with its no-op committed and n2 in the replicate state. */
function lead(node: SingleNode): Work {
  const work = node.becomeLeader();
  node.acknowledge(n2, work, node.raft.view().lastIndex);
  node.settle();
  return work;
}

describe('a configuration', () => {
  test('takes effect when appended, also on a follower', () => {
    const node = startNode();
    node.receive(n2, appendEntries(1, [0, 0], [members(1, 1, withLearner)]));
    expect(node.raft.view()).toMatchObject({
      membership: withLearner,
      configurationIndex: 1,
      commitIndex: 0,
    });
    expect(node.take().configuration?.index).toBe(1);
    expect(node.take().configuration).toBeUndefined();
  });

  test('is rolled back when its entry is truncated', () => {
    const node = startNode();
    node.receive(n2, appendEntries(1, [0, 0], [entry(1, 1), members(2, 1, two)]));
    node.settle();
    expect(node.raft.view().membership).toEqual(two);
    node.receive(n3, appendEntries(2, [1, 1], [entry(2, 2)]));
    expect(node.raft.view()).toMatchObject({ membership: three, configurationIndex: 0 });
    expect(node.take().configuration?.index).toBe(0);
  });

  test('is restored from the compaction point and the log after a restart', () => {
    const log = [entry(6, 1), members(7, 1, withLearner)];
    const node = startNode({ compacted: [5, 1], log, commitIndex: 5 });
    expect(node.raft.view()).toMatchObject({ membership: withLearner, configurationIndex: 7 });
    expect(node.take().configuration?.index).toBe(7);
  });

  test('a node without one never campaigns but accepts entries from a leader', () => {
    const node = startNode({ voters: [] });
    node.tick(500);
    expect(node.settle().sent).toEqual([]);
    node.receive(n2, appendEntries(3, [0, 0], [members(1, 3, withLearner)], 1));
    const [response] = node.messages('appendEntriesResponse');
    expect(response).toMatchObject({ success: true, matchIndex: 1, term: 3 });
    expect(node.raft.view().membership).toEqual(withLearner);
  });
});

describe('a learner', () => {
  const voters = [n2, n3];

  test('never campaigns, and forgets a leader that misses heartbeats', () => {
    const node = startNode({ voters, learners: [n1] });
    node.receive(n2, heartbeat(1));
    node.settle();
    expect(node.raft.view().leader).toBe(n2);
    node.timeOut();
    expect(node.settle().sent).toEqual([]);
    expect(node.raft.view()).toMatchObject({ role: 'follower', leader: undefined, term: 1 });
  });

  test('does not count for commits, read rounds or CheckQuorum', () => {
    const { node, work } = startLeader({ learners: [n4] });
    node.acknowledge(n4, work, 1);
    expect(node.raft.view().commitIndex).toBe(0);
    for (let ticks = 0; ticks < 30; ticks++) {
      node.acknowledge(n4, work, 1);
      node.tick();
      node.settle();
    }
    expect(node.raft.view().role).toBe('follower');
  });

  test('does not count in elections', () => {
    const node = startNode({ learners: [n4] });
    node.timeOut();
    node.settle();
    node.receive(n4, { kind: 'preVoteResponse', term: inTerm(1), voteGranted: true });
    expect(node.raft.view().role).toBe('preCandidate');
  });

  test('does not confirm reads', () => {
    const node = startNode({ learners: [n4] });
    const work = lead(node);
    node.step({ kind: 'readIndex', token: 5 });
    const round = sentTo(node.settle(), n4, 'heartbeat').at(-1)?.round ?? 0;
    const session = sentTo(work, n4, 'appendEntries')[0]?.session ?? 0;
    expect(round).toBeGreaterThan(0);
    node.receive(n4, { kind: 'heartbeatResponse', term: inTerm(1), session, round });
    expect(node.settle().readys.flatMap(({ reads }) => reads)).toEqual([]);
  });

  test('receives entries and heartbeats, and may request a read index', () => {
    const node = startNode({ learners: [n4] });
    const work = lead(node);
    expect(sentTo(work, n4, 'appendEntries').at(-1)?.entries).toHaveLength(1);
    node.tick(5);
    expect(sentTo(node.settle(), n4, 'heartbeat')).toHaveLength(1);
    node.receive(n4, { kind: 'readIndexRequest', term: inTerm(1), context: 9 });
    const round = sentTo(node.settle(), n2, 'heartbeat').at(-1)?.round ?? 0;
    const session = sentTo(work, n2, 'appendEntries')[0]?.session ?? 0;
    node.receive(n2, { kind: 'heartbeatResponse', term: inTerm(1), session, round });
    expect(sentTo(node.settle(), n4, 'readIndexResponse')).toMatchObject([{ readIndex: 1 }]);
  });

  test('does not keep a sole voter from being its own quorum', () => {
    const node = startNode({ voters: [n1], learners: [n4] });
    node.tick(60);
    const work = node.settle();
    expect(committedBy(work)).toEqual([1]);
    node.tick(500);
    expect(node.raft.view().role).toBe('leader');
  });
});

describe('a change', () => {
  test('takes effect immediately on the leader and is committed by the new quorum', () => {
    const node = startNode({ learners: [n4] });
    const work = lead(node);
    node.acknowledge(n4, work, 1);
    expect(tryChange(node, four)).toBeUndefined();
    expect(node.raft.view()).toMatchObject({ membership: four, configurationIndex: 2 });
    node.acknowledge(n2, work, 2);
    expect(node.raft.view().commitIndex).toBe(1);
    node.acknowledge(n4, work, 2);
    expect(node.raft.view().commitIndex).toBe(2);
  });

  test('is rejected until the leader has committed in its term', () => {
    const { node, work } = startLeader();
    expect(tryChange(node, withLearner)).toBe('termNotCommitted');
    node.acknowledge(n2, work, 1);
    expect(tryChange(node, withLearner)).toBeUndefined();
  });

  test('is rejected while another change is uncommitted', () => {
    const node = startNode();
    const work = lead(node);
    expect(tryChange(node, withLearner)).toBeUndefined();
    expect(tryChange(node, three)).toBe('changePending');
    node.acknowledge(n2, work, 2);
    expect(tryChange(node, three)).toBeUndefined();
  });

  test.for<readonly [string, Membership]>([
    ['of two learners', { voters: [n1, n2, n3], learners: [n4, nodeId('n5')] }],
    ['of a learner and another voter', { voters: [n1, n2], learners: [n4] }],
    ['that replaces a voter', { voters: [n1, n2, n4], learners: [] }],
    ['that removes two voters', { voters: [n1], learners: [] }],
    ['that leaves no voter', { voters: [], learners: [n1, n2, n3] }],
    ['that names a node twice', { voters: [n1, n2, n3], learners: [n3] }],
  ])('%s is rejected as invalid', ([, membership]) => {
    const node = startNode();
    lead(node);
    expect(tryChange(node, membership)).toBe('invalidChange');
  });

  test('may leave the members unchanged, for example to bind an address', () => {
    const node = startNode();
    lead(node);
    expect(tryChange(node, three)).toBeUndefined();
    expect(node.raft.view().configurationIndex).toBe(2);
  });

  test('may demote a voter to learner', () => {
    const node = startNode();
    lead(node);
    expect(tryChange(node, { voters: [n1, n2], learners: [n3] })).toBeUndefined();
  });

  test('cannot promote a lagging learner', () => {
    const node = startNode({ learners: [n4], config: { maxPromotionLag: 2 } });
    const work = lead(node);
    expect(tryChange(node, { voters: [n1, n2, n3, nodeId('n5')], learners: [n4] })).toBe(
      'notCaughtUp',
    );
    expect(tryChange(node, four)).toBe('notCaughtUp');
    node.acknowledge(n4, work, 1);
    node.propose('a', 'b', 'c');
    expect(tryChange(node, four)).toBe('notCaughtUp');
    node.acknowledge(n4, work, 2);
    expect(tryChange(node, four)).toBeUndefined();
  });

  test('is rejected if no quorum of the new voters is active', () => {
    const node = startNode();
    const work = lead(node);
    expect(tryChange(node, { voters: [n1, n3], learners: [] })).toBe('wouldLoseQuorum');
    node.acknowledge(n3, work, 1);
    expect(tryChange(node, { voters: [n1, n3], learners: [] })).toBeUndefined();
  });

  test('counts a voter as active if it responded in the previous CheckQuorum window', () => {
    const node = startNode();
    const work = lead(node);
    node.acknowledge(n3, work, 1);
    node.tick(30);
    expect(node.raft.peers().find(({ peer }) => peer === n3)?.active).toBe(true);
    node.acknowledge(n2, work, 1);
    node.tick(30);
    expect(node.raft.peers().find(({ peer }) => peer === n3)?.active).toBe(false);
    expect(tryChange(node, { voters: [n1, n3], learners: [] })).toBe('wouldLoseQuorum');
  });

  test('is rejected on a node that is not the leader', () => {
    const node = startNode();
    expect(tryChange(node, withLearner)).toBe('noLeader');
    node.receive(n2, heartbeat(1));
    expect(tryChange(node, withLearner)).toBe('notLeader');
  });

  test('a removed and re-added peer gets a new session, so stale responses are dropped', () => {
    const node = startNode({ learners: [n4] });
    const work = lead(node);
    node.acknowledge(n4, work, 1);
    const before = sentTo(work, n4, 'appendEntries')[0]?.session;
    expect(tryChange(node, three)).toBeUndefined();
    node.acknowledge(n2, work, 2);
    node.settle();
    change(node, withLearner);
    const again = node.settle();
    const session = sentTo(again, n4, 'appendEntries')[0]?.session;
    expect(session).not.toBe(before);
    node.acknowledge(n4, work, 1);
    expect(node.raft.peers().find(({ peer }) => peer === n4)).toMatchObject({
      matchIndex: 0,
      flow: 'probe',
      learner: true,
    });
    node.acknowledge(n4, again, 3);
    expect(node.raft.peers().find(({ peer }) => peer === n4)?.matchIndex).toBe(3);
  });
});

describe('a removed voter', () => {
  test('is sent no more messages', () => {
    const node = startNode();
    lead(node);
    change(node, two);
    node.tick(5);
    expect(node.settle().sent.filter(({ to }) => to === n3)).toEqual([]);
    expect(node.raft.peers().map(({ peer }) => peer)).toEqual([n2]);
  });

  test('is no longer marked dead, so it is treated normally if it returns', () => {
    const state = createState({
      config: { ...raftDefaults, id: n1, decodeMembership: membershipOf, seed: 1 },
      hardState: { term: inTerm(1), votedFor: undefined, commitIndex: at(0) },
      compacted: logStart(three),
      configurations: [],
      runs: [],
      lastIndex: at(0),
      tail: [],
      appliedIndex: at(0),
    });
    handlePeerExit(state, n3);
    expect([...state.deadPeers]).toEqual([n3]);
    appendToLog(state, members(1, 1, two));
    expect([...state.deadPeers]).toEqual([]);
    handlePeerExit(state, n3);
    expect([...state.deadPeers]).toEqual([]);
  });

  test('does not campaign once it knows that its removal is committed', () => {
    const node = startNode();
    const without = { voters: [n2, n3], learners: [] };
    node.receive(n2, appendEntries(1, [0, 0], [members(1, 1, without)], 1));
    node.settle();
    node.tick(200);
    expect(node.settle().sent).toEqual([]);
    expect(node.raft.view()).toMatchObject({ role: 'follower', term: 1 });
  });

  test('campaigns without counting its own vote while its removal is uncommitted (figure 4.6)', () => {
    const node = startNode({ voters: [n1, n2] });
    node.receive(n2, appendEntries(1, [0, 0], [members(1, 1, { voters: [n2], learners: [] })]));
    node.settle();
    node.timeOut();
    node.settle();
    expect(node.raft.view().role).toBe('preCandidate');
    node.receive(n2, { kind: 'preVoteResponse', term: inTerm(2), voteGranted: true });
    node.settle();
    expect(node.raft.view().role).toBe('candidate');
    node.receive(n2, { kind: 'requestVoteResponse', term: inTerm(2), voteGranted: true });
    expect(node.raft.view().role).toBe('leader');
  });
});

describe('a removed leader', () => {
  test('continues without counting itself, then transfers to the most up-to-date voter', () => {
    const node = startNode();
    const work = lead(node);
    node.acknowledge(n3, work, 1);
    change(node, { voters: [n2, n3], learners: [] });
    node.settle();
    node.acknowledge(n2, work, 2);
    expect(node.raft.view()).toMatchObject({ role: 'leader', commitIndex: 1 });
    node.acknowledge(n3, work, 2);
    expect(node.raft.view()).toMatchObject({ role: 'follower', commitIndex: 2, leader: undefined });
    const last = node.settle();
    expect(sentTo(last, n2, 'timeoutNow')).toHaveLength(1);
    expect(committedBy(last)).toEqual([2]);
    node.tick(200);
    expect(node.settle().sent).toEqual([]);
  });

  test('does not count itself for CheckQuorum', () => {
    const node = startNode({ voters: [n1, n2] });
    lead(node);
    change(node, { voters: [n2], learners: [] });
    node.tick(60);
    expect(node.raft.view().role).not.toBe('leader');
  });

  test('cannot be the sole voter', () => {
    const node = startNode({ voters: [n1] });
    node.tick(60);
    node.settle();
    expect(tryChange(node, { voters: [], learners: [n1] })).toBe('invalidChange');
  });

  test('confirms reads with the remaining voters', () => {
    const node = startNode({ voters: [n1, n2] });
    const work = lead(node);
    change(node, { voters: [n2], learners: [] });
    node.step({ kind: 'readIndex', token: 5 });
    const round = sentTo(node.settle(), n2, 'heartbeat').at(-1)?.round ?? 0;
    const session = sentTo(work, n2, 'appendEntries')[0]?.session ?? 0;
    node.receive(n2, { kind: 'heartbeatResponse', term: inTerm(1), session, round });
    expect(node.settle().readys.flatMap(({ reads }) => reads)).toEqual([
      { token: 5, index: at(1) },
    ]);
  });
});
