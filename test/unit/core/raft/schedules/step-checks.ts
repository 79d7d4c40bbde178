// Black-box checks after every step of a core, based on its view before and after, the input and
// the cluster's ledger. Each rule is reimplemented naively.
import type { NodeId } from '../../../../../src/shared/lib/ids.ts';
import type { Input, Message, RaftView } from '../../../../../src/core/raft/index.ts';
import { termOf } from './log.ts';
import { check } from './check.ts';
import { committedBefore, type Ledger, noteLeader } from './ledger.ts';
import { ELECTION_TICKS, type Member, peerWitness } from './member.ts';

export interface Step {
  readonly member: Member;
  readonly input: Input;
  readonly before: RaftView;
  readonly after: RaftView;
}

export function checkStep(ledger: Ledger, members: readonly Member[], step: Step): void {
  checkMonotonic(step);
  if (step.input.kind === 'message') checkMessage(step, step.input.from, step.input.message);
  checkReports(step);
  checkElectionTimeout(step);
  witnessTime(step);
  witnessVote(step);
  checkElected(ledger, members, step);
  witnessLeader(step);
  checkCommitRule(members.length, step);
  if (step.after.commitIndex > ledger.highestCommit) ledger.highestCommit = step.after.commitIndex;
}

function checkMonotonic({ member, before, after }: Step): void {
  const rises =
    after.term >= before.term &&
    after.commitIndex >= before.commitIndex &&
    after.appliedIndex >= before.appliedIndex;
  check(rises, 'terms and commit index never fall', () => {
    return `${member.id} went from ${JSON.stringify(before)} to ${JSON.stringify(after)}`;
  });
  check(
    before.role !== 'leader' || after.role !== 'leader' || after.lastIndex >= before.lastIndex,
    'leader append-only',
    () => `${member.id} leads and dropped entries`,
  );
}

/** True if, as far as the observer can tell, the node is in contact with a live leader. */
export function isSticky(member: Member, view: RaftView): boolean {
  if (view.role === 'leader') return !member.witness.hadClockGap;
  return (
    view.role === 'follower' &&
    view.leader !== undefined &&
    member.witness.silentTicks < ELECTION_TICKS
  );
}

function checkMessage({ member, before, after }: Step, from: NodeId, message: Message): void {
  const label = (): string => `${message.kind} of ${from} at ${member.id}`;
  const same =
    after.term === before.term && after.role === before.role && after.leader === before.leader;
  if (message.kind === 'preVote') {
    check(same, 'a pre-vote changes nothing', label);
    return;
  }
  if (message.term < before.term) {
    check(same && after.commitIndex === before.commitIndex, 'term rule', () => {
      return `${label()}: of an earlier term, and changed something`;
    });
    return;
  }
  if (message.kind === 'requestVote' && isSticky(member, before)) {
    check(same, 'stickiness', () => `${label()}: disturbed a node with a live leader`);
    return;
  }
  const mayBeIgnored =
    (message.kind === 'preVoteResponse' && message.voteGranted) ||
    (message.kind === 'requestVote' && before.leader !== undefined);
  check(mayBeIgnored || after.term >= message.term, 'term rule', () => {
    return `${label()}: term ${message.term} was ignored`;
  });
  if (message.kind !== 'appendEntries' && message.kind !== 'heartbeat') return;
  check(after.role === 'follower' && after.leader === from, 'term rule', () => {
    return `${label()}: the leader of the term is not followed`;
  });
}

/** A stream error must not count as the leader's death, and a dead peer counts only if it led. */
function checkReports({ member, input, before, after }: Step): void {
  if (input.kind !== 'peerUnreachable' && input.kind !== 'peerDisconnected') return;
  const aboutLeader = before.leader === input.peer && input.kind === 'peerDisconnected';
  const endsVote = before.role === 'candidate' && input.kind === 'peerDisconnected';
  if (aboutLeader || endsVote) return;
  const same =
    after.term === before.term && after.role === before.role && after.leader === before.leader;
  check(same, 'stickiness', () => `${input.kind} of ${input.peer} changed ${member.id}`);
}

/**
 * No node campaigns before a full election timeout without leader contact, unless the leader was
 * reported dead.
 */
function checkElectionTimeout({ member, input, before, after }: Step): void {
  if (input.kind !== 'tick' || before.role !== 'follower' || after.role === 'follower') return;
  const { timerTicks, fastFailover } = member.witness;
  check(fastFailover || timerTicks + 1 >= ELECTION_TICKS, 'election timeout', () => {
    return `${member.id} campaigned after ${timerTicks + 1} ticks`;
  });
}

function witnessTime({ member, input, before, after }: Step): void {
  const { witness } = member;
  const fromLeader =
    input.kind === 'message' &&
    (input.message.kind === 'appendEntries' || input.message.kind === 'heartbeat') &&
    input.message.term === after.term;
  if (input.kind === 'tick') {
    witness.silentTicks += 1;
    witness.timerTicks += 1;
  } else if (input.kind === 'clockGap') {
    witness.silentTicks += input.ticks;
    if (after.role === 'leader') witness.hadClockGap = true;
    else if (input.ticks >= ELECTION_TICKS && !witness.resetByPause) {
      witness.timerTicks = 0;
      witness.resetByPause = true;
    }
  } else if (input.kind === 'peerDisconnected' && before.leader === input.peer) {
    witness.fastFailover = true;
  }
  if (after.term !== before.term || after.role !== before.role) witness.timerTicks = 0;
  if (after.role === 'leader' && before.role !== 'leader') witness.hadClockGap = false;
  if (!fromLeader) return;
  witness.silentTicks = 0;
  witness.timerTicks = 0;
  witness.resetByPause = false;
  witness.fastFailover = false;
}

