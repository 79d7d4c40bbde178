// Rule coverage: infers from inputs, views and outputs which rule of Figure 2 a step exercised.
import type { NodeId } from '../../../../../src/shared/lib/ids.ts';
import type {
  AppendEntries,
  AppendEntriesResponse,
  Message,
  Ready,
  RequestVote,
} from '../../../../../src/core/raft/index.ts';
import { termOf } from './log.ts';
import { acknowledgedIndex, isAcknowledgement, isSticky, type Step } from './step-checks.ts';
import type { Cause, Member } from './member.ts';
import { count, type BranchCounts } from './branch-counts.ts';

/** Call before the witness processes the step. */
export function countStep(hits: BranchCounts, { member, input, before, after }: Step): void {
  if (after.term > before.term) count(hits, 'State: currentTerm rises to the latest term seen');
  if (after.commitIndex > before.commitIndex) count(hits, 'State: commitIndex rises');
  if (after.appliedIndex > before.appliedIndex) count(hits, 'State: lastApplied rises');
  const follows = before.role === 'follower' && before.leader !== undefined;
  switch (input.kind) {
    case 'message':
      return countMessage(hits, { member, input, before, after }, input.from, input.message);
    case 'tick':
      return countTick(hits, { member, input, before, after });
    case 'peerDisconnected':
      if (follows && before.leader === input.peer) {
        count(hits, 'Process exit: a follower forgets its leader');
      }
      return undefined;
    case 'peerUnreachable':
      if (follows && before.leader === input.peer) {
        count(hits, 'Stream error: a follower keeps its leader');
      }
      return undefined;
    case 'persisted':
      if (input.term === before.term) return undefined;
      return count(hits, 'Persisted: reported after the term has changed');
    case 'fetched':
      if (before.role !== 'leader') return undefined;
      return count(hits, 'Fetch: evicted entries are read back');
    case 'propose':
    case 'proposeMembership':
    case 'transferLeadership':
    case 'snapshotReceived':
    case 'compact':
    case 'readIndex':
    case 'responsesLost':
    case 'unquiesce':
    case 'applied':
    case 'clockGap':
      return undefined;
  }
}

function countTick(hits: BranchCounts, { before, after }: Step): void {
  if (before.role === 'follower' && after.role !== 'follower') {
    count(hits, 'Followers: the election timeout passes');
  }
  if (before.role === 'candidate' && after.role === 'preCandidate') {
    count(hits, 'Candidates: the election timeout passes, so another election');
  }
}

function countMessage(hits: BranchCounts, step: Step, from: NodeId, message: Message): void {
  const { member, before, after } = step;
  if (message.term > before.term && after.term === message.term)
    countConversion(hits, step, message);
  const fromLeader = message.kind === 'appendEntries' || message.kind === 'heartbeat';
  if (fromLeader && message.term === before.term) {
    if (before.role === 'candidate') {
      count(hits, 'Candidates: a leader of the same term makes a follower');
    } else if (before.leader === from && member.witness.timerTicks > 0) {
      count(hits, 'Followers: AppendEntries of the current leader resets the timer');
    }
  }
  if (message.kind === 'requestVote' && message.term >= before.term && isSticky(member, before)) {
    count(hits, 'Stickiness: a RequestVote is ignored');
  }
  if (before.role === 'candidate' && after.role === 'leader') {
    count(hits, 'Candidates: votes of a majority make a leader');
  }
  if (message.kind === 'appendEntriesResponse' && message.term === before.term) {
    const peer = member.witness.peers.get(from);
    if (before.role !== 'leader' || !message.success || peer?.session !== message.session) return;
    if (message.matchIndex <= peer.matchIndex) return;
    count(hits, 'State: matchIndex rises');
    count(hits, 'Leaders: success moves nextIndex and matchIndex');
  }
}

