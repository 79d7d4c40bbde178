// Follows the names of the services in a visible scope, for wildcard CDS subscriptions.
import type { FairQueue } from '../../shared/scheduling/fair-queue.ts';
import type { Subscription } from '../../core/ports/watch-hub.ts';
import type { InstanceRecord, View } from '../../core/registry/index.ts';
import type { CallContext } from '../../api/auth/caller.ts';
import { ITEMS_PER_STEP, MAX_NAMES } from './resource-types.ts';

export class ClusterFeeds {
  readonly #context: CallContext;
  readonly #queue: FairQueue;
  readonly #feeds = new Map<string, ClusterFeed>();

  constructor(context: CallContext, queue: FairQueue) {
    this.#context = context;
    this.#queue = queue;
  }

  /** Calls the listener whenever `names` has changed. */
  subscribe(view: View | undefined, listener: () => void): ClusterSubscription {
    const key = view?.key ?? '*';
    const feed = this.#feeds.getOrInsertComputed(
      key,
      () => new ClusterFeed(this.#context, this.#queue, view),
    );
    feed.listeners.add(listener);
    return {
      names: () => feed.names,
      close: () => {
        feed.listeners.delete(listener);
        if (feed.listeners.size > 0) return;
        this.#feeds.delete(key);
        feed.subscription.close();
      },
    };
  }
}

export interface ClusterSubscription {
  /** SERVICE.NAMESPACE of each service. Stops after MAX_NAMES + 1. */
  names(): ReadonlySet<string>;
  close(): void;
}

class ClusterFeed {
  readonly listeners = new Set<() => void>();
  readonly subscription: Subscription;
  readonly #context: CallContext;
  readonly #view: View | undefined;
  /** Services that changed since the last step, by name. */
  readonly #changed = new Map<string, InstanceRecord>();
  #names: ReadonlySet<string> | undefined;

  constructor(context: CallContext, queue: FairQueue, view: View | undefined) {
    this.#context = context;
    this.#view = view;
    this.subscription = context.node.watches.subscribe(
      { namespace: '*', services: [], view },
      {
        changed: (record) => {
          this.#changed.set(`${record.serviceName}.${record.namespace}`, record);
          queue.add(this.#step);
        },
        reset: () => this.#invalidate(),
      },
    );
  }

  get names(): ReadonlySet<string> {
    return (this.#names ??= this.#list());
  }

  #list(): ReadonlySet<string> {
    const visible = this.#context.node.registry.names(this.#view);
    const names = new Set<string>();
    for (const namespace of visible.namespaces()) {
      for (const service of visible.services(namespace)) {
        if (names.add(`${service}.${namespace}`).size > MAX_NAMES) return names;
      }
    }
    return names;
  }

  #invalidate(): void {
    this.#names = undefined;
    this.#changed.clear();
    for (const listener of this.listeners) listener();
  }

  readonly #step = (): boolean => {
    const { registry } = this.#context.node;
    let count = 0;
    for (const [name, { namespace, serviceName }] of this.#changed) {
      if (count++ === ITEMS_PER_STEP) return true;
      this.#changed.delete(name);
      const exists = registry.countOf(namespace, serviceName) > 0;
      if (this.#names?.has(name) === !exists) this.#invalidate();
    }
    return false;
  };
}
