// The fields of /v1 responses that the console reads. 64-bit integers are strings. Nodes of other
// versions may omit or add fields.
import type { PortMapFields, SelectorFields, SubsetFields } from '../../model/rule-text.ts';

export type Status = 'healthy' | 'starting' | 'draining' | 'unhealthy';

export interface Instance {
  readonly namespace: string;
  readonly service_name: string;
  readonly instance_id: string;
  readonly host: string;
  readonly port: number;
  readonly status: Status;
  readonly metadata: Readonly<Record<string, string>>;
  readonly tags: readonly string[];
  readonly version: string;
  readonly region: string;
  readonly zone: string;
  readonly weight: number;
  readonly ports: Readonly<Record<string, number>>;
  readonly ttl_ms: number;
  readonly generation: string;
  readonly revision: string;
  readonly registered_at_ms: string;
  readonly last_heartbeat_ms: string;
  readonly maintenance: boolean;
  /** For a copy that a service definition has made, the id of the original. */
  readonly copy_of?: string;
  /** Not 0 while a traffic split sets `weight`. */
  readonly registered_weight?: number;
  readonly permanent?: boolean;
  readonly origin?: { readonly source: string; readonly agent: string } | null;
  readonly checks?: readonly HealthCheck[];
}

export interface HealthCheck {
  readonly name: string;
  readonly interval_ms?: number;
  readonly timeout_ms?: number;
  readonly http?: { readonly method: string; readonly path: string };
  readonly grpc?: object;
  /** Set if the client reports the status. */
  readonly reported?: { readonly ttl_ms: number };
  readonly address?: string;
  readonly deregister_after_ms?: number;
}

export interface Definition {
  readonly namespace: string;
  readonly selector: SelectorFields | null;
  readonly ports: readonly PortMapFields[];
  readonly split: readonly SubsetFields[];
  readonly failover: readonly string[];
  readonly min_healthy: number;
  readonly status: {
    readonly active_failover: readonly string[];
    /** The healthy members of each subset, followed by the other healthy members. */
    readonly split_healthy: readonly number[];
    readonly incomplete: boolean;
  };
}

/** In a removal, only the instance's identifying fields are set. */
interface Change {
  readonly kind: 'put' | 'remove';
  readonly instance: Instance;
  readonly reason: string;
  /** The principal that made the change. */
  readonly actor: string;
}

export interface WatchMessage {
  readonly revision: string;
  readonly resume_token: string;
  /** This message starts a full snapshot, which may span several messages. */
  readonly reset: boolean;
  /** True if the snapshot continues in the next message. */
  readonly more: boolean;
  readonly changes: readonly Change[];
  /** How long ago the node was known to be current. Absent from versions before 0.4.0. */
  readonly age_ms?: number;
}

export interface CheckResult {
  readonly name: string;
  readonly status: Status;
  readonly output: string;
  readonly since_ms: string;
  readonly node_id: string;
  readonly warning?: boolean;
}

export interface InstanceResponse {
  readonly instance: Instance;
  readonly checks: readonly CheckResult[];
}

export interface Explanation {
  readonly summary: string;
  readonly reasons: readonly {
    readonly instance_id: string;
    readonly status: Status;
    /** A readable explanation of why the instance does or does not get traffic. */
    readonly sentence: string;
  }[];
}

export interface HistoryEntry {
  readonly revision: string;
  readonly at_ms: string;
  readonly actor: string;
  /** The address of the client that made the change. */
  readonly from: string;
  readonly reason: string;
  readonly change: Change;
  /** A readable summary of the change. */
  readonly what?: string;
}

export interface DefinitionChange {
  readonly revision: string;
  readonly at_ms: string;
  readonly actor: string;
  readonly from: string;
  readonly namespace: string;
  readonly service_name: string;
  readonly what: string;
  /** The number of the page's entries that are newer than this change. */
  readonly newer_entries: number;
}

export interface History {
  readonly entries: readonly HistoryEntry[];
  readonly definition_changes?: readonly DefinitionChange[];
  readonly next_page_token: string;
}

interface Member {
  readonly node_id: string;
  readonly client_address: string;
  readonly learner: boolean;
  readonly http_address: string;
}

export interface NodeStatus {
  /**
   * Names of the fields withheld from clients without read access to everything. Withheld numbers
   * are null and withheld lists are empty.
   */
  readonly withheld: readonly string[];
  readonly cluster_id: string;
  readonly node_id: string;
  readonly version: string;
  readonly role: 'follower' | 'candidate' | 'leader' | 'learner';
  readonly term: string;
  readonly leader_id: string;
  /** Absent from versions before 0.4.0. */
  readonly current?: boolean;
  readonly last_index: string;
  readonly applied_index: string;
  readonly revision: string;
  readonly members: readonly Member[];
  readonly instances: string | null;
  readonly watches: string | null;
  readonly problems: readonly string[];
  readonly log_bytes: string;
  readonly state_bytes: string;
  readonly disk_free_bytes: string;
  readonly checked_instances: string | null;
}
