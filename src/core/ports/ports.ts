// The node's ports: interfaces for time, storage and networking. storage/ and transport/ implement
// them on disk and gRPC, test/support in memory. Every implementation passes the conformance suite
// of its port (test/unit/core/ports/conformance).
import type { FatalCode } from '../../shared/lib/exit-codes.ts';
import type { LogIndex, NodeId, Term } from '../../shared/lib/ids.ts';
import type {
  Configuration,
  HardState,
  LogEntry,
  CompactionPoint,
  PersistBatch,
  TermRun,
} from '../raft/index.ts';
import type { StoredRegistry, RegistryMeta, StoredRecord } from '../registry/index.ts';
import type { Hello, PeerFrame, Rejection } from './peer-protocol.ts';

/**
 * The node's clock. Decisions use monotonic time; wall time is for display and suspend detection.
 */
export interface Clock {
  /** Monotonic milliseconds, fractional, from an arbitrary origin. */
  now(): number;
  /** Unix milliseconds. */
  unixNow(): number;
  /**
   * Runs `callback` once after at least `delayMs` and returns a cancel function. The timer does not
   * keep the process alive.
   */
  after(delayMs: number, callback: () => void): () => void;
  /** Runs `callback` after pending I/O has been delivered (setImmediate). */
  defer(callback: () => void): void;
  /** Runs `callback` once the current event is handled, before further I/O (a microtask). */
  soon(callback: () => void): void;
}

/** The contents of a log store when it was opened. */
export interface StoredLog {
  readonly hardState: HardState;
  /** The compaction point; index 0 for an uncompacted log. */
  readonly compacted: CompactionPoint;
  /** The configurations of `bootstrap` and `membership` entries after `compacted`, ascending. */
  readonly configurations: readonly Configuration[];
  /** The run-length encoded terms of the entries after `compacted`. */
  readonly runs: readonly TermRun[];
  /** Equals `compacted.index` if the log has no entries. */
  readonly lastIndex: LogIndex;
}

/** The write-ahead log. One writer; appends become durable in the order of the calls. */
export interface LogStore {
  /** The log as it was when opened. Later appends do not change it. */
  readonly atOpen: StoredLog;
  /** Size on disk, including preallocated space. Log compaction bounds it. */
  readonly bytes: number;
  /** The part of `bytes` that compaction can free: all but the active and the spare segments. */
  readonly sealedBytes: number;
  /**
   * Whether the log is out of disk space. This is recoverable, because nothing was partly written.
   * `spare`: the next log segment could not be preallocated, but the current one has space.
   * `appends`: the current segment is full too, and appends are waiting.
   */
  readonly outOfSpace: 'no' | 'spare' | 'appends';
  /** Retries the work that is blocked on disk space. */
  resume(): void;
  /**
   * Resolves once the batch and all before it are on stable storage. A rejection is final: the node
   * stops (exit 10).
   */
  append(batch: PersistBatch): Promise<void>;
  /**
   * Reads durable, uncompacted entries [from, to], up to about maxBytes of payload but at least
   * one. Rejects with exitCode 11 on corruption and 10 on an I/O error.
   */
  read(from: LogIndex, to: LogIndex, maxBytes: number): Promise<readonly LogEntry[]>;
  close(): Promise<void>;
}

export interface StateBatch {
  readonly records: readonly StoredRecord[];
  readonly appliedIndex: LogIndex;
  readonly appliedTerm: number;
  /** The cluster configuration in effect at appliedIndex. */
  readonly configuration: Configuration;
  readonly meta: RegistryMeta;
}

/** The contents of a state store when it was opened, or of the snapshot that replaced them. */
export interface StoredState extends StoredRegistry {
  readonly appliedTerm: number;
  /**
   * Undefined if written by a version that did not store it; the log is then uncompacted and
   * contains the configuration.
   */
  readonly configuration: Configuration | undefined;
}

/** A snapshot's log position and all replicated state that is not a record. */
export interface SnapshotHeader {
  readonly index: LogIndex;
  readonly term: Term;
  readonly configuration: Configuration;
  readonly meta: RegistryMeta;
}

/** A point-in-time view of the store as of one batch (an explicit LevelDB snapshot). */
export interface StateSnapshot {
  readonly header: SnapshotHeader;
  /**
   * The view is no longer readable, because a snapshot from a peer is replacing the store's
   * content.
   */
  readonly ended: boolean;
  /**
   * Reads records after the key `after` ('' to start) in key order, up to about `maxBytes` in total
   * but at least one. `done` is true at the end. Rejects on corruption or if the view has ended.
   */
  read(
    after: string,
    maxBytes: number,
  ): Promise<{ readonly records: readonly StoredRecord[]; readonly done: boolean }>;
  close(): Promise<void>;
}

