// Checks on each Ready: batches, messages, committed entries, and results of proposals and reads.
import { defined } from '../../../../../src/shared/lib/assert.ts';
import type { NodeId } from '../../../../../src/shared/lib/ids.ts';
import type { Envelope, PersistBatch, Ready } from '../../../../../src/core/raft/index.ts';
import { check } from './check.ts';
import { committedTerm, type Ledger, noteAppended, noteCommitted, noteEntry } from './ledger.ts';
import { termOf } from './log.ts';
import type { Member } from './member.ts';
import { isDurableOnMajority } from './step-checks.ts';

/** Checks one Ready and applies it to the observer's log. */
export function checkReady(
  ledger: Ledger,
  members: readonly Member[],
  member: Member,
  ready: Ready,
): void {
  checkResults(ledger, members, member, ready);
  if (ready.persist) checkBatch(ledger, member, ready.persist);
  checkLogAgrees(ledger, member);
  checkCommitted(ledger, members, member, ready);
}

function checkBatch(ledger: Ledger, member: Member, batch: PersistBatch): void {
  const { log } = member.witness;
  check(batch.sequence === member.witness.lastSequence + 1, 'batches are consecutive', () => {
    return `${member.id} handed out batch ${batch.sequence} after ${member.witness.lastSequence}`;
  });
  member.witness.lastSequence = batch.sequence;
  const { truncateAfter } = batch;
  if (truncateAfter !== undefined) {
    check(truncateAfter >= member.witness.handedOutIndex, 'state machine safety', () => {
      return `${member.id} dropped committed entries after ${truncateAfter}`;
    });
    log.length = truncateAfter;
  }
  for (const entry of batch.entries) {
    check(entry.index === log.length + 1, 'log matching', () => {
      return `${member.id} wrote index ${entry.index} after ${log.length}`;
    });
    noteEntry(ledger, log.at(-1)?.term ?? 0, entry);
    log.push(entry);
  }
}

/** Checks a batch as it becomes durable. */
export function checkWrite({ id, disk, votes }: Member, { hardState }: PersistBatch): void {
  const { term, votedFor } = hardState;
  check(term >= disk.hardState.term, 'terms and commit index never fall', () => {
    return `${id} wrote term ${term} over ${disk.hardState.term}`;
  });
  if (votedFor === undefined) return;
  const before = votes.get(term) ?? votedFor;
  check(before === votedFor, 'one durable vote per term', () => {
    return `${id} voted for ${before} and ${votedFor} in term ${term}`;
  });
  votes.set(term, votedFor);
}

/** Compares the core's view with the observer's log and disk. */
function checkLogAgrees(ledger: Ledger, member: Member): void {
  const { witness } = member;
  const { log, reported, mustHold } = witness;
  const view = member.view();
  check(view.lastIndex === log.length, 'log matching', () => {
    return `${member.id} holds ${view.lastIndex} entries and handed out ${log.length}`;
  });
  const { persistedIndex } = view;
  check(
    termOf(reported, persistedIndex) === termOf(log, persistedIndex),
    'persisted index is durable',
    () => `${member.id} counts ${persistedIndex} as durable, without a completion`,
  );
  if (mustHold === undefined) return;
  witness.mustHold = undefined;
  const holds = termOf(log, mustHold) === committedTerm(ledger, mustHold);
  check(holds, 'leader completeness', () => {
    return `${member.id} leads term ${view.term} without the committed entry ${mustHold}`;
  });
}

function checkCommitted(
  ledger: Ledger,
  members: readonly Member[],
  member: Member,
  ready: Ready,
): void {
  if (ready.committed.length === 0) return;
  const { commitIndex, term } = member.view();
  for (const entry of ready.committed) {
    check(entry.index === member.witness.handedOutIndex + 1, 'handed out in order', () => {
      return `${member.id} handed out ${entry.index} after ${member.witness.handedOutIndex}`;
    });
    member.witness.handedOutIndex = entry.index;
    const before = defined(termOf(member.witness.log, entry.index - 1), 'the log reaches that far');
    noteEntry(ledger, before, entry);
    noteCommitted(ledger, entry, term);
  }
  check(commitIndex === member.witness.handedOutIndex, 'handed out in order', () => {
    return `${member.id} kept ${commitIndex} back`;
  });
  check(isDurableOnMajority(members, member, commitIndex), 'durable majority', () => {
    return `${member.id} committed ${commitIndex}, which no majority has on disk`;
  });
}