function witnessVote({ member, input, before }: Step): void {
  const { witness } = member;
  if (witness.ballotTerm !== before.term) witness.ballot.clear();
  witness.ballotTerm = before.term;
  if (input.kind !== 'message' || input.message.kind !== 'requestVoteResponse') return;
  if (input.message.voteGranted && input.message.term === before.term) {
    witness.ballot.add(input.from);
  }
}

/**
 * A new leader has durable votes from a majority, its own vote reported durable, and every
 * committed entry.
 */
function checkElected(
  ledger: Ledger,
  members: readonly Member[],
  { member, before, after }: Step,
): void {
  if (after.role !== 'leader') return;
  noteLeader(ledger, after.term, member.id);
  if (before.role === 'leader' && before.term === after.term) return;
  const votes = members.filter((one) => one.votes.get(after.term) === member.id).length;
  check(votes * 2 > members.length, 'election safety', () => {
    return `${member.id} leads term ${after.term} with ${votes} durable votes`;
  });
  const own = member.witness.reportedOwnVoteTerm === after.term ? 1 : 0;
  const counted = member.witness.ballot.size + own;
  check(counted * 2 > members.length, 'own vote counts only when reported durable', () => {
    return `${member.id} leads term ${after.term} with ${counted} votes that it knows of`;
  });
  member.witness.mustHold = committedBefore(ledger, after.term);
  member.witness.peers.clear();
}

/** Tracks the acknowledgements of the current session. */
function witnessLeader({ member, input, before, after }: Step): void {
  const { witness } = member;
  if (input.kind === 'peerUnreachable' || input.kind === 'peerDisconnected') {
    const peer = peerWitness(witness, input.peer);
    peer.endedSession = peer.session;
    peer.session = 0;
    peer.rejectedAt = -1;
  }
  if (input.kind !== 'message' || input.message.kind !== 'appendEntriesResponse') return;
  const { message } = input;
  const peer = peerWitness(witness, input.from);
  if (before.role !== 'leader' || after.role !== 'leader' || message.term !== after.term) return;
  if (message.session !== peer.session) return;
  if (!message.success) peer.rejectedAt = message.matchIndex;
  else if (message.matchIndex > peer.matchIndex) peer.matchIndex = message.matchIndex;
}

/** True for the only inputs that can advance a leader's commit index. */
export function isAcknowledgement(input: Input): boolean {
  if (input.kind === 'message') return input.message.kind === 'appendEntriesResponse';
  return input.kind === 'persisted';
}

/**
 * The highest index held by a majority, based on acknowledgements in valid sessions and the
 * leader's own disk.
 */
export function acknowledgedIndex(voters: number, member: Member, view: RaftView): number {
  const held = [...member.witness.peers.values()].map(({ matchIndex }) => matchIndex);
  held.push(view.persistedIndex);
  while (held.length < voters) held.push(0);
  held.sort((a, b) => b - a);
  return held[Math.floor(voters / 2)] ?? 0;
}

/**
 * Last rule for leaders in Figure 2: the commit index advances exactly to the highest entry of the
 * current term that a majority holds. Followers never commit beyond what was committed.
 */
function checkCommitRule(voters: number, { member, input, before, after }: Step): void {
  if (after.role === 'leader' && before.role === 'leader') {
    const reached = isAcknowledgement(input) ? acknowledgedIndex(voters, member, after) : 0;
    const own = reached > before.commitIndex && termOf(member.witness.log, reached) === after.term;
    const expected = own ? reached : before.commitIndex;
    check(after.commitIndex === expected, 'commit rule', () => {
      return `${member.id} committed up to ${after.commitIndex}; a majority acknowledged ${reached}`;
    });
    return;
  }
  if (after.commitIndex === before.commitIndex) return;
  const allowed = input.kind === 'message' ? allowedCommit(input.message) : 0;
  check(after.commitIndex === allowed, 'commit follows the leader', () => {
    return `${member.id} committed up to ${after.commitIndex} on ${input.kind}, expected ${allowed}`;
  });
}

/** Receiver rule 5 of AppendEntries: min(leaderCommit, index of the last new entry). */
function allowedCommit(message: Message): number {
  if (message.kind === 'heartbeat') return message.leaderCommit;
  if (message.kind !== 'appendEntries') return 0;
  return Math.min(message.leaderCommit, message.prevLogIndex + message.entries.length);
}

/** Whether the log up to `index`, as `member` holds it, is on the disks of a majority. */
export function isDurableOnMajority(
  members: readonly Member[],
  member: Member,
  index: number,
): boolean {
  const term = termOf(member.witness.log, index);
  const holders = members.filter(({ disk }) => termOf(disk.log, index) === term).length;
  return term !== undefined && holders * 2 > members.length;
}
