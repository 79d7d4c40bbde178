// Checks Raft messages against the sender's disk. Votes and acknowledged entries must be durable
// (figure 2, "updated on stable storage before responding"), and no vote may go to a candidate with
// a less up-to-date log (5.4.1, 9.6). Such a bug causes harm only together with a crash, which few
// seeds hit, but the message reveals it at once.
import type { Violation } from '../../support/checkers/history.ts';
import type { Message } from '../../../src/core/raft/index.ts';

/** What a node is known to have on its disk. */
export interface KnownDisk {
  /** The node lost its data and has not been made a voter again (G14). */
  readonly voteless: boolean;
  /**
   * Whether the log up to `index` makes this incarnation a member while the data directory does not
   * record that yet, so that the node could still start from scratch (G14).
   */
  readonly unrecorded: (index: number) => boolean;
  /** The term of each durable entry, at position index - 1. */
  readonly durable: readonly number[];
  /**
   * The length of `durable` at the end of a term. A later leader may have truncated the log in the
   * same write as the entries being acknowledged.
   */
  readonly reached: (term: number) => number;
  readonly term: number;
  /** The node's durable vote in a current or past term. */
  readonly voteIn: (term: number) => string | undefined;
}

interface Claim {
  readonly index: number;
  readonly term: number;
}

export class MessageLedger {
  readonly #diskOf: (node: string) => KnownDisk | undefined;
  readonly #fail: (violation: Violation) => void;
  /** The best log that a candidate claimed to have, by candidate, voter and term. */
  readonly #claims = new Map<string, Claim>();

  constructor(
    diskOf: (node: string) => KnownDisk | undefined,
    fail: (violation: Violation) => void,
  ) {
    this.#diskOf = diskOf;
    this.#fail = fail;
  }

  onSend(from: string, to: string, message: Message): void {
    const disk = this.#diskOf(from);
    if (disk === undefined) return;
    const { term } = message;
    switch (message.kind) {
      case 'preVote':
        return this.#claim(from, to, message);
      case 'requestVote':
        this.#claim(from, to, message);
        if (disk.voteless) this.#failNonVoter(from, `requests votes in term ${term}`);
        if (disk.term <= term && disk.voteIn(term) !== from) {
          this.#failRaft(
            `${from} requests votes in term ${term}, and has no vote for itself on disk`,
          );
        }
        return;
      case 'preVoteResponse':
        if (message.voteGranted) this.#granted(from, to, disk, term);
        return;
      case 'requestVoteResponse':
        if (!message.voteGranted) return;
        if (disk.voteless) this.#failNonVoter(from, `votes for ${to} in term ${term}`);
        if (disk.unrecorded(disk.durable.length))
          this.#failUnrecorded(from, `votes for ${to} in term ${term}`);
        // With a later term on disk, the node cannot vote again in this one.
        if (disk.term <= term && disk.voteIn(term) !== to) {
          this.#failRaft(`${from} sent ${to} a vote in term ${term} that is not on its disk`);
        }
        return this.#granted(from, to, disk, term);
      case 'appendEntriesResponse':
        if (message.success && message.matchIndex > disk.reached(term)) {
          this.#failRaft(
            `${from} acknowledged to ${to} index ${message.matchIndex}, with ${disk.reached(term)} on disk`,
          );
        }
        if (message.success && disk.unrecorded(message.matchIndex)) {
          this.#failUnrecorded(from, `acknowledges ${message.matchIndex} to ${to}`);
        }
        return;
      case 'installSnapshotResponse':
        if (disk.unrecorded(message.index))
          this.#failUnrecorded(from, `has a snapshot to ${message.index}`);
        return;
      // These messages make no claim about the disk.
      case 'appendEntries':
      case 'heartbeat':
      case 'heartbeatResponse':
      case 'installSnapshot':
      case 'readIndexRequest':
      case 'readIndexResponse':
      case 'snapshotWanted':
      case 'timeoutNow':
    }
  }

  #claim(
    from: string,
    to: string,
    message: { readonly term: number; readonly lastLogIndex: number; readonly lastLogTerm: number },
  ): void {
    const key = `${from} ${to} ${message.term}`;
    const claim = { index: message.lastLogIndex, term: message.lastLogTerm };
    const before = this.#claims.get(key);
    if (before === undefined || isShorter(before, claim)) this.#claims.set(key, claim);
  }

  /**
   * Compares only entries of earlier terms. Entries of this or later terms arrived after the
   * request, while the response was waiting to be sent.
   */
  #granted(from: string, to: string, { durable, term: now }: KnownDisk, term: number): void {
    // While the vote waited for the disk, later leaders may have extended the log.
    if (term < now) return;
    const claim = this.#claims.get(`${to} ${from} ${term}`);
    const last = durable.findLastIndex((of) => of < term);
    const own = { index: last + 1, term: durable[last] ?? 0 };
    if (claim === undefined || !isShorter(claim, own)) return;
    this.#failRaft(
      `${from}, with ${own.index} of term ${own.term} on disk, votes for ${to} in term ${term} with ${claim.index} of term ${claim.term}`,
    );
  }

  #failNonVoter(node: string, what: string): void {
    const evidence = `${node} ${what}, but has not been a voter since it lost its log`;
    this.#fail({ guarantee: 'G14', evidence });
  }

  #failUnrecorded(node: string, what: string): void {
    const evidence = `${node} ${what}, before it has persisted its membership`;
    this.#fail({ guarantee: 'G14', evidence });
  }

  #failRaft(evidence: string): void {
    this.#fail({ guarantee: 'raft', evidence });
  }
}

function isShorter(one: Claim, other: Claim): boolean {
  return one.term === other.term ? one.index < other.index : one.term < other.term;
}
