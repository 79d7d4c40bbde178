// Persist batches: their content, the effect of completions, and when a Ready has work.
import { describe, expect, test } from 'vitest';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { recordApplied, takeCommitted } from '../../../../src/core/raft/commit.ts';
import { type PersistBatch, raftDefaults } from '../../../../src/core/raft/index.ts';
import { createState } from '../../../../src/core/raft/state.ts';
import {
  appendEntries,
  at,
  entries,
  entry,
  logStart,
  heartbeat,
  inTerm,
  type SingleNode,
  membershipOf,
  n1,
  n2,
  n3,
  requestVote,
  runsOf,
  startLeader,
  startNode,
} from './single-node.ts';

function takeBatch(node: SingleNode): PersistBatch {
  return defined(node.take().persist, 'something to write');
}

function complete(node: SingleNode, batch: PersistBatch): void {
  node.step({ kind: 'persisted', sequence: batch.sequence, term: batch.term });
}

describe('persistence', () => {
  test('term, vote, truncation and entries of several steps form one batch', () => {
    const node = startNode({ log: entries(1, 1, 1) });
    node.receive(n2, requestVote(2, [3, 1]));
    node.receive(n3, appendEntries(3, [1, 1], [entry(2, 3)]));
    node.receive(n3, appendEntries(3, [2, 3], [entry(3, 3)]));
    const ready = node.take();
    expect(ready.persist).toMatchObject({
      sequence: 1,
      term: 3,
      hardState: { term: 3, votedFor: undefined },
      truncateAfter: 1,
      entries: [{ index: 2 }, { index: 3 }],
    });
    expect(ready.sendAfterPersist.map(({ message }) => message.kind)).toEqual([
      'requestVoteResponse',
      'appendEntriesResponse',
    ]);
    expect(node.raft.hasReady()).toBe(false);
  });

  test('a vote is persisted before it is sent, even if the term is already durable', () => {
    const node = startNode({ term: 1 });
    node.receive(n2, requestVote(1, [0, 0]));
    expect(node.take()).toMatchObject({
      persist: { hardState: { term: 1, votedFor: n2 } },
      sendNow: [],
      sendAfterPersist: [{ message: { voteGranted: true } }],
    });
  });

  test('a new commit index causes no write and is included in the next batch', () => {
    const node = startNode({ log: entries(1, 1), term: 1 });
    node.receive(n2, appendEntries(1, [2, 1], [], 2));
    expect(node.take().persist).toBeUndefined();
    node.receive(n2, appendEntries(1, [2, 1], [entry(3, 1)], 2));
    expect(takeBatch(node).hardState.commitIndex).toBe(2);
  });

  test('entries count as durable when their batch completes, not before', () => {
    const node = startNode();
    node.receive(n2, appendEntries(1, [0, 0], [entry(1, 1), entry(2, 1)]));
    const batch = takeBatch(node);
    expect(node.raft.view().persistedIndex).toBe(0);
    complete(node, batch);
    expect(node.raft.view().persistedIndex).toBe(2);
  });

  test('a completion from an earlier term is ignored; the batch of the current term covers its entries', () => {
    const node = startNode();
    node.receive(n2, appendEntries(1, [0, 0], [entry(1, 1)]));
    const early = takeBatch(node);
    node.receive(n3, heartbeat(2));
    complete(node, early);
    expect(node.raft.view().persistedIndex).toBe(0);
    complete(node, takeBatch(node));
    expect(node.raft.view().persistedIndex).toBe(1);
  });

  test('a late completion does not cover new entries at the same indexes', () => {
    const node = startNode({ log: entries(1), term: 1 });
    node.receive(n2, appendEntries(1, [1, 1], [entry(2, 1), entry(3, 1)]));
    const first = takeBatch(node);
    node.receive(n3, appendEntries(2, [1, 1], [entry(2, 2)]));
    const second = takeBatch(node);
    node.receive(n3, appendEntries(2, [2, 2], [entry(3, 2)]));
    const third = takeBatch(node);
    complete(node, first);
    expect(node.raft.view().persistedIndex).toBe(1);
    complete(node, second);
    expect(node.raft.view().persistedIndex).toBe(2);
    complete(node, third);
    expect(node.raft.view().persistedIndex).toBe(3);
  });

  test('a completion from the same term does not cover entries truncated since', () => {
    const node = startNode({ term: 1 });
    node.receive(n2, appendEntries(1, [0, 0], [entry(1, 1), entry(2, 1), entry(3, 1)]));
    takeBatch(node);
    node.receive(n3, heartbeat(2));
    const withTerm = takeBatch(node);
    node.receive(n3, appendEntries(2, [1, 1], [entry(2, 2), entry(3, 2)]));
    const withEntries = takeBatch(node);
    complete(node, withTerm);
    expect(node.raft.view().persistedIndex).toBe(1);
    complete(node, withEntries);
    expect(node.raft.view().persistedIndex).toBe(3);
  });

  test('a completion covers all earlier batches, and a duplicate does nothing', () => {
    const node = startNode({ term: 1 });
    node.receive(n2, appendEntries(1, [0, 0], [entry(1, 1)]));
    const first = takeBatch(node);
    node.receive(n2, appendEntries(1, [1, 1], [entry(2, 1)]));
    const second = takeBatch(node);
    complete(node, second);
    expect(node.raft.view().persistedIndex).toBe(2);
    complete(node, first);
    complete(node, second);
    expect(node.raft.view().persistedIndex).toBe(2);
  });

  test('a completion of a batch that was never submitted stops the node', () => {
    const node = startNode();
    expect(() => node.step({ kind: 'persisted', sequence: 1, term: inTerm(0) })).toThrow(
      /submitted/,
    );
  });

  test('an acknowledgement of already issued entries waits for their batch', () => {
    const node = startNode({ term: 1 });
    const message = appendEntries(1, [0, 0], [entry(1, 1)]);
    node.receive(n2, message);
    takeBatch(node);
    node.receive(n2, message);
    const again = node.take();
    expect(again.persist).toBeUndefined();
    expect(again.sendNow).toEqual([]);
    expect(again.sendAfterPersist).toMatchObject([{ message: { success: true, matchIndex: 1 } }]);
  });

  test('acknowledgements of one session in one Ready are coalesced', () => {
    const node = startNode({ term: 1 });
    node.receive(n2, appendEntries(1, [0, 0], [entry(1, 1)]));
    node.receive(n2, appendEntries(1, [1, 1], [entry(2, 1)]));
    node.receive(n2, { ...appendEntries(1, [2, 1], []), session: 2 });
    expect(node.take().sendAfterPersist).toMatchObject([
      { message: { session: 1, matchIndex: 2 } },
      { message: { session: 2, matchIndex: 2 } },
    ]);
  });

  test('a restarted node has exactly its persisted state', () => {
    const log = entries(1, 1, 2);
    const node = startNode({ log, term: 3, votedFor: n2, commitIndex: 2, appliedIndex: 1 });
    expect(node.raft.view()).toMatchObject({
      role: 'follower',
      term: 3,
      leader: undefined,
      lastIndex: 3,
      commitIndex: 2,
      appliedIndex: 1,
      persistedIndex: 3,
    });
    expect(() => startNode({ log, term: 1 })).toThrow(/at least that of the last entry/);
    expect(() => startNode({ log, commitIndex: 4 })).toThrow(/committed <= last/);
    expect(() => startNode({ log, appliedIndex: 4 })).toThrow();
  });

  test('nothing is handed out twice', () => {
    const { node, work } = startLeader();
    node.propose('a');
    node.acknowledge(n2, work, 1);
    expect(node.raft.hasReady()).toBe(true);
    node.take();
    expect(node.raft.hasReady()).toBe(false);
    expect(node.take()).toEqual({
      persist: undefined,
      install: undefined,
      pullSnapshotFrom: undefined,
      configuration: undefined,
      committed: [],
      sendNow: [],
      sendAfterPersist: [],
      appended: [],
      reads: [],
      rejected: [],
      fetch: [],
      events: [],
    });
  });

  test('an entry is evicted only once it is handed out and durable', () => {
    const log = entries(1, 1, 1);
    const state = createState({
      config: {
        ...raftDefaults,
        id: n1,
        decodeMembership: membershipOf,
        seed: 1,
        maxCachedBytes: 1,
      },
      hardState: { term: inTerm(1), votedFor: undefined, commitIndex: at(3) },
      compacted: logStart({ voters: [n1, n2, n3], learners: [] }),
      configurations: [],
      runs: runsOf(log),
      lastIndex: at(3),
      tail: log,
      appliedIndex: at(0),
    });
    recordApplied(state, at(0));
    expect(state.log.firstCached).toBe(1);
    takeCommitted(state);
    state.log.persistedIndex = at(1);
    recordApplied(state, at(0));
    expect(state.log.firstCached).toBe(2);
    state.log.persistedIndex = at(3);
    recordApplied(state, at(0));
    expect(state.log.firstCached).toBe(4);
  });

  test('applying beyond the delivered index stops the node', () => {
    const node = startNode({ log: entries(1) });
    expect(() => node.step({ kind: 'applied', index: at(1) })).toThrow(/only delivered/);
  });
});
