// Follows the endpoints of services for all xDS streams. A service is encoded once for each change,
// however many streams subscribe to it.
import { RegistryError } from '../../lib/registry-error.ts';
import type { XdsTarget } from '../../lib/xds-name.ts';
import type { Subscription } from '../../ports/watch-hub.ts';
import { type ListPosition, selectAll } from '../../registry/index.ts';
import type { CallContext } from '../handlers/caller.ts';
import { EndpointTable } from './endpoint-table.ts';
import { SharedHold } from './shared-hold.ts';
import { ITEMS_PER_STEP, type WorkQueue } from './work-queue.ts';

/** One state of a service. Drains wait while a stream retains its hold. */
export interface Assignment {
  readonly endpoints: Buffer;
  readonly hold: SharedHold;
}

export interface FeedListener {
  /** The feed has become current, with the same or a new assignment. */
  onCurrent(): void;
}

/** The limit on distinct targets on a node. */
const MAX_FEEDS = 50_000;
const LISTENERS_PER_STEP = 1024;
const PAGE = { count: ITEMS_PER_STEP, bytes: Number.POSITIVE_INFINITY };

export class EndpointFeeds {
  readonly #context: CallContext;
  readonly #queue: WorkQueue;
  readonly #feeds = new Map<string, EndpointFeed>();
  /** Feeds that have changes to publish, or listeners to notify. */
  readonly #behind = new Set<EndpointFeed>();
  #publishedRevision = 0;

  constructor(context: CallContext, queue: WorkQueue) {
    this.#context = context;
    this.#queue = queue;
  }

  /** Listeners have been notified of every change up to this revision. */
  get publishedRevision(): number {
    if (this.#behind.size === 0) this.#publishedRevision = this.#context.node.registry.revision;
    return this.#publishedRevision;
  }

  /** Throws resourceExhausted at the limit. */
  subscribe(target: XdsTarget, listener: FeedListener): EndpointFeed {
    const key = `${target.portName}.${target.service}.${target.namespace}`;
    const known = this.#feeds.get(key);
    if (!known && this.#feeds.size >= MAX_FEEDS) {
      throw new RegistryError(
        'resourceExhausted',
        `too many xDS targets on this node, limit ${MAX_FEEDS}`,
      );
    }
    const feed = known ?? new EndpointFeed(this.#context, this.#queue, this.#behind, key, target);
    this.#feeds.set(key, feed);
    feed.listeners.add(listener);
    return feed;
  }

  unsubscribe(feed: EndpointFeed, listener: FeedListener): void {
    feed.listeners.delete(listener);
    if (feed.listeners.size > 0) return;
    this.#feeds.delete(feed.key);
    feed.close();
  }
}

export class EndpointFeed {
  readonly key: string;
  readonly listeners = new Set<FeedListener>();
  /** Undefined until the service is loaded. */
  current: Assignment | undefined;
  readonly #context: CallContext;
  readonly #queue: WorkQueue;
  readonly #behind: Set<EndpointFeed>;
  readonly #target: XdsTarget;
  readonly #subscription: Subscription;
  readonly #changedIds = new Set<string>();
  #table: EndpointTable;
  /** Progress of the load; undefined once it is complete. */
  #load: { readonly after: ListPosition | undefined } | undefined = { after: undefined };
  #unnotified: Iterator<FeedListener> | undefined;
  #unknownState: SharedHold | undefined;
  #isClosed = false;

  constructor(
    context: CallContext,
    queue: WorkQueue,
    behind: Set<EndpointFeed>,
    key: string,
    target: XdsTarget,
  ) {
    this.#behind = behind;
    this.key = key;
    this.#context = context;
    this.#queue = queue;
    this.#target = target;
    this.#table = new EndpointTable(target.portName);
    this.#subscription = context.node.watches.subscribe(
      { namespace: target.namespace, services: [target.service] },
      {
        changed: ({ instanceId }) => {
          this.#changedIds.add(instanceId);
          this.#schedule();
        },
        reset: () => this.#reload(),
      },
    );
    this.#schedule();
  }

  /** Whether `current` reflects the registry. */
  get isCurrent(): boolean {
    return this.#load === undefined && this.#changedIds.size === 0;
  }

  /** For a client that has every change up to this revision from an earlier stream. */
  holdResumed(revision: number): SharedHold {
    const { node, clock } = this.#context;
    const changedAt = node.registry.revisionOf(this.#target.namespace, this.#target.service);
    if (changedAt !== undefined && changedAt <= revision && revision <= node.registry.revision) {
      const current = this.isCurrent ? this.current : undefined;
      return current?.hold.retain() ?? new SharedHold(clock, this.#subscription.hold());
    }
    if (this.#unknownState?.isReleased === false) return this.#unknownState.retain();
    this.#unknownState = new SharedHold(clock, this.#subscription.hold('unknown'));
    return this.#unknownState;
  }

  close(): void {
    this.#isClosed = true;
    this.#behind.delete(this);
    this.#subscription.close();
    this.current?.hold.release(0);
  }

  #reload(): void {
    this.#table = new EndpointTable(this.#target.portName);
    this.#load = { after: undefined };
    this.#schedule();
  }

  #schedule(): void {
    this.#behind.add(this);
    this.#queue.add(this.#step);
  }

  readonly #step = (): boolean => {
    if (this.#isClosed) return false;
    if (this.#unnotified === undefined) {
      this.#update();
      if (!this.isCurrent) return true;
      this.#publish();
    }
    this.#notify();
    if (this.#unnotified !== undefined || !this.isCurrent) return true;
    this.#behind.delete(this);
    return false;
  };

  #notify(): void {
    this.#unnotified ??= this.listeners.values();
    for (let count = 0; count < LISTENERS_PER_STEP; count++) {
      const next = this.#unnotified.next();
      if (next.done === true) {
        this.#unnotified = undefined;
        return;
      }
      next.value.onCurrent();
    }
  }

  /** Pages and changed instances both read current records, so their order does not matter. */
  #update(): void {
    const { registry } = this.#context.node;
    const { namespace, service } = this.#target;
    if (this.#load !== undefined) {
      const selector = { ...selectAll(namespace), services: [service] };
      const { records, more } = registry.list(selector, this.#load.after, PAGE);
      for (const record of records) this.#table.update(record.instanceId, record);
      this.#load = more ? { after: records.at(-1) } : undefined;
    }
    let count = 0;
    for (const id of this.#changedIds) {
      if (count++ === ITEMS_PER_STEP) return;
      this.#changedIds.delete(id);
      const record = registry.get(namespace, id);
      this.#table.update(id, record?.serviceName === service ? record : undefined);
    }
  }

  /** Runs only while the table equals the registry, so the hold has the table's revision. */
  #publish(): void {
    const endpoints = this.#table.encoded;
    const hold = this.#subscription.hold();
    const previous = this.current;
    if (previous?.endpoints.equals(endpoints) === true) return previous.hold.renew(hold);
    this.current = { endpoints, hold: new SharedHold(this.#context.clock, hold) };
    previous?.hold.release(0);
  }
}
