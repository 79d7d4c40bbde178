// Leader lifecycle: becoming leader, heartbeats, and stepping down when a quorum stops responding
// (CheckQuorum, dissertation 6.2). Heartbeats never wait for the disk.
import { assert } from '../../shared/lib/assert.ts';
import { type LogIndex, logIndex } from '../../shared/lib/ids.ts';
import { clearCache } from './commit.ts';
import { handleCompactedPeer } from './compaction.ts';
import { bytesAfter } from './log.ts';
import { isVoter, otherMembers, otherVoters, syncProgress } from './membership.ts';
import { sendNow } from './outbox.ts';
import { type Progress, renewSession } from './progress.ts';
import { quorumSize } from './quorum.ts';
import { appendAsLeader } from './replication.ts';
import { becomeFollower, enterRole } from './role.ts';
import { retryTicks } from './snapshot.ts';
import type { Leader, RaftState } from './state.ts';
import { tickTransfer } from './transfer.ts';

/**
 * "Upon election" (Raft paper, section 5.2). The no-op entry lets the commit index advance in this
 * term (Raft paper, section 8).
 */
export function becomeLeader(state: RaftState): void {
  assert(state.role.kind === 'candidate', 'only a candidate is elected');
  assert(state.votedFor === state.id, 'a leader voted for itself');
  const leader: Leader = {
    kind: 'leader',
    progress: syncProgress(state, [], otherMembers(state)),
    transfer: undefined,
    reads: { queued: [], rounds: [], pending: 0, lastRound: 0 },
    heartbeatElapsedTicks: 0,
    fastHeartbeatTicks: fastHeartbeatPeriod(state),
    idleTicks: 0,
    quiesceTicks: 0,
    windowTicks: 0,
    activeSincePause: undefined,
    committedInTerm: false,
    uncommittedBytes: bytesAfter(state.log, state.commitIndex),
  };
  state.elections = 0;
  enterRole(state, leader, 'won the election');
  appendAsLeader(state, leader, 'noop', EMPTY_PAYLOAD);
}

const EMPTY_PAYLOAD = new Uint8Array(0);

/** The CheckQuorum window advances only with `countsSilence`. */
export function tickLeader(state: RaftState, leader: Leader, countsSilence: boolean): void {
  leader.idleTicks += 1;
  if (leader.quiesceTicks > 0) {
    leader.quiesceTicks -= 1;
    if (leader.quiesceTicks > 0 && ackTicksLeft(state, leader) !== 0) return;
    leader.quiesceTicks = 0;
    for (const progress of leader.progress) progress.sinceSentTicks = state.config.quiesceTicks;
    leader.heartbeatElapsedTicks = state.config.quiesceTicks;
  }
  for (const progress of leader.progress) {
    tickFlow(state, progress.flow, progress.inflight.count > 0);
    progress.sinceSentTicks += 1;
    if (progress.timedIndex !== 0) progress.timedTicks += 1;
  }
  tickTransfer(state, leader);
  if (state.role !== leader) return;
  if (countsSilence) leader.windowTicks += 1;
  if (leader.windowTicks >= state.config.electionTicks && !checkQuorum(state, leader)) return;
  leader.heartbeatElapsedTicks += 1;
  if (leader.fastHeartbeatTicks > 0) leader.fastHeartbeatTicks -= 1;
  if (ticksToHeartbeat(state, leader) > 0) return;
  leader.heartbeatElapsedTicks = 0;
  for (const progress of leader.progress) {
    if (progress.flow.kind === 'probe') progress.flow.heartbeatSinceSent = true;
    if (!progress.heartbeatAcked) leader.fastHeartbeatTicks = fastHeartbeatPeriod(state);
    progress.heartbeatAcked = false;
  }
  leader.quiesceTicks = nextQuiescenceTicks(state, leader);
  if (leader.quiesceTicks > 0) clearCache(state);
  broadcastHeartbeat(state, leader);
}

/** Ticks until a quiescent leader next has work to do. */
export function quiescenceTicksLeft(state: RaftState, leader: Leader): number {
  return Math.min(leader.quiesceTicks, ackTicksLeft(state, leader) ?? leader.quiesceTicks);
}

