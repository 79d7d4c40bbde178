// Checks Raft's cluster-wide invariants during a run: Election Safety (5.2), Log Matching (5.3),
// Leader Completeness (5.4), State Machine Safety (5.4.3), and that committed entries are durable
// on a quorum. The Raft core asserts only what a single node can see.
import { crc32 } from 'node:zlib';
import type { Violation } from '../../support/checkers/history.ts';
import type { StoredLog, LogStore } from '../../../src/core/ports/ports.ts';
import type { NodeStatus } from '../../../src/core/ports/registry-node.ts';
import type {
  LogEntry,
  CompactionPoint,
  Configuration,
  PersistBatch,
} from '../../../src/core/raft/index.ts';
import { term as toTerm } from '../../../src/shared/lib/ids.ts';
import { termsOf } from './log-terms.ts';
import { MembershipLedger } from './membership-ledger.ts';
import { type KnownDisk, MessageLedger } from './message-ledger.ts';

type Status = Pick<NodeStatus, 'role' | 'term' | 'commitIndex' | 'stateHash' | 'stateHashIndex'>;

interface NodeLog {
  /**
   * The term of each entry at position index - 1: as submitted to the disk, and as known durable.
   */
  submitted: number[];
  durable: number[];
  /** By term, the length of `durable` after the last batch of that term. */
  readonly reached: Map<number, number>;
  term: number;
  votedFor: string | undefined;
}

/** Observes a node's log I/O, for coverage counters. */
export interface LogObserver {
  readonly read: () => void;
  /** A batch that advances the compaction point is about to be written. */
  readonly compacted: (compacted: CompactionPoint) => void;
  /** An append is waiting for disk space and will be retried. */
  readonly starved: () => void;
}

export class RaftLedger {
  readonly membership = new MembershipLedger();
  readonly messages: MessageLedger;
  readonly #fail: (violation: Violation) => void;
  readonly #logs = new Map<string, NodeLog>();
  readonly #leaders = new Map<number, string>();
  /** Each leader's commit index at the start of its term. */
  readonly #committedBefore = new Map<number, number>();
  /** Every entry ever written, with its predecessor, by index and term. */
  readonly #entries = new Map<number, { readonly what: string; readonly entry: LogEntry }>();
  readonly #committed: number[] = [];
  /** The term in which each entry was committed, which may be later than its own. */
  readonly #committedIn: number[] = [];
  readonly #hashes = new Map<number, string>();
  readonly #votes = new Map<string, string>();
  readonly #applied = new Map<string, number>();
  readonly #commands: LogEntry[] = [];
  /** Lost incarnations, which must never send again. */
  readonly #former = new Set<string>();
  /** Nodes that lost their disk, with their new incarnation. */
  readonly #newIncarnations = new Map<string, string>();
  /** Nodes whose data directory durably records its cluster membership. */
  readonly #recorded = new Set<string>();
  #lost = 0;

  readonly #maxPromotionLag: number;

