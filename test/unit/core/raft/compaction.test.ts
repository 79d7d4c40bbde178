// Log compaction: advancing the compaction point, messages that reach below it, and peers that need
// compacted entries.
import { describe, expect, test } from 'vitest';
import type { LogEntry, Membership, Message } from '../../../../src/core/raft/index.ts';
import {
  appendEntries,
  at,
  committedBy,
  entries,
  entry,
  inTerm,
  type SingleNode,
  type SingleNodeStart,
  n1,
  n2,
  n3,
  payloadOf,
  sentTo,
  startAcknowledged,
  startNode,
} from './single-node.ts';

const three: Membership = { voters: [n1, n2, n3], learners: [] };
const two: Membership = { voters: [n1, n2], learners: [] };

function ackSnapshot(node: SingleNode, from: typeof n2, session: number, index: number): void {
  const term = node.raft.view().term;
  node.receive(from, { kind: 'installSnapshotResponse', term, session, index: at(index) });
}

/** A leader in term 2 with entries 1 to 6 applied and the log compacted to `upTo`. */
function leadCompacted(upTo: number, start: SingleNodeStart = {}) {
  const { node, work } = startAcknowledged(6, { log: entries(1, 1, 1, 1, 1), term: 1, ...start });
  node.step({ kind: 'compact', index: at(upTo) });
  node.settle();
  return { node, work };
}

/** A leader compacted to 4 that has sent InstallSnapshot to n3, whose log is empty. */
function offeringSnapshot() {
  const { node, work } = leadCompacted(4);
  node.rejectAppend(n3, work, 5, [1, 0]);
  node.rejectAppend(n3, node.settle(), 4, [1, 0]);
  const [install] = sentTo(node.settle(), n3, 'installSnapshot');
  return { node, install };
}

function flowOf(node: SingleNode, peer: typeof n3): string | undefined {
  return node.raft.peers().find((one) => one.peer === peer)?.flow;
}

function member(index: number, membership: Membership): LogEntry {
  return { ...entry(index, 1), kind: 'membership', payload: payloadOf(membership) };
}

function preVote(index: number, lastTerm: number): Message {
  return {
    kind: 'preVote',
    term: inTerm(4),
    lastLogIndex: at(index),
    lastLogTerm: inTerm(lastTerm),
  };
}

