// The input of every checker: what clients did and observed, on one monotonic clock. It is
// independent of the harness that records it.

/** `rejected`: every attempt definitely failed. `unknown`: at least one may have been applied. */
type Outcome = 'acknowledged' | 'rejected' | 'unknown';

/** One logical write: all attempts with one request id. */
export interface WriteRecord {
  readonly kind: 'register' | 'deregister' | 'setStatus';
  readonly instanceId: string;
  /** A unique tag in the write's metadata or reason, which links a change to its write. */
  readonly mark: string;
  readonly invokedAtMs: number;
  readonly returnedAtMs: number;
  readonly outcome: Outcome;
  /** The revision in the response, if acknowledged. */
  readonly revision: number;
  /**
   * Whether the write was acknowledged and has its own revision. False for no-ops (existed =
   * false).
   */
  readonly changed: boolean;
  /** The generation in the request; 0 or absent means the current one. */
  readonly generation?: number;
  /** The TTL that a registration requested. */
  readonly ttlMs?: number;
  /**
   * The effect on the instance's value, for the linearizability search, which ignores revisions.
   */
  readonly effect?: WriteEffect;
  /** For a write with a request id, all responses as text: the first and those to retries. */
  readonly answers?: readonly string[];
}

/**
 * An instance's value is the mark of its registration, its lifecycle, and ` maintenance` if that is
 * on. It is undefined while the instance is not registered.
 */
export type WriteEffect =
  | {
      readonly kind: 'put';
      readonly mark: string;
      readonly lifecycle: string;
      /** Whether the registry may expire the instance. */
      readonly mayExpire: boolean;
    }
  /** `existed` comes from the response. */
  | { readonly kind: 'remove'; readonly existed: boolean | undefined }
  | { readonly kind: 'lifecycle'; readonly lifecycle: string }
  | { readonly kind: 'maintenance'; readonly on: boolean };

export interface ChangeRecord {
  readonly kind: 'put' | 'remove';
  readonly instanceId: string;
  /** The mark of the write that caused the change, or '' if unknown. */
  readonly mark: string;
  /**
   * All other fields as text, starting with the service name and a space. Equal states have equal
   * text. '' for a removal.
   */
  readonly content: string;
  /** Set for a put, if known. */
  readonly generation?: number;
  readonly ttlMs?: number;
  /** Whether the registry removed the instance for missed heartbeats. */
  readonly expired?: boolean;
  /** The actor and source address of the change, if known. */
  readonly actor?: string;
  readonly from?: string;
  /** The previous content, if known; '' if the instance did not exist. */
  readonly was?: string;
}

export interface WatchMessageRecord {
  readonly atMs: number;
  readonly revision: number;
  /** Set on the first part of a full state; `more` is set on all parts but the last. */
  readonly reset: boolean;
  readonly more: boolean;
  readonly changes: readonly ChangeRecord[];
}

/** All messages of one watcher, in order. Each stream resumes from the previous message's token. */
export interface WatchRecord {
  readonly watcher: string;
  /** The service filter; undefined for all services. */
  readonly service?: string | undefined;
  readonly messages: readonly WatchMessageRecord[];
}

/** A complete linearizable list, read from one node at the end. */
export interface FinalList {
  readonly node: string;
  readonly revision: number;
  /** instance id -> content. */
  readonly instances: ReadonlyMap<string, string>;
  /** The node's journal, oldest change first. Absent if it was not read. */
  readonly journal?: readonly JournalRecord[];
}

/** A change as an unfiltered watcher sees it, except that a move between services is one change. */
export interface JournalRecord extends ChangeRecord {
  readonly revision: number;
}

/** The result of one list call or one paginated list, for all instances in its scope. */
export interface ReadRecord {
  readonly client: string;
  readonly consistency: 'linearizable' | 'bounded' | 'stale';
  readonly invokedAtMs: number;
  readonly returnedAtMs: number;
  readonly minRevision: number;
  /** The maximum staleness of a bounded read. */
  readonly maxStalenessMs?: number;
  readonly revision: number;
  /** The scope: one service or one instance; undefined for all instances. */
  readonly service?: string;
  readonly instanceId?: string;
  /** instance id -> content. */
  readonly instances: ReadonlyMap<string, string>;
  /** instance id -> space-separated value, as defined by WriteEffect. */
  readonly values: ReadonlyMap<string, string>;
}

/** One heartbeat as its sender saw it. `unknown` and `fenced` are failures in a response. */
export interface HeartbeatRecord {
  readonly instanceId: string;
  /** 0 means the current generation. */
  readonly generation: number;
  readonly sentAtMs: number;
  /** When the sender got a response or gave up; the latest possible arrival time. */
  readonly endedAtMs: number;
  readonly outcome: 'acknowledged' | 'unknown' | 'fenced' | 'failed';
  /** The member that it was sent to, if recorded. */
  readonly member?: string;
}