  /** `maxPromotionLag` is the number of entries that a learner may lack when promoted. */
  constructor(fail: (violation: Violation) => void, maxPromotionLag: number) {
    this.#fail = fail;
    this.#maxPromotionLag = maxPromotionLag;
    this.messages = new MessageLedger((node) => this.#disk(node), fail);
  }

  /** Entries known to be committed, by index. */
  get committed(): readonly LogEntry[] {
    return this.#commands;
  }

  get highestTerm(): number {
    return Math.max(0, ...this.#leaders.keys());
  }

  get elections(): number {
    return this.#leaders.size;
  }

  /** Called when a node has opened its log. Everything durable before the restart must be there. */
  opened(node: string, atOpen: StoredLog): void {
    const before = this.#logs.get(node);
    const found = [...this.#termsUpTo(atOpen.compacted, before?.submitted), ...termsOf(atOpen)];
    if (before !== undefined) {
      for (const [at, term] of before.durable.entries()) {
        // A truncation may have become durable without being confirmed.
        if (found[at] === term || before.submitted[at] !== term) continue;
        this.#report('G1', `${node} lost entry ${at + 1} of term ${term}, which its disk had`);
      }
      if (atOpen.hardState.term < before.term) {
        this.#report(
          'raft',
          `${node} went back from term ${before.term} to ${atOpen.hardState.term}`,
        );
      } else if (
        atOpen.hardState.term === before.term &&
        before.votedFor !== undefined &&
        atOpen.hardState.votedFor !== before.votedFor
      ) {
        this.#report('raft', `${node} forgot its vote of term ${before.term}`);
      }
    }
    const { term, votedFor } = atOpen.hardState;
    // The vote may have become durable without being confirmed.
    if (votedFor !== undefined) this.#votes.set(`${term} ${node}`, votedFor);
    const reached = new Map([[term, found.length]]);
    this.#logs.set(node, { submitted: [...found], durable: found, reached, term, votedFor });
  }

  /**
   * The node lost its disk. Its earlier acknowledgements still count, but the new incarnation must
   * not write until it has been admitted (G14).
   */
  wiped(
    node: string,
    { former, incarnation }: { readonly former: string; readonly incarnation: string },
  ): void {
    this.#former.add(former);
    if (this.#former.has(incarnation)) {
      this.#report('G14', `${node} reuses the incarnation of a lost data-dir`);
    }
    const log = this.#logs.get(node);
    if (log !== undefined) this.#logs.set(`${node} before ${++this.#lost}`, log);
    this.#logs.delete(node);
    this.#applied.delete(node);
    this.#newIncarnations.set(node, incarnation);
    this.#recorded.delete(node);
  }

  /**
   * Drops these entries from the node's log if all other nodes have them on disk, so that nothing
   * is lost.
   */
  dropEntries(node: string, { firstIndex, lastIndex }: { firstIndex: number; lastIndex: number }) {
    const log = this.#logs.get(node);
    const of = log?.durable[lastIndex - 1];
    const others = [...this.#logs].filter(([name]) => name !== node && !name.includes(' '));
    if (log === undefined || of === undefined || lastIndex !== log.durable.length) return false;
    if (others.some(([, { durable }]) => durable[lastIndex - 1] !== of)) return false;
    log.durable.length = firstIndex - 1;
    log.submitted.length = firstIndex - 1;
    return true;
  }

  /** The node's identity.json now records its membership. */
  recordedMembership(node: string): void {
    this.#recorded.add(node);
  }

  /** The first entry of a restored cluster is already compacted. */
  restored({ index, payload }: Configuration): void {
    const entry = { kind: 'bootstrap', index, term: toTerm(1), payload } as const;
    this.#entries.set(keyOf(index, entry.term), { what: 'a restore', entry });
    this.membership.written(entry);
  }

  /** The node lost its log and state before recording its membership or acknowledging it. */
  startedEmpty(node: string): void {
    if (this.#recorded.has(node))
      this.#report('G14', `${node} starts empty although it is a member`);
    this.#logs.delete(node);
    this.#applied.delete(node);
  }

  /** The terms up to a compaction point. Only committed entries may be compacted. */
  #termsUpTo({ index, term }: CompactionPoint, held: readonly number[] = []): number[] {
    const terms = Array.from(
      { length: index },
      (_, at) => this.#committed[at] ?? held[at] ?? (term as number),
    );
    const is = terms[index - 1];
    if (is !== undefined && is !== term) {
      this.#report('raft', `a log starts after ${index} of term ${term}, which is of term ${is}`);
    }
    return terms;
  }

  /** Wraps a node's log store to observe every batch. */
  observe(node: string, store: LogStore, observer: LogObserver): LogStore {
    this.opened(node, store.atOpen);
    return {
      atOpen: store.atOpen,
      get bytes() {
        return store.bytes;
      },
      get sealedBytes() {
        return store.sealedBytes;
      },
      get outOfSpace() {
        return store.outOfSpace;
      },
      resume: () => {
        if (store.outOfSpace === 'appends') observer.starved();
        store.resume();
      },
      append: (batch) => {
        if (batch.compacted !== undefined) observer.compacted(batch.compacted);
        this.#onSubmitted(node, batch);
        return store.append(batch).then(() => this.#onDurable(node, batch));
      },
      read: (from, to, maxBytes) => {
        observer.read();
        return store.read(from, to, maxBytes);
      },
      close: () => store.close(),
    };
  }

  /** Checks the status that a node reports after an event. */
  check(node: string, status: Status): void {
    this.#checkCommits(node, status);
    const index = status.stateHashIndex;
    if (this.#applied.get(node) === index) return;
    this.#applied.set(node, index);
    if (index > status.commitIndex && index > 1) {
      this.#report(
        'raft',
        `${node} applied ${index} beyond its commit index ${status.commitIndex}`,
      );
    }
    // There is no state to compare until something is applied.
    if (index === 0) return;
    const known = this.#hashes.get(index);
    if (known === undefined) this.#hashes.set(index, status.stateHash);
    else if (known !== status.stateHash) {
      this.#report('G12', `${node} diverges from another node at index ${index}`);
    }
  }

  restarted(node: string): void {
    this.#applied.delete(node);
  }

  #onSubmitted(node: string, { hardState, truncateAfter, compacted, entries }: PersistBatch): void {
    const log = this.#logs.get(node);
    if (log === undefined) return;
    const incarnation = this.#newIncarnations.get(node);
    // Merely storing a newer term promises nothing.
    const promises =
      entries.length > 0 || compacted !== undefined || hardState.votedFor !== undefined;
    if (promises && incarnation !== undefined && !this.membership.admits(node, incarnation)) {
      this.#report('G14', `${node} lost its disk and writes before readmission`);
    }
    if (truncateAfter !== undefined) {
      if (!this.#mayTruncate(log, truncateAfter, entries[0])) {
        this.#report('raft', `${node} truncates committed entries after ${truncateAfter}`);
      }
      log.submitted.length = truncateAfter;
    }
    if (compacted !== undefined) this.#compact(node, log, compacted);
    for (const entry of entries) this.#append(node, log, entry);
  }

  #compact(node: string, log: NodeLog, point: CompactionPoint): void {
    if (log.submitted[point.index - 1] === point.term) return;
    // The whole log is discarded, so no entry after the snapshot may be committed.
    for (let at: number = point.index; at < log.submitted.length; at++) {
      if (log.submitted[at] !== this.#committed[at] || log.submitted[at] === undefined) continue;
      this.#report('raft', `${node} drops the committed entry ${at + 1} for a snapshot`);
    }
    log.submitted = this.#termsUpTo(point, log.submitted);
  }

  /**
   * Leader Completeness holds from the term of the commit. A node that has not stored that term was
   * not in the quorum, and must still accept an earlier leader's delayed, conflicting entry.
   */
  #mayTruncate(log: NodeLog, after: number, replacement: LogEntry | undefined): boolean {
    const held = log.submitted[after];
    if (held === undefined || held !== this.#committed[after]) return true;
    if (replacement === undefined || replacement.term === held) return false;
    return Math.max(log.term, replacement.term) < (this.#committedIn[after] ?? 0);
  }

  #append(node: string, log: NodeLog, entry: LogEntry): void {
    const { index, term } = entry;
    const previous = log.submitted[index - 2] ?? 0;
    const what = `${entry.kind} ${crc32(entry.payload)} after ${previous}`;
    const known = this.#entries.get(keyOf(index, term));
    this.membership.written(entry);
    if (known === undefined && entry.kind === 'membership') this.#checkPromotion(log, entry);
    if (known === undefined) this.#entries.set(keyOf(index, term), { what, entry });
    else if (known.what !== what) {
      this.#report(
        'raft',
        `${node} holds ${what} at ${index} of term ${term}, another ${known.what}`,
      );
    }
    log.submitted[index - 1] = term;
  }

  /** A promoted learner must have caught up, or a quorum that includes it would stall (4.2.1). */
  #checkPromotion({ submitted }: NodeLog, entry: LogEntry): void {
    const [before] = this.membership.inLog(submitted, entry.index - 1);
    const now = this.membership.of(entry)?.voters ?? [];
    for (const voter of now.filter((one) => before?.voters.includes(one) === false)) {
      if (!this.#recorded.has(voter)) {
        const evidence = `${voter} becomes a voter at ${entry.index}, before it has persisted its membership`;
        this.#report('G14', evidence);
      }
      const held = this.#logs.get(voter)?.durable.length ?? 0;
      if (held + this.#maxPromotionLag >= entry.index - 1) continue;
      this.#report('G1', `${voter} becomes a voter at ${entry.index}, with ${held} on its disk`);
    }
  }

  #onDurable(node: string, { hardState, truncateAfter, compacted, entries }: PersistBatch): void {
    const log = this.#logs.get(node);
    if (log === undefined) return;
    // A vote that never became durable was never sent.
    const vote = `${hardState.term} ${node}`;
    const before = this.#votes.get(vote);
    if (hardState.votedFor !== undefined) {
      if (before !== undefined && before !== hardState.votedFor) {
        this.#report('raft', `${node} voted for ${before} and ${hardState.votedFor} in one term`);
      }
      this.#votes.set(vote, hardState.votedFor);
    }
    if (truncateAfter !== undefined) log.durable.length = truncateAfter;
    if (compacted !== undefined && log.durable[compacted.index - 1] !== compacted.term) {
      log.durable = this.#termsUpTo(compacted, log.durable);
    }
    for (const { index, term } of entries) log.durable[index - 1] = term;
    log.reached.set(hardState.term, log.durable.length);
    log.term = hardState.term;
    log.votedFor = hardState.votedFor;
  }

  /** Called when a node becomes leader, with its commit index if that is known. */
  leads(node: string, term: number, commitIndex: number | undefined): void {
    const known = this.#leaders.get(term);
    if (known === node) return;
    if (known !== undefined) {
      this.#report('raft', `${node} and ${known} both lead in term ${term}`);
      return;
    }
    this.#leaders.set(term, node);
    if (commitIndex !== undefined) this.#committedBefore.set(term, commitIndex);
    const log = this.#logs.get(node);
    // Votes can arrive after a later leader has committed more. Require only what was committed
    // when that leader's term began.
    const later = [...this.#committedBefore].filter(([of]) => of > term).map(([, index]) => index);
    const before = this.#committed.slice(0, Math.min(this.#committed.length, ...later));
    const missing = before.findIndex((of, at) => log?.submitted[at] !== of);
    if (missing >= 0) {
      this.#report(
        'raft',
        `${node} leads in term ${term} without the committed entry ${missing + 1}`,
      );
    }
  }

  /**
   * 5.4.2: a leader commits by counting replicas only for entries of its own term. Earlier entries
   * are committed indirectly.
   */
  #checkCommitTerm(node: string, log: NodeLog, { commitIndex, term, role }: Status): void {
    const before = this.#committedBefore.get(term);
    if (role !== 'leader' || before === undefined || commitIndex <= before) return;
    const of = log.submitted[commitIndex - 1];
    if (of === undefined || of === term) return;
    this.#report(
      'raft',
      `${node} leads in term ${term} and committed ${commitIndex} of term ${of}`,
    );
  }

  #checkCommits(node: string, status: Status): void {
    const { commitIndex, term } = status;
    const log = this.#logs.get(node);
    if (log === undefined) return;
    this.#checkCommitTerm(node, log, status);
    for (let index = this.#committed.length + 1; index <= commitIndex; index++) {
      const of = log.submitted[index - 1];
      if (of === undefined) {
        this.#report('raft', `${node} counts ${index} as committed, which is not in its log`);
        return;
      }
      // The first entry is committed by definition.
      if (index > 1 && !this.#onQuorum(index, of)) {
        const evidence = `${node} committed ${index} in term ${term}, which only ${[...this.#holders(index, of)].join(', ')} have on disk`;
        this.#report('G1', evidence);
      }
      this.#committed.push(of);
      this.#committedIn.push(log.submitted[commitIndex - 1] ?? of);
      const entry = this.#entries.get(keyOf(index, of))?.entry;
      if (entry === undefined) continue;
      this.#commands.push(entry);
      this.membership.commit(entry);
    }
    if (log.submitted[commitIndex - 1] !== this.#committed[commitIndex - 1]) {
      this.#report('raft', `${node} has another committed entry at ${commitIndex}`);
    }
  }

  #disk(node: string): KnownDisk | undefined {
    const log = this.#logs.get(node);
    if (log === undefined) return undefined;
    const { durable, reached, term } = log;
    const incarnation = this.#newIncarnations.get(node);
    const voteless = incarnation !== undefined && !this.membership.wasVoter(node, incarnation);
    return {
      voteless,
      durable,
      // A write may hold entries of one term and a vote of the next.
      reached: (of) => Math.max(durable.length, reached.get(of) ?? 0),
      term,
      voteIn: (inTerm) => this.#votes.get(`${inTerm} ${node}`),
      unrecorded: (index) => !this.#recorded.has(node) && this.#makesMember(node, durable, index),
    };
  }

  /** Whether the configuration at `index` of this log includes the node's current incarnation. */
  #makesMember(node: string, terms: readonly number[], index: number): boolean {
    const incarnation = this.#newIncarnations.get(node);
    const [known] = this.membership.inLog(terms, index);
    if (known === undefined || known.index > index) return false;
    return known.members.some((member) => {
      return member.nodeId === node && member.incarnation === (incarnation ?? member.incarnation);
    });
  }

  /** The nodes that have the entry on disk, or had it before losing the disk. */
  #holders(index: number, term: number): ReadonlySet<string> {
    const found = new Set<string>();
    for (const [name, { durable }] of this.#logs) {
      const [node = ''] = name.split(' ');
      if (durable[index - 1] === term) found.add(node);
    }
    return found;
  }

  /** Uses the configurations in the leader's log, which a follower may not have yet. */
  #onQuorum(index: number, of: number): boolean {
    const holders = this.#holders(index, of);
    return [...this.#logs.values()]
      .filter(({ submitted }) => submitted[index - 1] === of)
      .flatMap(({ submitted }) => this.membership.inLog(submitted, index))
      .some(({ voters }) => 2 * voters.filter((one) => holders.has(one)).length > voters.length);
  }

  #report(guarantee: string, evidence: string): void {
    this.#fail({ guarantee, evidence });
  }
}

const keyOf = (index: number, term: number): number => index * 2 ** 20 + term;