/** Staging area for a snapshot from a peer, kept next to the current content until installed. */
export interface SnapshotStage {
  /** Adds the next records, in key order. One call at a time. */
  add(records: readonly StoredRecord[]): Promise<void>;
  /**
   * Verifies the complete snapshot against the header's hash and makes it durable. After a crash,
   * opening the store installs the snapshot if its index is the log's compaction point. Rejects
   * with SnapshotMismatch.
   */
  seal(): Promise<void>;
  /** Atomically replaces the store's content with the sealed snapshot. Later writes build on it. */
  install(): Promise<void>;
  /** Deletes the staged content unless it was installed. */
  discard(): Promise<void>;
}

/** The state machine on disk, written asynchronously after writes are acknowledged. */
export interface StateStore {
  /**
   * The content when the store was opened, verified by scanning the records and recomputing the
   * hash. Empty with appliedIndex 0 after any mismatch or error.
   */
  readonly atOpen: StoredState;
  /**
   * Why the content was discarded when the store was opened, as one sentence for the log and
   * Status.
   */
  readonly discarded: string | undefined;
  /**
   * Why the content is in quarantine, as one sentence for Status. Set if the content is unusable
   * and this node cannot rebuild it, until a snapshot replaces it.
   */
  readonly quarantineReason: string | undefined;
  /**
   * Writes the batch atomically and syncs it. Only one call may be in flight. After OutOfSpace the
   * same batch may be retried. Any other rejection means that the directory is unreliable, and the
   * node stops.
   */
  write(batch: StateBatch): Promise<void>;
  /** Reads the values as of the last batch; undefined for a missing key. Rejects on corruption. */
  read(keys: readonly string[]): Promise<readonly (Uint8Array | undefined)[]>;
  /**
   * Syncs the directory entries of all files and resolves with an applied index that survives power
   * loss. The Raft log may be compacted up to that index and no further.
   */
  sync(): Promise<LogIndex>;
  /** Approximate size on disk, including staged and sealed content. */
  bytes(): Promise<number>;
  /** Opens a point-in-time view. Rejects if 5 are already open. */
  snapshot(): Promise<StateSnapshot>;
  /** Starts staging a snapshot and discards any snapshot staged earlier. One at a time. */
  stage(header: SnapshotHeader): Promise<SnapshotStage>;
  close(): Promise<void>;
}

export interface TransportHandlers {
  /** Validates a peer's hello on inbound and outbound streams. Returns undefined to admit it. */
  admit(hello: Hello): Rejection | undefined;
  /** Returns this node's hello for each handshake. The transport fills in `target`. */
  hello(): Hello;
  /** Delivers the frames of one message. Frames, and messages within a lane, keep their order. */
  onFrames(from: NodeId, frames: readonly PeerFrame[]): void;
  /** This node's outbound stream to the peer is open and both hellos were accepted. */
  onConnected(peer: NodeId, hello: Hello): void;
  /** The outbound stream broke and is reconnecting. Queued and in-flight frames may be lost. */
  onBroken(peer: NodeId): void;
  /**
   * A reconnect failed, or got no response for two heartbeat intervals. Called for each such
   * attempt. A peer that does not respond may only be paused.
   */
  onUnreachable(peer: NodeId, dial: 'failed' | 'unanswered'): void;
  /** Either side rejected the other's hello. */
  onRejected(peer: NodeId, rejection: Rejection): void;
}

/**
 * The priority class of a message to a peer. Frames within a lane arrive in order. Urgent frames
 * can overtake bulk frames.
 */
export type Lane = 'urgent' | 'bulk';

/** Streams to the other members. Each node dials every peer and sends on the streams it dialed. */
export interface PeerTransport {
  start(handlers: TransportHandlers): Promise<void>;
  /** Sets the peers to stay connected to. */
  connect(peers: readonly { readonly nodeId: NodeId; readonly address: string }[]): void;
  /** Closes the inbound stream from this peer, if any, so that it must pass `admit` again. */
  closeInbound(peer: NodeId): void;
  /**
   * Queues frames as one message, or several if they exceed 4 MiB; a single frame must fit. Returns
   * false and queues nothing if the peer is not connected or the lane's queue is full.
   */
  send(to: NodeId, frames: readonly PeerFrame[], lane?: Lane): boolean;
  /** The actual listen address. */
  readonly address: string;
  stop(): Promise<void>;
}

/**
 * Handles a fatal error: exits the process in production and stops the node in tests. The codes are
 * listed in shared/lib/exit-codes.ts.
 */
export type Fatal = (exitCode: FatalCode, reason: string, cause?: unknown) => void;