/** A client that continuously sent heartbeats to every node, at least three times per TTL. */
export interface KeepAliveRecord {
  readonly instanceId: string;
  readonly fromMs: number;
  readonly toMs: number;
}

/** The result of a change that waited for watchers. */
export interface DrainRecord {
  readonly instanceId: string;
  readonly invokedAtMs: number;
  readonly returnedAtMs: number;
  /** The number of watchers that may still consider the instance healthy. */
  readonly pending: number;
}

/** A read of defined services, compared with the result of the definition checker. */
export interface ResolvedRecord {
  readonly atMs: number;
  /** The number of copies that the read returned. */
  readonly copies: number;
  readonly differences: readonly string[];
}

/** An actively checked service went up or down. */
export interface UpDownRecord {
  readonly instanceId: string;
  readonly atMs: number;
  readonly up: boolean;
}

/** One DNS query for a service, and the node's response. */
export interface LookupRecord {
  readonly node: string;
  readonly service: string;
  readonly type: 'A' | 'AAAA' | 'SRV';
  /** Whether the query was for the virtual address rather than the instances. */
  readonly virtual: boolean;
  readonly sentAtMs: number;
  readonly doneAtMs: number;
  /** The response code, such as NOERROR; '' if there was no response. */
  readonly code: string;
  /** Addresses; SRV records include the port, as in 10.0.0.1:8080. */
  readonly records: readonly string[];
}

/** The DNS queries, and when each node had each revision. */
export interface LookupHistory {
  readonly answers: readonly LookupRecord[];
  /**
   * Node -> its reported revisions in time order; 0 if it did not respond and may have restarted.
   */
  readonly held: ReadonlyMap<
    string,
    readonly { readonly atMs: number; readonly revision: number }[]
  >;
  /** Intervals in which every change reaches all nodes promptly. */
  readonly calm: readonly { readonly fromMs: number; readonly toMs: number }[];
}

/** The end of the process behind a self-registered instance. */
export interface KillRecord {
  readonly instanceId: string;
  /** 0 stands for every generation. */
  readonly generation: number;
  readonly atMs: number;
}

/** The heartbeats that were sent, and the timing data needed to check expiries. */
export interface LeaseHistory {
  readonly beats: readonly HeartbeatRecord[];
  readonly keeps: readonly KeepAliveRecord[];
  /** No other instance may be marked as crashed. */
  readonly kills?: readonly KillRecord[];
  /**
   * When the first node applied each revision (index r - 1 for revision r). If that is unknown,
   * when a client first observed it.
   */
  readonly appliedAtMs: readonly number[];
  /** A lower bound on when each revision was applied, if `appliedAtMs` is not exact. */
  readonly notBeforeMs?: readonly number[];
  /** The interval with a single healthy leader that lasts until the end of the run. */
  readonly stable: { readonly fromMs: number; readonly toMs: number } | undefined;
  /** The maximum clock drift, as a fraction. */
  readonly clockDrift: number;
  /** If set, the run had no other faults, and the time of each expiry is checked exactly. */
  readonly disruptions?: Disruptions;
}

/** The last election, and an overload that lasts until the end of the run. */
export interface Disruptions {
  readonly electedMs: number;
  readonly leader: string;
  readonly overload:
    | { readonly member: string; readonly fromMs: number; readonly waitMs: number }
    | undefined;
}

export interface History {
  readonly writes: readonly WriteRecord[];
  /** Unfiltered watchers, opened before the first write. */
  readonly watches: readonly WatchRecord[];
  readonly finals: readonly FinalList[];
  readonly reads?: readonly ReadRecord[];
  readonly leases?: LeaseHistory;
  readonly lookups?: LookupHistory;
  /** The changes of each revision from 1 on, if known independently of the watchers. */
  readonly order?: readonly (readonly ChangeRecord[])[];
  /** Revisions that changed a grant and no instance. */
  readonly empty?: readonly number[];
  /**
   * Whether service definitions may change the instance in the revision of another write. Default:
   * false for all.
   */
  readonly isRouted?: (instanceId: string) => boolean;
  /** The first revision that the journal must contain. Default: that of its oldest change. */
  readonly journalFrom?: number;
  /** Instances removed during maintenance at command level 1, which also drops the override. */
  readonly forgotten?: ReadonlySet<string>;
}

/** A violated guarantee, with a description of the evidence. */
export interface Violation {
  readonly guarantee: string;
  readonly evidence: string;
  /** The checker that found it; absent for an assertion that failed during the run. */
  readonly checker?: string;
}
