// The leader's view of one peer: nextIndex and matchIndex (Figure 2, volatile state on leaders) and
// the flow state, which is probe, replicate or snapshot as in etcd-io/raft.
import { assert } from '../../shared/lib/assert.ts';
import { type LogIndex, logIndex, type NodeId } from '../../shared/lib/ids.ts';
import type { RaftConfig } from './config.ts';
import {
  addInflight,
  clearInflight,
  createInflight,
  freeTo,
  type Inflight,
  isFull,
} from './inflight.ts';
import type { Session } from './messages.ts';

/** The peer's last matching index is unknown, so the leader sends one probe at a time. */
interface Probing {
  readonly kind: 'probe';
  /**
   * A probe is in flight. The next probe is sent once the peer responds to this one or to a later
   * heartbeat.
   */
  inFlight: boolean;
  /** A heartbeat was sent after the probe. */
  heartbeatSinceSent: boolean;
  /**
   * A probe at this index has already carried entries. Retries omit the entries, because a peer
   * that is only slow to persist them has already received them.
   */
  sentEntries: boolean;
}
/**
 * The logs match up to nextIndex - 1 unless a message was lost. Entries are pipelined within the
 * inflight window.
 */
interface Replicating {
  readonly kind: 'replicate';
  /**
   * Ticks since matchIndex last advanced or the peer was last checked for a gap. Counted only while
   * messages are in flight.
   */
  stalledTicks: number;
}

/** The entries that the peer needs were compacted. It gets none until it has fetched a snapshot. */
interface AwaitingSnapshot {
  readonly kind: 'snapshot';
  /** Whether InstallSnapshot was sent, `sinceSentTicks` ago. Cleared when a retry is due. */
  sent: boolean;
  sinceSentTicks: number;
}

export interface Progress {
  readonly peer: NodeId;
  /** True if the peer counts towards quorums; false for a learner. */
  voter: boolean;
  readonly inflight: Inflight;
  session: Session;
  flow: Probing | Replicating | AwaitingSnapshot;
  matchIndex: LogIndex;
  nextIndex: LogIndex;
  /** The highest leaderCommit sent to the peer in this session. */
  sentCommit: LogIndex;
  /** The highest read round that the peer has acknowledged. */
  ackedRound: number;
  /** The peer has responded since the last heartbeat. */
  heartbeatAcked: boolean;
  /** Ticks since the peer was last sent a heartbeat or AppendEntries. */
  sinceSentTicks: number;
  /** The entry whose round trip is being timed, or 0, and the ticks since it was sent. */
  timedIndex: number;
  timedTicks: number;
  /** The last measured time from sending an entry until its acknowledgement. */
  roundTripTicks: number;
  /** The peer responded in the current CheckQuorum window. */
  active: boolean;
  /** The peer responded in the previous window. */
  activeBefore: boolean;
  /** Identifies the pending fetch of evicted entries for this peer. */
  fetchTicket: number | undefined;
}

export function createProgress(
  config: RaftConfig,
  peer: NodeId,
  session: Session,
  nextIndex: LogIndex,
): Progress {
  return {
    peer,
    voter: false,
    inflight: createInflight(config.maxInflightMessages, config.maxInflightBytes),
    session,
    flow: newProbe(),
    matchIndex: logIndex(0),
    nextIndex,
    sentCommit: logIndex(0),
    ackedRound: 0,
    heartbeatAcked: true,
    sinceSentTicks: 0,
    timedIndex: 0,
    timedTicks: 0,
    roundTripTicks: 0,
    active: false,
    activeBefore: false,
    fetchTicket: undefined,
  };
}

function newProbe(): Probing {
  return { kind: 'probe', inFlight: false, heartbeatSinceSent: false, sentEntries: false };
}

