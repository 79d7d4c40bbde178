// Follows the endpoints of services for all xDS streams. A service is encoded once for each change,
// however many streams subscribe to it.
import type { FairQueue } from '../../shared/scheduling/fair-queue.ts';
import { type Claim, FairLimit } from '../../shared/scheduling/fair-limit.ts';
import { RegistryError } from '../../shared/model/protocol/registry-error.ts';
import { SetMap } from '../../shared/lib/set-map.ts';
import type { XdsTarget } from '../../shared/model/xds/xds-name.ts';
import type { Subscription } from '../../core/ports/watch-hub.ts';
import { type ListPosition, selectAll } from '../../core/registry/index.ts';
import type { CallContext } from '../../api/auth/caller.ts';
import { AbsentServices } from './absent-services.ts';
import { type ClientTraits, EndpointTable } from './endpoint-table.ts';
import { SharedHold } from './shared-hold.ts';
import { ITEMS_PER_STEP } from './resource-types.ts';

/** One state of a service. Drains wait while a stream retains its hold. */
export interface Assignment {
  readonly endpoints: Buffer;
  readonly count: number;
  readonly hold: SharedHold | undefined;
}

/** No drain has to wait for a client that has never been sent an endpoint. */
const ABSENT: Assignment = { endpoints: Buffer.alloc(0), count: 0, hold: undefined };

export interface FeedTarget extends XdsTarget {
  readonly client: ClientTraits;
}

export const feedKey = ({ portName, service, namespace, client }: FeedTarget): string =>
  [portName, service, namespace, Number(client.isGrpc), client.zone].join('.');

export interface FeedListener {
  /** Its stream's part of the limit on targets. A feed is counted for its oldest listener. */
  readonly claim: Claim;
  /** The feed has become current, with the same or a new assignment. */
  onCurrent(): void;
}

/** The limit on distinct targets on a node. */
const MAX_FEEDS = 50_000;
/** How often a service that is not known yet is checked again. */
export const UNKNOWN_POLL_MS = 250;
const LISTENERS_PER_STEP = 1024;
const PAGE = { count: ITEMS_PER_STEP, bytes: Number.POSITIVE_INFINITY };

export const tooManyTargets = (): RegistryError =>
  new RegistryError('resourceExhausted', `too many xDS targets on this node, limit ${MAX_FEEDS}`);

/** What all feeds share. */
interface FeedContext extends Pick<CallContext, 'node' | 'clock'> {
  readonly queue: FairQueue;
  readonly absent: AbsentServices;
  /** Feeds that have changes to publish, or listeners to notify. */
  readonly behind: Set<EndpointFeed>;
  /** The listeners of each feed, oldest first. */
  readonly listeners: SetMap<EndpointFeed, FeedListener>;
}

export class EndpointFeeds {
  readonly #context: FeedContext;
  readonly #feeds = new Map<string, EndpointFeed>();
  readonly #limit = new FairLimit(MAX_FEEDS);
  #publishedRevision = 0;

  constructor({ node, clock }: CallContext, queue: FairQueue) {
    const absent = new AbsentServices(node.watches);
    this.#context = { node, clock, queue, absent, behind: new Set(), listeners: new SetMap() };
  }

  /** Listeners have been notified of every change up to this revision. */
  get publishedRevision(): number {
    const { behind, node } = this.#context;
    if (behind.size === 0) this.#publishedRevision = node.registry.revision;
    return this.#publishedRevision;
  }

