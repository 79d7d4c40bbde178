// The node interface used by the API servers. Implemented by core/node/node.ts.
import type { Validity } from '../../shared/model/access/grant-expiry.ts';
import type { BackupState, NodeMetrics, HourStats } from './node-metrics.ts';
import type { Logger } from 'pino';
import type { NodeId, Revision } from '../../shared/lib/ids.ts';
import type { Ipv4Range } from '../../shared/net/address/ipv4.ts';
import type { Slicer } from '../../shared/scheduling/time-slicing.ts';
import type { RaftConfig, Role } from '../raft/index.ts';
import type {
  ApplyResult,
  CommandBody,
  InstanceRecord,
  JournalQuery,
  PastChange,
  PinnedRevision,
  PinScope,
  Registry,
  PresentedCredentials,
  Authentication,
  View,
} from '../registry/index.ts';
import type {
  Beat,
  BeatFailure,
  Hello,
  LostLog,
  Member,
  MemberChange,
  MemberIdentity,
  GrantNarrowing,
  GrantUses,
} from './peer-protocol.ts';
import type { Clock, Fatal, LogStore, PeerTransport, StateStore } from './ports.ts';
import type { EngineDns } from '../../shared/net/sockets/engine-dns.ts';
import type { ContainerEvidence } from './container-evidence.ts';
import type { Registrants } from './registrants.ts';
import type { CrashLoops } from './crash-loops.ts';
import type { Prober } from './prober.ts';
import type { WatchHub } from './watch-hub.ts';
import type { CallersQuery, ClusterCallers, LookupRecorder } from './callers.ts';

/** A node's dependencies and settings, supplied by the composition root (cli/) or by tests. */
export interface NodeOptions {
  readonly self: MemberIdentity & Pick<Hello, 'httpAddress' | 'replica'>;
  readonly clusterId: string;
  readonly softwareVersion: string;
  /**
   * From --initial-members. Bootstraps the cluster while the log is empty, and supplies peer
   * addresses afterwards.
   */
  readonly initialMembers: readonly { readonly nodeId: NodeId; readonly peerAddress: string }[];
  /**
   * From --join. Asks the cluster to add this node as a learner and resolves with the members.
   * Called while the log is empty, and retried if the promise rejects. A node that is listed in
   * initialMembers calls it only once a listed peer has a cluster (docs/design/consensus.md).
   * Undefined if the node already belongs to a cluster.
   */
  readonly join?: (self: MemberIdentity) => Promise<readonly Member[]>;
  /**
   * Set if the data directory lost its log and has a new incarnation that is not a member yet. The
   * node then asks the cluster to replace the former incarnation (docs/design/storage.md) instead
   * of calling `join`.
   */
  readonly replaces?: LostLog;
  /**
   * Called once, when a committed configuration lists this node as a member that is not waiting to
   * be promoted back to voter after a log loss.
   */
  readonly restored?: () => void;
  /** An open store. Empty until the node joins a cluster; entry 1 is the ClusterRecord. */
  readonly logStore: LogStore;
  readonly stateStore: StateStore;
  readonly transport: PeerTransport;
  /**
   * Records the cluster uuid in the data directory. Called once the bootstrap entry is durable,
   * before this node votes.
   */
  readonly markFormed: (clusterUuid: string) => Promise<void>;
  /** Returns the bytes available on the data directory's file system. Default: unknown. */
  readonly freeSpace?: () => Promise<number>;
  /** Returns the validity periods of the TLS certificates in use. Default: none. */
  readonly certificates?: () => { readonly node?: Validity; readonly ca?: Validity };
  /** Returns the state of scheduled backups, if they are enabled. */
  readonly backupState?: () => BackupState | undefined;
  /** Whether clients can connect to this node yet (lease rule 4). Default: true. */
  readonly isListening?: () => boolean;
  /** Runs active health checks. Without it, this node runs none. */
  readonly prober?: Prober;
  /** Set if this node runs in a user-defined network of a container engine. */
  readonly engineDns?: EngineDns | undefined;
  readonly clock: Clock;
  readonly log: Logger;
  readonly fatal: Fatal;
  /** Seeds the Raft core's PRNG and this node's request ids. Random in production. */
  readonly seed: number;
  /** Heartbeat interval (50 ms) and election timeout (300 ms, randomized in [n, 2n)). */
  readonly heartbeatMs: number;
  readonly electionMs: number;
  readonly limits: NodeLimits;
  /** Overrides limits of the Raft core. Tests use small values to exercise rare paths. */
  readonly raftLimits?: Partial<RaftLimits>;
  readonly retention?: Partial<RetentionLimits>;
  /**
   * As leader, do not raise the cluster's command level, so that nodes can be downgraded. Default
   * false.
   */
  readonly holdCommandLevel?: boolean;
  /** Withhold empty services for a while if the cluster is new. Default: false. */
  readonly replacesLostCluster?: boolean;
  /**
   * As leader, slow down removals when many instances miss their heartbeats at once. Default true.
   */
  readonly expiryBrake?: boolean;
  /** The range from which this node assigns virtual addresses as leader. Default 127.64.0.0/12. */
  readonly virtualRange?: Ipv4Range;
  /** Pause between scrubs of the state store. Default 600 000 ms. */
  readonly scrubPauseMs?: number;
  /** Opens and closes a TCP connection to host:port. Without it, a crash looks like a partition. */
  readonly tryConnect?: (address: string) => Promise<ConnectResult>;
}

