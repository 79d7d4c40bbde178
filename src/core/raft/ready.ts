// Ready: the work that the core hands to the caller, to be processed in field order. Messages that
// depend on persisted state appear only in `sendAfterPersist`.
import type { LogIndex, NodeId, Term } from '../../shared/lib/ids.ts';
import type { Token } from './input.ts';
import type { Envelope } from './messages.ts';
import type { Configuration, LogEntry, Membership, PersistBatch } from './types.ts';

/** Why a proposal or read was rejected. In every case, nothing was appended. */
export type RejectReason =
  | 'notLeader' // another node is the leader, see RaftView.leader
  | 'noLeader' // no known leader, or leadership or quorum was lost before the read was confirmed
  | 'transferring' // a leadership transfer is in progress; retry on the next leader
  | 'termNotCommitted' // membership change before the leader committed in its term (Ongaro 2015)
  | 'changePending' // an earlier membership change is not committed yet
  | 'invalidChange' // the change affects more than one member or leaves no voter
  | 'notCaughtUp' // the learner to be promoted lags too far behind
  | 'wouldLoseQuorum' // no quorum of the new voters has responded recently
  | 'overloaded'; // the limit on uncommitted bytes or pending reads was reached

export interface Rejection {
  readonly token: Token;
  readonly reason: RejectReason;
}
/**
 * Position of an appended proposal. It is committed iff the entry applied at `index` has this
 * `term`.
 */
export interface Appended {
  readonly token: Token;
  readonly index: LogIndex;
  readonly term: Term;
}
/** The read may be served once `index` is applied. */
export interface ReadConfirmed {
  readonly token: Token;
  readonly index: LogIndex;
}
/**
 * Requests evicted entries for a peer. The caller reads [from, to], or a prefix of at least one
 * entry, and responds with the `fetched` input. At most one fetch per peer is pending.
 */
export interface FetchRequest {
  readonly ticket: number;
  readonly peer: NodeId;
  readonly from: LogIndex;
  readonly to: LogIndex;
  readonly maxBytes: number;
}

/** Instructs the caller to replace its state with the snapshot that it received. */
export interface SnapshotInstall {
  readonly index: LogIndex;
  readonly term: Term;
}

export type Role = 'follower' | 'preCandidate' | 'candidate' | 'leader';

/** Structured trace of the core's decisions, which the caller logs. */
export type RaftEvent =
  | {
      readonly kind: 'roleChanged';
      readonly role: Role;
      readonly term: Term;
      readonly reason: string;
    }
  | { readonly kind: 'leaderChanged'; readonly leader: NodeId | undefined; readonly term: Term }
  | { readonly kind: 'truncated'; readonly after: LogIndex; readonly term: Term }
  /** The log was compacted: the compaction point has advanced to `index`. */
  | { readonly kind: 'logCompacted'; readonly index: LogIndex }
  | { readonly kind: 'logReplaced'; readonly index: LogIndex; readonly lastIndexBefore: LogIndex }
  | { readonly kind: 'snapshotNeeded'; readonly peer: NodeId }
  | { readonly kind: 'transferStarted'; readonly target: NodeId }
  | { readonly kind: 'transferEnded'; readonly reason: string }
  | { readonly kind: 'staleReplyDropped'; readonly peer: NodeId }
  | { readonly kind: 'steppedDown'; readonly term: Term; readonly reason: string };

export interface Ready {
  readonly persist: PersistBatch | undefined;
  /** Messages that do not depend on persisted state. */
  readonly sendNow: readonly Envelope[];
  /**
   * Votes and acknowledgements, to be sent once `persist` and all earlier batches are durable.
   * Without a `persist`, they wait only for earlier batches that are still pending.
   */
  readonly sendAfterPersist: readonly Envelope[];
  /**
   * Once `persist` is durable, the caller installs the snapshot it reported with `snapshotReceived`
   * and passes the `applied` input with this index. No committed entries are delivered until then.
   */
  readonly install: SnapshotInstall | undefined;
  /**
   * Fetch a snapshot from this peer, unless already doing so. Repeated while a snapshot is needed.
   */
  readonly pullSnapshotFrom: NodeId | undefined;
  /**
   * The current configuration, if an append, truncation or snapshot changed it since the last
   * Ready. Always set in the first Ready. It may be uncommitted.
   */
  readonly configuration: Configuration | undefined;
  readonly appended: readonly Appended[];
  /** Newly committed entries, in order and without gaps. Each is delivered once. */
  readonly committed: readonly LogEntry[];
  readonly reads: readonly ReadConfirmed[];
  readonly rejected: readonly Rejection[];
  readonly fetch: readonly FetchRequest[];
  readonly events: readonly RaftEvent[];
}

/** State that the caller may read between steps, for Status and routing. */
export interface RaftView {
  readonly role: Role;
  readonly term: Term;
  readonly leader: NodeId | undefined;
  readonly lastIndex: LogIndex;
  /** Term of the entry at `lastIndex`. */
  readonly lastTerm: Term;
  readonly commitIndex: LogIndex;
  readonly appliedIndex: LogIndex;
  readonly persistedIndex: LogIndex;
  /** The index after the compaction point, even if the log is empty. */
  readonly firstIndex: LogIndex;
  readonly membership: Membership;
  /** Index of the current configuration's entry; committed iff it is at most commitIndex. */
  readonly configurationIndex: LogIndex;
  /**
   * The state machine is behind the compaction point. Until a snapshot is installed, this node
   * applies nothing and does not campaign.
   */
  readonly awaitsSnapshot: boolean;
  /** Leader only: the target of the leadership transfer in progress. */
  readonly transferTarget: NodeId | undefined;
  /** Leader only: true once an entry of this leader's own term is committed. */
  readonly committedInTerm: boolean;
}

/**
 * The leader's view of one peer, for Status, log retention and warnings about lagging followers.
 */
export interface PeerView {
  readonly peer: NodeId;
  readonly learner: boolean;
  readonly flow: 'probe' | 'replicate' | 'snapshot';
  readonly matchIndex: LogIndex;
  /** The peer responded in the current or previous CheckQuorum window. */
  readonly active: boolean;
}
