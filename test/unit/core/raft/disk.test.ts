// Disk stall detection: leadership depends on disk progress, heartbeats do not.
import { describe, expect, test } from 'vitest';
import { nodeId } from '../../../../src/shared/lib/ids.ts';
import type { RaftConfig, Ready } from '../../../../src/core/raft/index.ts';
import {
  appendEntries,
  entries,
  inTerm,
  type SingleNode,
  n1,
  n2,
  n3,
  startLeader,
  startNode,
  type Work,
} from './single-node.ts';

const stallLimit = { diskStallTicks: 40 };

/** Proposes an entry that both followers persist immediately and this node does not. */
function proposeToFast(node: SingleNode): Ready {
  node.propose('a');
  const ready = node.take();
  respond(node, ready.sendNow);
  return ready;
}

/** Elects the node and delivers the peers' responses. */
function lead(config: Partial<RaftConfig> = stallLimit): SingleNode {
  const { node, work } = startLeader({ config });
  respond(node, work.sent);
  respond(node, node.settle().sent);
  return node;
}

function respond(node: SingleNode, messages: Work['sent']): void {
  const { term } = node.raft.view();
  for (const { to, message } of messages) {
    if (message.kind === 'heartbeat') {
      const { session, round } = message;
      node.receive(to, { kind: 'heartbeatResponse', term, session, round });
    } else if (message.kind === 'appendEntries') {
      const { entries: sent, prevLogIndex } = message;
      node.acknowledge(to, { sent: [{ to, message }], readys: [] }, prevLogIndex + sent.length);
    }
  }
}

/** Runs ticks in which the peers respond to everything and the local disk is stalled. */
function advance(node: SingleNode, ticks: number): void {
  for (let tick = 0; tick < ticks; tick++) {
    node.tick();
    respond(node, node.take().sendNow);
  }
}

function roleAfter(node: SingleNode, ticks: number): string {
  advance(node, ticks);
  return node.raft.view().role;
}

/** Runs ticks in which the peers respond to heartbeats but all disks are stalled. */
function advanceAllStalled(node: SingleNode, ticks: number): void {
  for (let tick = 0; tick < ticks; tick++) {
    node.tick();
    const { sendNow } = node.take();
    respond(
      node,
      sendNow.filter(({ message }) => message.kind === 'heartbeat'),
    );
  }
}

function finish(node: SingleNode, sequence: number): void {
  node.step({ kind: 'persisted', sequence, term: node.raft.view().term });
}

describe('a leader with a dead disk', () => {
  test('steps down when its oldest pending write is too old, although peers respond', () => {
    const node = lead();
    proposeToFast(node);
    expect(roleAfter(node, 39)).toBe('leader');
    expect(roleAfter(node, 1)).toBe('follower');
  });

  test('steps down even if newer writes are queued behind the stalled one', () => {
    const node = lead();
    for (let write = 0; write < 4; write++) {
      proposeToFast(node);
      advance(node, 10);
    }
    expect(node.raft.view().role).toBe('follower');
  });

  test('stays leader if each write finishes within the timeout', () => {
    const node = lead();
    for (let write = 0; write < 10; write++) {
      const { persist } = proposeToFast(node);
      advance(node, 39);
      finish(node, persist?.sequence ?? 0);
    }
    expect(node.raft.view().role).toBe('leader');
  });

  test('does not count a host pause towards the timeout', () => {
    const node = lead();
    proposeToFast(node);
    advance(node, 39);
    node.step({ kind: 'clockGap', ticks: 500 });
    expect(roleAfter(node, 39)).toBe('leader');
  });

  test('steps down despite repeated host pauses', () => {
    const node = lead();
    proposeToFast(node);
    for (let gap = 0; gap < 10; gap++) {
      advance(node, 10);
      node.step({ kind: 'clockGap', ticks: 6 });
    }
    expect(node.raft.view().role).toBe('follower');
  });

  test('stays leader as the sole voter', () => {
    const node = startNode({ config: stallLimit, voters: [n1], learners: [nodeId('n4')] });
    node.tick(60);
    node.settle();
    node.propose('a');
    node.take();
    node.tick(500);
    expect(node.raft.view().role).toBe('leader');
  });
});