/** `failed`: a timeout or any other error, which says nothing about the port. */
export type ConnectResult = 'accepted' | 'refused' | 'failed';

export interface AutopilotOptions {
  /** How long a learner must stay responsive and caught up before it is promoted. */
  readonly stableMs: number;
  /** How long a member must stay unresponsive before it may be removed. */
  readonly deadMs: number;
  /** The intended number of voters. Default: inferred from the membership. */
  readonly voters?: number | undefined;
}

/** Limits for log retention and snapshot transfer. */
export interface RetentionLimits {
  /**
   * The log is compacted once it has this many entries already in the state store (default 200 000)
   * or this many bytes on disk (default 256 MiB). Compaction keeps half of these entries, for
   * followers that lag slightly.
   */
  readonly logEntries: number;
  readonly logBytes: number;
  /**
   * Maximum log size retained for a snapshot transfer or a member that is catching up. Status warns
   * about such a member once the retained log reaches half this size. Default 1 GiB.
   */
  readonly logBytesForTransfer: number;
  /** Approximate size of a snapshot chunk. Default 256 KiB. */
  readonly chunkBytes: number;
  /** An open snapshot is closed after this long without a request. Default 30 000 ms. */
  readonly idleSnapshotMs: number;
}

export type RaftLimits = Pick<
  RaftConfig,
  | 'maxAppendBytes'
  | 'maxInflightMessages'
  | 'maxInflightBytes'
  | 'maxUncommittedBytes'
  | 'maxPendingReads'
  | 'maxCachedBytes'
  | 'maxPromotionLag'
  | 'diskStallTicks'
  | 'minIdleTicks'
  | 'quiesceTicks'
>;

/** Defaults and ranges: shared/config/limits.ts. */
export interface NodeLimits {
  readonly maxInstances: number;
  /** The setting `reserve_shares`. */
  readonly reserveShares?: boolean;
  /** Capacity of the deduplication table, which stores write results by request id. */
  readonly dedupEntries: number;
  /** The deduplication window: how long a write's result stays in that table. */
  readonly dedupWindowMs: number;
  /**
   * Capacity of the watch ring buffer in changes; a revision with several changes counts once for
   * each. Default 100 000. The ring also has its own byte limit.
   */
  readonly ringChanges: number;
  readonly maxWatches: number;
  /** Limit on copies. Default: the highest that a definition was put with. */
  readonly maxDefinitionMembers?: number;
  /** Maximum size of a message to a client. Default 3 MiB. */
  readonly messageOutBytes?: number;
  /** Limit on pending writes from this node's clients (resourceExhausted). Default 10 000. */
  readonly maxPendingWrites: number;
  /** Limit on the instance bytes in those writes (resourceExhausted). Default 64 MiB. */
  readonly maxPendingWriteBytes?: number;
  /**
   * Bytes of committed, unapplied entries kept in memory. The rest are read back from the log.
   * Default 64 MiB.
   */
  readonly maxUnappliedBytes?: number;
  /**
   * Disk space to keep free. Writes that need space are rejected unless a majority of nodes has
   * this much. Default 0.
   */
  readonly diskReserveBytes?: number;
}

