// Frame types of the peer protocol. core/transport/wire.ts encodes each frame as a positional
// array.
import type { LogIndex, NodeId, Revision, Term } from '../../shared/lib/ids.ts';
import type { ErrorCode } from '../../shared/model/protocol/registry-error.ts';
import type { Message } from '../raft/index.ts';
import type {
  ApplyResult,
  CommandBody,
  PresentedCredentials,
  Authentication,
  CheckResultItem,
  RegistrationRef,
  RuleScope,
} from '../registry/index.ts';
import type { ProbeOutcome } from './prober.ts';
import type { CallersPage, CallersQuery } from './callers.ts';

/**
 * Incremented for every incompatible change. A node supports one version and rejects all others.
 */
export const PROTOCOL_VERSION = 1;
/** The highest frame type number in this protocol version (core/transport/frame-wire.ts). */
export const NEWEST_FRAME = 36;
export const CONNECTION_REPORT_FRAME = 36;

/**
 * Identifies a member by node id and incarnation, so that a node whose data directory was wiped is
 * not mistaken for the member that it used to be (guarantee G14).
 */
export interface MemberIdentity {
  readonly nodeId: NodeId;
  /** 32 random hex digits, generated when the data directory is created. */
  readonly incarnation: string;
  readonly peerAddress: string;
  readonly clientAddress: string;
}

export interface Member extends MemberIdentity {
  /**
   * A non-voting member. An incarnation of '' marks a learner that an operator added but that has
   * not joined yet; the first node to join with that id and an empty data directory becomes that
   * learner.
   */
  readonly learner: boolean;
  /** host:port of its HTTP listener, from its hello. Never persisted; absent if disconnected. */
  readonly httpAddress?: string;
  /** A read replica, according to its last hello or to the label in the cluster record. */
  readonly replica?: true;
  /** A label in the cluster record: its process has ended, and its clients have had time to move. */
  readonly stopped?: true;
  /** A label in the cluster record: a dead voter that autopilot made a learner until it returns. */
  readonly demoted?: true;
}

/** Cluster identity and membership: the payload of bootstrap and membership entries. */
export interface ClusterRecord {
  readonly clusterId: string;
  /** 32 hex digits: a digest of the cluster id and initial members. Never changes. */
  readonly clusterUuid: string;
  /** Sorted by node id. */
  readonly members: readonly Member[];
  /**
   * Members rejoining after log loss (docs/design/storage.md), by node id. Older versions omit it.
   */
  readonly pendingRejoins?: readonly PendingRejoin[];
  /** The command level, which every member supports. Absent means level 1. */
  readonly level?: number;
  /**
   * The number of voters that autopilot maintains (docs/design/consensus.md). Absent until it
   * records one.
   */
  readonly intendedVoters?: number;
  /** The read replicas that autopilot removed and that may return, oldest first. */
  readonly absentReplicas?: readonly AbsentReplica[];
}

export type AbsentReplica = Pick<MemberIdentity, 'nodeId' | 'incarnation'>;

/**
 * A rejoin after log loss that is in progress. It begins when the lost incarnation is removed, and
 * ends when the new one has the same role (voter or learner).
 */
export interface PendingRejoin {
  /** The new incarnation. Not a member until it is added as a learner. */
  readonly member: MemberIdentity;
  /** The incarnation that was removed. */
  readonly lost: string;
  /** The lost incarnation was a voter, so the new one is promoted once it has caught up. */
  readonly voter: boolean;
}

/**
 * How many times in a row a node may lose its log before it has rejoined. Beyond that, its disk is
 * considered faulty.
 */
export const MAX_LOG_LOSSES = 8;

/** What a data directory with a new incarnation records about its former ones. */
export interface LostLog {
  /**
   * Newest first, 1 to MAX_LOG_LOSSES. The cluster may still list any of them as a member. None is
   * used again.
   */
  readonly incarnations: readonly string[];
  /** The cluster that the earliest of them belonged to. */
  readonly clusterUuid: string;
  /** The peers to contact: the last known members and their peer addresses. */
  readonly members: readonly { readonly nodeId: NodeId; readonly peerAddress: string }[];
  /** The problem that made the log unusable, as one sentence without a full stop. */
  readonly found: string;
}

