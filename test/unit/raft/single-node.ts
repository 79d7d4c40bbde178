// A fixture with one real Raft core; the test plays its peers, disk and clock. Used by the Figure 2
// tests.
import { defined } from '../../../src/lib/assert.ts';
import { logIndex, type NodeId, nodeId, term } from '../../../src/lib/ids.ts';
import {
  type AppendEntries,
  type Heartbeat,
  type Input,
  type LogEntry,
  type Message,
  type Raft,
  type RaftConfig,
  type Ready,
  raftDefaults,
} from '../../../src/raft/index.ts';
import { Disk } from '../../support/raft/disk.ts';
import { logStart } from '../../support/raft/entries.ts';

export const n1 = nodeId('n1');
export const n2 = nodeId('n2');
export const n3 = nodeId('n3');

export * from '../../support/raft/entries.ts';
export { logIndex as at, term as inTerm } from '../../../src/lib/ids.ts';

export type MessageOf<K extends Message['kind']> = Extract<Message, { kind: K }>;

const encoder = new TextEncoder();

export interface SingleNodeStart {
  readonly term?: number;
  readonly votedFor?: NodeId;
  readonly log?: readonly LogEntry[];
  readonly commitIndex?: number;
  readonly appliedIndex?: number;
  readonly voters?: readonly NodeId[];
  readonly learners?: readonly NodeId[];
  /** The compaction point; `log` holds the entries after it. */
  readonly compacted?: readonly [index: number, term: number];
  readonly config?: Partial<RaftConfig>;
}

/** The combined output of one or more Readys, in order. */
export interface Work {
  readonly sent: readonly { readonly to: NodeId; readonly message: Message }[];
  readonly readys: readonly Ready[];
}

export interface SingleNode {
  readonly raft: Raft;
  step(input: Input): void;
  receive(from: NodeId, message: Message): void;
  tick(count?: number): void;
  /** Takes one Ready without processing it. */
  take(): Ready;
  /** Processes all Readys, immediately reporting batches as durable and entries as applied. */
  settle(): Work;
  /** Runs `settle` and returns the sent messages of one kind. */
  messages<K extends Message['kind']>(kind: K): readonly MessageOf<K>[];
  /** The log as a disk would hold it, built from the batches handed out so far. */
  written(): readonly LogEntry[];
  /** The compaction point of that log. */
  compactedIndex(): number;
}

export function startNode(start: SingleNodeStart = {}): SingleNode {
  const [baseIndex, baseTerm] = start.compacted ?? [0, 0];
  const members = { voters: start.voters ?? [n1, n2, n3], learners: start.learners ?? [] };
  const compacted = { ...logStart(members), index: logIndex(baseIndex), term: term(baseTerm) };
  const disk = new Disk({ ...start, compacted });
  const raft = disk.open({ id: n1, seed: 7, ...start.config }, start.appliedIndex ?? baseIndex);
  const take = (): Ready => {
    const ready = raft.takeReady();
    if (ready.persist) disk.write(ready.persist);
    return ready;
  };
  const settle = (): Work => {
    const readys: Ready[] = [];
    while (raft.hasReady()) {
      const ready = take();
      readys.push(ready);
      const { persist } = ready;
      if (persist) raft.step({ kind: 'persisted', sequence: persist.sequence, term: persist.term });
      if (ready.install) raft.step({ kind: 'applied', index: ready.install.index });
      const last = ready.committed.at(-1);
      if (last) raft.step({ kind: 'applied', index: last.index });
    }
    return { readys, sent: readys.flatMap((one) => [...one.sendNow, ...one.sendAfterPersist]) };
  };
  return {
    raft,
    step: (input) => raft.step(input),
    receive: (from, message) => raft.step({ kind: 'message', from, message }),
    tick: (count = 1) => {
      for (let done = 0; done < count; done++) raft.step({ kind: 'tick' });
    },
    take,
    settle,
    messages: (kind) =>
      settle().sent.flatMap(({ message }) => (isOf(message, kind) ? [message] : [])),
    written: () => disk.log,
    compactedIndex: () => disk.compacted.index,
  };
}

function isOf<K extends Message['kind']>(message: Message, kind: K): message is MessageOf<K> {
  return message.kind === kind;
}

/** Lets the election timeout pass. */
export function timeOut(node: SingleNode): void {
  node.tick(2 * raftDefaults.electionTicks);
}

export function grantPreVotes(node: SingleNode, ...voters: NodeId[]): void {
  const nextTerm = term(node.raft.view().term + 1);
  for (const voter of voters) {
    node.receive(voter, { kind: 'preVoteResponse', term: nextTerm, voteGranted: true });
  }
}

