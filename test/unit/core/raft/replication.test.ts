// Replication to one peer: batching, flow control, lost messages, sessions, evicted entries and
// limits.
import { describe, expect, test } from 'vitest';
import { LostWritesError } from '../../../../src/shared/lib/errors.ts';
import type { RaftConfig } from '../../../../src/core/raft/index.ts';
import {
  appendEntries,
  entries,
  heartbeat,
  type SingleNode,
  type SingleNodeStart,
  n2,
  n3,
  sentTo,
  startAcknowledged,
  startLeader,
  startNode,
  type Work,
} from './single-node.ts';

/** A leader with n2 in the replicate state; n3 never responds. */
function replicating(
  config: Partial<RaftConfig> = {},
  start: SingleNodeStart = {},
): [SingleNode, Work] {
  const { node, work } = startAcknowledged((start.log?.length ?? 0) + 1, { ...start, config });
  return [node, work];
}

function sentIndexes(node: SingleNode): number[][] {
  return sentTo(node.settle(), n2, 'appendEntries').map(({ entries: all }) =>
    all.map((one) => Number(one.index)),
  );
}

const texts = (count: number): string[] => Array.from({ length: count }, () => '12345678');
/** Size of one test entry: 8 bytes of payload plus 32 of overhead. */
const entryCost = 40;

describe('flow control', () => {
  test('a message holds at most maxAppendBytes', () => {
    const [node] = replicating({ maxAppendBytes: 2 * entryCost });
    node.propose(...texts(5));
    expect(sentIndexes(node)).toEqual([[2, 3], [4, 5], [6]]);
  });

  test('an entry larger than maxAppendBytes is sent alone', () => {
    const [node] = replicating({ maxAppendBytes: 2 * entryCost });
    node.propose('a', 'b'.repeat(500), 'c');
    expect(sentIndexes(node)).toEqual([[2], [3], [4]]);
  });

  test('replication pauses at maxInflightMessages and resumes on an acknowledgement', () => {
    const [node, work] = replicating({ maxAppendBytes: entryCost, maxInflightMessages: 2 });
    node.propose(...texts(4));
    expect(sentIndexes(node)).toEqual([[2], [3]]);
    expect(node.raft.hasReady()).toBe(false);
    node.acknowledge(n2, work, 2);
    expect(sentIndexes(node)).toEqual([[4]]);
  });

  test('replication pauses at maxInflightBytes', () => {
    const [node, work] = replicating({ maxInflightBytes: 3 * entryCost });
    node.propose(...texts(4));
    expect(sentIndexes(node)).toEqual([[2, 3, 4]]);
    node.propose(...texts(1));
    expect(sentIndexes(node)).toEqual([]);
    node.acknowledge(n2, work, 4);
    expect(sentIndexes(node).filter((indexes) => indexes.length > 0)).toEqual([[5, 6]]);
  });

  test('a peer that has not responded gets a single probe', () => {
    const { node, work } = startLeader();
    expect(sentTo(work, n3, 'appendEntries')).toHaveLength(1);
    node.propose(...texts(3));
    expect(sentTo(node.settle(), n3, 'appendEntries')).toEqual([]);
  });
});

