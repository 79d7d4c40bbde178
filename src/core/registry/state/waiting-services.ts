// The services that lack copies. Tracks which of them the leader must check for free capacity, so
// that it does not check all after every entry. That part is not replicated.
import type { StoredDefinition } from '../codec/definition-codec.ts';

export class WaitingServices<T extends { readonly stored: StoredDefinition }> {
  /** The services whose stored definition is marked as incomplete. */
  readonly all = new Set<T>();
  /** Those of them that wait for more than the fan-out of an instance. */
  readonly #forCapacity = new Set<T>();
  readonly #unchecked = new Set<T>();
  readonly #released = new Set<string>();
  #capacity = '';

  /** Called whenever the service has been stored or resolved. */
  update(service: T): void {
    const { incomplete, waitsFor } = service.stored;
    this.delete(service);
    if (incomplete) this.all.add(service);
    if (!incomplete || waitsFor === 'instance') return;
    this.#forCapacity.add(service);
    this.#unchecked.add(service);
  }

  delete(service: T): void {
    for (const set of [this.all, this.#forCapacity, this.#unchecked]) set.delete(service);
  }

  /** An instance of the namespace that was at its fan-out limit has lost a copy. */
  release(namespace: string): void {
    this.#released.add(namespace);
  }

  /** The services of the namespaces that `release` has named since the last call. */
  takeReleased(): readonly T[] {
    if (this.#released.size === 0) return [];
    const services = [...this.all].filter(({ stored }) =>
      this.#released.has(stored.definition.namespace),
    );
    this.#released.clear();
    return services;
  }

  /** `capacity` must differ from that of the last call if any capacity may have been freed. */
  takeUnchecked(capacity: string): readonly T[] {
    const services = [...(capacity === this.#capacity ? this.#unchecked : this.#forCapacity)];
    this.#capacity = capacity;
    this.#unchecked.clear();
    return services;
  }
}
