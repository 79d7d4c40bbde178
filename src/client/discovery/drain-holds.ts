// The instances that are out of rotation but still in use by this process. A hold on an instance
// keeps its drain pending.
import type { InstancesInUse } from '../core/watch/acknowledger.ts';

/** The holds on the instances of one service. */
export class DrainHolds implements InstancesInUse {
  readonly #holds = new Set<{ readonly id: string }>();
  readonly #listeners = new Set<() => void>();

  /** Holds an instance until the returned function is called. */
  add(id: string): () => void {
    const hold = { id };
    this.#holds.add(hold);
    this.#notify();
    return () => {
      if (this.#holds.delete(hold)) this.#notify();
    };
  }

  ids(): readonly string[] {
    return [...this.#holds].map(({ id }) => id);
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  #notify(): void {
    for (const listener of this.#listeners) listener();
  }
}

/** Merges the drain holds of the services that share one watch. */
export function combineHolds(all: readonly InstancesInUse[]): InstancesInUse {
  return {
    ids: () => [...new Set(all.flatMap((holds) => holds.ids()))],
    onChange(listener) {
      const subscriptions = all.map((holds) => holds.onChange(listener));
      return () => {
        for (const unsubscribe of subscriptions) unsubscribe();
      };
    },
  };
}
