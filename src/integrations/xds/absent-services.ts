// Waits for services that have no instances, with one subscription for all of them.
import { SetMap } from '../../shared/lib/set-map.ts';
import type { XdsTarget } from '../../shared/model/xds/xds-name.ts';
import type { Subscription, WatchHub } from '../../core/ports/watch-hub.ts';

interface Waiter {
  /** Called once by the apply loop, when the service may have appeared. */
  reload(): void;
}

export class AbsentServices {
  readonly #hub: WatchHub;
  readonly #waiters = new SetMap<string, Waiter>();
  #subscription: Subscription | undefined;

  constructor(hub: WatchHub) {
    this.#hub = hub;
  }

  add({ namespace, service }: XdsTarget, waiter: Waiter): void {
    this.#waiters.add(`${service}.${namespace}`, waiter);
    this.#subscription ??= this.#hub.subscribe(
      { namespace: '*', services: [] },
      {
        changed: (record) => this.#wake(`${record.serviceName}.${record.namespace}`),
        reset: () => {
          for (const key of this.#waiters.keys()) this.#wake(key);
        },
      },
    );
  }

  delete({ namespace, service }: XdsTarget, waiter: Waiter): void {
    this.#delete(`${service}.${namespace}`, waiter);
  }

  #delete(key: string, waiter: Waiter): void {
    this.#waiters.delete(key, waiter);
    if (!this.#waiters.isEmpty) return;
    this.#subscription?.close();
    this.#subscription = undefined;
  }

  #wake(key: string): void {
    for (const waiter of this.#waiters.get(key)) {
      this.#delete(key, waiter);
      waiter.reload();
    }
  }
}