/** The handshake: the first message in each direction of a peer stream. */
export interface Hello extends MemberIdentity {
  readonly protocolVersion: number;
  readonly clusterId: string;
  /** '' while this node's data directory is empty. */
  readonly clusterUuid: string;
  readonly softwareVersion: string;
  /** The node that the dialer intends to reach. Any other node rejects the hello. */
  readonly target: NodeId;
  /** Index of the latest configuration in the sender's log; 0 if none or not sent. */
  readonly configurationIndex: LogIndex;
  /**
   * Term of the sender's last log entry; 0 if none or not sent. When two nodes disagree about
   * membership, the higher last term wins, then the higher configuration index.
   */
  readonly lastTerm: Term;
  /**
   * The lost incarnations that this one replaces (LostLog.incarnations). Absent if there are none
   * or the sender is already a member according to its log.
   */
  readonly replaces?: readonly string[];
  /**
   * The highest frame type number that the sender supports. Old nodes omit it and support up to 12
   * (`memberResponse`).
   */
  readonly newestFrame?: number;
  /**
   * Highest command level supported (core/registry/model/command-level.ts). Old nodes omit it and support
   * only level 1.
   */
  readonly commandLevel?: number;
  /** host:port of the sender's HTTP listener, if it has one. */
  readonly httpAddress?: string;
  /** The sender runs with --replica, and must not be promoted. */
  readonly replica?: true;
}

export type RejectionReason =
  | 'protocolVersion'
  | 'otherCluster' // cluster id or uuid differ
  | 'wrongTarget' // the address belongs to another node
  | 'notAMember'
  | 'removed' // the node was removed from the cluster
  | 'otherIncarnation' // the node id is a member with another data directory: remove it, then join
  | 'copy'; // another process is running with a copy of the same data directory
export interface Rejection {
  readonly reason: RejectionReason;
  /** One sentence that tells the operator what to do. */
  readonly message: string;
}

/**
 * Cluster bootstrap: the members that the sender has reached and the bootstrap record that it would
 * write.
 */
export interface FormationFrame {
  readonly kind: 'formation';
  /**
   * The members that the sender has reached so far, including itself. Each has an empty data
   * directory or the same bootstrap record.
   */
  readonly known: readonly MemberIdentity[];
  /** Uuid of the record that the sender computed once it knew all members; '' until then. */
  readonly proposedUuid: string;
  /** True once the sender has written the record. */
  readonly formed: boolean;
}

/** A write forwarded by a follower. The sender assigns `id` and never reuses it while it runs. */
export interface WriteRequest {
  readonly kind: 'writeRequest';
  readonly id: number;
  readonly body: CommandBody;
  readonly requestId: string;
  readonly fingerprint: string;
  readonly actor: string;
  /** The client's address; sent only if the cluster's command level supports it. */
  readonly from: string;
  /**
   * The number that identifies the client's grant. Absent if it has none or access control is off.
   */
  readonly grant?: Revision | undefined;
}
export interface WriteResponse {
  readonly kind: 'writeResponse';
  readonly id: number;
  readonly outcome: WriteOutcome;
}
export type WriteOutcome =
  | { readonly kind: 'applied'; readonly result: ApplyResult }
  | {
      readonly kind: 'failed';
      readonly code: ErrorCode;
      readonly message: string;
      /**
       * With `resourceExhausted`, the resource that the cluster lacks. Omitted for transient
       * overload, and if either member does not support disk reports.
       */
      readonly exhausted?: 'diskSpace';
    };