/**
 * Quiescence ends early unless every peer promptly acknowledges the heartbeat that announced it,
 * because a peer may be down. Returns the ticks left until that deadline, or undefined if all peers
 * have acknowledged.
 */
function ackTicksLeft({ config }: RaftState, leader: Leader): number | undefined {
  if (leader.progress.every((progress) => progress.heartbeatAcked)) return undefined;
  const passedTicks = config.quiesceTicks - leader.quiesceTicks;
  return Math.max(0, FAST_ACK_TICKS + 1 - passedTicks);
}

/** Returns the number of ticks of quiescence to announce now; 0 for none. */
function nextQuiescenceTicks({ config }: RaftState, leader: Leader): number {
  const { fastHeartbeatTicks, idleTicks, transfer, reads } = leader;
  const isBusy = transfer !== undefined || reads.pending > 0 || isReplicating(leader);
  if (isBusy || fastHeartbeatTicks > 0 || idleTicks < config.minIdleTicks) return 0;
  const isLonger = config.quiesceTicks > 2 * config.heartbeatTicks;
  return isLonger ? config.quiesceTicks : 0;
}

/**
 * Ticks until the next heartbeat. Once all peers have responded promptly for a while, the interval
 * doubles (keeping three heartbeats per election timeout) and AppendEntries counts as a heartbeat.
 * A slow response restores the normal interval, because a busy machine may delay any heartbeat.
 */
export function ticksToHeartbeat({ config }: RaftState, leader: Leader): number {
  const { heartbeatTicks, electionTicks } = config;
  if (leader.fastHeartbeatTicks > 0 || !leader.progress.every(isResponsive)) {
    return heartbeatTicks - leader.heartbeatElapsedTicks;
  }
  // A leader without peers sends nothing, but sleeps on the same schedule.
  let sinceSentTicks = leader.progress.length === 0 ? leader.heartbeatElapsedTicks : 0;
  for (const progress of leader.progress) {
    sinceSentTicks = Math.max(sinceSentTicks, progress.sinceSentTicks);
  }
  return Math.min(2 * heartbeatTicks, Math.floor(electionTicks / 3)) - sinceSentTicks;
}

/** True if the peer acknowledges entries without delay. */
const isResponsive = ({ flow }: Progress): boolean =>
  flow.kind === 'replicate' && flow.stalledTicks <= FAST_ACK_TICKS;

/** Ticks until some peer is no longer responsive, unless it acknowledges its entries. */
export function ticksToLateAck({ progress }: Leader): number {
  let ticks = Number.POSITIVE_INFINITY;
  for (const { flow, inflight } of progress) {
    if (flow.kind !== 'replicate') return 0;
    if (inflight.count > 0) ticks = Math.min(ticks, FAST_ACK_TICKS + 1 - flow.stalledTicks);
  }
  return ticks;
}

/** True if some peer is missing entries or has not acknowledged them yet. */
function isReplicating({ progress }: Leader): boolean {
  return progress.some(({ flow, inflight }) => flow.kind !== 'replicate' || inflight.count > 0);
}

/** Records a heartbeat response. It counts as late after more than `FAST_ACK_TICKS`. */
export function recordAck(state: RaftState, leader: Leader, progress: Progress): void {
  if (progress.heartbeatAcked) return;
  progress.heartbeatAcked = true;
  if (leader.heartbeatElapsedTicks > FAST_ACK_TICKS)
    leader.fastHeartbeatTicks = fastHeartbeatPeriod(state);
}

const FAST_ACK_TICKS = 2;

/** How many ticks the heartbeat interval stays at its normal length after a late response. */
const fastHeartbeatPeriod = ({ config }: RaftState): number => config.minIdleTicks;

function tickFlow(state: RaftState, flow: Progress['flow'], inFlight: boolean): void {
  switch (flow.kind) {
    case 'probe':
      return;
    case 'replicate':
      flow.stalledTicks = inFlight ? flow.stalledTicks + 1 : 0;
      return;
    case 'snapshot':
      flow.sinceSentTicks += 1;
      if (flow.sinceSentTicks >= retryTicks(state)) flow.sent = false;
      return;
  }
}

