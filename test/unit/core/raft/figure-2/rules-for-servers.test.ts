// Figure 2, box "Rules for Servers": one test per sentence.
import { describe, expect, test } from 'vitest';
import { nodeId } from '../../../../../src/shared/lib/ids.ts';
import { defined } from '../../../../../src/shared/lib/assert.ts';
import {
  appendEntries,
  committedBy,
  entries,
  heartbeat,
  n2,
  n3,
  requestVote,
  sentTo,
  startAcknowledged,
  startLeader,
  startNode,
  inTerm,
} from '../single-node.ts';

const noMessage = { kind: 'heartbeatResponse', session: 1, round: 0 } as const;

describe('Figure 2, Rules: all servers', () => {
  test('line 1: committed entries are handed out once, in order', () => {
    const node = startNode({ log: entries(1, 1, 1) });
    node.receive(n2, appendEntries(1, [3, 1], [], 2));
    expect(committedBy(node.settle())).toEqual([1, 2]);
    node.receive(n2, appendEntries(1, [3, 1], [], 3));
    node.receive(n2, appendEntries(1, [3, 1], [], 3));
    expect(committedBy(node.settle())).toEqual([3]);
    expect(committedBy(node.settle())).toEqual([]);
  });

  test('line 1: a restarted node hands out committed entries that it has not applied', () => {
    const node = startNode({ log: entries(1, 1, 1), commitIndex: 2, appliedIndex: 1 });
    expect(committedBy(node.settle())).toEqual([2]);
  });

  test.for(['follower', 'candidate', 'leader'] as const)(
    'line 2: a request or response with a later term converts a %s to follower',
    (role) => {
      const node = startNode();
      if (role === 'candidate') node.becomeCandidate();
      if (role === 'leader') node.becomeLeader();
      expect(node.raft.view().role).toBe(role);
      node.receive(n3, { ...noMessage, term: inTerm(9) });
      expect(node.raft.view()).toMatchObject({ role: 'follower', term: 9 });
      expect(defined(node.take().persist, 'a new term').hardState.term).toBe(9);
    },
  );
});

describe('Figure 2, Rules: followers', () => {
  test('line 1: respond to candidates and leaders', () => {
    const node = startNode();
    node.receive(n2, requestVote(1, [0, 0]));
    expect(node.settle().sent.map(({ to }) => to)).toEqual([n2]);
    node.receive(n3, appendEntries(2, [0, 0], []));
    expect(node.settle().sent.map(({ to }) => to)).toEqual([n3]);
  });

  test('line 2: without leader contact, campaign after the election timeout and not before', () => {
    const node = startNode();
    node.tick(29);
    expect(node.raft.view().role).toBe('follower');
    node.tick(31);
    expect(node.raft.view().role).toBe('preCandidate');
  });

  test('line 2: AppendEntries from the current leader resets the election timer', () => {
    const node = startNode();
    for (let times = 0; times < 10; times++) {
      node.receive(n2, appendEntries(1, [0, 0], []));
      node.tick(29);
      expect(node.raft.view()).toMatchObject({ role: 'follower', leader: n2 });
    }
  });

  test('line 2: AppendEntries from a stale leader does not reset the election timer', () => {
    const node = startNode({ term: 2 });
    for (let times = 0; times < 60; times++) {
      node.receive(n2, appendEntries(1, [0, 0], []));
      node.tick();
    }
    expect(node.raft.view().role).not.toBe('follower');
  });

  test('line 2: granting a vote resets the election timer, rejecting one does not', () => {
    const granting = startNode({ log: entries(1) });
    granting.tick(29);
    granting.receive(n2, requestVote(2, [1, 1]));
    granting.tick(29);
    expect(granting.raft.view().role).toBe('follower');
    const rejecting = startNode({ log: entries(1), term: 2 });
    for (let times = 0; times < 60; times++) {
      rejecting.receive(n2, requestVote(2, [0, 0]));
      rejecting.tick();
    }
    expect(rejecting.raft.view().role).toBe('preCandidate');
  });
});

describe('Figure 2, Rules: candidates', () => {
  test('line 1: on conversion, increment the term, vote for self and request votes', () => {
    const node = startNode({ term: 4 });
    node.timeOut();
    node.settle();
    node.grantPreVotes(n3);
    const ready = node.take();
    expect(defined(ready.persist, 'the own vote').hardState).toMatchObject({
      term: 5,
      votedFor: 'n1',
    });
    expect(ready.sendAfterPersist.map(({ to }) => to)).toEqual([n2, n3]);
  });

  test('line 1: on conversion, reset the election timer', () => {
    const node = startNode();
    node.becomeCandidate();
    node.tick(29);
    expect(node.raft.view().role).toBe('candidate');
  });

  test('line 2: votes of a majority make it leader', () => {
    const five = ['n1', 'n2', 'n3', 'n4', 'n5'].map(nodeId);
    const node = startNode({ voters: five });
    node.timeOut();
    node.settle();
    node.grantPreVotes(n2, n3);
    node.settle();
    node.vote(n2);
    expect(node.raft.view().role).toBe('candidate');
    node.vote(n2);
    expect(node.raft.view().role).toBe('candidate');
    node.vote(n3);
    expect(node.raft.view().role).toBe('leader');
  });

  test('line 3: AppendEntries from a new leader converts it to follower', () => {
    const node = startNode();
    node.becomeCandidate();
    node.receive(n3, appendEntries(1, [0, 0], []));
    expect(node.raft.view()).toMatchObject({ role: 'follower', term: 1, leader: n3 });
  });

  test('line 4: after a timeout it starts a new election if a voter that it needs has rejected it', () => {
    const node = startNode();
    node.becomeCandidate();
    node.vote(n2, false);
    node.timeOut();
    node.settle();
    node.grantPreVotes(n2);
    expect(node.raft.view()).toMatchObject({ role: 'candidate', term: 2 });
  });
});

