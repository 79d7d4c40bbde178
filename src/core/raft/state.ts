// The state of one Raft node (Figure 2, "state"). The role is a union, so that state specific to a
// leader or candidate is discarded with the role.
import { assert } from '../../shared/lib/assert.ts';
import { type LogIndex, logIndex, type NodeId, type Term, term } from '../../shared/lib/ids.ts';
import { type Random, seededRandom } from '../../shared/lib/random.ts';
import { type RaftConfig, validateRaftConfig } from './config.ts';
import {
  type ConfigHistory,
  type DecodedConfig,
  latestConfig,
  createHistory,
} from './config-history.ts';
import type { Token } from './input.ts';
import { lastTerm, openLog, type RaftLog } from './log.ts';
import type { Session } from './messages.ts';
import { createOutbox, type Outbox } from './outbox.ts';
import type { Progress } from './progress.ts';
import type {
  Configuration,
  HardState,
  LogEntry,
  CompactionPoint,
  Membership,
  TermRun,
} from './types.ts';

/** Counts down to this node's next campaign. */
export interface ElectionTimer {
  elapsedTicks: number;
  /** Randomized once, when the timer is created. */
  readonly timeoutTicks: number;
  /**
   * Remaining ticks of fast failover, which starts when the leader's process is reported dead.
   * While positive, a rejected campaign is retried after a few ticks. It expires so that a false
   * report does not cause endless retries.
   */
  failoverTicks: number;
  /**
   * The timer was restarted after a long process pause. Allowed only once between contacts with a
   * leader, so that repeated pauses cannot postpone an election forever.
   */
  pauseReset: boolean;
}

/**
 * Local reads forwarded to the leader of the term. They survive a loss of contact with it, because
 * a response still in flight remains valid.
 */
export interface ForwardedReads {
  /** Reads that wait for the next Ready, which sends them as one ReadIndex request. */
  queued: Token[];
  /**
   * Reads that were sent and await a response, by request id (`context`), ascending (insertion
   * order).
   */
  readonly waiting: Map<number, { readonly tokens: readonly Token[]; ageTicks: number }>;
  /** Tokens in `queued` and `waiting` together. */
  pending: number;
  /** The leader to which the reads were forwarded, and its term. */
  sentTo: NodeId | undefined;
  term: Term;
}

export interface Follower {
  readonly kind: 'follower';
  leader: NodeId | undefined;
  timer: ElectionTimer;
  /** Ticks since the last leader contact. Stickiness ends at electionTicks. */
  noContactTicks: number;
  /**
   * Remaining ticks of quiescence announced by the leader, during which the timers are suspended.
   */
  quiesceTicks: number;
  /** The replication session of the latest InstallSnapshot received; 0 for none. */
  snapshotSession: Session;
  /** The replication session of the latest InstallSnapshot answered; 0 for none. */
  ackedSession: Session;
}

/** Votes received, including this node's own. A candidate's own vote counts once it is durable. */
export type Ballot = Map<NodeId, boolean>;

export interface PreCandidate {
  readonly kind: 'preCandidate';
  readonly ballot: Ballot;
  timer: ElectionTimer;
}

export interface Candidate {
  readonly kind: 'candidate';
  readonly ballot: Ballot;
  /** The responses to the pre-vote for this term, including late ones. */
  readonly preVotes: Ballot;
  timer: ElectionTimer;
  /** Number of RequestVote retries in this term while waiting for votes to be persisted. */
  retries: number;
}

/** A read that waits for a read round: a local one, or a follower's ReadIndex request. */
export type ReadRequest =
  | { readonly kind: 'local'; readonly token: Token }
  | { readonly kind: 'remote'; readonly from: NodeId; readonly context: number };

/** A heartbeat round that confirms leadership. `index` is the commit index when it started. */
interface ReadRound {
  readonly round: number;
  readonly index: LogIndex;
  readonly requests: readonly ReadRequest[];
}

interface LeaderReads {
  queued: ReadRequest[];
  /** The rounds that await a quorum, oldest first. */
  readonly rounds: ReadRound[];
  /** Requests in `queued` and `rounds` together. */
  pending: number;
  /** Incremented for each round, so that no round is reused within the term. */
  lastRound: number;
}

/** A leadership transfer in progress. */
interface Transfer {
  readonly target: NodeId;
  /** The leader is no longer a voter and steps down whether or not the transfer succeeds. */
  stepsDown: boolean;
  /** The target has caught up and was sent TimeoutNow. */
  sent: boolean;
  /** Ticks until the transfer times out. */
  ticksLeft: number;
}

