// The defined services that may have work left, in an order that is fair to all namespaces. It is
// not replicated, and `apply` never reads it: a node that loads its state queues every service.
import { roundRobin } from './round-robin.ts';

interface Queued {
  readonly stored: { readonly definition: { readonly namespace: string } };
}

export class WorkQueue<T extends Queued> {
  readonly #namespaces = new Map<string, Set<T>>();

  get isEmpty(): boolean {
    return this.#namespaces.size === 0;
  }

  has(service: T): boolean {
    return this.#namespaces.get(service.stored.definition.namespace)?.has(service) === true;
  }

  /** A service that is already queued keeps its place. */
  add(service: T): void {
    const { namespace } = service.stored.definition;
    this.#namespaces.set(namespace, (this.#namespaces.get(namespace) ?? new Set<T>()).add(service));
  }

  /** The service has had its turn, so its namespace moves to the end. */
  delete(service: T): void {
    const { namespace } = service.stored.definition;
    const services = this.#namespaces.get(namespace);
    if (services?.delete(service) !== true) return;
    this.#namespaces.delete(namespace);
    if (services.size > 0) this.#namespaces.set(namespace, services);
  }

  first(count: number): readonly T[] {
    const services: T[] = [];
    for (const service of roundRobin<T>(this.#namespaces.values()))
      if (services.push(service) === count) break;
    return services;
  }
}
