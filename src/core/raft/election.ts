// Leader election: PreVote (dissertation 9.6), RequestVote (sections 5.2 and 5.4.1) and leader
// stickiness (dissertation 4.2.3). A pre-vote changes no persistent state and is sent immediately;
// a vote is sent only once it is durable.
import { assert } from '../../shared/lib/assert.ts';
import { type NodeId, nextTerm } from '../../shared/lib/ids.ts';
import { isStateMissing } from './compaction.ts';
import { becomeLeader } from './leadership.ts';
import { isUpToDate, lastTerm } from './log.ts';
import { isVoter, otherMembers, otherVoters } from './membership.ts';
import type { PreVote, PreVoteResponse, RequestVote, RequestVoteResponse } from './messages.ts';
import { sendAfterPersist, sendNow } from './outbox.ts';
import { type VoteResult, voteResult } from './quorum.ts';
import { becomeFollower, enterRole, followLeader, forgetLeader, retryTimer } from './role.ts';
import {
  type Ballot,
  type Candidate,
  failoverTimer,
  randomTimer,
  type Follower,
  currentLeader,
  type PreCandidate,
  type RaftState,
} from './state.ts';

/** Starts a pre-vote, which tests whether an election could be won without raising the term. */
function startPreVote(state: RaftState, reason: string): void {
  const role: PreCandidate = { kind: 'preCandidate', ballot: new Map(), timer: retryTimer(state) };
  enterRole(state, role, reason);
  const { log } = state;
  const request: PreVote = {
    kind: 'preVote',
    term: nextTerm(state.term),
    lastLogIndex: log.lastIndex,
    lastLogTerm: lastTerm(log),
  };
  for (const peer of otherVoters(state)) sendNow(state.outbox, peer, request);
  // The node's own pre-vote is not binding, so it need not be persisted.
  role.ballot.set(state.id, true);
  countPreVotes(state, role);
}

/**
 * "On conversion to candidate" (Raft paper, section 5.2). `countOwnVote` counts the node's own vote
 * once it is durable. A leadership transfer has no pre-vote.
 */
function startElection(state: RaftState, preVote: PreCandidate | undefined): void {
  const transfer = preVote === undefined;
  state.term = nextTerm(state.term);
  state.votedFor = state.id;
  state.elections += 1;
  // Use a full timeout even during fast failover, because the responses wait for disk writes.
  const timer = { ...randomTimer(state), failoverTicks: preVote?.timer.failoverTicks ?? 0 };
  const reason = transfer ? 'leadership transfer' : 'won the pre-vote';
  const preVotes: Ballot = preVote?.ballot ?? new Map();
  const role: Candidate = { kind: 'candidate', ballot: new Map(), preVotes, timer, retries: 0 };
  enterRole(state, role, reason);
  requestVotes(state, role, transfer);
}

function requestVotes(state: RaftState, { ballot }: Candidate, transfer: boolean): void {
  const { log } = state;
  const request: RequestVote = {
    kind: 'requestVote',
    term: state.term,
    lastLogIndex: log.lastIndex,
    lastLogTerm: lastTerm(log),
    transfer,
  };
  for (const peer of otherVoters(state)) {
    if (!ballot.has(peer)) sendAfterPersist(state.outbox, peer, request);
  }
}

/**
 * True while the votes that this candidate needs may only be delayed by slow disks. The candidate
 * then stays in its term: a new term would require every vote to be written again, and no election
 * would finish if a disk write takes longer than the election timeout. After a rejection, it counts
 * only on the voters that granted its pre-vote, because any other may be down. Retries are bounded
 * because messages may be lost and the other nodes may elect a leader without this one.
 */
function canStillWin(state: RaftState, { ballot, preVotes, retries }: Candidate): boolean {
  if (![...ballot.values()].includes(false)) return retries < MAX_RETRIES;
  const expected = [...preVotes].filter(([voter]) => !state.deadPeers.has(voter));
  const result = tallyVotes(state, new Map([...expected, ...ballot]));
  return result === 'won' && retries < MAX_CONTESTED_RETRIES;
}

const MAX_RETRIES = 8;
/** Lower, because two candidates that wait for the same lost voter block each other. */
const MAX_CONTESTED_RETRIES = 2;