describe('lost messages', () => {
  test('an unanswered probe is retried without entries after a later heartbeat response', () => {
    const { node, work } = startLeader();
    expect(sentTo(work, n2, 'appendEntries')).toMatchObject([{ entries: [{ index: 1 }] }]);
    node.ackHeartbeat(work);
    expect(sentIndexes(node)).toEqual([]);
    for (let beat = 0; beat < 3; beat++) {
      node.tick(5);
      expect(sentIndexes(node)).toEqual([]);
      node.ackHeartbeat(work);
      expect(sentIndexes(node)).toEqual([[]]);
    }
    // The probe with entries was lost, and only the empty retry arrived.
    node.acknowledge(n2, work, 0);
    expect(sentIndexes(node)).toEqual([[1]]);
  });

  test('a slow peer is checked for gaps every election timeout and gets no entry twice', () => {
    const [node, work] = replicating();
    node.propose(...texts(2));
    node.settle();
    for (let round = 0; round < 3; round++) {
      for (let beat = 0; beat < 5; beat++) {
        node.tick(5);
        node.ackHeartbeat(work);
        expect(sentIndexes(node)).toEqual([]);
      }
      node.tick(5);
      node.ackHeartbeat(work);
      expect(sentTo(node.settle(), n2, 'appendEntries')).toMatchObject([
        { prevLogIndex: 3, entries: [] },
      ]);
    }
    node.acknowledge(n2, work, 3);
    node.propose('more');
    expect(sentIndexes(node).filter((indexes) => indexes.length > 0)).toEqual([[4]]);
  });

  test('a peer that missed the last entries rejects that check and gets them again', () => {
    const [node, work] = replicating({ maxAppendBytes: entryCost });
    node.propose(...texts(3));
    node.settle();
    node.tick(30);
    node.ackHeartbeat(work);
    expect(sentIndexes(node)).toEqual([[]]);
    node.rejectAppend(n2, work, 4, [3, 0]);
    expect(sentIndexes(node)).toEqual([[3]]);
    node.acknowledge(n2, work, 3);
    expect(sentIndexes(node).filter((indexes) => indexes.length > 0)).toEqual([[4]]);
  });

  test('an idle peer is not checked for gaps', () => {
    const [node, work] = replicating();
    for (let beat = 0; beat < 20; beat++) {
      node.tick(5);
      node.ackHeartbeat(work);
      expect(sentIndexes(node)).toEqual([]);
    }
  });

  test('a peer rejects entries after a gap, and replication resumes from the gap', () => {
    const [node, work] = replicating({ maxAppendBytes: entryCost });
    node.propose(...texts(3));
    node.settle();
    node.rejectAppend(n2, work, 2, [2, 0]);
    expect(sentIndexes(node)).toEqual([[2]]);
    node.rejectAppend(n2, work, 3, [2, 0]);
    expect(sentIndexes(node)).toEqual([]);
    node.acknowledge(n2, work, 2);
    expect(sentIndexes(node).filter((indexes) => indexes.length > 0)).toEqual([[3], [4]]);
  });

  test('a rejection of entries that the peer has since acknowledged is ignored', () => {
    const [node, work] = replicating();
    node.propose(...texts(3));
    node.settle();
    node.acknowledge(n2, work, 4);
    node.settle();
    node.rejectAppend(n2, work, 2, [2, 0]);
    expect(sentIndexes(node)).toEqual([]);
  });
});

describe('fast backtracking', () => {
  test('resumes after the last entry of the conflicting term if the leader has that term', () => {
    const { node, work } = startLeader({ log: entries(1, 1, 2, 2, 4, 4) });
    node.rejectAppend(n2, work, 6, [3, 2]);
    expect(sentTo(node.settle(), n2, 'appendEntries')).toMatchObject([{ prevLogIndex: 4 }]);
  });

  test('otherwise resumes at the first index of that term on the peer', () => {
    const { node, work } = startLeader({ log: entries(1, 1, 2, 2, 4) });
    node.rejectAppend(n2, work, 5, [3, 3]);
    expect(sentTo(node.settle(), n2, 'appendEntries')).toMatchObject([{ prevLogIndex: 2 }]);
  });

  test('a hint never raises nextIndex or lowers it below matchIndex', () => {
    const [node, work] = replicating({}, { log: entries(1, 1, 1) });
    node.propose(...texts(2));
    node.settle();
    node.rejectAppend(n2, work, 5, [1, 0]);
    expect(sentIndexes(node)).toEqual([[5, 6]]);
    node.rejectAppend(n2, work, 4, [99, 0]);
    expect(sentIndexes(node)).toEqual([]);
  });
});

describe('sessions', () => {
  test.for(['peerUnreachable', 'peerDisconnected'] as const)(
    '%s starts a new session, and a stale acknowledgement is dropped with an event',
    (kind) => {
      const [node, work] = replicating();
      node.propose('a');
      node.settle();
      node.step({ kind, peer: n2 });
      const restarted = node.settle();
      node.acknowledge(n2, work, 2);
      const ready = node.take();
      expect(ready.events).toEqual([{ kind: 'staleReplyDropped', peer: n2 }]);
      expect(node.raft.view().commitIndex).toBe(1);
      node.acknowledge(n2, restarted, 2);
      expect(node.raft.view().commitIndex).toBe(2);
    },
  );
});

describe('a peer that was sent all entries', () => {
  test('gets commit updates without a session, and a response to them is dropped', () => {
    const [node, work] = replicating();
    node.propose('a');
    node.settle();
    node.acknowledge(n2, work, 2);
    const update = node.settle();
    expect(sentTo(update, n2, 'appendEntries')).toMatchObject([
      { session: 0, prevLogIndex: 2, entries: [], leaderCommit: 2 },
    ]);
    node.acknowledge(n2, update, 2);
    expect(node.take().events).toEqual([{ kind: 'staleReplyDropped', peer: n2 }]);
  });

  test('applies such an update without responding, even after a gap', () => {
    const node = startNode({ log: entries(1, 1) });
    node.receive(n2, { ...appendEntries(1, [2, 1], [], 2), session: 0 });
    node.receive(n2, { ...appendEntries(1, [4, 1], [], 4), session: 0 });
    expect(node.settle().sent).toEqual([]);
    expect(node.raft.view().commitIndex).toBe(2);
  });
});