describe('the compaction point', () => {
  test('advances only up to applied, durable entries', () => {
    const node = startNode({ log: entries(1, 1, 1, 1, 1), commitIndex: 4 });
    node.settle();
    node.step({ kind: 'compact', index: at(5) });
    expect(node.raft.view().firstIndex).toBe(5);
    const { persist } = node.take();
    expect(persist?.compacted).toMatchObject({ index: 4, term: 1, configuration: { index: 0 } });
    expect(node.written().map(({ index }) => index)).toEqual([5]);
  });

  test('does not pass committed entries that are not locally durable', () => {
    const node = startNode();
    node.receive(n2, appendEntries(1, [0, 0], entries(1, 1), 2));
    const { committed } = node.take();
    expect(committed).toHaveLength(2);
    node.step({ kind: 'applied', index: at(2) });
    node.step({ kind: 'compact', index: at(2) });
    expect(node.raft.view().firstIndex).toBe(1);
    expect(node.raft.hasReady()).toBe(false);
  });

  test('is persisted while earlier batches are pending', () => {
    const node = startNode({ log: entries(1, 1, 1), commitIndex: 3, term: 1 });
    node.settle();
    node.receive(n2, appendEntries(1, [3, 1], [entry(4, 1)]));
    const earlier = node.take().persist;
    node.step({ kind: 'compact', index: at(3) });
    const batch = node.take().persist;
    expect(earlier?.compacted).toBeUndefined();
    expect(batch).toMatchObject({ compacted: { index: 3 }, entries: [] });
    expect(node.written().map(({ index }) => index)).toEqual([4]);
    node.step({ kind: 'persisted', sequence: batch?.sequence ?? 0, term: inTerm(1) });
    expect(node.raft.view().persistedIndex).toBe(4);
  });

  test('includes the configuration in effect there and keeps later ones', () => {
    const node = startNode();
    const log = [entry(1, 1), member(2, two), entry(3, 1), member(4, three)];
    node.receive(n2, appendEntries(1, [0, 0], log, 4));
    node.settle();
    node.step({ kind: 'compact', index: at(3) });
    const { persist } = node.take();
    expect(persist?.compacted?.configuration).toEqual({ index: 2, payload: payloadOf(two) });
    expect(node.raft.view()).toMatchObject({ membership: three, configurationIndex: 4 });
    node.step({ kind: 'compact', index: at(4) });
    expect(node.take().persist?.compacted?.configuration.index).toBe(4);
  });

  test('never moves back, and repeating it writes nothing', () => {
    const node = startNode({ log: entries(1, 1, 1), commitIndex: 3 });
    node.settle();
    node.step({ kind: 'compact', index: at(3) });
    node.settle();
    node.step({ kind: 'compact', index: at(2) });
    node.step({ kind: 'compact', index: at(3) });
    expect(node.raft.hasReady()).toBe(false);
    expect(node.raft.view()).toMatchObject({ firstIndex: 4, lastIndex: 3 });
  });

  test('a node with a fully compacted log continues from it, also after a restart', () => {
    const node = startNode({ compacted: [7, 3], log: [] });
    expect(node.raft.view()).toMatchObject({ firstIndex: 8, lastIndex: 7, commitIndex: 7 });
    node.receive(n2, appendEntries(4, [7, 3], [entry(8, 4)], 8));
    const work = node.settle();
    expect(committedBy(work)).toEqual([8]);
    expect(node.written()).toHaveLength(1);
  });

  test('supplies the last log term for elections when the log is empty', () => {
    const node = startNode({ compacted: [7, 3], log: [] });
    node.receive(n2, preVote(9, 2));
    node.receive(n2, preVote(6, 3));
    node.receive(n2, preVote(7, 3));
    const granted = node.messages('preVoteResponse').map(({ voteGranted }) => voteGranted);
    expect(granted).toEqual([false, false, true]);
  });

  test('a leader with a fully compacted log keeps working', () => {
    const { node, work } = leadCompacted(6);
    expect(node.raft.view()).toMatchObject({ firstIndex: 7, role: 'leader' });
    node.propose('a');
    expect(sentTo(node.settle(), n2, 'appendEntries')).toMatchObject([
      { prevLogIndex: 6, prevLogTerm: 2 },
    ]);
    node.acknowledge(n2, work, 7);
    expect(node.raft.view().commitIndex).toBe(7);
  });
});

describe('AppendEntries that reach below the compaction point', () => {
  const start = { compacted: [5, 2], log: [entry(6, 2)], term: 2 } as const;

  test('compacted entries count as committed, not as missing', () => {
    const node = startNode(start);
    node.receive(n2, appendEntries(3, [3, 1], [entry(4, 1), entry(5, 2), entry(6, 3)], 5));
    const work = node.settle();
    expect(sentTo(work, n2, 'appendEntriesResponse')).toMatchObject([
      { success: true, matchIndex: 6 },
    ]);
    expect(node.written()).toMatchObject([{ index: 6, term: 3 }]);
    node.receive(n2, appendEntries(3, [2, 1], [entry(3, 1)], 5));
    expect(node.messages('appendEntriesResponse')).toMatchObject([
      { success: true, matchIndex: 5 },
    ]);
  });

  test('a conflict just above it is detected and reported', () => {
    const node = startNode(start);
    node.receive(n2, appendEntries(3, [6, 3], [entry(7, 3)]));
    const [response] = node.messages('appendEntriesResponse');
    expect(response).toMatchObject({ success: false, conflictTerm: 2, conflictIndex: 6 });
  });
});