export function vote(node: SingleNode, from: NodeId, voteGranted = true): void {
  node.receive(from, { kind: 'requestVoteResponse', term: node.raft.view().term, voteGranted });
}

/** Makes the node a candidate whose own vote is durable and counted. */
export function becomeCandidate(node: SingleNode): Work {
  while (node.raft.view().role === 'follower') node.tick();
  node.settle();
  grantPreVotes(node, n2);
  return node.settle();
}

/** Elects the node with the vote of n2. Returns its output, including the no-op's AppendEntries. */
export function becomeLeader(node: SingleNode): Work {
  becomeCandidate(node);
  vote(node, n2);
  return node.settle();
}

export function startLeader(start?: SingleNodeStart): { node: SingleNode; work: Work } {
  const node = startNode(start);
  return { node, work: becomeLeader(node) };
}

/** Starts a leader whose log n2 has acknowledged up to `matchIndex`. */
export function startAcknowledged(matchIndex: number, start?: SingleNodeStart) {
  const { node, work } = startLeader(start);
  acknowledge(node, n2, work, matchIndex);
  node.settle();
  return { node, work };
}

export function appendEntries(
  atTerm: number,
  prev: readonly [index: number, term: number],
  newEntries: readonly LogEntry[],
  leaderCommit = 0,
): AppendEntries {
  return {
    kind: 'appendEntries',
    term: term(atTerm),
    session: 1,
    prevLogIndex: logIndex(prev[0]),
    prevLogTerm: term(prev[1]),
    entries: newEntries,
    leaderCommit: logIndex(leaderCommit),
  };
}

export function heartbeat(atTerm: number, leaderCommit = 0, round = 0): Heartbeat {
  return {
    kind: 'heartbeat',
    term: term(atTerm),
    session: 1,
    leaderCommit: logIndex(leaderCommit),
    round,
    quiesceTicks: 0,
  };
}

export function requestVote(
  atTerm: number,
  last: readonly [index: number, term: number],
): MessageOf<'requestVote'> {
  return {
    kind: 'requestVote',
    term: term(atTerm),
    lastLogIndex: logIndex(last[0]),
    lastLogTerm: term(last[1]),
    transfer: false,
  };
}

/** Delivers a peer's acknowledgement of `matchIndex`, in the session of its last AppendEntries. */
export function acknowledge(node: SingleNode, from: NodeId, work: Work, matchIndex: number): void {
  node.receive(from, {
    ...reply(node, from, work),
    success: true,
    matchIndex: logIndex(matchIndex),
  });
}

/** Delivers a peer's rejection of prevLogIndex `prevLogIndex`. */
export function rejectAppend(
  node: SingleNode,
  from: NodeId,
  work: Work,
  prevLogIndex: number,
  hint: readonly [conflictIndex: number, conflictTerm: number],
): void {
  node.receive(from, {
    ...reply(node, from, work),
    success: false,
    matchIndex: logIndex(prevLogIndex),
    conflictIndex: logIndex(hint[0]),
    conflictTerm: term(hint[1]),
  });
}

/** Delivers n2's heartbeat response, by default in the session of its last AppendEntries. */
export function ackHeartbeat(node: SingleNode, work: Work, inSession?: number): void {
  const { term: atTerm, session } = reply(node, n2, work);
  node.receive(n2, {
    kind: 'heartbeatResponse',
    term: atTerm,
    session: inSession ?? session,
    round: 0,
  });
}

function reply(node: SingleNode, from: NodeId, work: Work): MessageOf<'appendEntriesResponse'> {
  const { session } = defined(sentTo(work, from, 'appendEntries').at(-1), 'something was sent');
  return {
    kind: 'appendEntriesResponse',
    term: node.raft.view().term,
    session,
    success: true,
    matchIndex: logIndex(0),
    conflictTerm: term(0),
    conflictIndex: logIndex(0),
  };
}

export function sentTo<K extends Message['kind']>(
  work: Work,
  to: NodeId,
  kind: K,
): readonly MessageOf<K>[] {
  return work.sent.flatMap(({ to: peer, message }) =>
    peer === to && isOf(message, kind) ? [message] : [],
  );
}

export function committedBy(work: Work): readonly number[] {
  return work.readys.flatMap((ready) => ready.committed.map((one) => one.index));
}

export function propose(node: SingleNode, ...texts: string[]): void {
  const proposals = texts.map((text, at) => ({ token: at + 1, payload: encoder.encode(text) }));
  node.step({ kind: 'propose', proposals });
}