/** Ends the CheckQuorum window and steps down unless a quorum responded in it. */
function checkQuorum(state: RaftState, leader: Leader): boolean {
  if (!hasQuorum(state, leader)) {
    becomeFollower(state, state.term, undefined, 'no quorum responded within an election timeout');
    return false;
  }
  startWindow(leader);
  return true;
}

function startWindow(leader: Leader): void {
  leader.windowTicks = 0;
  for (const progress of leader.progress) {
    progress.activeBefore = progress.active;
    progress.active = false;
  }
}

/** True if a quorum has responded in the current CheckQuorum window. */
export function hasQuorum(state: RaftState, leader: Leader): boolean {
  return countActive(state, leader) >= quorum(state);
}

/** Counts the voters that responded in this window, including this node if it is a voter. */
function countActive(state: RaftState, leader: Leader): number {
  let active = isVoter(state, state.id) ? 1 : 0;
  for (const progress of leader.progress) if (progress.voter && progress.active) active += 1;
  return active;
}

function quorum(state: RaftState): number {
  return quorumSize(state.latestConfiguration.membership.voters.length);
}

/** Records a response from the peer in the current term and replication session. */
export function markActive(state: RaftState, leader: Leader, progress: Progress): void {
  progress.active = true;
  const { activeSincePause } = leader;
  if (activeSincePause === undefined || !progress.voter) return;
  activeSincePause.add(progress.peer);
  const selfCount = isVoter(state, state.id) ? 1 : 0;
  if (selfCount + activeSincePause.size >= quorum(state)) leader.activeSincePause = undefined;
}

/**
 * Handles a process pause of `ticks` on the leader. The peers may have elected another leader, so
 * stickiness is suspended until a quorum responds, and a heartbeat is sent at once.
 *
 * The pause counts towards a CheckQuorum window in which a quorum has already responded. If no
 * quorum has responded yet, the pause neither ends nor extends the window: responses could not be
 * received during the pause, but repeated pauses must not keep an isolated leader from stepping
 * down.
 *
 * Read rounds are kept. They are confirmed by responses to messages sent after the round began,
 * independent of clocks.
 */
export function handleLeaderPause(state: RaftState, leader: Leader, ticks: number): void {
  const { electionTicks } = state.config;
  if (hasQuorum(state, leader)) {
    leader.windowTicks += ticks;
    if (leader.windowTicks >= electionTicks) startWindow(leader);
  }
  // After an election timeout, earlier responses no longer show which peers are alive.
  if (ticks >= electionTicks) for (const progress of leader.progress) progress.activeBefore = false;
  if (leader.transfer !== undefined) leader.transfer.ticksLeft -= ticks;
  leader.activeSincePause = otherVoters(state).length > 0 ? new Set() : undefined;
  leader.heartbeatElapsedTicks = state.config.heartbeatTicks;
  leader.fastHeartbeatTicks = fastHeartbeatPeriod(state);
}

/**
 * Starts a new replication session: messages in flight may be lost, and late responses must be
 * ignored.
 */
export function restartSession(state: RaftState, progress: Progress): void {
  state.lastSession += 1;
  renewSession(progress, state.lastSession);
  handleCompactedPeer(state, progress);
}

export function broadcastHeartbeat(state: RaftState, leader: Leader): void {
  const round = leader.reads.rounds.length > 0 ? leader.reads.lastRound : 0;
  for (const progress of leader.progress) {
    progress.sinceSentTicks = 0;
    sendNow(state.outbox, progress.peer, {
      kind: 'heartbeat',
      term: state.term,
      session: progress.session,
      leaderCommit: minIndex(state.commitIndex, progress.matchIndex),
      round,
      quiesceTicks: leader.quiesceTicks,
    });
  }
}

function minIndex(a: LogIndex, b: LogIndex): LogIndex {
  return logIndex(Math.min(a, b));
}
