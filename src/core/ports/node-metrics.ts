// Node metrics for monitoring. Components keep plain counters, which are collected on request.
import type { ErrorCode } from '../../shared/model/protocol/registry-error.ts';
import type { CheckTarget, VirtualAddressTable } from '../registry/index.ts';

interface FailoverState {
  readonly namespace: string;
  readonly name: string;
  readonly isActive: boolean;
}

/** A histogram of durations since the process started. */
export interface DurationHistogram {
  /** Upper bounds of the buckets in milliseconds, ascending. */
  readonly boundsMs: readonly number[];
  /** Count per bucket, not cumulative. The last element counts values above all bounds. */
  readonly counts: readonly number[];
  readonly sumMs: number;
}

/** Why an instance was removed: missed heartbeats, prolonged check failure or deregistration. */
export type RemovalReason = 'ttl_expired' | 'checks_failed' | 'deregistered';

interface PeerLag {
  readonly nodeId: string;
  /** Entries of the leader's log that the peer has not acknowledged. */
  readonly entries: number;
  /** The peer has responded recently. */
  readonly active: boolean;
}

export interface CertificateExpiry {
  readonly certificate: 'node' | 'ca';
  /** Unix time. */
  readonly expiresAtMs: number;
  /**
   * A warning is due: the certificate has expired, or is in the last fifth of its lifetime and
   * within two weeks of expiry.
   */
  readonly isDue: boolean;
}

/** The state of a node's scheduled backups. */
export interface BackupState {
  /** Age of the newest verified backup; without one, the time since the node started. */
  readonly ageMs: number;
  readonly intervalMs: number;
  /** Failed attempts since the process started. */
  readonly failures: number;
  /** Undefined unless the last attempt failed or the current one hangs. */
  readonly problem: string | undefined;
}

/** Counters for one ten-second interval, and gauges at its end. */
export interface IntervalStats {
  /** Cluster-wide: every node applies the same registrations and removals. */
  readonly registrations: number;
  readonly removals: number;
  /** Heartbeats from this node's clients. */
  readonly heartbeats: number;
  /** Watches open on this node. */
  readonly watches: number;
  /** Mean and maximum latency from proposal to apply; undefined if this node proposed nothing. */
  readonly commitMs: number | undefined;
  readonly slowestCommitMs: number | undefined;
}

/** A change of leader as this node observed it, including the loss of the leader. */
export interface Leadership {
  /** Unix time. */
  readonly sinceMs: number;
  /** '' while this node knew no leader. */
  readonly nodeId: string;
  readonly term: number;
}

/** Statistics for the last hour, or since the process started if that is more recent. */
export interface HourStats {
  /** The length of each interval in `steps`. */
  readonly stepMs: number;
  /** Unix time at the end of the last interval. */
  readonly endedAtMs: number;
  /** Oldest first, without gaps. Undefined for intervals in which the process was paused. */
  readonly steps: readonly (IntervalStats | undefined)[];
  /** Oldest first. */
  readonly leaderships: readonly Leadership[];
}

/** Counters are cumulative since the process started. */
export interface NodeMetrics {
  /** Number of leader changes that this node has observed. */
  readonly leaderChanges: number;
  /** Latency from proposal to apply, for commands that this node proposed as leader. */
  readonly commits: DurationHistogram;
  /** Latency of log writes until durable. */
  readonly logWrites: DurationHistogram;
  /** Event loop lag: how late timers fired. */
  readonly lateTimers: DurationHistogram;
  /** This node is behind with requests or entries, or a member that it leads with its input. */
  readonly isOverloaded: boolean;
  /** The items that wait for a time slice, by class. */
  readonly backlog: readonly (readonly [string, number])[];
  /** Writes from this node's clients, by outcome. */
  readonly writes: ReadonlyMap<'applied' | ErrorCode, number>;
  /** Heartbeats from this node's clients. */
  readonly heartbeats: number;
  /** Cluster-wide: every node applies the same removals. */
  readonly removals: Readonly<Record<RemovalReason, number>>;
  readonly checks: {
    readonly run: Readonly<Record<CheckTarget['kind'], number>>;
    readonly failed: Readonly<Record<CheckTarget['kind'], number>>;
    /** Probes that started more than a second after they were due. */
    readonly late: number;
    /** Checks that are currently due and queued. */
    readonly overdue: number;
  };
  /** Work that is currently pending. */
  readonly waiting: {
    readonly writes: number;
    readonly writeBytes: number;
    readonly forwardedWrites: number;
    readonly heartbeats: number;
    readonly entries: number;
  };
  /** Usage of the virtual address range, and the services still without an address. */
  readonly virtual: Pick<VirtualAddressTable, 'taken' | 'capacity' | 'waiting'>;
  /** Service definitions. */
  readonly definitions: {
    readonly count: number;
    readonly incomplete: number;
    /**
     * Usage and limit of `max_definition_members`. Each instance that a definition copies or
     * reweights counts as its size in KiB, rounded up.
     */
    readonly used: number;
    readonly capacity: number;
    /** Whether failover is active, for each definition that has one. */
    readonly failovers: readonly FailoverState[];
  };
  /** The protected services that use failed instances. */
  readonly lastResorts: readonly {
    readonly namespace: string;
    readonly name: string;
    readonly instances: number;
  }[];
  /** The protected services that have lost most of their instances, but not all. */
  readonly degraded: readonly {
    readonly namespace: string;
    readonly name: string;
    readonly failed: number;
  }[];
  /** The number of restored splits that are suspended. */
  readonly suspendedSplits: number;
  /** The number of instance leases; 0 unless this node is the leader. */
  readonly leases: number;
  readonly watches: {
    /** Watchers with undelivered changes. */
    readonly behind: number;
    /** Lag of the slowest watcher. */
    readonly lagRevisions: number;
  };
  /** How many more voters can fail; undefined unless this node is the leader. */
  readonly failureTolerance: number | undefined;
  /** How far this node's wall clock is ahead of most voters'; negative if it is behind. */
  readonly clockOffsetMs: number;
  /** Undefined without scheduled backups. */
  readonly backups: BackupState | undefined;
  /** Empty without TLS. */
  readonly certificates: readonly CertificateExpiry[];
  /** Replication lag per peer; empty unless this node is the leader. */
  readonly peers: readonly PeerLag[];
}
