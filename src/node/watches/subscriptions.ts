// Typed subscriptions to the changes of services, for consumers inside the process such as DNS and
// the list cache. A watch delivers encoded messages to a client instead.
import type { ServiceScope, Subscriber, Subscription } from '../../ports/watch-hub.ts';
import { type RevisionChanges, type InstanceRecord, canSee } from '../../registry/index.ts';
import type { StateHolders } from './holders.ts';
import { ServiceIndex } from './service-index.ts';

/** Subscribers with the same scope share one visibility check per change. */
interface Group {
  readonly scope: ServiceScope;
  readonly subscribers: Set<Subscriber>;
}

export class Subscriptions {
  readonly #holders: StateHolders;
  readonly #groups = new Map<string, Group>();
  readonly #index = new ServiceIndex<Group>();

  constructor(holders: StateHolders) {
    this.#holders = holders;
  }

  subscribe(scope: ServiceScope, subscriber: Subscriber): Subscription {
    const key = `${scope.namespace}/${scope.services.join()}/${scope.view?.key ?? '*'}`;
    const group = this.#groups.get(key) ?? { scope, subscribers: new Set() };
    if (group.subscribers.size === 0) {
      this.#groups.set(key, group);
      this.#index.add(scope, group);
    }
    group.subscribers.add(subscriber);
    return {
      hold: () => this.#holders.hold(scope),
      close: () => {
        if (!group.subscribers.delete(subscriber) || group.subscribers.size > 0) return;
        this.#groups.delete(key);
        this.#index.delete(scope, group);
      },
    };
  }

  publish({ changes }: RevisionChanges): void {
    if (this.#index.isEmpty) return;
    for (const { before, after } of changes) {
      if (after !== undefined) this.#notify(after);
      if (before !== undefined && before.serviceName !== after?.serviceName) this.#notify(before);
    }
  }

  reset(): void {
    const subscribers = [...this.#groups.values()].flatMap((group) => [...group.subscribers]);
    for (const subscriber of subscribers) subscriber.reset();
  }

  #notify(record: InstanceRecord): void {
    this.#index.forEach(record, ({ scope, subscribers }) => {
      if (!canSee(scope.view, record.namespace, record.serviceName)) return;
      for (const subscriber of subscribers) subscriber.changed(record);
    });
  }
}
