// Raft messages, named as in the paper (Ongaro and Ousterhout 2014, figure 2; dissertation sections
// 6.4 and 9.6 for ReadIndex and PreVote). Every message carries a term, which is checked before any
// role-specific handling.
import type { LogIndex, NodeId, Term } from '../../shared/lib/ids.ts';
import type { LogEntry } from './types.ts';

/**
 * Identifies a replication session within a term, starting at 1. Responses from other sessions are
 * ignored. See `AppendEntries.session`.
 */
export type Session = number;

/**
 * A session number that is never used for replication. Leaders drop responses that carry it, so an
 * AppendEntries with this number needs no response.
 */
export const NO_SESSION: Session = 0;

/**
 * Asks whether the receiver would vote for the sender in `term`, the sender's next term. Changes no
 * state on the receiver (dissertation 9.6).
 */
export interface PreVote {
  readonly kind: 'preVote';
  readonly term: Term;
  readonly lastLogIndex: LogIndex;
  readonly lastLogTerm: Term;
}
/**
 * A rejection carries the receiver's term, which the pre-candidate adopts. A granted pre-vote
 * echoes the requested term.
 */
export interface PreVoteResponse {
  readonly kind: 'preVoteResponse';
  readonly term: Term;
  readonly voteGranted: boolean;
}
export interface RequestVote {
  readonly kind: 'requestVote';
  readonly term: Term;
  readonly lastLogIndex: LogIndex;
  readonly lastLogTerm: Term;
  /**
   * The leader requested this election (`TimeoutNow`), so leader stickiness does not apply
   * (dissertation 3.10).
   */
  readonly transfer: boolean;
}
export interface RequestVoteResponse {
  readonly kind: 'requestVoteResponse';
  readonly term: Term;
  readonly voteGranted: boolean;
}
/**
 * The transport must deliver AppendEntries messages to each peer in order, including empty ones,
 * because reordering looks like a gap in the log.
 */
export interface AppendEntries {
  readonly kind: 'appendEntries';
  readonly term: Term;
  /**
   * Renewed when the leader starts or restarts replication to this peer. Responses echo it, and
   * stale ones are dropped. `NO_SESSION` if the message only updates the commit index and needs no
   * response.
   */
  readonly session: Session;
  readonly prevLogIndex: LogIndex;
  readonly prevLogTerm: Term;
  readonly entries: readonly LogEntry[];
  readonly leaderCommit: LogIndex;
}
export interface AppendEntriesResponse {
  readonly kind: 'appendEntriesResponse';
  readonly term: Term;
  readonly session: Session;
  readonly success: boolean;
  /**
   * On success, the last matching index durable on the follower. On failure, the rejected
   * prevLogIndex.
   */
  readonly matchIndex: LogIndex;
  /** On failure, the hint for fast backtracking: the conflicting term and its first index. */
  readonly conflictTerm: Term;
  readonly conflictIndex: LogIndex;
}
/** Maintains leadership and confirms read rounds. The response does not wait for the disk. */
export interface Heartbeat {
  readonly kind: 'heartbeat';
  readonly term: Term;
  readonly session: Session;
  /** min(commitIndex, the receiver's matchIndex), so never beyond the receiver's log. */
  readonly leaderCommit: LogIndex;
  /**
   * The number of the latest ReadIndex round awaiting confirmation; 0 for none. Never reused within
   * a term.
   */
  readonly round: number;
  /**
   * Quiescence: the leader sends nothing for this many ticks unless there is activity. The
   * receiver's election timer resumes afterwards.
   */
  readonly quiesceTicks: number;
}
export interface HeartbeatResponse {
  readonly kind: 'heartbeatResponse';
  readonly term: Term;
  readonly session: Session;
  readonly round: number;
}
/**
 * A follower's request for a read index. `context` is the request id. The follower chooses it and
 * never reuses it while it runs.
 */
export interface ReadIndexRequest {
  readonly kind: 'readIndexRequest';
  readonly term: Term;
  readonly context: number;
}
export interface ReadIndexResponse {
  readonly kind: 'readIndexResponse';
  readonly term: Term;
  readonly context: number;
  /** Undefined if the responder is not the leader or could not confirm a quorum. */
  readonly readIndex: LogIndex | undefined;
}

/**
 * Instructs the receiver to fetch a snapshot from the sender, because the entries it needs were
 * compacted. Repeated until answered. Unlike in the Raft paper, the follower pulls the data in
 * chunks, outside the Raft core.
 */
export interface InstallSnapshot {
  readonly kind: 'installSnapshot';
  readonly term: Term;
  readonly session: Session;
}
/** The sender has persisted everything up to `index`, as a snapshot plus later log entries. */
export interface InstallSnapshotResponse {
  readonly kind: 'installSnapshotResponse';
  readonly term: Term;
  readonly session: Session;
  readonly index: LogIndex;
}
/** Requests a snapshot for a follower whose log matches but whose state machine was lost. */
export interface SnapshotWanted {
  readonly kind: 'snapshotWanted';
  readonly term: Term;
}
/**
 * Instructs the target of a leadership transfer to campaign immediately, without a pre-vote
 * (dissertation 3.10).
 */
export interface TimeoutNow {
  readonly kind: 'timeoutNow';
  readonly term: Term;
}

export type Message =
  | PreVote
  | PreVoteResponse
  | RequestVote
  | RequestVoteResponse
  | AppendEntries
  | AppendEntriesResponse
  | Heartbeat
  | HeartbeatResponse
  | ReadIndexRequest
  | ReadIndexResponse
  | InstallSnapshot
  | InstallSnapshotResponse
  | SnapshotWanted
  | TimeoutNow;

export interface Envelope {
  readonly to: NodeId;
  readonly message: Message;
}
