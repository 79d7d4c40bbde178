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
  onAssignment(): void;
}

/** Node-wide limits on distinct targets, and on the subscriptions of all streams to them. */
const MAX_FEEDS = 50_000;
const MAX_SUBSCRIPTIONS = 1_000_000;
const PAGE = { count: ITEMS_PER_STEP, bytes: Number.POSITIVE_INFINITY };

export class EndpointFeeds {
  readonly #context: CallContext;
  readonly #queue: WorkQueue;
  readonly #feeds = new Map<string, EndpointFeed>();
  #subscriptions = 0;

  constructor(context: CallContext, queue: WorkQueue) {
    this.#context = context;
    this.#queue = queue;
  }

  /** Throws resourceExhausted at a limit. */
  subscribe(target: XdsTarget, listener: FeedListener): EndpointFeed {
    const key = `${target.portName}.${target.service}.${target.namespace}`;
    const known = this.#feeds.get(key);
    if (this.#subscriptions >= MAX_SUBSCRIPTIONS || (!known && this.#feeds.size >= MAX_FEEDS)) {
      throw new RegistryError(
        'resourceExhausted',
        `too many xDS subscriptions on this node, limit ${MAX_SUBSCRIPTIONS} to ${MAX_FEEDS} services`,
      );
    }
    const feed = known ?? new EndpointFeed(this.#context, this.#queue, key, target);
    this.#feeds.set(key, feed);
    this.#subscriptions++;
    feed.listeners.add(listener);
    return feed;
  }

  unsubscribe(feed: EndpointFeed, listener: FeedListener): void {
    this.#subscriptions--;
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
  readonly #target: XdsTarget;
  readonly #subscription: Subscription;
  readonly #changedIds = new Set<string>();
  #table: EndpointTable;
  /** Progress of the load; undefined once it is complete. */
  #load: { readonly after: ListPosition | undefined } | undefined = { after: undefined };
  #unknownState: SharedHold | undefined;
  #isClosed = false;

  constructor(context: CallContext, queue: WorkQueue, key: string, target: XdsTarget) {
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
          queue.add(this.#step);
        },
        reset: () => this.#reload(),
      },
    );
    queue.add(this.#step);
  }

  /** For a client that has this service's endpoints from an earlier stream. */
  holdUnknownState(): SharedHold {
    if (this.#unknownState?.isReleased === false) return this.#unknownState.retain();
    this.#unknownState = new SharedHold(this.#context.clock, this.#subscription.hold('unknown'));
    return this.#unknownState;
  }

  close(): void {
    this.#isClosed = true;
    this.#subscription.close();
    this.current?.hold.release(0);
  }

  #reload(): void {
    this.#table = new EndpointTable(this.#target.portName);
    this.#load = { after: undefined };
    this.#queue.add(this.#step);
  }

  /** Pages and changed instances both read current records, so their order does not matter. */
  readonly #step = (): boolean => {
    if (this.#isClosed) return false;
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
      if (count++ === ITEMS_PER_STEP) return true;
      this.#changedIds.delete(id);
      const record = registry.get(namespace, id);
      this.#table.update(id, record?.serviceName === service ? record : undefined);
    }
    if (this.#load !== undefined) return true;
    this.#publish();
    return false;
  };

  /** Runs only while the table equals the registry, so the hold has the table's revision. */
  #publish(): void {
    const endpoints = this.#table.encoded;
    const hold = this.#subscription.hold();
    const previous = this.current;
    if (previous?.endpoints.equals(endpoints) === true) return previous.hold.renew(hold);
    this.current = { endpoints, hold: new SharedHold(this.#context.clock, hold) };
    previous?.hold.release(0);
    for (const listener of this.listeners) listener.onAssignment();
  }
}