export interface CallOptions {
  /** Aborted when the client disconnects. The node stops waiting but does not cancel the write. */
  readonly signal?: AbortSignal | undefined;
  /** Monotonic milliseconds (Clock.now). If undefined, only the node's own timeouts apply. */
  readonly deadline?: number | undefined;
}

export interface WriteOptions extends CallOptions {
  /** '' means none. */
  readonly requestId: string;
  /**
   * Overrides Command.fingerprint when the body differs between retries, for example because it has
   * an expiry time computed from the current time. Defaults to the body's fingerprint.
   */
  readonly fingerprint?: string | undefined;
  readonly actor: string;
  /** The client's address; '' if unknown. */
  readonly from: string;
  /** The number that identifies the client's grant, if it has one. */
  readonly grant?: Revision | undefined;
  /** The `teamOf` that grant, for the limits on pending writes. */
  readonly team?: string;
}

export type Consistency = 'linearizable' | 'bounded' | 'stale';

export interface BackupOptions extends CallOptions {
  /** With `stale`, the backup is of the local state and needs no quorum. Default: linearizable. */
  readonly consistency?: Consistency;
}

export interface ReadOptions extends CallOptions {
  readonly consistency: Consistency;
  /**
   * Waits until this node has applied this revision. Fails with `behind` at the deadline or after
   * 10 s. 0: do not wait.
   */
  readonly minRevision: Revision;
  /**
   * The maximum staleness of a bounded read. The caller has already replaced 0 with the default of
   * 1000.
   */
  readonly maxStalenessMs: number;
}
/** The read barrier has passed: read the catalog synchronously, in this event loop iteration. */
export interface ReadBarrierResult {
  /**
   * Upper bound on staleness; 0 for linearizable reads. Capped at 2^32 - 1, which also means
   * unknown.
   */
  readonly ageMs: number;
}

/** An instance that was in maintenance mode before one of the journal's changes. */
export interface PastMaintenance {
  readonly namespace: string;
  readonly serviceName: string;
  readonly instanceHash: number;
  /** See `machineNamesOf`. */
  readonly machineNames: readonly string[];
}

export interface HistoryPage {
  /** Newest first. */
  readonly changes: readonly PastChange[];
  /** Older changes may exist. */
  readonly more: boolean;
}

export interface HeartbeatResult {
  readonly revision: Revision;
  readonly failures: readonly BeatFailure[];
  readonly heartbeatIntervalMs: number;
  /** See NodeStatus. */
  readonly membershipIndex: number;
}

/** Instances that missed their heartbeats but are retained for now by the expiry brake. */
export interface HeldInstances {
  readonly count: number;
  /** The ten services with the most of these instances, in descending order. */
  readonly services: readonly {
    readonly namespace: string;
    readonly serviceName: string;
    readonly count: number;
  }[];
  /** The number of further services with held instances. */
  readonly moreServices: number;
  /**
   * Unix time by which all held instances will have recovered or been removed, if no others expire.
   */
  readonly untilMs: number;
}

