// The watch hub: a ring buffer of recent change groups shared by all watchers, with one cursor per
// watcher. Watchers have no queues. A slow watcher falls behind and later receives only the latest
// state of each changed instance.
import type { Owner } from '../../shared/scheduling/fair-limit.ts';
import type { Revision } from '../../shared/lib/ids.ts';
import type { RegistryError } from '../../shared/model/protocol/registry-error.ts';
import type {
  Change as InstanceChange,
  InstanceRecord,
  PinnedRevision,
  PinScope,
  RevisionChanges,
  RuleScope,
  Selector,
  View,
} from '../registry/index.ts';
import type { CallPolicy } from '../../shared/model/routing/call-policy.ts';
import type { KeyedClient } from './callers.ts';

/** A change as a watcher with one selector sees it: an instance that stops matching is removed. */
export type ProjectedChange =
  | {
      readonly kind: 'put';
      readonly record: InstanceRecord;
      readonly reason: string;
      readonly actor: string;
    }
  | {
      readonly kind: 'remove';
      readonly namespace: string;
      readonly serviceName: string;
      readonly instanceId: string;
      readonly reason: string;
      readonly actor: string;
    };

export interface WatchMessage<Change = EncodedChange> {
  readonly revision: Revision;
  readonly resumeToken: string;
  /** This message starts a full state, which replaces the watcher's state. */
  readonly reset: boolean;
  /** Further parts of the full state follow. */
  readonly more: boolean;
  /** How long ago this node was known to be current, at most. Never 0. */
  readonly ageMs: number;
  /** The log index of the cluster's membership. */
  readonly membershipIndex: number;
  /** See WatchResponse.call_policies. */
  readonly callPolicies?: readonly { readonly serviceName: string; readonly policy: CallPolicy }[];
  /** See WatchResponse.exempt_services. */
  readonly exemptServices?: readonly string[];
  /** Encoded by WatchFormat.encodeChange, in order. */
  readonly changes: readonly Change[];
}

/** The wire encoding of watch messages. One object per API; the hub caches encodings per format. */
export interface WatchFormat<Change = EncodedChange> {
  encodeChange(change: ProjectedChange): Change;
  encodeMessage(message: WatchMessage<Change>): Uint8Array;
}

/** Text formats encode changes as strings, so that they allocate only one buffer per message. */
export type EncodedChange = Uint8Array | string;

/** The destination of a cursor's messages. */
export interface WatchSink {
  /**
   * Writes one encoded message. False signals backpressure until the cursor's `drained` is called.
   */
  write(message: Uint8Array): boolean;
  /**
   * Called when the hub (on shutdown or error) or the API server ends the watch; no messages
   * follow. Not called if the watcher closed it.
   */
  end(error: Error): void;
}

/** Describes a stream on demand, because its client's grant and its services can change. */
export interface WatchUser {
  owner(): Owner;
  client(): KeyedClient;
  /** The client's address and port. */
  peer(): string;
  readonly scopes: () => Iterable<WatchedScope>;
}

/** The optional fields are for a stream that the hub does not serve itself. */
export interface WatchedScope extends RuleScope {
  /** The hold on the oldest state that the client may use. */
  readonly hold?: DrainHold | undefined;
  /** When the oldest unacknowledged change was sent, in monotonic time. */
  readonly behindSinceMs?: number | undefined;
  /** The client has subscribed to every service, not to this one in particular. */
  readonly isWildcard?: boolean;
}

/**
 * Options for opening a watch. The hub parses the resume token and throws invalidArgument if it is
 * invalid.
 */
export interface WatchOpenOptions {
  /** Watches with the same connection send their progress notifications together. */
  readonly connection?: object | undefined;
  /** Includes the watcher's visible scope. */
  readonly selector: Selector;
  /** '' starts with the full current state. */
  readonly resumeToken: string;
  readonly format: WatchFormat;
  readonly sink: WatchSink;
  /** The client that the watch limit counts the watch for. Default: an anonymous one. */
  readonly owner?: Owner;
  readonly user?: WatchUser;
  /** The watcher acknowledges the revisions that it has applied, and drains wait for it. */
  readonly acknowledges: boolean;
  /** The watcher also gets a progress notification at the start, and after this idle time. */
  readonly progressMs?: number | undefined;
}