export interface Leader {
  readonly kind: 'leader';
  /** One per other member, ascending by id; replaced as a whole when the configuration changes. */
  progress: readonly Progress[];
  transfer: Transfer | undefined;
  readonly reads: LeaderReads;
  heartbeatElapsedTicks: number;
  /** Remaining ticks before the heartbeat interval may be lengthened (see `ticksToHeartbeat`). */
  fastHeartbeatTicks: number;
  /** Ticks since the last input other than ticks and heartbeat traffic. */
  idleTicks: number;
  /** Remaining ticks of quiescence, during which the leader's timers are suspended. */
  quiesceTicks: number;
  /** Ticks into the current CheckQuorum window. */
  windowTicks: number;
  /**
   * The voters that have responded since a process pause. Reset to undefined once they form a
   * quorum; until then, leader stickiness is suspended.
   */
  activeSincePause: Set<NodeId> | undefined;
  /** True once an entry of this leader's own term is committed. */
  committedInTerm: boolean;
  uncommittedBytes: number;
}

export type RoleState = Follower | PreCandidate | Candidate | Leader;

/** A batch submitted to storage and not yet reported durable. */
export interface PendingBatch {
  readonly sequence: number;
  readonly term: Term;
  readonly votedFor: NodeId | undefined;
  /**
   * The log is durable up to this index once the batch completes. Lowered on truncation, so that a
   * late completion does not cover new entries at the same indexes.
   */
  stableTo: LogIndex;
  /** The batch contains entries, which the peers must persist too. */
  readonly hasEntries: boolean;
  /** When the batch was submitted, in `RaftState.ticks`. */
  startTick: number;
  /** The batch's age was already reset once after a process pause. */
  ageReset: boolean;
  /** When all of its entries were committed, if that happened before the write completed. */
  committedAtTick: number | undefined;
}

export interface RaftState {
  readonly config: RaftConfig;
  readonly id: NodeId;
  /** The configuration at the compaction point and all later ones. */
  history: ConfigHistory;
  /** The latest configuration, which is the one in effect. */
  latestConfiguration: DecodedConfig;
  readonly random: Random;
  readonly log: RaftLog;
  /** Peers reported dead that have sent no message since. */
  readonly deadPeers: Set<NodeId>;
  /** The writes to storage that are in flight, oldest first. */
  readonly outstanding: PendingBatch[];
  readonly forwarded: ForwardedReads;
  /** Ticks since this node started. */
  ticks: number;
  /** A write stalled and writes are still pending, so this node does not campaign. */
  diskStalled: boolean;
  /** Index of the snapshot being installed. */
  installing: LogIndex | undefined;
  /** The newest term in which this node's vote is known to be durable. */
  durableVoteTerm: Term;
  /** Number of elections since the last leader contact. */
  elections: number;
  /** Ticks until SnapshotWanted is sent again. */
  snapshotRetryTicks: number;
  /** The configuration last reported in a Ready. */
  reportedConfig: Configuration | undefined;
  outbox: Outbox;
  role: RoleState;
  term: Term;
  votedFor: NodeId | undefined;
  commitIndex: LogIndex;
  /** Last index delivered for applying in Ready.committed. */
  deliveredIndex: LogIndex;
  appliedIndex: LogIndex;
  /** Term, vote and compaction point as of the last batch submitted to storage. */
  submittedTerm: Term;
  submittedVote: NodeId | undefined;
  submittedCompaction: LogIndex;
  /** The last ids issued for persist batches, sessions, ReadIndex requests and log fetches. */
  lastSequence: number;
  lastSession: number;
  lastContext: number;
  lastFetchId: number;
}

/** The input for starting or restarting a node: its configuration and persisted state only. */
export interface RaftStart {
  readonly config: RaftConfig;
  readonly hardState: HardState;
  /** The compaction point; index 0 for an uncompacted log. */
  readonly compacted: CompactionPoint;
  /** The configurations of entries after the compaction point, ascending. */
  readonly configurations: readonly Configuration[];
  /** The terms of the entries after the compaction point, run-length encoded; may be empty. */
  readonly runs: readonly TermRun[];
  readonly lastIndex: LogIndex;
  /**
   * The unapplied entries: those after `appliedIndex` and the compaction point, up to lastIndex.
   */
  readonly tail: readonly LogEntry[];
  /** If below the compaction point, the state was lost and must be restored from a snapshot. */
  readonly appliedIndex: LogIndex;
}