/**
 * Resends RequestVote in the same term after an undecided election timeout. Sends nothing until the
 * node's own vote is durable.
 */
function waitForVotes(state: RaftState, role: Candidate): void {
  const { failoverTicks } = role.timer;
  role.timer = { ...randomTimer(state), failoverTicks };
  if (!role.ballot.has(state.id)) return;
  role.retries += 1;
  requestVotes(state, role, false);
}

/** Called once this node's vote for itself in the current term is durable. */
export function countOwnVote(state: RaftState): void {
  if (state.role.kind !== 'candidate') return;
  state.role.ballot.set(state.id, true);
  countVotes(state, state.role);
}

/**
 * Responds to a pre-vote. This changes no term, vote or timer, and therefore runs before the term
 * check. A rejection carries this node's term, so that a stale pre-candidate catches up instead of
 * retrying forever.
 */
export function handlePreVote(state: RaftState, from: NodeId, request: PreVote): void {
  const voteGranted =
    request.term > state.term &&
    !hasLeaderContact(state) &&
    !awaitsVote(state) &&
    isUpToDate(state.log, request.lastLogIndex, request.lastLogTerm);
  const term = voteGranted ? request.term : state.term;
  sendNow(state.outbox, from, { kind: 'preVoteResponse', term, voteGranted });
}

/**
 * True if this node is part of an election in progress, either as a candidate that can still win or
 * with a vote that is being persisted. A new election would only disrupt the one in progress.
 */
function awaitsVote(state: RaftState): boolean {
  const { role } = state;
  if (role.kind === 'candidate') return canStillWin(state, role);
  return state.votedFor !== undefined && state.durableVoteTerm !== state.term;
}

export function handlePreVoteResponse(
  state: RaftState,
  from: NodeId,
  response: PreVoteResponse,
): void {
  const role = state.role;
  if (role.kind === 'candidate' && response.voteGranted && response.term === state.term) {
    role.preVotes.set(from, true);
  }
  if (role.kind !== 'preCandidate') return;
  if (response.voteGranted && response.term !== state.term + 1) return;
  // A delayed rejection from an earlier attempt must not overwrite a granted pre-vote.
  if (response.voteGranted || !role.ballot.has(from)) role.ballot.set(from, response.voteGranted);
  countPreVotes(state, role);
}

/** Receiver rules of RequestVote, sections 5.2 and 5.4.1. */
export function handleRequestVote(state: RaftState, from: NodeId, request: RequestVote): void {
  assert(request.term === state.term, 'the term check must run first');
  const canVote = state.votedFor === undefined || state.votedFor === from;
  if (!canVote || !isUpToDate(state.log, request.lastLogIndex, request.lastLogTerm)) {
    rejectVote(state, from);
    return;
  }
  const role = state.role;
  assert(role.kind === 'follower' || role.kind === 'preCandidate', 'a candidate has voted');
  // Give the candidate a full timeout, even during fast failover. Reset the timer only for the
  // first request: a candidate that never receives the response keeps retrying.
  if (state.votedFor === undefined) role.timer = randomTimer(state);
  state.votedFor = from;
  sendAfterPersist(state.outbox, from, {
    kind: 'requestVoteResponse',
    term: state.term,
    voteGranted: true,
  });
}

/** A rejection is not binding, so it is sent without waiting for the disk. */
export function rejectVote(state: RaftState, to: NodeId): void {
  sendNow(state.outbox, to, {
    kind: 'requestVoteResponse',
    term: state.term,
    voteGranted: false,
  });
}

export function handleRequestVoteResponse(
  state: RaftState,
  from: NodeId,
  response: RequestVoteResponse,
): void {
  const role = state.role;
  if (role.kind !== 'candidate') return;
  if (response.voteGranted || !role.ballot.has(from)) role.ballot.set(from, response.voteGranted);
  countVotes(state, role);
}

/**
 * Leader stickiness: true if this node is in contact with a live leader and so ignores campaigns.
 * Also true for the leader itself, except after a process pause until a quorum has responded.
 */
export function hasLeaderContact(state: RaftState): boolean {
  const role = state.role;
  switch (role.kind) {
    case 'leader':
      return role.activeSincePause === undefined;
    case 'follower':
      return role.leader !== undefined && role.noContactTicks < state.config.electionTicks;
    case 'preCandidate':
    case 'candidate':
      return false;
  }
}