describe('a peer that needs compacted entries', () => {
  test('is sent InstallSnapshot repeatedly in a new session, and no entries', () => {
    const { node, work } = leadCompacted(5);
    node.rejectAppend(n3, work, 5, [1, 0]);
    expect(flowOf(node, n3)).toBe('snapshot');
    const install = node.settle();
    const [first] = sentTo(install, n3, 'installSnapshot');
    expect(first?.session).not.toBe(sentTo(work, n3, 'appendEntries')[0]?.session);
    expect(sentTo(install, n3, 'appendEntries')).toEqual([]);
    node.propose('a');
    node.tick(9);
    expect(sentTo(node.settle(), n3, 'installSnapshot')).toEqual([]);
    node.tick(1);
    const again = node.settle();
    expect(sentTo(again, n3, 'installSnapshot')).toEqual([first]);
    expect(sentTo(again, n3, 'heartbeat').length).toBeGreaterThan(0);
    expect(sentTo(again, n3, 'appendEntries')).toEqual([]);
  });

  test('is probed and then replicated to from the end of its snapshot', () => {
    const { node, install } = offeringSnapshot();
    ackSnapshot(node, n3, install?.session ?? 0, 5);
    expect(flowOf(node, n3)).toBe('probe');
    const probe = node.settle();
    expect(sentTo(probe, n3, 'appendEntries')).toMatchObject([{ prevLogIndex: 5 }]);
    node.acknowledge(n3, probe, 6);
    expect(flowOf(node, n3)).toBe('replicate');
  });

  test('gets another snapshot if the log was compacted further meanwhile', () => {
    const { node, install } = offeringSnapshot();
    node.step({ kind: 'compact', index: at(6) });
    node.settle();
    ackSnapshot(node, n3, install?.session ?? 0, 5);
    expect(flowOf(node, n3)).toBe('snapshot');
    const [second] = sentTo(node.settle(), n3, 'installSnapshot');
    expect(second?.session).toBeGreaterThan(install?.session ?? 0);
  });

  test('has its response ignored if it is from an earlier session or beyond the log', () => {
    const { node, install } = offeringSnapshot();
    ackSnapshot(node, n3, (install?.session ?? 0) - 1, 6);
    ackSnapshot(node, n3, install?.session ?? 0, 99);
    expect(flowOf(node, n3)).toBe('snapshot');
    expect(node.raft.peers().find(({ peer }) => peer === n3)?.matchIndex).toBe(0);
  });

  test('is detected when the log is compacted during replication', () => {
    const { node, work } = leadCompacted(1, { config: { maxInflightMessages: 1 } });
    node.acknowledge(n3, work, 5);
    expect(flowOf(node, n3)).toBe('replicate');
    node.step({ kind: 'compact', index: at(6) });
    // With the entries in flight it may reach the compaction point, unless it rejects or times out.
    node.settle();
    node.step({ kind: 'peerUnreachable', peer: n3 });
    const probe = node.settle();
    expect(sentTo(probe, n3, 'appendEntries')).toMatchObject([{ prevLogIndex: 6 }]);
    node.rejectAppend(n3, probe, 6, [2, 0]);
    expect(flowOf(node, n3)).toBe('snapshot');
  });

  test('a duplicate response after compaction neither triggers a snapshot nor stops the leader', () => {
    const { node, install } = offeringSnapshot();
    ackSnapshot(node, n3, install?.session ?? 0, 5);
    const probe = node.settle();
    node.step({ kind: 'compact', index: at(6) });
    ackSnapshot(node, n3, install?.session ?? 0, 5);
    node.acknowledge(n3, probe, 5);
    expect(flowOf(node, n3)).toBe('probe');
    node.acknowledge(n3, node.settle(), 6);
    expect(flowOf(node, n3)).toBe('replicate');
    ackSnapshot(node, n3, install?.session ?? 0, 5);
    expect(flowOf(node, n3)).toBe('replicate');
  });

  test('an acknowledged snapshot counts as a durable replica', () => {
    const { node, work } = leadCompacted(5);
    node.rejectAppend(n3, work, 5, [1, 0]);
    node.propose('a');
    const [install] = sentTo(node.settle(), n3, 'installSnapshot');
    ackSnapshot(node, n3, install?.session ?? 0, 7);
    expect(node.raft.view().commitIndex).toBe(7);
  });

  test('is offered a snapshot if it lost its state, while replication continues', () => {
    const { node, work } = leadCompacted(1);
    node.receive(n2, { kind: 'snapshotWanted', term: inTerm(2) });
    const session = sentTo(work, n2, 'appendEntries')[0]?.session;
    expect(sentTo(node.settle(), n2, 'installSnapshot')).toMatchObject([{ session }]);
    expect(flowOf(node, n2)).toBe('replicate');
  });
});