export interface NodeStatus {
  readonly clusterId: string;
  /** 32 hex digits, to which page and resume tokens are bound. '' until the node has a cluster. */
  readonly clusterUuid: string;
  readonly nodeId: string;
  readonly role: Role;
  readonly term: number;
  /** '' while none is known. */
  readonly leaderId: string;
  readonly lastIndex: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly revision: number;
  /** The state hash at the log index `stateHashIndex`, as 16 hex digits. */
  readonly stateHash: string;
  readonly stateHashIndex: number;
  /** The members in this node's current configuration. */
  readonly members: readonly Member[];
  /** This node is a non-voting member. */
  readonly learner: boolean;
  /** False for a learner, and for a node that has not joined yet or knows that it was removed. */
  readonly voter: boolean;
  /** The first index in the log. Earlier entries were compacted into the state store. */
  readonly firstIndex: number;
  /** Last measured sizes on disk of the log and the state store. */
  readonly logBytes: number;
  readonly stateBytes: number;
  /** Last measured free space on the data directory's disk; undefined if unknown. */
  readonly diskFreeBytes: number | undefined;
  /** Records verified by the current scrub, or by the last one if none is running. */
  readonly scrubbedRecords: number;
  /** Unix time at which the last scrub finished; 0 before the first. */
  readonly scrubbedAtMs: number;
  readonly instances: number;
  readonly watches: number;
  /** Number of instances whose health checks this node currently runs. */
  readonly checkedInstances: number;
  /** Warnings for the operator, one sentence each. */
  readonly problems: readonly string[];
  /** The cluster's command level, as applied on this node. */
  readonly commandLevel: number;
  /** Reasons why the level is below the highest that this node supports, one sentence each. */
  readonly commandLevelAwaits: readonly string[];
  /** Undefined if the expiry brake holds no instances or this node is not the leader. */
  readonly held: HeldInstances | undefined;
  /**
   * This node has caught up with the commit index once, or has replayed its log and found no leader
   * for 2 s. Once true, it stays true. Until shutdown, it is the overall status (service name "")
   * of the gRPC health service.
   */
  readonly caughtUp: boolean;
  readonly stopping: boolean;
  /** Why this node serves no clients: it was removed, or its cluster was replaced. */
  readonly retirement: string | undefined;
  /** How long ago this node's state was known to include every acknowledged write. */
  readonly ageMs: number;
  /** The age is no more than an election explains, and this node is not retired. */
  readonly current: boolean;
  /** This node is not current, and another member is known to be. */
  readonly outdated: boolean;
  /** In Unix ms; 0 without TLS. */
  readonly certificateExpiresAtMs: number;
  readonly caExpiresAtMs: number;
  /** A message once either has passed. */
  readonly expiredCertificate: string | undefined;
  /** The log index of `members`. */
  readonly membershipIndex: number;
}

/** An instance that is out of rotation. */
export interface DrainTarget {
  readonly namespace: string;
  readonly instanceId: string;
  /** The revision returned by the write that took it out of rotation, or by a retry of it. */
  readonly revision: Revision;
  /** The client's visible scope; absent: everything. An instance outside it counts as unknown. */
  readonly view?: View | undefined;
}

/**
 * Waits until the watchers on all members have acknowledged that they no longer use an instance.
 * Only watchers that send acknowledgements count (docs/design/watches-and-drains.md).
 */
export interface DrainBarrier {
  /**
   * Checks that a drain is possible. Call it before the write that starts the drain. Throws
   * `resourceExhausted` if too many are waiting.
   */
  admit(team?: string): void;
  /**
   * Counts a watcher that knows no other node, until the returned function is called. If this node
   * stops before that, drains on the others wait for the watcher's return.
   */
  addPinnedWatcher(): () => void;
  /**
   * Resolves with 0 once no watcher can still consider the instance healthy. On timeout or
   * shutdown, resolves with the number of watchers that still can. Never rejects.
   */
  wait(
    target: DrainTarget,
    options: { readonly untilMs: number; readonly signal?: AbortSignal; readonly team?: string },
  ): Promise<number>;
}

/** Asks all members, with or without a quorum. Never rejects. */
export interface CallerFinder {
  list(query: CallersQuery): Promise<ClusterCallers>;
  /**
   * Describes up to five watchers that a drain waits for, from the members that respond by
   * `untilMs`. Describes none unless the target's `view` covers the instance.
   */
  blockers(target: DrainTarget, untilMs: number): Promise<readonly string[]>;
}

/** The write path for all catalog changes (core/node/loop/writes.ts). */
export interface Writer {
  /**
   * Submits a command already validated by api/. Resolves once it is committed and applied, or
   * after a quorum round if it changes nothing. Once the entry may be in a log, the only possible
   * error is outcomeUnknown.
   */
  execute(body: CommandBody, options: WriteOptions): Promise<ApplyResult>;
}

/**
 * All methods throw or reject with RegistryError. A write that may have been appended fails only
 * with `outcomeUnknown`.
 */