/**
 * Handles a peer whose process has exited. If it was the leader, stickiness ends and this node
 * campaigns after a short delay (fast failover).
 */
export function handlePeerExit(state: RaftState, peer: NodeId): void {
  if (otherMembers(state).includes(peer)) state.deadPeers.add(peer);
  const role = state.role;
  if (role.kind === 'candidate') countVotes(state, role);
  if (role.kind !== 'follower' || role.leader !== peer) return;
  const timer = failoverTimer(state, state.config.electionTicks);
  forgetLeader(state, timer, `the process of leader ${peer} is gone`);
}

/** Advances a non-leader's election timer. While it has a leader, that needs `countsSilence`. */
export function tickElection(state: RaftState, countsSilence: boolean): void {
  const role = state.role;
  assert(role.kind !== 'leader', 'a leader does not campaign');
  const { timer } = role;
  if (role.kind === 'follower') {
    if (role.quiesceTicks > 0) {
      role.quiesceTicks -= 1;
      return;
    }
    if (role.leader !== undefined && !countsSilence) return;
    role.noContactTicks += 1;
  }
  if (role.kind !== 'candidate' && currentLeader(state) === undefined && awaitsVote(state)) return;
  timer.elapsedTicks += 1;
  if (timer.failoverTicks > 0) timer.failoverTicks -= 1;
  if (timer.elapsedTicks < timer.timeoutTicks) return;
  if (role.kind === 'candidate' && canStillWin(state, role)) return waitForVotes(state, role);
  const blocker = campaignBlocker(state);
  if (blocker !== undefined) return skipCampaign(state, role, blocker);
  return startPreVote(state, timer.failoverTicks > 0 ? 'the leader is gone' : 'election timeout');
}

/**
 * Returns why this node cannot campaign, or undefined if it can. A removed node may be the only one
 * with the entry that removes it, so it still campaigns, without counting its own vote, until it
 * knows that the entry is committed (dissertation 4.2.2, figure 4.6).
 */
function campaignBlocker(state: RaftState): string | undefined {
  if (isStateMissing(state)) return 'this node needs a snapshot';
  if (state.diskStalled) return 'disk writes have stalled';
  const committed = state.history.findLast(
    ({ configuration }) => configuration.index <= state.commitIndex,
  );
  const { id } = state;
  const mayCampaign = isVoter(state, id) || committed?.membership.voters.includes(id);
  return mayCampaign ? undefined : 'this node is not a voter';
}

/** Handles an election timeout on a node that cannot campaign. It still forgets its leader. */
function skipCampaign(
  state: RaftState,
  role: Follower | PreCandidate | Candidate,
  blocker: string,
): void {
  const timer = randomTimer(state);
  if (role.kind === 'follower' && role.leader === undefined) role.timer = timer;
  else forgetLeader(state, timer, `election timeout, but ${blocker}`);
}

/**
 * Leadership transfer to this node (dissertation 3.10): skips the pre-vote and marks the
 * RequestVote as a transfer.
 */
export function handleTimeoutNow(state: RaftState, from: NodeId): void {
  followLeader(state, from);
  if (campaignBlocker(state) === undefined) startElection(state, undefined);
}

function countPreVotes(state: RaftState, role: PreCandidate): void {
  if (tallyVotes(state, role.ballot) === 'won') startElection(state, role);
}

function countVotes(state: RaftState, role: Candidate): void {
  const result = tallyVotes(state, role.ballot);
  if (result === 'won') {
    becomeLeader(state);
    return;
  }
  // During fast failover two candidates may split the vote. Waiting for the dead leader's vote
  // would cost a full timeout, so the loser retries soon.
  if (result === 'lost' && role.timer.failoverTicks > 0) {
    becomeFollower(state, state.term, undefined, 'the votes were split');
  }
}

/** Counts only voters of the current configuration, so this node's own vote may not count. */
function tallyVotes(state: RaftState, ballot: Ballot): VoteResult {
  const { voters } = state.latestConfiguration.membership;
  let granted = 0;
  let rejected = 0;
  for (const voter of voters) {
    const vote = ballot.get(voter);
    if (vote === true) granted += 1;
    else if (vote === false || state.deadPeers.has(voter)) rejected += 1;
  }
  return voteResult(voters.length, granted, rejected);
}