function countConversion(hits: BranchCounts, { before }: Step, message: Message): void {
  const role = before.role === 'preCandidate' ? 'follower' : before.role;
  const request =
    message.kind === 'requestVote' ||
    message.kind === 'appendEntries' ||
    message.kind === 'heartbeat' ||
    message.kind === 'readIndexRequest';
  count(
    hits,
    request
      ? `All servers: a request of a later term converts a ${role}`
      : `All servers: a response of a later term converts a ${role}`,
  );
}

/** Call after the witness has processed the step. */
export function countCommit(hits: BranchCounts, voters: number, step: Step): void {
  const { member, input, before, after } = step;
  if (before.role !== 'leader' || after.role !== 'leader') return;
  if (!isAcknowledgement(input)) return;
  if (after.commitIndex > before.commitIndex) {
    count(hits, 'Leaders: a majority holds an entry of the current term, so it is committed');
    return;
  }
  if (acknowledgedIndex(voters, member, after) <= after.commitIndex) return;
  count(hits, 'Leaders: a majority holds an entry of an earlier term, so it waits');
}

/**
 * Counts the rules shown by a Ready, including the response if a single step produced it. Call
 * before the Ready is applied to the observer's log.
 */
export function countReady(hits: BranchCounts, member: Member, ready: Ready): void {
  countOutputs(hits, ready);
  const { cause } = member.witness;
  if (cause === undefined) return;
  const { input } = cause;
  countOwnRole(hits, cause, ready, member);
  if (input.kind !== 'message') return;
  const { message, from } = input;
  if (message.kind === 'appendEntries') countAppend(hits, member, cause, message, ready);
  if (message.kind === 'requestVote') countVote(hits, member, cause, message, ready);
  if (message.kind === 'preVote') {
    for (const { message: reply } of ready.sendNow) {
      if (reply.kind !== 'preVoteResponse') continue;
      count(hits, reply.voteGranted ? 'Pre-vote: granted' : 'Pre-vote: refused');
    }
  }
  if (message.kind !== 'appendEntriesResponse' || message.success) return;
  for (const { to, message: again } of ready.sendNow) {
    if (to !== from || again.kind !== 'appendEntries') continue;
    if (again.prevLogIndex >= message.matchIndex) continue;
    count(hits, 'Leaders: inconsistency lowers nextIndex, and it is tried again');
  }
}

function countOutputs(hits: BranchCounts, ready: Ready): void {
  count(hits, 'Leaders: a command is appended to the local log', ready.appended.length);
  if ((ready.persist?.entries.length ?? 0) > 0) {
    count(hits, 'State: log entries hold a command and its term');
  }
  for (const { message } of ready.sendNow) {
    if (message.kind === 'appendEntries' && message.entries.length > 0) {
      count(hits, 'Leaders: last log index >= nextIndex, so entries from there are sent');
    }
  }
  for (const event of ready.events) {
    if (event.kind === 'staleReplyDropped') count(hits, 'Session: a stale reply is dropped');
    if (event.kind !== 'steppedDown') continue;
    if (event.reason.startsWith('no quorum')) {
      count(hits, 'Check-quorum: a leader steps down');
    } else if (event.reason.startsWith('disk writes')) {
      count(hits, 'Disk: a leader whose disk has stopped steps down');
    }
  }
}

function countOwnRole(hits: BranchCounts, cause: Cause, ready: Ready, { id }: Member): void {
  const { before, after, input } = cause;
  const peers = (kind: Message['kind']): number =>
    [...ready.sendNow, ...ready.sendAfterPersist].filter(({ message }) => message.kind === kind)
      .length;
  if (after.role === 'candidate' && before.role !== 'candidate') {
    const hardState = ready.persist?.hardState;
    if (hardState?.term === before.term + 1 && hardState.votedFor === id) {
      const requests = peers('requestVote');
      if (requests > 1)
        count(hits, 'Candidates: on conversion term + 1, own vote, RequestVote to all');
    }
  }
  if (after.role !== 'leader') return;
  if (before.role !== 'leader') {
    if (peers('appendEntries') > 1)
      count(hits, 'Leaders: upon election AppendEntries to each server');
    const afterLast = ready.sendNow.every(
      ({ message }) =>
        message.kind !== 'appendEntries' || message.prevLogIndex === before.lastIndex,
    );
    if (afterLast) count(hits, 'State: nextIndex begins after the last log entry');
  }
  if (input.kind === 'tick' && peers('heartbeat') > 0) {
    count(hits, 'Leaders: heartbeats while idle');
  }
}

