// A fixture with one real Raft core; the test plays its peers, disk and clock. Used by the Figure 2
// tests.
import { defined } from '../../../../src/shared/lib/assert.ts';
import { logIndex, type NodeId, nodeId, term } from '../../../../src/shared/lib/ids.ts';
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
} from '../../../../src/core/raft/index.ts';
import { Disk } from '../../../support/raft/disk.ts';
import { logStart } from '../../../support/raft/entries.ts';

export const n1 = nodeId('n1');
export const n2 = nodeId('n2');
export const n3 = nodeId('n3');

export * from '../../../support/raft/entries.ts';
export { logIndex as at, term as inTerm } from '../../../../src/shared/lib/ids.ts';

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

export class SingleNode {
  readonly raft: Raft;
  readonly #disk: Disk;

  constructor(start: SingleNodeStart) {
    const [baseIndex, baseTerm] = start.compacted ?? [0, 0];
    const members = { voters: start.voters ?? [n1, n2, n3], learners: start.learners ?? [] };
    const compacted = { ...logStart(members), index: logIndex(baseIndex), term: term(baseTerm) };
    const config = { id: n1, seed: 7, ...start.config };
    this.#disk = new Disk({ ...start, compacted });
    this.raft = this.#disk.open(config, start.appliedIndex ?? baseIndex);
  }

  step(input: Input): void {
    this.raft.step(input);
  }

  receive(from: NodeId, message: Message): void {
    this.step({ kind: 'message', from, message });
  }

  tick(count = 1): void {
    for (let done = 0; done < count; done++) this.step({ kind: 'tick' });
  }

  /** Takes one Ready without processing it. */
  take(): Ready {
    const ready = this.raft.takeReady();
    if (ready.persist) this.#disk.write(ready.persist);
    return ready;
  }

  /** Processes all Readys, immediately reporting batches as durable and entries as applied. */
  settle(): Work {
    const readys: Ready[] = [];
    while (this.raft.hasReady()) {
      const ready = this.take();
      readys.push(ready);
      const { persist } = ready;
      if (persist) this.step({ kind: 'persisted', sequence: persist.sequence, term: persist.term });
      if (ready.install) this.step({ kind: 'applied', index: ready.install.index });
      const last = ready.committed.at(-1);
      if (last) this.step({ kind: 'applied', index: last.index });
    }
    return { readys, sent: readys.flatMap((one) => [...one.sendNow, ...one.sendAfterPersist]) };
  }

  /** Runs `settle` and returns the sent messages of one kind. */
  messages<K extends Message['kind']>(kind: K): readonly MessageOf<K>[] {
    return this.settle().sent.flatMap(({ message }) => (isOf(message, kind) ? [message] : []));
  }

  /** The log as a disk would hold it, built from the batches handed out so far. */
  written(): readonly LogEntry[] {
    return this.#disk.log;
  }

  /** The compaction point of that log. */
  compactedIndex(): number {
    return this.#disk.compacted.index;
  }

  /** Lets the election timeout pass. */
  timeOut(): void {
    this.tick(2 * raftDefaults.electionTicks);
  }

  grantPreVotes(...voters: NodeId[]): void {
    const nextTerm = term(this.raft.view().term + 1);
    for (const voter of voters) {
      this.receive(voter, { kind: 'preVoteResponse', term: nextTerm, voteGranted: true });
    }
  }

  vote(from: NodeId, voteGranted = true): void {
    this.receive(from, { kind: 'requestVoteResponse', term: this.raft.view().term, voteGranted });
  }

  /** Makes the node a candidate whose own vote is durable and counted. */
  becomeCandidate(): Work {
    while (this.raft.view().role === 'follower') this.tick();
    this.settle();
    this.grantPreVotes(n2);
    return this.settle();
  }

  /** Elects the node with the vote of n2. Returns its output, including the no-op's AppendEntries. */
  becomeLeader(): Work {
    this.becomeCandidate();
    this.vote(n2);
    return this.settle();
  }

  /** Delivers a peer's acknowledgement of `matchIndex`, in the session of its last AppendEntries. */
  acknowledge(from: NodeId, work: Work, matchIndex: number): void {
    this.receive(from, {
      ...this.#reply(from, work),
      success: true,
      matchIndex: logIndex(matchIndex),
    });
  }

  /** Delivers a peer's rejection of prevLogIndex `prevLogIndex`. */
  rejectAppend(
    from: NodeId,
    work: Work,
    prevLogIndex: number,
    hint: readonly [conflictIndex: number, conflictTerm: number],
  ): void {
    this.receive(from, {
      ...this.#reply(from, work),
      success: false,
      matchIndex: logIndex(prevLogIndex),
      conflictIndex: logIndex(hint[0]),
      conflictTerm: term(hint[1]),
    });
  }

  /** Delivers n2's heartbeat response, by default in the session of its last AppendEntries. */
  ackHeartbeat(work: Work, inSession?: number): void {
    const { term: atTerm, session } = this.#reply(n2, work);
    this.receive(n2, {
      kind: 'heartbeatResponse',
      term: atTerm,
      session: inSession ?? session,
      round: 0,
    });
  }

  #reply(from: NodeId, work: Work): MessageOf<'appendEntriesResponse'> {
    const { session } = defined(sentTo(work, from, 'appendEntries').at(-1), 'something was sent');
    return {
      kind: 'appendEntriesResponse',
      term: this.raft.view().term,
      session,
      success: true,
      matchIndex: logIndex(0),
      conflictTerm: term(0),
      conflictIndex: logIndex(0),
    };
  }

  propose(...texts: string[]): void {
    const proposals = texts.map((text, at) => ({ token: at + 1, payload: encoder.encode(text) }));
    this.step({ kind: 'propose', proposals });
  }
}

export const startNode = (start: SingleNodeStart = {}): SingleNode => new SingleNode(start);

function isOf<K extends Message['kind']>(message: Message, kind: K): message is MessageOf<K> {
  return message.kind === kind;
}

export function startLeader(start?: SingleNodeStart): { node: SingleNode; work: Work } {
  const node = startNode(start);
  return { node, work: node.becomeLeader() };
}

/** Starts a leader whose log n2 has acknowledged up to `matchIndex`. */
export function startAcknowledged(matchIndex: number, start?: SingleNodeStart) {
  const { node, work } = startLeader(start);
  node.acknowledge(n2, work, matchIndex);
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