/** One instance's heartbeat, which renews its lease. */
export interface Beat {
  readonly namespace: string;
  readonly instanceId: string;
  /** 0 matches the current generation. */
  readonly generation: Revision;
  /**
   * The number that identifies the sender's grant. Absent if it has none or access control is off.
   */
  readonly grant?: Revision | undefined;
}
export interface BeatFailure {
  /** Position in the request. */
  readonly position: number;
  /** `unknown`: no such registration. `fenced`: a newer generation has replaced it. */
  readonly reason: 'unknown' | 'fenced';
}
export interface HeartbeatRelay {
  readonly kind: 'heartbeatRelay';
  readonly id: number;
  readonly beats: readonly Beat[];
}
export type HeartbeatOutcome =
  | {
      readonly kind: 'acknowledged';
      readonly revision: Revision;
      readonly failures: readonly BeatFailure[];
      readonly heartbeatIntervalMs: number;
    }
  | { readonly kind: 'failed'; readonly code: ErrorCode; readonly message: string };
export interface HeartbeatRelayResponse {
  readonly kind: 'heartbeatRelayResponse';
  readonly id: number;
  readonly outcome: HeartbeatOutcome;
}

/**
 * Asks the leader for the time of an instance's last heartbeat, so that a linearizable GetInstance
 * returns an exact last_heartbeat_ms.
 */
export interface LastHeartbeatRequest {
  readonly kind: 'lastHeartbeatRequest';
  readonly id: number;
  readonly namespace: string;
  readonly instanceId: string;
}
interface LastHeartbeatResponse {
  readonly kind: 'lastHeartbeatResponse';
  readonly id: number;
  /** Unix ms; undefined: not the leader, or no such lease. */
  readonly unixTimeMs: number | undefined;
}

/**
 * Asks the leader to authenticate credentials that the sender does not recognize, possibly because
 * it lags. Sent only to peers that support this frame.
 */
export interface AuthRequest {
  readonly kind: 'authRequest';
  readonly id: number;
  readonly credentials: PresentedCredentials;
}
interface AuthResponse {
  readonly kind: 'authResponse';
  readonly id: number;
  /** The result as of a quorum round that began after the request; undefined if not the leader. */
  readonly authentication: Authentication | undefined;
}

/** Every node sends its state hash to all peers every 1024 entries (guarantee G12). */
interface StateHashReport {
  readonly kind: 'stateHash';
  readonly index: LogIndex;
  readonly hash: string;
}

/**
 * Every node reports its free disk space once a second, and when its status changes, to all peers
 * that support this frame.
 */
interface DiskReport {
  readonly kind: 'diskReport';
  /** 0 if unknown. */
  readonly freeBytes: number;
  /**
   * The node is low on disk space: free space is below the reserve, or a write failed for lack of
   * space.
   */
  readonly lowOnSpace: boolean;
}

/**
 * A member's offer to the leader to run health checks. It also renews the member's lease on its
 * check assignment. Sent five times a second while any instance has checks, and only to a leader
 * that supports this frame.
 */
export interface CheckerStatus {
  readonly kind: 'checkerStatus';
  /** The member's probes can reach instances, so it is not cut off from them. */
  readonly canProbe: boolean;
  /** The sender's monotonic time in whole milliseconds, echoed in CheckAssignment. */
  readonly reportedMs: number;
}
/**
 * The leader's decision on which members run health checks. Sent in response to a CheckerStatus and
 * on every change.
 */
export interface CheckAssignment {
  readonly kind: 'checkAssignment';
  readonly term: number;
  /** The version of the assignment, incremented for each change within the term. */
  readonly number: number;
  /** The members that run checks, sorted. */
  readonly checkers: readonly NodeId[];
  /**
   * No member can reach any instance. In that case every member that offers to run checks is a
   * checker, and its results are accepted.
   */
  readonly allPartitioned: boolean;
  /** Echoes `reportedMs` of the receiver's CheckerStatus. */
  readonly reportedMs: number;
}
/**
 * A member's check results for the instances that were assigned to it in check assignment `number`.
 */
export interface CheckResults {
  readonly kind: 'checkResults';
  readonly term: number;
  readonly number: number;
  /** At most 1000. */
  readonly items: readonly CheckResultItem[];
}

/**
 * Requests one snapshot chunk (docs/design/formats.md). Chunks are numbered from 0 and
 * requested in order, a few at a time. Repeating a request returns the same bytes.
 */