describe('evicted entries', () => {
  const small = { maxCachedBytes: 2 * entryCost, maxAppendBytes: 3 * entryCost };

  /** n3 is far behind; the first entries are evicted. */
  function withEvicted(): { node: SingleNode; work: Work } {
    const { node, work } = startAcknowledged(1, { config: small });
    node.propose(...texts(6));
    node.settle();
    node.acknowledge(n2, work, 7);
    node.settle();
    return { node, work };
  }

  /** n3 has accepted a probe, so the evicted entries are being fetched. */
  function fetching(): { node: SingleNode; work: Work } {
    const { node, work } = withEvicted();
    node.acknowledge(n3, work, 1);
    node.take();
    return { node, work };
  }

  test('are fetched only after the peer has accepted a probe', () => {
    const { node, work } = withEvicted();
    node.rejectAppend(n3, work, 0, [1, 0]);
    node.acknowledge(n3, work, 1);
    const ready = node.take();
    expect(ready.fetch).toEqual([
      { ticket: 1, peer: n3, from: 2, to: 5, maxBytes: small.maxAppendBytes },
    ]);
    expect(node.raft.hasReady()).toBe(false);
  });

  test('are sent in messages of at most maxAppendBytes, and the rest is fetched next', () => {
    const { node } = fetching();
    node.step({ kind: 'fetched', ticket: 1, entries: node.written().slice(1, 5) });
    const ready = node.take();
    const [sent] = sentTo({ sent: ready.sendNow, readys: [] }, n3, 'appendEntries');
    expect(sent?.entries.map((one) => one.index)).toEqual([2, 3, 4]);
    expect(ready.fetch).toMatchObject([{ ticket: 2, from: 5, to: 5 }]);
  });

  test('are ignored if the ticket is unknown or repeated, or the fetch is outdated', () => {
    const { node, work } = fetching();
    const fetched = node.written().slice(1, 3);
    node.step({ kind: 'fetched', ticket: 9, entries: fetched });
    expect(node.raft.hasReady()).toBe(false);
    node.acknowledge(n3, work, 4);
    node.step({ kind: 'fetched', ticket: 1, entries: fetched });
    const ready = node.take();
    expect(sentTo({ sent: ready.sendNow, readys: [] }, n3, 'appendEntries')).toEqual([]);
    expect(ready.fetch).toMatchObject([{ ticket: 2, from: 5 }]);
    node.step({ kind: 'fetched', ticket: 1, entries: fetched });
    expect(node.raft.hasReady()).toBe(false);
  });

  test('are not sent if the session was lost during the fetch', () => {
    const { node } = fetching();
    node.step({ kind: 'peerUnreachable', peer: n3 });
    node.settle();
    node.step({ kind: 'fetched', ticket: 1, entries: node.written().slice(1, 3) });
    expect(node.raft.hasReady()).toBe(false);
  });

  test('stop the node if they contradict the log', () => {
    const { node } = fetching();
    expect(() =>
      node.step({
        kind: 'fetched',
        ticket: 1,
        entries: node.written().slice(1, 2).concat(node.written().slice(3, 4)),
      }),
    ).toThrow(/no gaps/);
  });
});

describe('proposals', () => {
  test('are rejected by a follower, which reports whether it knows a leader', () => {
    const node = startNode();
    node.propose('a');
    expect(node.take().rejected).toEqual([{ token: 1, reason: 'noLeader' }]);
  });

  test('are rejected beyond maxUncommittedBytes, and commits free capacity', () => {
    const [node, work] = replicating({ maxUncommittedBytes: 3 * entryCost });
    node.propose(...texts(5));
    const ready = node.take();
    expect(ready.appended.map(({ token }) => token)).toEqual([1, 2, 3]);
    expect(ready.rejected).toEqual([
      { token: 4, reason: 'overloaded' },
      { token: 5, reason: 'overloaded' },
    ]);
    node.acknowledge(n2, work, 2);
    node.settle();
    const [persisted] = replicating({ maxUncommittedBytes: 1 });
    persisted.propose('x'.repeat(100), 'y');
    expect(persisted.take()).toMatchObject({
      appended: [{ token: 1 }],
      rejected: [{ token: 2, reason: 'overloaded' }],
    });
  });

  test('a new leader counts inherited uncommitted entries towards the limit', () => {
    const { node, work } = startLeader({
      log: entries(1, 1, 1),
      config: { maxUncommittedBytes: 100 },
    });
    node.propose('a');
    expect(node.take().rejected).toEqual([{ token: 1, reason: 'overloaded' }]);
    node.acknowledge(n2, work, 4);
    node.propose('a');
    expect(node.take().appended).toHaveLength(1);
  });
});

test('a heartbeat that commits beyond the log is reported as lost disk writes, not as a bug', () => {
  const node = startNode({ term: 2, log: entries(1, 1, 2) });
  node.receive(n2, heartbeat(2, 3));
  expect(() => node.receive(n2, heartbeat(2, 4))).toThrow(LostWritesError);
});
