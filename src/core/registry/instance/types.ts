// Core data types. An instance is what clients register and read; a record is the state machine's
// representation of it.
import type { Revision } from '../../../shared/lib/ids.ts';
import type { CheckStatus } from '../../../shared/model/instance/stored-check.ts';

export type { InstanceBody, Origin } from '../../../shared/model/instance/instance-body.ts';
export type {
  CheckStatus,
  CheckTarget,
  GrpcTarget,
  HealthCheck,
  HttpTarget,
  ReportedTarget,
  TlsSettings,
} from '../../../shared/model/instance/stored-check.ts';

/** The state that an instance reports about itself. */
export type Lifecycle = 'serving' | 'starting' | 'draining';
/** Always derived from the lifecycle, maintenance override, check results and lease liveness. */
export type Status = 'starting' | 'healthy' | 'unhealthy' | 'draining';

/** The result of one check of an instance, as determined by a node. */
export interface RecordedResult {
  readonly status: CheckStatus;
  /** A short reason, such as `503`, `connection refused`. */
  readonly output: string;
  /** Unix time of the last status change. */
  readonly sinceMs: number;
  /** Unix time of the probe that produced this result. */
  readonly checkedAtMs: number;
  /** The node that ran the probe; '' for an initial or reported status. */
  readonly nodeId: string;
  /** The start of the failing response. Read it through `visibleBody`. Since command level 20. */
  readonly body?: string | undefined;
}
export interface CheckState {
  readonly name: string;
  /** Undefined until the first result. */
  readonly result: RecordedResult | undefined;
  /** Set for a reported check: its TTL, or 0 if it has none. */
  readonly ttlMs?: number;
  /** Set if the check has its own removal timeout. */
  readonly removal?: CheckRemoval;
  /**
   * The source address of the registration, if the check keeps failing responses and its client may
   * not read those of every address. Since command level 21.
   */
  readonly registeredFrom?: string;
}
interface CheckRemoval {
  readonly afterMs: number;
  /** Registry time from which the failure counts towards removal; undefined unless it fails. */
  readonly failingSinceMs: number | undefined;
}

/** The health that the cluster has observed, as opposed to the state that clients have set. */
export interface Health {
  /** Set if the instance has missed its TTL: the registry time at which it will be removed. */
  readonly removeAtMs: number | undefined;
  /** One per registered check, in registration order, then NODE_CHECK and AGENT_MAINTENANCE. */
  readonly checks: readonly CheckState[];
  /**
   * Registry time from which failing checks count towards removal; undefined if none is failing.
   */
  readonly failingSinceMs: number | undefined;
  /** Set while a member of a protected service fails, and after a crash. Since command level 20. */
  readonly failure?: Failure | undefined;
  /**
   * Set if the registration has the address of another service, and its client had neither that
   * address nor a permission on that service. It then supersedes nothing. Since command level 20.
   */
  readonly isUnverified?: true | undefined;
}

/** The result of a TCP connection to a candidate. `unknown`: a timeout, or a denied address. */
export type Finding = 'accepts' | 'unknown' | 'refuses';

/**
 * The moment at which an instance left rotation involuntarily (health/failures.ts), and the evidence
 * since. The optional fields, `stopped` and `mirrored` require command level 21, `demoted` 22, and
 * `crashed` 23.
 */