export interface SnapshotRequest {
  readonly kind: 'snapshotRequest';
  readonly id: number;
  /** The id returned with chunk 0; '' requests the latest snapshot. */
  readonly snapshotId: string;
  readonly chunk: number;
}
export interface SnapshotChunk {
  readonly kind: 'snapshotChunk';
  readonly id: number;
  /** '' if the sender no longer has the snapshot or cannot create one now: start over. */
  readonly snapshotId: string;
  readonly chunk: number;
  /** CRC-32 of `data`. */
  readonly crc: number;
  readonly data: Uint8Array;
  readonly last: boolean;
}

/**
 * The sender is fetching a snapshot at this index and asks the receiver to retain the log after it,
 * because the receiver may be the leader when the transfer ends. Sent only to peers that support
 * this frame.
 */
interface LogHold {
  readonly kind: 'logHold';
  readonly index: LogIndex;
}

/**
 * Exchanged by the leader and each follower, beside Raft messages
 * (docs/design/watches-and-drains.md). Times are monotonic milliseconds. Sent only to peers that
 * support this frame.
 */
export interface FreshnessReport {
  readonly kind: 'freshnessReport';
  readonly term: Term;
  /** The sender's clock. */
  readonly sentMs: number;
  /** A lower bound for the receiver's clock when this report was sent; 0 if unknown. */
  readonly echoMs: number;
  /** Every write that was acknowledged more than `ageMs` ago is at or below this index. */
  readonly index: LogIndex;
  readonly ageMs: number;
}

/** A request from an operator or a (re)joining node. Followers forward it to the leader. */
export type MemberChange =
  | { readonly kind: 'add'; readonly member: Member }
  | { readonly kind: 'promote'; readonly nodeId: NodeId }
  | { readonly kind: 'remove'; readonly nodeId: NodeId }
  /** A nodeId of '' selects the most up-to-date follower. */
  | { readonly kind: 'transfer'; readonly nodeId: NodeId | '' }
  /**
   * Sent by a node that lost its log: `member` replaces the incarnations in `lost`. Completes once
   * the lost incarnation is removed; the remaining steps follow automatically. A member also sends
   * it for an absent replica that has returned, with the replica's own incarnation in `lost`.
   */
  | {
      readonly kind: 'replace';
      readonly lost: readonly string[];
      readonly member: MemberIdentity;
    };
export interface MemberRequest {
  readonly kind: 'memberRequest';
  readonly id: number;
  readonly change: MemberChange;
}
export type MemberOutcome =
  | { readonly kind: 'done'; readonly members: readonly Member[] }
  | { readonly kind: 'failed'; readonly code: ErrorCode; readonly message: string };
export interface MemberResponse {
  readonly kind: 'memberResponse';
  readonly id: number;
  readonly outcome: MemberOutcome;
}

/**
 * Asks a member how many of its watchers may still consider a drained instance healthy. Sent only
 * to peers that support this frame.
 */
export interface DrainRequest {
  readonly kind: 'drainRequest';
  readonly id: number;
  readonly namespace: string;
  readonly instanceId: string;
  /** A revision at which the instance was already out of rotation. */
  readonly revision: Revision;
  /** Milliseconds for which the sender wants responses; 0 cancels the request. */
  readonly reportDurationMs: number;
}
/** Sent once the member has applied the revision, and whenever `pending` reaches or leaves 0. */
export interface DrainResponse {
  readonly kind: 'drainResponse';
  readonly id: number;
  /** The number of the member's watchers that may still consider the instance healthy. */
  readonly pending: number;
}

/** The number of the sender's watchers that know no other node (docs/design/integrations.md). */
export interface PinnedReport {
  readonly kind: 'pinnedReport';
  readonly count: number;
}

/** The sender has ended its watches and is about to exit. Sent only to peers that support it. */
interface ShutdownNotice {
  readonly kind: 'shutdownNotice';
}

