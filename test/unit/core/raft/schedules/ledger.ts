// The global ground truth of a schedule, hidden from the nodes: which entries exist and are
// committed, the leader of each term, and the outcome of each proposal and read.
import type { NodeId } from '../../../../../src/shared/lib/ids.ts';
import type { LogEntry } from '../../../../../src/core/raft/index.ts';
import { BOOTSTRAP, NOOP, tokenOf } from './log.ts';
import { check } from './check.ts';

interface ProposalRecord {
  readonly member: number;
  readonly starts: number;
  result: 'none' | 'appended' | 'rejected';
  /** The index at which it was appended, if it was. */
  index: number;
  term: number;
  committed: boolean;
}

interface ReadRecord {
  readonly member: number;
  readonly starts: number;
  /** The step in which the read was requested. */
  readonly startStep: number;
  /** The highest commit index of any node when the read was requested. */
  readonly minIndex: number;
  result: 'none' | 'confirmed' | 'rejected';
}

export interface Ledger {
  /** Steps so far. */
  now: number;
  lastToken: number;
  readonly leaders: Map<number, NodeId>;
  /** The token and the preceding term of the entry at (index, term). */
  readonly entries: Map<number, string>;
  /** The only token allowed at (index, term), as reported by a leader. */
  readonly entryTokens: Map<number, number>;
  /** `committed[i]` is the term of the committed entry at index i + 1. */
  readonly committed: number[];
  /** The term in which it was first known that index i + 1 is committed. */
  readonly commitTerms: number[];
  /** The highest commit index any node ever had. */
  highestCommit: number;
  readonly proposals: Map<number, ProposalRecord>;
  readonly reads: Map<number, ReadRecord>;
}

export function createLedger(): Ledger {
  return {
    now: 0,
    lastToken: 0,
    leaders: new Map(),
    entries: new Map(),
    entryTokens: new Map(),
    committed: [],
    commitTerms: [],
    highestCommit: 0,
    proposals: new Map(),
    reads: new Map(),
  };
}

const TERMS = 2 ** 20;

function keyOf(index: number, term: number): number {
  return index * TERMS + term;
}

/**
 * Records an entry of a log. Checks log matching: each (index, term) has one content and one
 * preceding term and so, by induction, one prefix.
 */
export function noteEntry(ledger: Ledger, previousTerm: number, entry: LogEntry): void {
  const token = tokenOf(entry);
  const at = keyOf(entry.index, entry.term);
  const identity = `${previousTerm} ${token}`;
  check((ledger.entries.get(at) ?? identity) === identity, 'log matching', () => {
    return `two logs hold (${entry.index}, term ${entry.term}) after different entries`;
  });
  ledger.entries.set(at, identity);
  const expected = ledger.entryTokens.get(at);
  check(expected === undefined || expected === token, 'one result per token', () => {
    return `proposal ${expected} was reported at (${entry.index}, term ${entry.term}), but ${token} is`;
  });
  const rejected = ledger.proposals.get(token)?.result === 'rejected';
  check(!rejected, 'a rejected proposal is never applied', () => {
    return `proposal ${token} was rejected, and is in a log at ${entry.index}`;
  });
}

/** Records where a leader appended a proposal. */
export function noteAppended(ledger: Ledger, token: number, index: number, term: number): void {
  ledger.entryTokens.set(keyOf(index, term), token);
}

/** Records a committed entry. Checks state machine safety: all nodes get the same entries. */
export function noteCommitted(ledger: Ledger, entry: LogEntry, knownInTerm: number): void {
  const { committed } = ledger;
  const known = committed[entry.index - 1];
  if (known !== undefined) {
    check(known === entry.term, 'state machine safety', () => {
      return `two entries were committed at index ${entry.index}`;
    });
    return;
  }
  check(committed.length === entry.index - 1, 'state machine safety', () => {
    return `index ${entry.index} was committed before ${committed.length + 1}`;
  });
  committed.push(entry.term);
  ledger.commitTerms.push(knownInTerm);
  const token = tokenOf(entry);
  if (token === NOOP || token === BOOTSTRAP) return;
  const proposal = ledger.proposals.get(token);
  check(proposal !== undefined && !proposal.committed, 'a proposal is applied once', () => {
    return `proposal ${token} was ${proposal ? 'committed twice' : 'never made'}`;
  });
  proposal.committed = true;
}

/**
 * Leader completeness: returns the index committed in earlier terms, which a leader of `term` must
 * hold. A leader elected late in an old term need not hold what later terms committed.
 */
export function committedBefore({ commitTerms }: Ledger, term: number): number {
  return commitTerms.findLastIndex((known) => known < term) + 1;
}

export function committedTerm(ledger: Ledger, index: number): number | undefined {
  return index === 0 ? 0 : ledger.committed[index - 1];
}

/** Election safety: a term has one leader. */
export function noteLeader(ledger: Ledger, term: number, leader: NodeId): void {
  const known = ledger.leaders.get(term) ?? leader;
  check(known === leader, 'election safety', () => `${known} and ${leader} lead term ${term}`);
  ledger.leaders.set(term, leader);
}
