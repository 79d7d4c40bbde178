// Figure 2, box "AppendEntries RPC": one test per sentence.
import { describe, expect, test } from 'vitest';
import {
  appendEntries,
  entries,
  entry,
  heartbeat,
  n2,
  n3,
  sentTo,
  startAcknowledged,
  startLeader,
  startNode,
  at,
  inTerm,
} from '../single-node.ts';

describe('Figure 2, AppendEntries RPC: arguments and results', () => {
  test('term and leaderId: a follower learns where to redirect clients', () => {
    const node = startNode();
    node.receive(n3, appendEntries(2, [0, 0], []));
    expect(node.raft.view()).toMatchObject({ role: 'follower', term: 2, leader: n3 });
    node.propose('a');
    expect(node.take().rejected).toEqual([{ token: 1, reason: 'notLeader' }]);
  });

  test('prevLogIndex and prevLogTerm: they name the entry just before the new ones', () => {
    const { work } = startLeader({ log: entries(1, 2, 2) });
    expect(sentTo(work, n2, 'appendEntries')).toMatchObject([
      { prevLogIndex: 3, prevLogTerm: 2, entries: [{ index: 4, term: 3 }] },
    ]);
  });

  test('entries[]: several travel in one message, none in a heartbeat', () => {
    const { node } = startAcknowledged(1);
    node.propose('a', 'b');
    node.propose('c');
    const sent = sentTo(node.settle(), n2, 'appendEntries');
    expect(sent.map((message) => message.entries.map((one) => one.index))).toEqual([[2, 3, 4]]);
    node.tick(5);
    expect(node.settle().sent.map(({ message }) => message.kind)).toEqual([
      'heartbeat',
      'heartbeat',
    ]);
  });

  test('leaderCommit: the leader sends its commit index', () => {
    const { node, work } = startLeader();
    node.acknowledge(n2, work, 1);
    expect(sentTo(node.settle(), n2, 'appendEntries')).toMatchObject([
      { entries: [], leaderCommit: 1 },
    ]);
  });

  test('result term: a stale leader updates its term from the response and steps down', () => {
    const { node } = startLeader();
    node.receive(n2, {
      ...appendEntries(1, [0, 0], []),
      kind: 'appendEntriesResponse',
      term: inTerm(5),
      success: false,
      matchIndex: at(0),
      conflictIndex: at(0),
      conflictTerm: inTerm(0),
    });
    expect(node.raft.view()).toMatchObject({ role: 'follower', term: 5 });
  });

  test('result success: true iff the follower holds the entry at prevLogIndex with prevLogTerm', () => {
    const node = startNode({ log: entries(1, 1) });
    node.receive(n2, appendEntries(2, [2, 1], []));
    node.receive(n2, appendEntries(2, [1, 1], []));
    node.receive(n2, appendEntries(2, [2, 2], []));
    node.receive(n2, appendEntries(2, [3, 1], []));
    const responses = node.messages('appendEntriesResponse');
    expect(responses.filter(({ success }) => success).map((one) => one.matchIndex)).toEqual([2, 1]);
    expect(responses.filter(({ success }) => !success).map((one) => one.matchIndex)).toEqual([
      2, 3,
    ]);
  });
});

describe('Figure 2, AppendEntries RPC: receiver', () => {
  test('rule 1: an earlier term is rejected with the current one', () => {
    const node = startNode({ term: 3, log: entries(1) });
    node.receive(n2, appendEntries(2, [1, 1], [entry(2, 2)], 1));
    expect(node.messages('appendEntriesResponse')).toMatchObject([{ term: 3, success: false }]);
    expect(node.raft.view()).toMatchObject({ lastIndex: 1, commitIndex: 0, leader: undefined });
  });

  test('rule 2: a missing previous entry is rejected with the end of the log as hint', () => {
    const node = startNode({ log: entries(1, 1) });
    node.receive(n2, appendEntries(2, [5, 2], [entry(6, 2)]));
    expect(node.messages('appendEntriesResponse')).toMatchObject([
      { success: false, matchIndex: 5, conflictTerm: 0, conflictIndex: 3 },
    ]);
    expect(node.written()).toHaveLength(2);
  });

  test('rule 2: a term mismatch is rejected with the first index of that term as hint', () => {
    const node = startNode({ log: entries(1, 2, 2, 2) });
    node.receive(n2, appendEntries(4, [4, 3], [entry(5, 4)]));
    expect(node.messages('appendEntriesResponse')).toMatchObject([
      { success: false, matchIndex: 4, conflictTerm: 2, conflictIndex: 2 },
    ]);
  });

  test('rule 2: the hint never goes below the commit index', () => {
    const node = startNode({ log: entries(1, 1, 1, 1), commitIndex: 2 });
    node.receive(n2, appendEntries(4, [4, 3], [entry(5, 4)]));
    expect(node.messages('appendEntriesResponse')).toMatchObject([
      { success: false, matchIndex: 4, conflictTerm: 1, conflictIndex: 3 },
    ]);
  });

  test('rule 3: a conflicting entry is deleted with all that follow it', () => {
    const node = startNode({ log: entries(1, 1, 2, 2) });
    node.receive(n2, appendEntries(3, [2, 1], [entry(3, 3)]));
    const { persist } = node.take();
    expect(persist).toMatchObject({ truncateAfter: 2, entries: [{ index: 3, term: 3 }] });
    expect(node.raft.view().lastIndex).toBe(3);
  });

  test('rule 3: entries that do not conflict are kept, even after a shorter, delayed message', () => {
    const node = startNode({ log: entries(1, 1, 1) });
    node.receive(n2, appendEntries(1, [0, 0], [entry(1, 1)]));
    const ready = node.take();
    expect(ready.persist).toBeUndefined();
    expect(node.raft.view().lastIndex).toBe(3);
  });

  test('rule 3: a committed entry is never dropped, the node stops instead', () => {
    const node = startNode({ log: entries(1, 1), commitIndex: 2 });
    expect(() => node.receive(n2, appendEntries(2, [1, 1], [entry(2, 2)]))).toThrow(
      /committed entry is never dropped/,
    );
  });

  test('rule 4: only entries not already in the log are appended', () => {
    const node = startNode({ log: entries(1, 1) });
    node.receive(n2, appendEntries(1, [0, 0], entries(1, 1, 1, 1)));
    expect(node.take().persist).toMatchObject({
      truncateAfter: undefined,
      entries: [{ index: 3 }, { index: 4 }],
    });
  });

  test('rule 5: the commit index rises to leaderCommit', () => {
    const node = startNode({ log: entries(1, 1, 1) });
    node.receive(n2, appendEntries(1, [3, 1], [], 2));
    expect(node.raft.view().commitIndex).toBe(2);
  });

  test('rule 5: the commit index never passes the last new entry', () => {
    const node = startNode({ log: entries(1, 1, 1, 1) });
    node.receive(n2, appendEntries(2, [1, 1], [entry(2, 1)], 4));
    expect(node.raft.view().commitIndex).toBe(2);
  });

  test('rule 5: a heartbeat commits only what the follower is known to hold', () => {
    const node = startNode({ log: entries(1, 1) });
    node.receive(n2, heartbeat(1, 2));
    expect(node.raft.view().commitIndex).toBe(2);
    expect(() => node.receive(n2, heartbeat(1, 3))).toThrow('the disk lost');
  });
});
