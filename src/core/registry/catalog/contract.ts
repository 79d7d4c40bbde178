// Interfaces of the state machine for reading the catalogue and loading it from records. Pure: no
// clock, I/O or randomness.
import type { LogIndex, Revision } from '../../../shared/lib/ids.ts';
import type { Ipv4Range } from '../../../shared/net/address/ipv4.ts';
import type { ApplyResult, CommandBody } from '../model/command.ts';
import type { Permission } from '../model/access-rule.ts';
import type { Grant } from '../model/grant.ts';
import type { GrantChange } from '../codec/grant-change-codec.ts';
import type { JournalEntry } from '../codec/journal-codec.ts';
import type { Hash64 } from '../model/state-hash.ts';
import type {
  RevisionChanges,
  InstanceRecord,
  RegistryMeta,
  StoredRecord,
} from '../instance/types.ts';
import type { View } from '../model/view.ts';

/** The outcome of one applied command. */
export interface ApplyOutcome {
  readonly result: ApplyResult;
  /** Present if and only if the revision increased. */
  readonly group: RevisionChanges | undefined;
}

/** One page of a sorted list. */
export interface Page {
  readonly records: readonly InstanceRecord[];
  /** True when records remain after the last one. */
  readonly more: boolean;
}
export interface ServiceSummary {
  readonly namespace: string;
  readonly serviceName: string;
  readonly healthy: number;
  readonly total: number;
  readonly tags: readonly string[];
  /** Revision of the last change that touched this service. */
  readonly revision: Revision;
  /** Undefined if no address was free, or the cluster does not allocate them yet. */
  readonly virtualAddress: VirtualAddress | undefined;
}

/** A service's virtual address, which stays stable as its instances change. */
export interface VirtualAddress {
  readonly namespace: string;
  readonly serviceName: string;
  /** For example 127.64.3.7. */
  readonly address: string;
  /** The port of the service's first registered instance. */
  readonly port: number;
  /** Additional named ports, each with the number it was first registered with. */
  readonly ports: ReadonlyMap<string, number>;
}

/**
 * The virtual addresses of services, including services whose last instance was removed less than a
 * day ago. Consistent with the catalogue within one event loop iteration.
 */
export interface VirtualAddressTable {
  /** Returns undefined if the service is unknown or no address was free. */
  of(namespace: string, serviceName: string): VirtualAddress | undefined;
  /** Whether any service of the namespace has an address, with or without instances. */
  hasAnyIn(namespace: string): boolean;
  /** Reverse lookup by IPv4 address. */
  at(address: string): VirtualAddress | undefined;
  /**
   * Process-local counter for cache invalidation. Increases whenever an entry is added, changed or
   * removed.
   */
  readonly version: number;
  /** Number of services that have instances but no address. */
  readonly waiting: number;
  /** The range for new addresses; undefined until a leader has set it. */
  readonly range: Ipv4Range | undefined;
  /**
   * The numbers of allocated and of usable addresses in the range; both 0 until the range is set.
   */
  readonly taken: number;
  readonly capacity: number;
  /**
   * Whether an `allocateVirtualAddresses` command with this range would change anything at this
   * registry time.
   */
  needsAllocationCommand(range: Ipv4Range, nowMs: number): boolean;
}

/** A query of the grant audit log. */
export interface GrantChangeQuery {
  /** Grant name; '' matches any. */
  readonly name: string;
  /** Unix time; 0 matches all. */
  readonly sinceMs: number;
  /** Exclusive upper bound on the revision. */
  readonly beforeRevision: number;
  readonly limit: number;
}

/** Read access to the grants. Consistent with the catalogue within one event loop iteration. */
export interface GrantTable {
  /** Whether access control is enabled, which it is once the bootstrap grant has been created. */
  readonly enabled: boolean;
  /** A process-local counter of changes to the grants, for cache invalidation. */
  readonly version: number;
  /** Sorted by name. */
  all(): readonly Grant[];
  /** The network grants, sorted by name. Returns the same array until one of them changes. */
  readonly networks: readonly Grant[];
  byName(name: string): Grant | undefined;
  /** `digest` is the hex SHA-256 of a token. */
  byDigest(digest: string): Grant | undefined;
  byNumber(number: Revision): Grant | undefined;
  /** Queries the audit log, newest first. Requires command level 8. */
  changes(query: GrantChangeQuery): readonly GrantChange[];
  /** Unix time of the oldest retained change; 0 if there is none. */
  readonly changesSinceMs: number;
  /**
   * Whether the grant has the permission. `number` is the grant's id, or undefined for an
   * unauthenticated client.
   */
  allow(
    number: Revision | undefined,
    permission: Permission,
    namespace: string,
    serviceName: string,
  ): boolean;
}

