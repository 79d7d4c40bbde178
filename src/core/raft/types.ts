// Persistent Raft types: log entries and the state that must survive a crash.
import { type LogIndex, logIndex, type NodeId, type Term, term } from '../../shared/lib/ids.ts';

/**
 * - `bootstrap`: the first entry, identical on every node.
 * - `noop`: a new leader's first entry.
 * - `command`: input for the state machine.
 * - `membership`: a new configuration, effective when appended (dissertation 4.1).
 *
 * `RaftConfig.decodeMembership` decodes the payloads of `bootstrap` and `membership` entries.
 */
export type EntryKind = 'bootstrap' | 'noop' | 'command' | 'membership';

/**
 * Voters and learners: disjoint, each ascending. Both are empty until the node knows of a cluster.
 */
export interface Membership {
  /** Members that count towards election and commit quorums. */
  readonly voters: readonly NodeId[];
  /** Non-voting members that receive the log and serve reads (dissertation 4.2.1). */
  readonly learners: readonly NodeId[];
}

/**
 * An encoded configuration and the index of its entry. Index 0 with an empty payload means that
 * there is no configuration yet.
 */
export interface Configuration {
  readonly index: LogIndex;
  readonly payload: Uint8Array;
}

/**
 * The compaction point. The log starts after it; everything up to it is in the state machine's
 * store or came in a snapshot. The compaction point includes the configuration in effect at its
 * index, so that membership can always be derived from the compaction point and the log.
 */
export interface CompactionPoint {
  /** 0 for an uncompacted log. */
  readonly index: LogIndex;
  readonly term: Term;
  readonly configuration: Configuration;
}

/** The compaction point of a log that was never compacted. */
export const UNCOMPACTED: CompactionPoint = {
  index: logIndex(0),
  term: term(0),
  configuration: { index: logIndex(0), payload: new Uint8Array() },
};

/**
 * A log entry. `payload` is opaque to the core: the leader encodes it once, and every node stores
 * and checksums the same bytes.
 */
export interface LogEntry {
  readonly index: LogIndex;
  readonly term: Term;
  readonly kind: EntryKind;
  readonly payload: Uint8Array;
}

/** Figure 2, "persistent state on all servers", apart from the log. */
export interface HardState {
  readonly term: Term;
  readonly votedFor: NodeId | undefined;
  /**
   * A hint, persisted only along with other changes. A restarted node may apply up to this index
   * before it has contact with a leader.
   */
  readonly commitIndex: LogIndex;
}

/** One checksummed, atomic write. Its completion is reported with `persisted`, in order. */
export interface PersistBatch {
  /** Incremented for each batch and echoed by the `persisted` input. */
  readonly sequence: number;
  /**
   * The term under which the batch was submitted; completing a batch from an older term must not
   * mark entries as persisted.
   */
  readonly term: Term;
  readonly hardState: HardState;
  /** If set, entries after this index are dropped before `entries` are appended. */
  readonly truncateAfter: LogIndex | undefined;
  /**
   * If set, the new compaction point, applied after `truncateAfter` and before `entries`. If the
   * log has an entry with this index and term, later entries are kept; otherwise the whole log is
   * dropped. Earlier entries may be deleted once this batch is durable.
   */
  readonly compacted: CompactionPoint | undefined;
  readonly entries: readonly LogEntry[];
}

/** A run of consecutive entries with the same term. Runs let termAt() work without the entries. */
export interface TermRun {
  readonly firstIndex: LogIndex;
  readonly term: Term;
}
