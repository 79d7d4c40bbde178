// The registry's nouns. An Instance is what clients state and read; a record is what the state machine keeps of it.
import type { Revision } from '../lib/ids.ts';

/** What an instance says of itself. */
export type Lifecycle = 'serving' | 'starting' | 'draining';
/** Derived, never stored as truth: from lifecycle, the operator's override, check verdicts and lease liveness. */
export type Status = 'starting' | 'healthy' | 'unhealthy' | 'draining';

/** An active check as registered: defaults filled in, but for port 0 and host '', which follow the instance's own. */
export interface HealthCheck {
  /** Unique among the checks of its instance. */
  readonly name: string;
  readonly target: CheckTarget;
  readonly intervalMs: number;
  readonly timeoutMs: number;
  /** In a row. */
  readonly failuresToUnhealthy: number;
  readonly successesToHealthy: number;
}
export type CheckTarget = HttpTarget | TcpTarget | GrpcTarget;
export interface TlsSettings {
  readonly tls: boolean;
  /** Whether the certificate chain and the server name are verified. */
  readonly tlsVerify: boolean;
  /** The trusted CA certificates as PEM; '': the node's trust store. */
  readonly tlsCa: string;
  /** The name for SNI and verification; '': derived from the host. */
  readonly tlsServerName: string;
}
export interface HttpTarget extends TlsSettings {
  readonly kind: 'http';
  readonly path: string;
  /** 0: the instance's port. */
  readonly port: number;
  readonly method: string;
  readonly headers: ReadonlyMap<string, string>;
  /** The Host header; '': the instance's host and port. */
  readonly host: string;
  /** The status codes that pass, as in `200-299,401`; '': 200 to 299. */
  readonly expectedStatuses: string;
  /** Text that the body must contain; '': any body passes. */
  readonly bodyContains: string;
}
export interface TcpTarget {
  readonly kind: 'tcp';
  /** 0: the instance's port. */
  readonly port: number;
}
export interface GrpcTarget extends TlsSettings {
  readonly kind: 'grpc';
  /** 0: the instance's port. */
  readonly port: number;
  /** '': the whole server. */
  readonly service: string;
}

/** What a node found out about one check of an instance. */
export interface CheckVerdict {
  readonly status: 'healthy' | 'unhealthy';
  /** Why, in a few words: `503`, `connection refused`. */
  readonly output: string;
  /** Unix time since when the status holds. */
  readonly sinceMs: number;
  /** Unix time of the probe that decided. */
  readonly checkedAtMs: number;
  /** Who asked. */
  readonly nodeId: string;
}
export interface CheckState {
  readonly name: string;
  /** undefined: none yet. */
  readonly verdict: CheckVerdict | undefined;
}

/** What the cluster itself found out about an instance, as opposed to what was said of it. */
export interface Health {
  /** It was not heard for its TTL, and is kept until this registry time; undefined: it was heard. */
  readonly silentUntilMs: number | undefined;
  /** One for each registered check, in their order. */
  readonly checks: readonly CheckState[];
  /** Registry time since when some check fails, as far as that counts against the instance; undefined: none does. */
  readonly failingSinceMs: number | undefined;
}

/** The client's part of an instance: validated, with defaults filled in. Encoded canonically (instance-codec.ts). */
export interface InstanceBody {
  readonly namespace: string;
  readonly serviceName: string;
  readonly instanceId: string;
  readonly host: string;
  readonly port: number;
  readonly metadata: ReadonlyMap<string, string>;
  readonly tags: readonly string[];
  readonly version: string;
  readonly region: string;
  readonly zone: string;
  readonly weight: number;
  readonly ports: ReadonlyMap<string, number>;
  readonly checks: readonly HealthCheck[];
  /** 0: none, which only checks make possible. */
  readonly ttlMs: number;
  /** Milliseconds that a check may fail until the instance is removed; 0: for ever. */
  readonly deregisterAfterMs: number;
}

/** One registered instance in the catalogue. Immutable: a change makes a new record. */
export interface InstanceRecord {
  readonly namespace: string;
  readonly serviceName: string;
  readonly instanceId: string;
  readonly lifecycle: Lifecycle;
  readonly maintenance: boolean;
  /** undefined: heard, and without checks. */
  readonly health: Health | undefined;
  readonly status: Status;
  /** 0: none. */
  readonly ttlMs: number;
  /** Revision that created this registration: the fence (G10). */
  readonly generation: Revision;
  /** Revision of the last change. */
  readonly revision: Revision;
  /** Unix time of the registration, for people; never used for decisions. */
  readonly registeredAtMs: number;
  /** Unix time of the last command that told of a sign of life; heartbeats live in the leader's memory only. */
  readonly lastHeartbeatMs: number;
  /** The whole protobuf `rollcall.v1.Instance`, as readers get it: the body's bytes, then the registry's own fields. */
  readonly encoded: Uint8Array;
  /** Where `encoded` begins in the stored record, whose end it is. */
  readonly encodedFrom: number;
  /** How many leading bytes of `encoded` are the client's canonical body: the part compared by an upsert. */
  readonly bodyLength: number;
}

/** One difference between two adjacent states. `before` and `after` let any selector be projected on state, not on events. */
export interface Change {
  readonly before: InstanceRecord | undefined;
  readonly after: InstanceRecord | undefined;
  /** The caller's words, or `deregistered`, `ttl_expired`, `checks_failed`, `checks_passed`, `silent`, `heard`; '' for a put without words. */
  readonly reason: string;
  readonly actor: string;
  /** Revision of the last earlier change to the service of `before`, and to that of `after`; 0 where there is none. Set by apply:
   * with it ListServices can be answered as of an older revision. */
  readonly beforeServiceRevision?: Revision;
  readonly afterServiceRevision?: Revision;
}

/** What one revision changed: an atomic group, never split. */
export interface ChangeGroup {
  readonly revision: Revision;
  readonly changes: readonly Change[];
}

/** A record of the replicated state as the state store keeps it. value undefined: delete. */
export interface StoredRecord {
  readonly key: string;
  readonly value: Uint8Array | undefined;
}

/** Everything replicated that is not a record, written in the same batch as the records it belongs to. */
export interface RegistryMeta {
  readonly revision: Revision;
  readonly registryTimeMs: number;
  /** Level of the cluster's commands (command-level.ts). Absent: the first, as versions before levels write it. */
  readonly level?: number;
  /** 16 hex digits, order-independent over all records plus revision and registry time (G12). */
  readonly hash: string;
}