/**
 * Checks the durability rule when a message is actually sent. Later batches may be durable by then.
 */
export function checkSend(member: Member, { to, message }: Envelope): void {
  const { disk, votes } = member;
  const detail = (): string => `${message.kind} of term ${message.term} from ${member.id} to ${to}`;
  const name = 'persist before send';
  switch (message.kind) {
    case 'requestVote':
      check(isVoteDurable(member, message.term, member.id), name, detail);
      return;
    case 'requestVoteResponse':
      check(!message.voteGranted || isVoteDurable(member, message.term, to), name, detail);
      return;
    case 'appendEntriesResponse':
      if (!message.success) return;
      check(disk.hardState.term >= message.term, name, detail);
      check(
        disk.hardState.term > message.term || disk.log.length >= message.matchIndex,
        name,
        detail,
      );
      return;
    case 'appendEntries':
      check(votes.get(message.term) === member.id, name, detail);
      checkEntriesSent(member, message.prevLogIndex, message.entries.length);
      return;
    case 'installSnapshot':
    case 'timeoutNow':
    case 'heartbeat':
      check(votes.get(message.term) === member.id, name, detail);
      return;
    case 'installSnapshotResponse':
    case 'snapshotWanted':
    case 'preVote':
    case 'preVoteResponse':
    case 'heartbeatResponse':
    case 'readIndexRequest':
    case 'readIndexResponse':
      return;
  }
}

/**
 * True if the vote is durable, or if a later term is, which prevents any other vote in this term.
 */
function isVoteDurable({ disk, votes }: Member, term: number, candidate: NodeId): boolean {
  const vote = votes.get(term);
  if (vote !== undefined) return vote === candidate;
  votes.set(term, candidate);
  return disk.hardState.term > term;
}

function checkEntriesSent(member: Member, prevLogIndex: number, count: number): void {
  check(prevLogIndex + count <= member.witness.log.length, 'log matching', () => {
    return `${member.id} sent entries beyond its log`;
  });
}

function checkResults(
  ledger: Ledger,
  members: readonly Member[],
  member: Member,
  ready: Ready,
): void {
  for (const { token, index, term } of ready.appended) {
    const proposal = ledger.proposals.get(token);
    checkResult(member, token, proposal);
    proposal.result = 'appended';
    proposal.index = index;
    proposal.term = term;
    noteAppended(ledger, token, index, term);
  }
  for (const { token } of ready.rejected) {
    const proposal = ledger.proposals.get(token);
    const record = proposal ?? ledger.reads.get(token);
    checkResult(member, token, record);
    record.result = 'rejected';
    check(!proposal?.committed, 'a rejected proposal is never applied', () => {
      return `proposal ${token} was rejected and is committed`;
    });
  }
  for (const { token, index } of ready.reads) {
    const read = ledger.reads.get(token);
    checkResult(member, token, read);
    read.result = 'confirmed';
    check(index >= read.minIndex, 'read safety', () => {
      return `${member.id} confirmed a read at ${index}; ${read.minIndex} was committed before it began`;
    });
    check(hadQuorum(ledger, members, read.startStep), 'read safety', () => {
      return `${member.id} confirmed a read without a quorum`;
    });
  }
}

function checkResult<
  R extends { readonly member: number; readonly starts: number; result: string },
>(member: Member, token: number, record: R | undefined): asserts record is R {
  const expected =
    record?.member === member.at && record.starts === member.starts && record.result === 'none';
  check(expected, 'one result per token', () => `${member.id} wrongly completed ${token}`);
}

/**
 * True if a quorum, including the leader, has followed one leader in one term since step `startStep`.
 */
function hadQuorum(ledger: Ledger, members: readonly Member[], startStep: number): boolean {
  for (const [term, leader] of ledger.leaders) {
    const quorum = members.filter(
      ({ id, lastContact: by }) => id === leader || (by.get(term) ?? 0) >= startStep,
    );
    if (quorum.length * 2 > members.length) return true;
  }
  return false;
}

/** Checks the application of one entry to the state machine. */
export function checkApply(ledger: Ledger, member: Member, index: number): void {
  check(committedTerm(ledger, index) !== undefined, 'state machine safety', () => {
    return `${member.id} applied ${index}, which is not committed`;
  });
}
