// Inputs of the Raft core. Each input is processed in one synchronous step.
import type { LogIndex, NodeId, Term } from '../../shared/lib/ids.ts';
import type { Message } from './messages.ts';
import type { Configuration, LogEntry } from './types.ts';

/** Caller-assigned id of a proposal or read, echoed in Ready. Never reused. */
export type Token = number;

export interface Proposal {
  readonly token: Token;
  readonly payload: Uint8Array;
}

export type Input =
  /** One tick (10 ms) of the caller's monotonic clock. Overload slows failure detection. */
  | { readonly kind: 'tick'; readonly isOverloaded?: boolean }
  | { readonly kind: 'message'; readonly from: NodeId; readonly message: Message }
  /** Appends the proposals if this node is the leader; otherwise lists them in Ready.rejected. */
  | { readonly kind: 'propose'; readonly proposals: readonly Proposal[] }
  /**
   * Appends a membership entry (dissertation 4.1). `payload` is a configuration that adds, promotes
   * or removes at most one member. As with `propose`, the result is in Ready.appended, or in
   * Ready.rejected with the violated rule.
   */
  | { readonly kind: 'proposeMembership'; readonly token: Token; readonly payload: Uint8Array }
  /**
   * Transfers leadership (dissertation 3.10). An undefined target selects the most up-to-date
   * voter. Proposals are rejected as `transferring` until another node leads or an election timeout
   * passes. Ignored if this node is not the leader or no voter can take over.
   */
  | { readonly kind: 'transferLeadership'; readonly target: NodeId | undefined }
  /**
   * A fetched snapshot is verified and on stable storage, but not yet installed. Results in
   * Ready.install, unless the log has already moved past the snapshot's index.
   */
  | {
      readonly kind: 'snapshotReceived';
      readonly index: LogIndex;
      readonly term: Term;
      readonly configuration: Configuration;
    }
  /**
   * The state up to `index` is permanently durable outside the log, so those entries can be
   * discarded. Ignored unless it advances the compaction point.
   */
  | { readonly kind: 'compact'; readonly index: LogIndex }
  /**
   * Requests the index that a linearizable read must wait for. Works on any node. The result is in
   * Ready.reads or Ready.rejected.
   */
  | { readonly kind: 'readIndex'; readonly token: Token }
  /** The batch with this sequence, and every one before it, is on stable storage. */
  | { readonly kind: 'persisted'; readonly sequence: number; readonly term: Term }
  /** The caller has applied all entries up to `index`. */
  | { readonly kind: 'applied'; readonly index: LogIndex }
  /** The entries requested by Ready.fetch, read from the caller's log store. */
  | {
      readonly kind: 'fetched';
      readonly ticket: number;
      readonly entries: readonly LogEntry[];
    }
  /** The stream to this peer broke, so messages in flight may be lost. The peer may be alive. */
  | { readonly kind: 'peerUnreachable'; readonly peer: NodeId }
  /** This peer opened a new stream, so its messages on the previous one may be lost. */
  | { readonly kind: 'responsesLost'; readonly peer: NodeId }
  /**
   * The stream broke and a reconnect was refused or got no response for two heartbeat intervals.
   * The peer's process is considered dead.
   */
  | { readonly kind: 'peerDisconnected'; readonly peer: NodeId }
  /** A request on this node is waiting for the leader. Ends quiescence. */
  | { readonly kind: 'unquiesce' }
  /**
   * The process was paused for this many ticks. Contact with peers from before the pause no longer
   * counts as recent.
   */
  | { readonly kind: 'clockGap'; readonly ticks: number };