/** Enters the probe state at `nextIndex`. Messages in flight are assumed lost. */
export function becomeProbing(progress: Progress, nextIndex: LogIndex): void {
  assert(nextIndex > progress.matchIndex, 'a probe must be above matchIndex');
  progress.flow = newProbe();
  progress.nextIndex = nextIndex;
  progress.fetchTicket = undefined;
  // Karn's algorithm: the acknowledgement of a resent entry is ambiguous.
  progress.timedIndex = 0;
  clearInflight(progress.inflight);
}

/**
 * Starts a new replication session, so that responses still in flight are ignored. matchIndex and
 * ackedRound are kept because acknowledgements remain valid for the whole term; the flow state is
 * reset. A learner's matchIndex is reset too, because it may have restarted with an empty data
 * directory before it learned of its membership (guarantee G14).
 */
export function renewSession(progress: Progress, session: Session): void {
  progress.session = session;
  progress.sentCommit = logIndex(0);
  const next = logIndex(progress.matchIndex + 1);
  if (!progress.voter) progress.matchIndex = logIndex(0);
  becomeProbing(progress, next);
}

/**
 * Processes a successful acknowledgement and returns true if matchIndex advanced. An
 * acknowledgement below the current probe is stale or duplicate and does not end probing, because
 * the entries in between may have been compacted.
 */
export function acknowledge(progress: Progress, matchIndex: LogIndex): boolean {
  assert(progress.flow.kind !== 'snapshot', 'no acknowledgement in the snapshot state');
  if (progress.timedIndex !== 0 && matchIndex >= progress.timedIndex) {
    progress.roundTripTicks = progress.timedTicks;
    progress.timedIndex = 0;
  }
  const advanced = matchIndex > progress.matchIndex;
  if (advanced) progress.matchIndex = matchIndex;
  if (progress.flow.kind === 'probe') {
    if (matchIndex < progress.nextIndex - 1) return advanced;
    progress.flow = { kind: 'replicate', stalledTicks: 0 };
    progress.nextIndex = logIndex(progress.matchIndex + 1);
  } else if (advanced) {
    progress.flow.stalledTicks = 0;
    if (progress.nextIndex <= matchIndex) progress.nextIndex = logIndex(matchIndex + 1);
  }
  freeTo(progress.inflight, progress.matchIndex);
  return advanced;
}

/**
 * Processes a rejection of prevLogIndex `rejected`. `hint` is the next index suggested by the
 * conflict hint. Returns false if the rejection is stale.
 */
export function backtrack(progress: Progress, rejected: LogIndex, hint: number): boolean {
  if (rejected <= progress.matchIndex || progress.flow.kind === 'snapshot') return false;
  if (progress.flow.kind === 'probe' && rejected !== progress.nextIndex - 1) return false;
  const lowest = progress.matchIndex + 1;
  becomeProbing(progress, logIndex(Math.max(lowest, Math.min(hint, rejected))));
  return true;
}

/** Records that an AppendEntries with `count` entries from nextIndex was sent. */
export function recordSent(progress: Progress, count: number, bytes: number): void {
  assert(progress.flow.kind !== 'snapshot', 'no entries are sent in snapshot state');
  if (count > 0 && progress.timedIndex === 0) {
    progress.timedIndex = progress.nextIndex;
    progress.timedTicks = 0;
  }
  if (progress.flow.kind === 'probe') {
    progress.flow.inFlight = true;
    progress.flow.heartbeatSinceSent = false;
    if (count > 0) progress.flow.sentEntries = true;
    return;
  }
  if (count === 0) return;
  const lastIndex = logIndex(progress.nextIndex + count - 1);
  addInflight(progress.inflight, lastIndex, bytes);
  progress.nextIndex = logIndex(lastIndex + 1);
}

/** True if flow control allows sending entries. */
export function maySend(progress: Progress): boolean {
  const { flow } = progress;
  switch (flow.kind) {
    case 'probe':
      return !flow.inFlight;
    case 'replicate':
      return !isFull(progress.inflight);
    case 'snapshot':
      return false;
  }
}

/** True if the peer responded in the current or previous CheckQuorum window. */
export function isRecentlyActive(progress: Progress): boolean {
  return progress.active || progress.activeBefore;
}