/**
 * Asks a member to run a registered check once (docs/design/health.md). Sent only to peers that
 * support this frame.
 */
export interface ProbeRequest {
  readonly kind: 'probeRequest';
  readonly id: number;
  readonly namespace: string;
  readonly instanceId: string;
  readonly generation: Revision;
  /** The name of the check. */
  readonly check: string;
}
export interface ProbeResponse extends Pick<ProbeOutcome, 'result' | 'output'> {
  readonly kind: 'probeResponse';
  readonly id: number;
}

/** Asks a voter for its wall clock. Sent only to peers that support this frame. */
export interface ClockRequest {
  readonly kind: 'clockRequest';
  /** The sender's monotonic time, which the response echoes. */
  readonly sentMs: number;
}
export interface ClockResponse {
  readonly kind: 'clockResponse';
  readonly sentMs: number;
  readonly unixMs: number;
}

/** A grant, and the scopes in which it keeps each permission. Both are empty for a revocation. */
export interface GrantNarrowing {
  readonly name: string;
  readonly mayRead: readonly RuleScope[];
  readonly mayRegister: readonly RuleScope[];
}
/** See the message GrantUse in access.proto. */
export interface GrantUse extends RuleScope {
  readonly count: number;
  readonly names: readonly string[];
}
export interface GrantUses {
  readonly instances: readonly GrantUse[];
  readonly watches: readonly GrantUse[];
}
/**
 * Asks a member which of its heartbeats and watches need a permission that the grant loses. Sent
 * only to peers that support this frame.
 */
export interface GrantUseRequest extends GrantNarrowing {
  readonly kind: 'grantUseRequest';
  readonly id: number;
}
export interface GrantUseResponse extends GrantUses {
  readonly kind: 'grantUseResponse';
  readonly id: number;
}

/**
 * Requests for a member's callers and for the watchers that block a drain, and their responses. Sent
 * only to peers that support these frames.
 */
export type CallerFrame = { readonly id: number } & (
  | ({ readonly kind: 'blockersRequest' } & Pick<
      DrainRequest,
      'namespace' | 'instanceId' | 'revision'
    >)
  | { readonly kind: 'blockersResponse'; readonly blockers: readonly string[] }
  | ({ readonly kind: 'callersRequest' } & CallersQuery)
  | ({ readonly kind: 'callersResponse' } & CallersPage)
);

/**
 * How long client connections wait to be read on the sender; 0 from a leader with another cause of
 * overload. Sent to voters that support it.
 */
interface OverloadReport {
  readonly kind: 'overloadReport';
  readonly waitMs: number;
}

/** The connection on which a self-registered instance last renewed its lease at the sender. */
export interface ConnectionItem extends RegistrationRef {
  /** The client's side has closed it. One that the sender has closed counts as silent. */
  readonly isClosed: boolean;
  /** The sender has connected to the instance's port. */
  readonly wasReached: boolean;
  /** Unix time of that renewal. */
  readonly renewedAtMs: number;
}
/** Sent to the leader for each change, and for all connections if it may not know them. */
export interface ConnectionReport {
  readonly kind: 'connectionReport';
  readonly items: readonly ConnectionItem[];
}

export type PeerFrame =
  | { readonly kind: 'raft'; readonly message: Message }
  | FormationFrame
  | WriteRequest
  | WriteResponse
  | HeartbeatRelay
  | HeartbeatRelayResponse
  | LastHeartbeatRequest
  | LastHeartbeatResponse
  | AuthRequest
  | AuthResponse
  | StateHashReport
  | SnapshotRequest
  | SnapshotChunk
  | LogHold
  | FreshnessReport
  | MemberRequest
  | MemberResponse
  | DiskReport
  | DrainRequest
  | DrainResponse
  | CheckerStatus
  | CheckAssignment
  | CheckResults
  | ShutdownNotice
  | PinnedReport
  | OverloadReport
  | ConnectionReport
  | CallerFrame
  | ProbeRequest
  | ProbeResponse
  | ClockRequest
  | ClockResponse
  | GrantUseRequest
  | GrantUseResponse;