function countAppend(
  hits: BranchCounts,
  member: Member,
  { before, after }: Cause,
  request: AppendEntries,
  ready: Ready,
): void {
  const reply = [...ready.sendNow, ...ready.sendAfterPersist]
    .map(({ message }) => message)
    .find((one): one is AppendEntriesResponse => one.kind === 'appendEntriesResponse');
  if (!reply) return;
  count(hits, 'Followers: leaders are answered');
  if (!reply.success) {
    const found = termOf(member.witness.log, request.prevLogIndex);
    if (request.term < before.term) {
      count(hits, 'AppendEntries 1: false, term < currentTerm');
    } else if (found === undefined) {
      count(hits, 'AppendEntries 2: false, the log ends before prevLogIndex');
    } else {
      count(hits, 'AppendEntries 2: false, another term at prevLogIndex');
    }
    return;
  }
  const written = ready.persist?.entries.length ?? 0;
  if (ready.persist?.truncateAfter !== undefined) {
    count(hits, 'AppendEntries 3: a conflicting entry and all after it are deleted');
  }
  if (request.entries.length > 0) {
    if (written === 0) count(hits, 'AppendEntries 4: everything is in the log already');
    else if (written === request.entries.length) {
      count(hits, 'AppendEntries 4: new entries are appended');
    } else {
      count(hits, 'AppendEntries 4: what is in the log already stays, the rest is appended');
    }
  }
  if (after.commitIndex === before.commitIndex) return;
  if (after.commitIndex === request.leaderCommit) {
    count(hits, 'AppendEntries 5: commitIndex = leaderCommit');
  } else {
    count(hits, 'AppendEntries 5: commitIndex = index of the last new entry');
  }
}

function countVote(
  hits: BranchCounts,
  member: Member,
  { before }: Cause,
  request: RequestVote,
  ready: Ready,
): void {
  const reply = [...ready.sendNow, ...ready.sendAfterPersist]
    .map(({ message }) => message)
    .find((one) => one.kind === 'requestVoteResponse');
  if (reply?.kind !== 'requestVoteResponse') return;
  count(hits, 'Followers: candidates are answered');
  const { witness } = member;
  const { log } = witness;
  const lastIndex = log.length;
  const lastTerm = termOf(log, lastIndex) ?? 0;
  if (!reply.voteGranted) {
    if (request.term < before.term) count(hits, 'RequestVote 1: false, term < currentTerm');
    else if (request.lastLogTerm < lastTerm) {
      count(hits, 'RequestVote 2: refused, earlier last term');
    } else if (request.lastLogTerm === lastTerm && request.lastLogIndex < lastIndex) {
      count(hits, 'RequestVote 2: refused, shorter log');
    } else {
      count(hits, 'RequestVote 2: refused, voted for another');
    }
    return;
  }
  if (witness.timerTicks > 0) count(hits, 'Followers: granting a vote resets the timer');
  if (ready.persist === undefined) {
    count(hits, 'RequestVote 2: granted again to the same candidate');
    return;
  }
  count(hits, 'State: votedFor names the candidate that got the vote');
  if (request.lastLogTerm > lastTerm) {
    count(hits, 'RequestVote 2: granted, no vote yet, later last term');
  } else if (request.lastLogIndex > lastIndex) {
    count(hits, 'RequestVote 2: granted, no vote yet, same last term, longer log');
  } else {
    count(hits, 'RequestVote 2: granted, no vote yet, same last entry');
  }
}