/** The fields that identify a write request, for deduplication. */
export interface WriteIdentity {
  readonly body: CommandBody;
  readonly requestId: string;
  readonly fingerprint: string;
  /** As in CommandHeader. */
  readonly grant: Revision | undefined;
}

/**
 * Names in use, unordered. The iterators are live: consume them before yielding to the event loop.
 */
export interface Names {
  namespaces(): Iterable<string>;
  services(namespace: string): Iterable<string>;
  instances(namespace: string): Iterable<string>;
}

/** A query of the journal. */
export interface JournalQuery {
  /** Omits the changes with `Change.isReweight`. */
  readonly skipsReweights?: true;
  /** '*' means all namespaces. */
  readonly namespace: string;
  /** Matches the instance's service before or after the change; '' matches any. */
  readonly serviceName: string;
  /** '' matches any. */
  readonly instanceId: string;
  /** Matches only the instances whose id has one of these `instanceHash`es. Absent: any. */
  readonly instanceHashes?: ReadonlySet<number> | undefined;
  /** Unix time; 0 matches all. */
  readonly sinceMs: number;
  /** The client's visible scope; undefined means everything. */
  readonly view: View | undefined;
}

/** The change that one command made to one instance. */
export interface PastChange extends Omit<JournalEntry, 'before'> {
  /** Position in the journal, identical on every node. */
  readonly position: number;
  readonly before: InstanceRecord | undefined;
  readonly after: InstanceRecord | undefined;
}

/** Consecutive changes in the journal, stored as one replicated record. */
export interface JournalBlock {
  readonly key: string;
  /** The block's bytes; undefined if they must be read from the state store. */
  readonly cached: Uint8Array | undefined;
  /** Hash of the record as written (state-hash.ts). */
  readonly hash: Hash64;
  /** Position of the block's first change. */
  readonly first: number;
  /**
   * No instance was in maintenance mode before its change. A hint that a node has only for the full
   * blocks that it has written since it loaded its state.
   */
  readonly lacksMaintenance?: boolean | undefined;
}

/**
 * The in-memory index of the journal, consistent within one event loop iteration. Each change has a
 * position; higher positions are newer.
 */
export interface JournalIndex {
  /**
   * Returns up to `limit` candidate positions < `beforePos`, newest first. The index has only
   * hashes, so the caller must read each change to confirm the match. `isVisible` is an extra
   * filter, for conditions that the index cannot evaluate.
   */
  find(
    query: JournalQuery,
    beforePos: number,
    limit: number,
    isVisible?: (position: number) => boolean,
  ): readonly number[];
  /**
   * Maps each position to the next change with the same instance hash. If there is none, the
   * catalogue holds the state after the change.
   */
  next(positions: readonly number[]): ReadonlyMap<number, number>;
  /** Returns undefined if the block has been evicted. */
  block(position: number): JournalBlock | undefined;
  /**
   * Whether any retained change moved an instance between services. The index does not record which
   * services.
   */
  hasMoves(): boolean;
  /** The positions at which the retained full blocks begin, in ascending order. */
  closedBlocks(): readonly number[];
  /** The position at which the block still being filled begins. */
  readonly openFrom: number;
  /** Unix time from which all changes are retained; 0 if there is none. */
  readonly oldestMs: number;
  /** The oldest revision that the journal can reconstruct; undefined if the journal is empty. */
  readonly oldestRevision: Revision | undefined;
}

/**
 * Builds a new state incrementally alongside the live one, so that loading never blocks the event
 * loop for long.
 */
export interface RegistryLoader {
  /** Accepts records in any order, each key once. Throws InvariantError on invalid records. */
  add(records: readonly StoredRecord[]): void;
  /** Returns undefined if the records do not match the hash in `meta`. */
  finish(meta: RegistryMeta): LoadedRegistry | undefined;
}
declare const loaded: unique symbol;
/** Opaque handle that can be passed to `Registry.replace` once. */
export interface LoadedRegistry {
  readonly [loaded]: true;
  readonly instanceCount: number;
}

export interface ListPosition {
  readonly namespace: string;
  readonly serviceName: string;
  readonly instanceId: string;
}
export interface ServicePosition {
  readonly namespace: string;
  readonly serviceName: string;
}
export interface PageLimit {
  readonly count: number;
  /** Limit on the total encoded size. A page always holds at least one instance. */
  readonly bytes: number;
}

/** The state that a state store returns when it is opened. */
export interface StoredRegistry {
  readonly appliedIndex: LogIndex;
  readonly meta: RegistryMeta;
  /**
   * Can be iterated only once. Empty if the store already built `loaded` while verifying the
   * records.
   */
  readonly records: Iterable<StoredRecord>;
  /** The built and verified state. If absent, it is built from `records`. */
  readonly loaded?: LoadedRegistry;
}