export interface Failure {
  /**
   * `restored`: it has sent no heartbeat since a restore. `superseded`: a later registration has its
   * address. `stopped`: it has refused connections. `mirrored`: it is a last resort in its source.
   * `demoted`: it fails a check that selects a role. `crashed`: its connection has closed, and its
   * port refuses connections. It then counts as having missed its TTL.
   */
  readonly kind:
    | 'failed'
    | 'restored'
    | 'superseded'
    | 'stopped'
    | 'mirrored'
    | 'demoted'
    | 'crashed';
  /** Registry time. */
  readonly atMs: number;
  /** How long the detection takes: its TTL, or one cycle of its check. */
  readonly windowMs: number;
  /** Undefined until the first probe. */
  readonly finding?: Finding | undefined;
  /** Its address has accepted a check or a probe from a node. */
  readonly wasReached?: true | undefined;
  /** It stays a candidate for this long after `atMs`, beyond its window. */
  readonly extendedMs?: number | undefined;
  /** A later registration has its address, but is unverified. */
  readonly isContested?: true | undefined;
  /** It counts as stopped within its TTL, so a heartbeat may yet disprove that. Only at level 22. */
  readonly isProvisional?: true | undefined;
  /** Its own connection to a node is open or silent, so it still has its port. Since level 23. */
  readonly isConnected?: true | undefined;
}

/** A registered instance in the catalogue. Immutable: a change creates a new record. */
export interface InstanceRecord {
  readonly namespace: string;
  readonly serviceName: string;
  readonly instanceId: string;
  readonly lifecycle: Lifecycle;
  readonly maintenance: boolean;
  /** Undefined if the instance has no checks and has not missed its TTL. */
  readonly health: Health | undefined;
  readonly status: Status;
  /** 0 means no TTL. */
  readonly ttlMs: number;
  /** The revision that created this registration. Serves as its fencing token (guarantee G10). */
  readonly generation: Revision;
  /** Revision of the last change. */
  readonly revision: Revision;
  /** Unix time of the registration, for display only. */
  readonly registeredAtMs: number;
  /**
   * Unix time of the last command that counted as a heartbeat. Ordinary heartbeats are kept only in
   * the leader's memory.
   */
  readonly lastHeartbeatMs: number;
  /**
   * The complete `rollcall.v1.Instance` as sent to clients: the body, then the registry's fields.
   */
  readonly encoded: Uint8Array;
  /** The offset of `encoded` in the stored record, whose last part it is. */
  readonly encodedFrom: number;
  /**
   * Length of the client's canonical body at the start of `encoded`. A repeated registration is
   * compared with this part.
   */
  readonly bodyLength: number;
}

/**
 * A change to one instance. It holds the full record before and after, so that any selector can be
 * tested against both.
 */
export interface Change {
  readonly before: InstanceRecord | undefined;
  readonly after: InstanceRecord | undefined;
  /**
   * The client's reason, or `deregistered`, `ttl_expired`, `checks_failed`, `checks_passed`,
   * `silent` (missed its TTL), `heard` (heartbeats resumed), `last_resort`, `last_resort_ended`,
   * `demoted`, `crashed` or `address_reused`; '' for a registration or update without a reason.
   */
  readonly reason: string;
  readonly actor: string;
  /** Replaces the command's source address in the journal. */
  readonly from?: string;
  /**
   * The previous revisions of the services of `before` and `after`; 0 if there is none. Set by
   * apply, so that ListServices can be served at an older revision.
   */
  readonly beforeServiceRevision?: Revision;
  readonly afterServiceRevision?: Revision;
  /** Set if a split has changed only the weight or subset. History omits such changes. */
  readonly isReweight?: true;
}

/** The changes of one revision: an atomic group that is never split. */
export interface RevisionChanges {
  readonly revision: Revision;
  readonly changes: readonly Change[];
  /**
   * Set if the group includes changes made by service definitions or stored nodes. Such a group
   * can be larger than any request.
   */
  readonly isDerived?: true;
}

/** A replicated record as the state store holds it. An undefined value means deletion. */
export interface StoredRecord {
  readonly key: string;
  readonly value: Uint8Array | undefined;
}

/**
 * The replicated state other than records. Written in the same batch as the records it describes.
 */
export interface RegistryMeta {
  readonly revision: Revision;
  readonly registryTimeMs: number;
  /**
   * The cluster's command level (command-level.ts). Absent means level 1, as written by versions
   * that predate levels.
   */
  readonly level?: number;
  /**
   * The state hash: 16 hex digits over all records (in any order), revision and registry time
   * (guarantee G12).
   */
  readonly hash: string;
}