  /** Throws resourceExhausted at the limit. The stream has `wanted` names left to subscribe to. */
  subscribe(target: FeedTarget, listener: FeedListener, wanted: number): EndpointFeed {
    const key = feedKey(target);
    const known = this.#feeds.get(key);
    if (!known && !this.#limit.acquire(listener.claim, 1, wanted)) throw tooManyTargets();
    const feed = known ?? new EndpointFeed(this.#context, key, target);
    this.#feeds.set(key, feed);
    this.#context.listeners.add(feed, listener);
    return feed;
  }

  unsubscribe(feed: EndpointFeed, listener: FeedListener): void {
    const { listeners } = this.#context;
    const [oldest, next] = listeners.get(feed);
    listeners.delete(feed, listener);
    if (listener !== oldest) return;
    this.#limit.adjust(listener.claim, -1);
    if (next !== undefined) return this.#limit.adjust(next.claim, 1);
    this.#feeds.delete(feed.key);
    feed.close();
  }
}

/** The feed of an absent service allocates no subscription, table or hold. */
export class EndpointFeed {
  readonly key: string;
  /** Undefined until the service is loaded. */
  current: Assignment | undefined;
  readonly #context: FeedContext;
  readonly target: FeedTarget;
  #subscription: Subscription | undefined;
  #changedIds: Set<string> | undefined;
  #table: EndpointTable | undefined;
  /** Progress of the load; undefined once it is complete. */
  #load: { readonly after: ListPosition | undefined } | undefined;
  /** The rest of a load that the table has no room for. It continues once an endpoint has left. */
  #pausedLoad: { readonly after: ListPosition | undefined } | undefined;
  #unnotified: Iterator<FeedListener> | undefined;
  #unknownState: SharedHold | undefined;
  #isClosed = false;

  constructor(context: FeedContext, key: string, target: FeedTarget) {
    this.key = key;
    this.#context = context;
    this.target = target;
    const changedAt = context.node.registry.revisionOf(target.namespace, target.service);
    if (changedAt === undefined && !this.#isUnknown) {
      this.current = ABSENT;
      context.absent.add(target, this);
    } else {
      this.reload();
    }
  }

  /** Whether `current` reflects the registry. */
  get isCurrent(): boolean {
    return this.#load === undefined && this.#changedIds === undefined;
  }

  get #isUnknown(): boolean {
    const { namespace, service } = this.target;
    const { registry, containers } = this.#context.node;
    return (
      registry.protection.isUnknown(namespace, service) || containers.withholds(namespace, service)
    );
  }

  /** For a client that has every change up to this revision from an earlier stream. */
  holdResumed(revision: number): SharedHold {
    const { node, clock } = this.#context;
    const changedAt = node.registry.revisionOf(this.target.namespace, this.target.service);
    if (changedAt !== undefined && changedAt <= revision && revision <= node.registry.revision) {
      const current = this.isCurrent ? this.current : undefined;
      return current?.hold?.retain() ?? new SharedHold(clock, this.#subscribe().hold());
    }
    if (this.#unknownState?.isReleased === false) return this.#unknownState.retain();
    const wasSubscribed = this.#subscription !== undefined;
    this.#unknownState = new SharedHold(clock, this.#subscribe().hold('unknown'));
    if (!wasSubscribed) this.#unsubscribe();
    return this.#unknownState;
  }

  close(): void {
    this.#isClosed = true;
    this.#context.behind.delete(this);
    this.#context.absent.delete(this.target, this);
    this.#unsubscribe();
    this.current?.hold?.release(0);
  }

  reload(): void {
    this.#table = undefined;
    this.#load = { after: undefined };
    this.#pausedLoad = undefined;
    this.#schedule();
  }

  #subscribe(): Subscription {
    return (this.#subscription ??= this.#context.node.watches.subscribe(
      { namespace: this.target.namespace, services: [this.target.service] },
      {
        holdsFor: 'xDS clients have just acknowledged or disconnected',
        changed: ({ instanceId }) => {
          (this.#changedIds ??= new Set()).add(instanceId);
          this.#schedule();
        },
        reset: () => this.reload(),
      },
    ));
  }

  #unsubscribe(): void {
    this.#subscription?.close();
    this.#subscription = undefined;
  }

  #schedule(): void {
    const { behind, queue } = this.#context;
    if (behind.has(this)) return;
    behind.add(this);
    queue.add(() => this.#step());
  }

  #step(): boolean {
    if (this.#isClosed) return false;
    // Without a response, a client keeps the endpoints that it has.
    if (this.current === undefined && this.#isUnknown) {
      this.#context.behind.delete(this);
      this.#context.clock.after(UNKNOWN_POLL_MS, () => this.#isClosed || this.#schedule());
      return false;
    }
    if (this.#unnotified === undefined) {
      const subscription = this.#subscribe();
      const table = (this.#table ??= new EndpointTable(this.target.portName, this.target.client));
      this.#update(table);
      if (!this.isCurrent) return true;
      this.#publish(table, subscription);
    }
    this.#notify();
    if (this.#unnotified !== undefined || !this.isCurrent) return true;
    this.#context.behind.delete(this);
    return false;
  }

  #notify(): void {
    this.#unnotified ??= this.#context.listeners.get(this)[Symbol.iterator]();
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
  #update(table: EndpointTable): void {
    const { registry } = this.#context.node;
    const { namespace, service } = this.target;
    if (this.#load !== undefined) {
      const selector = { ...selectAll(namespace), services: [service] };
      const { records, more } = registry.list(selector, this.#load.after, PAGE);
      for (const record of records) table.update(record.instanceId, record);
      this.#load = more ? { after: records.at(-1) } : undefined;
      if (table.isFull) [this.#load, this.#pausedLoad] = [undefined, this.#load];
    }
    let count = 0;
    for (const id of this.#changedIds ?? []) {
      if (count++ === ITEMS_PER_STEP) return;
      this.#changedIds?.delete(id);
      const record = registry.get(namespace, id);
      table.update(id, record?.serviceName === service ? record : undefined);
    }
    this.#changedIds = undefined;
    if (table.isFull || this.#pausedLoad === undefined) return;
    [this.#load, this.#pausedLoad] = [this.#pausedLoad, undefined];
  }

  /** Runs only while the table equals the registry, so the hold has the table's revision. */
  #publish({ encoded: endpoints, size: count }: EndpointTable, subscription: Subscription): void {
    const previous = this.current;
    if (previous?.endpoints.equals(endpoints) === true)
      return previous.hold?.renew(subscription.hold());
    this.current = {
      endpoints,
      count,
      hold: new SharedHold(this.#context.clock, subscription.hold()),
    };
    previous?.hold?.release(0);
  }
}