describe('a leader with a slow disk whose peers are no faster', () => {
  test('stays leader, because no peer would do better', () => {
    const node = lead();
    node.propose('a');
    const { sendNow, persist } = node.take();
    advanceAllStalled(node, 80);
    respond(node, sendNow);
    expect(node.raft.view()).toMatchObject({ commitIndex: 2, persistedIndex: 1 });
    expect(roleAfter(node, 80)).toBe('leader');
    finish(node, persist?.sequence ?? 0);
    expect(roleAfter(node, 100)).toBe('leader');
  });

  test('steps down once it takes three times as long as its peers', () => {
    const node = lead();
    node.propose('a');
    const { sendNow } = node.take();
    advanceAllStalled(node, 20);
    respond(node, sendNow);
    expect(roleAfter(node, 42)).toBe('leader');
    expect(roleAfter(node, 1)).toBe('follower');
  });

  test('does not let a host pause distort the measured speed of its peers', () => {
    const node = lead();
    node.propose('a');
    const { sendNow } = node.take();
    advanceAllStalled(node, 50);
    respond(node, sendNow);
    advance(node, 1);
    node.step({ kind: 'clockGap', ticks: 6 });
    expect(roleAfter(node, 80)).toBe('leader');
    expect(roleAfter(node, 80)).toBe('follower');
  });

  test('steps down when no disk completes a write for eight stall timeouts', () => {
    const node = lead();
    node.propose('a');
    node.take();
    advanceAllStalled(node, 8 * 40 - 1);
    expect(node.raft.view().role).toBe('leader');
    advanceAllStalled(node, 1);
    expect(node.raft.view().role).toBe('follower');
  });
});

/** Compacts the log without writing entries. */
function compact(node: SingleNode): Ready {
  const { appliedIndex } = node.raft.view();
  node.step({ kind: 'compact', index: appliedIndex });
  const ready = node.take();
  expect(ready.persist).toMatchObject({ compacted: { index: appliedIndex }, entries: [] });
  return ready;
}

describe('a write that no peer has to make', () => {
  test('is not used to compare disk speeds', () => {
    const node = lead();
    const { persist } = compact(node);
    expect(roleAfter(node, 100)).toBe('leader');
    finish(node, persist?.sequence ?? 0);
    expect(roleAfter(node, 100)).toBe('leader');
  });

  test('does not mask a later write on which the peers were faster', () => {
    const node = lead();
    compact(node);
    proposeToFast(node);
    expect(roleAfter(node, 40)).toBe('follower');
  });
});

describe('a node with a stalled disk', () => {
  test('campaigns only after all pending writes complete', () => {
    const node = lead({});
    const first = proposeToFast(node).persist;
    advance(node, 90);
    const second = proposeToFast(node).persist;
    expect(roleAfter(node, 10)).toBe('follower');
    finish(node, first?.sequence ?? 0);
    node.tick(60);
    expect(node.raft.view().role).toBe('follower');
    finish(node, second?.sequence ?? 0);
    node.timeOut();
    expect(node.raft.view().role).toBe('preCandidate');
  });

  test('does not campaign as a follower, even on TimeoutNow', () => {
    const node = startNode({ config: stallLimit });
    node.receive(n2, appendEntries(1, [0, 0], entries(1)));
    node.take();
    node.tick(45);
    node.receive(n2, { kind: 'timeoutNow', term: inTerm(1) });
    node.tick(200);
    expect(node.raft.view()).toMatchObject({ role: 'follower', term: 1 });
  });

  test('commits with a quorum of peers while its own disk is slow', () => {
    const { node, work } = startLeader({ config: stallLimit });
    node.propose('a');
    node.take();
    node.acknowledge(n2, work, 2);
    node.acknowledge(n3, work, 2);
    expect(node.raft.view()).toMatchObject({ commitIndex: 2, persistedIndex: 1 });
  });
});