export interface WatchCursor {
  /** Signals that the sink can accept more messages. */
  drained(): void;
  /**
   * Records the highest revision that the watcher has applied; a revision that was not sent yet is
   * ignored. `inUse` lists the instances to which the watcher still has requests in flight, and
   * replaces the previous list.
   */
  acknowledge(revision: Revision, inUse?: readonly string[]): void;
  /**
   * Sets the watcher's visible scope; undefined means everything. If the scope changed, the full
   * state is sent again with `reset`.
   */
  setView(view: View | undefined): void;
  /** Encodes all later messages with this format. */
  setFormat(format: WatchFormat): void;
  /** Marks the watcher as no longer acknowledging, so that drains do not wait for it. */
  stopAcking(): void;
  /**
   * Closes the watch. `broken` means that the connection failed, so the client may keep using its
   * last state for a while.
   */
  close(how?: 'broken'): void;
}

/** The services that a subscription covers. */
export type ServiceScope = Omit<PinScope, 'instanceId'>;

/**
 * Called synchronously by the apply loop, so it should only record what changed, and read the
 * registry later. It may close its subscription, and must not throw.
 */
export interface Subscriber {
  /** Describes the clients of its holds, for a drain that times out. */
  readonly holdsFor?: string;
  /** An instance in the scope was added, changed, removed or moved to another service. */
  changed(record: InstanceRecord, change: InstanceChange): void;
  /** A snapshot replaced the registry, so anything may have changed. */
  reset(): void;
}

/** Delays drains while clients may still act on a state, for example from a DNS cache. */
export interface DrainHold {
  /**
   * Marks the state as no longer served. Clients may keep using it for `usedForMs`; pass 0 if no
   * client will. Call only once.
   */
  release(usedForMs: number): void;
}

export interface Subscription {
  /**
   * Makes drains wait until the scope's current state is released. The hold remains in effect after
   * `close`. With `unknown`, it is for a client that may have any earlier state.
   */
  hold(state?: 'unknown'): DrainHold;
  close(): void;
}

export interface WatchHub {
  /** Reports each change after the current revision that is in the scope and visible in its view. */
  subscribe(scope: ServiceScope, subscriber: Subscriber): Subscription;
  /**
   * Calls the listener within a second after any service definition has changed, which need not
   * change an instance. Returns the unsubscribe function.
   */
  onDefinitionChange(listener: () => void): () => void;
  /**
   * Throws RegistryError: resourceExhausted at the watch limit (default 10 000), invalidArgument
   * for a token that is malformed or belongs to another selector.
   */
  open(options: WatchOpenOptions): WatchCursor;
  /**
   * Counts a request that waits on a subscription, such as a blocking query, as a watch. Call the
   * result once, when the wait ends. Throws resourceExhausted at the watch limit. `evict` must end
   * the request, whose slot has gone to another client.
   */
  reserve(owner: Owner, evict: (error: RegistryError) => void, user?: WatchUser): () => void;
  readonly count: number;
  /**
   * Returns the changes after `revision`, oldest first, as an undo list for reading the state at
   * that revision. Undefined if the ring no longer covers it.
   */
  changesAbove(revision: Revision): Iterable<RevisionChanges> | undefined;
  /**
   * Lets a time-sliced query keep reading at this revision while later writes are applied.
   * Undefined if the ring no longer covers it.
   */
  pin(revision: Revision, scope: PinScope): PinnedRevision | undefined;
}

/** The hub's recent history, for the node's internal queries. */
export interface RecentChanges {
  /** The oldest revision whose state can be rebuilt. */
  readonly evictedRevision: Revision;
  /** Undefined if the revision is too old or not yet applied. */
  at(revision: Revision): RevisionChanges | undefined;
  /**
   * The revision at which the instance was last removed; undefined if it has not been removed since
   * `evictedRevision`.
   */
  removedAt(namespace: string, instanceId: string): Revision | undefined;
  /** The ids of the instance's copies that were removed since `evictedRevision`. */
  removedCopies(namespace: string, instanceId: string): Iterable<string>;
}

/** The hub's interface for the apply loop. */
export interface WatchPublisher {
  readonly recent: RecentChanges;
  publish(group: RevisionChanges): void;
  /**
   * Call in the loop iteration in which a snapshot replaced the registry's content. Every watcher
   * receives the full state with `reset`. Does nothing if the revision is unchanged.
   */
  restart(): void;
  /** Sends progress notifications. Called about twice a second. */
  tick(nowMs: number): void;
  /**
   * Ends every watch with the error, which is shuttingDown. Each watcher can resume from its last
   * message's token.
   */
  endAll(error: RegistryError): void;
}