describe('Figure 2, Rules: leaders', () => {
  test('line 1: upon election, send the no-op of section 8 to each server', () => {
    const { work } = startLeader();
    for (const peer of [n2, n3]) {
      expect(sentTo(work, peer, 'appendEntries')).toMatchObject([
        { term: 1, entries: [{ index: 1, kind: 'noop' }] },
      ]);
    }
  });

  test('line 1: in idle periods heartbeats go out within every election timeout', () => {
    const { node } = startLeader();
    for (let beat = 0; beat < 4; beat++) {
      node.tick(5);
      expect(node.settle().sent.map(({ to, message }) => [to, message.kind])).toEqual([
        [n2, 'heartbeat'],
        [n3, 'heartbeat'],
      ]);
    }
  });

  test('line 2: a command is appended, and handed out once committed', () => {
    const { node, work } = startAcknowledged(1);
    node.propose('a');
    const ready = node.take();
    expect(ready.appended).toEqual([{ token: 1, index: 2, term: 1 }]);
    expect(ready.committed).toEqual([]);
    const { sequence, term } = defined(ready.persist, 'the entry');
    node.step({ kind: 'persisted', sequence, term });
    node.acknowledge(n2, work, 2);
    expect(committedBy(node.settle())).toEqual([2]);
  });

  test('line 3: a lagging peer gets the entries starting at nextIndex', () => {
    const { node } = startAcknowledged(1);
    node.propose('a', 'b');
    const [sent] = sentTo(node.settle(), n2, 'appendEntries');
    expect(sent).toMatchObject({ prevLogIndex: 1, entries: [{ index: 2 }, { index: 3 }] });
  });

  test('line 3, success: nextIndex and matchIndex move up', () => {
    const { node, work } = startLeader({ log: entries(1, 1) });
    node.acknowledge(n2, work, 3);
    expect(node.raft.view().commitIndex).toBe(3);
    node.settle();
    node.propose('a');
    expect(sentTo(node.settle(), n2, 'appendEntries')).toMatchObject([{ prevLogIndex: 3 }]);
  });

  test('line 3, failure: nextIndex moves down and the leader tries again', () => {
    const { node, work } = startLeader({ log: entries(1, 1, 1, 2) });
    node.rejectAppend(n2, work, 4, [3, 0]);
    expect(sentTo(node.settle(), n2, 'appendEntries')).toMatchObject([
      { prevLogIndex: 2, prevLogTerm: 1, entries: [{ index: 3 }, { index: 4 }, { index: 5 }] },
    ]);
  });

  test('line 4: an entry of the current term is committed once a majority holds it', () => {
    const { node, work } = startLeader();
    node.propose('a', 'b');
    node.settle();
    node.acknowledge(n3, work, 2);
    expect(node.raft.view().commitIndex).toBe(2);
    node.acknowledge(n2, work, 3);
    expect(node.raft.view().commitIndex).toBe(3);
  });

  test('line 4: an entry of an earlier term is committed only with one of the current term', () => {
    const { node, work } = startLeader({ log: entries(1, 2), term: 2 });
    node.acknowledge(n2, work, 2);
    node.acknowledge(n3, work, 2);
    expect(node.raft.view()).toMatchObject({ commitIndex: 0, committedInTerm: false });
    node.acknowledge(n2, work, 3);
    expect(node.raft.view()).toMatchObject({ commitIndex: 3, committedInTerm: true });
  });

  test('line 4: the copy on the leader counts only once it is durable', () => {
    const { node, work } = startLeader();
    node.propose('a');
    const { persist } = node.take();
    node.acknowledge(n2, work, 2);
    expect(node.raft.view().commitIndex).toBe(1);
    const { sequence, term } = defined(persist, 'the entry');
    node.step({ kind: 'persisted', sequence, term });
    expect(node.raft.view().commitIndex).toBe(2);
  });

  test('line 4: two followers commit an entry before the leader has persisted it', () => {
    const { node, work } = startLeader();
    node.propose('a');
    node.take();
    node.acknowledge(n2, work, 2);
    node.acknowledge(n3, work, 2);
    expect(node.raft.view()).toMatchObject({ commitIndex: 2, persistedIndex: 1 });
  });

  test('a heartbeat of the same term from another leader stops the node', () => {
    const { node } = startLeader();
    expect(() => node.receive(n2, heartbeat(1))).toThrow(/at most one leader/);
  });
});