export function createState(start: RaftStart): RaftState {
  const config = validateRaftConfig(start.config);
  const { hardState, compacted, lastIndex, appliedIndex } = start;
  const log = openLog(start, config.maxCachedBytes);
  assert(hardState.term >= lastTerm(log), 'the term is at least that of the last entry');
  assert(hardState.commitIndex <= lastIndex, 'committed <= last');
  assert(appliedIndex <= lastIndex, 'nothing is applied beyond the durable log');
  const needed = Math.max(appliedIndex, compacted.index) + 1;
  assert(log.firstCached <= needed, 'all unapplied entries are cached');
  const history = createHistory(
    config.decodeMembership,
    compacted.configuration,
    start.configurations,
  );
  const random = seededRandom(config.seed);
  return {
    config,
    id: config.id,
    history,
    latestConfiguration: latestConfig(history),
    random,
    log,
    deadPeers: new Set(),
    outstanding: [],
    forwarded: {
      queued: [],
      waiting: new Map(),
      pending: 0,
      sentTo: undefined,
      term: hardState.term,
    },
    ticks: 0,
    diskStalled: false,
    installing: undefined,
    durableVoteTerm: hardState.votedFor === undefined ? term(0) : hardState.term,
    elections: 0,
    snapshotRetryTicks: 0,
    reportedConfig: undefined,
    outbox: createOutbox(),
    role: createFollower(undefined, firstTimer(config, latestConfig(history).membership, random)),
    term: hardState.term,
    votedFor: hardState.votedFor,
    commitIndex: logIndex(Math.max(hardState.commitIndex, appliedIndex, compacted.index)),
    deliveredIndex: appliedIndex,
    appliedIndex,
    submittedTerm: hardState.term,
    submittedVote: hardState.votedFor,
    submittedCompaction: compacted.index,
    lastSequence: 0,
    lastSession: 0,
    // Start at a random offset, so that responses from before a restart match no new read.
    lastContext: random.integer(0, 2 ** 31) * 2 ** 20,
    lastFetchId: 0,
  };
}

/** A starting node waits a full timeout for an existing leader. A sole voter campaigns at once. */
function firstTimer(config: RaftConfig, { voters }: Membership, random: Random): ElectionTimer {
  const timer = randomTimer({ config, random, elections: 0 });
  return voters.length === 1 && voters[0] === config.id ? { ...timer, timeoutTicks: 1 } : timer;
}

/**
 * Returns a randomized election timeout, normally in [electionTicks, 2 * electionTicks). Candidates
 * with slow disks tend to split the vote, so from the second failed election on the range doubles
 * each time.
 */
export function randomTimer({
  config,
  random,
  elections,
}: Pick<RaftState, 'config' | 'random' | 'elections'>): ElectionTimer {
  const { electionTicks } = config;
  const spread = 2 ** Math.min(MAX_DOUBLINGS, Math.max(0, elections - 1));
  const timeoutTicks = random.integer(electionTicks, (1 + spread) * electionTicks);
  return { elapsedTicks: 0, timeoutTicks, failoverTicks: 0, pauseReset: false };
}

/** The range grows at most eightfold. */
const MAX_DOUBLINGS = 3;

/**
 * Returns the short timer for fast failover, of which `failoverTicks` remain. The surviving voters
 * get staggered slots that rotate with the term, so the first campaigns immediately and the next
 * does not split the vote. Jitter covers nodes that disagree about which voters survive.
 */
export function failoverTimer(state: RaftState, failoverTicks: number): ElectionTimer {
  const alive = state.latestConfiguration.membership.voters.filter(
    (voter) => !state.deadPeers.has(voter),
  );
  const rank = Math.max(0, alive.indexOf(state.id));
  const slot = (rank + state.term) % Math.max(1, alive.length);
  const earliestTicks = 1 + SLOT_TICKS * slot;
  const timeoutTicks = state.random.integer(earliestTicks, earliestTicks + SLOT_TICKS);
  return { elapsedTicks: 0, timeoutTicks, failoverTicks, pauseReset: false };
}

/** Long enough for a pre-vote round trip. */
const SLOT_TICKS = 2;

export function createFollower(leader: NodeId | undefined, timer: ElectionTimer): Follower {
  return {
    kind: 'follower',
    leader,
    timer,
    noContactTicks: 0,
    quiesceTicks: 0,
    snapshotSession: 0,
    ackedSession: 0,
  };
}

/** The leader of the current term as far as this node knows. */
export function currentLeader(state: RaftState): NodeId | undefined {
  const role = state.role;
  switch (role.kind) {
    case 'leader':
      return state.id;
    case 'follower':
      return role.leader;
    case 'preCandidate':
    case 'candidate':
      return undefined;
  }
}
