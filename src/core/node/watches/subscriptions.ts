// Typed subscriptions to the changes of services, for consumers inside the process such as DNS and
// the list cache. A watch delivers encoded messages to a client instead.
import type { ServiceScope, Subscriber, Subscription } from '../../ports/watch-hub.ts';
import {
  canSee,
  type Change,
  type InstanceRecord,
  type RevisionChanges,
} from '../../registry/index.ts';
import type { StateHolders } from './holders.ts';
import { ServiceIndex } from './service-index.ts';

/** Subscribers with the same scope share one visibility check per change. */
interface Group {
  readonly scope: ServiceScope;
  readonly subscribers: Set<Subscriber>;
  /** Set if a hold was taken since the scope last changed. */
  unchanged?: Unchanged | undefined;
}

/**
 * A run of revisions with the same state. A hold advances with it: otherwise a hold on a quiet
 * service would fall behind the ring buffer, and delay the drains of unrelated instances.
 */
interface Unchanged {
  /** Undefined while the run lasts. */
  lastRevision: number | undefined;
}

export class Subscriptions {
  readonly #holders: StateHolders;
  readonly #groups = new Map<string, Group>();
  readonly #index = new ServiceIndex<Group>();
  #publishedRevision = 0;

  constructor(holders: StateHolders) {
    this.#holders = holders;
  }

  subscribe(scope: ServiceScope, subscriber: Subscriber): Subscription {
    const key = `${scope.namespace}/${scope.services.join()}/${scope.view?.key ?? '*'}`;
    const group: Group = this.#groups.get(key) ?? { scope, subscribers: new Set() };
    if (group.subscribers.size === 0) {
      this.#groups.set(key, group);
      this.#index.add(scope, group);
    }
    group.subscribers.add(subscriber);
    return {
      hold: (state) => {
        const { holdsFor } = subscriber;
        if (state === 'unknown') return this.#holders.hold(scope, holdsFor, state);
        if (group.subscribers.size === 0) return this.#holders.hold(scope, holdsFor);
        const run = (group.unchanged ??= { lastRevision: undefined });
        return this.#holders.hold(
          scope,
          holdsFor,
          () => run.lastRevision ?? this.#publishedRevision,
        );
      },
      close: () => {
        if (!group.subscribers.delete(subscriber) || group.subscribers.size > 0) return;
        this.#endRun(group);
        this.#groups.delete(key);
        this.#index.delete(scope, group);
      },
    };
  }

  publish({ changes, revision }: RevisionChanges): void {
    for (const change of this.#index.isEmpty ? [] : changes) {
      const { before, after } = change;
      if (after !== undefined) this.#notify(after, change);
      if (before !== undefined && before.serviceName !== after?.serviceName)
        this.#notify(before, change);
    }
    this.#publishedRevision = revision;
  }

  reset(): void {
    for (const group of this.#groups.values()) this.#endRun(group);
    this.#publishedRevision = 0;
    const subscribers = [...this.#groups.values()].flatMap((group) => [...group.subscribers]);
    for (const subscriber of subscribers) subscriber.reset();
  }

  #notify(record: InstanceRecord, change: Change): void {
    this.#index.forEach(record, (group) => {
      if (!canSee(group.scope.view, record.namespace, record.serviceName)) return;
      this.#endRun(group);
      for (const subscriber of group.subscribers) subscriber.changed(record, change);
    });
  }

  #endRun(group: Group): void {
    if (group.unchanged === undefined) return;
    group.unchanged.lastRevision = this.#publishedRevision;
    group.unchanged = undefined;
  }
}