export interface RegistryNode {
  /**
   * Renews the leases of instances. Resolves only after a quorum round that began after the call
   * (guarantee G7).
   */
  heartbeat(beats: readonly Beat[], options: CallOptions): Promise<HeartbeatResult>;
  /** Resolves when the catalog can be read at the requested consistency. */
  read(options: ReadOptions): Promise<ReadBarrierResult>;
  /**
   * Returns up to `max` journal changes before `beforePosition` (Infinity for the latest). Rejects
   * with `resourceExhausted` if there are too many concurrent queries, or with `behind` if the
   * journal on disk lags.
   */
  history(
    query: JournalQuery,
    beforePosition: number,
    max: number,
    team?: string,
  ): Promise<HistoryPage>;
  /** In groups of at most one journal block, whatever the client may see. Rejects like `history`. */
  pastMaintenance(team?: string): Promise<readonly (readonly PastMaintenance[])[]>;
  /**
   * Like `WatchHub.pin`, for a revision that is too old for the watch ring buffer but still in the
   * journal. Rejects with `resourceExhausted` if too much has changed since that revision, or with
   * the retryable `behind`.
   */
  pinFromJournal(at: Revision, scope: PinScope, team?: string): Promise<PinnedRevision>;
  /** Returns the exact time of the last heartbeat from the leader, or undefined on timeout. */
  lastHeartbeat(
    namespace: string,
    instanceId: string,
    options: CallOptions,
  ): Promise<number | undefined>;
  /** How long a check of the instance has been overdue on the member that runs it, or 0. */
  checkOverdueMs(record: InstanceRecord): Promise<number>;
  /**
   * Asks the leader to authenticate credentials that this node does not recognize, possibly because
   * it lags. Undefined on timeout, or if this node's own state may be newer.
   */
  authenticate(
    credentials: PresentedCredentials,
    options: CallOptions,
  ): Promise<Authentication | undefined>;
  /** Asks every member what depends on the permissions that a grant is about to lose. */
  grantUses(narrowing: GrantNarrowing): Promise<ClusterGrantUses>;
  /**
   * Changes membership or transfers leadership; works on any node. Resolves with the members once
   * the change is committed. Rejects with failedPrecondition (naming the violated rule),
   * alreadyExists for a node id in use, or notFound for an unknown one.
   */
  changeMembers(change: MemberChange, options: CallOptions): Promise<readonly Member[]>;
  /**
   * Streams a backup (backup-stream.ts) that includes every write acknowledged before the call, at
   * the consumer's pace. Empty parts come first while it waits for another backup. Fails with noQuorum
   * or behind, or with resourceExhausted if that wait is too long or the consumer stalls.
   */
  backup(options: BackupOptions): AsyncGenerator<Uint8Array, void, undefined>;
  readonly registry: Registry;
  readonly writes: Writer;
  readonly watches: WatchHub;
  readonly drains: DrainBarrier;
  readonly callers: CallerFinder;
  readonly lookups: LookupRecorder;
  readonly containers: ContainerEvidence;
  readonly registrants: Registrants;
  readonly crashLoops: CrashLoops;
  /** Time-slices the long-running work of all requests. */
  readonly slicer: Slicer;
  status(): NodeStatus;
  metrics(): NodeMetrics;
  lastHour(): HourStats;
  /** `status().current`, without the cost of the whole status. */
  readonly isCurrent: boolean;
  /** The same for `status().outdated`. */
  readonly isOutdated: boolean;
  /** Reports that another member is current. Makes this node `outdated` for a few seconds. */
  markOutdated(): void;
  /**
   * Called at each change of caughtUp, stopping, retirement, current, outdated or leaderId. Returns
   * the unsubscribe function.
   */
  onHealthChange(listener: () => void): () => void;
  /**
   * Calls the listener in the loop iteration in which grants change, before watchers receive later
   * changes. Returns the unsubscribe function.
   */
  onGrantsChange(listener: () => void): () => void;
  /**
   * Graceful shutdown: rejects new calls with shuttingDown, ends watches resumably, and flushes.
   */
  stop(options: { readonly graceMs: number }): Promise<void>;
}

export interface ClusterGrantUses extends GrantUses {
  /** The members that did not respond in time, or whose version cannot. */
  readonly uncheckedNodes: readonly string[];
}
