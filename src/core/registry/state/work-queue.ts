// The defined services that may have work left, in an order that is fair to all namespaces. It is
// not replicated, and `apply` never reads it: a node that loads its state queues every service.
import { roundRobin } from './round-robin.ts';

interface Queued {
  readonly stored: { readonly definition: { readonly namespace: string } };
}

export class WorkQueue<T extends Queued> {
  readonly #lanes = new Map<string, Set<T>>();
  readonly #awaited = new WeakSet<T>();

  get isEmpty(): boolean {
    return this.#lanes.size === 0;
  }

  has(service: T): boolean {
    return this.#lanes.get(this.#laneOf(service))?.has(service) === true;
  }

  /** A service that is already queued keeps its place. */
  add(service: T): void {
    const lane = this.#laneOf(service);
    const services = this.#lanes.get(lane);
    if (services === undefined) this.#lanes.set(lane, new Set([service]));
    else services.add(service);
  }

  /** A client waits for this service, as for a rollback, so it bypasses its namespace's backlog. */
  expedite(service: T): void {
    this.#remove(service);
    this.#awaited.add(service);
    this.add(service);
  }

  /** Moves the service's lane to the end, and the service too unless it is done. */
  endTurn(service: T, isDone: boolean): void {
    this.#remove(service);
    if (isDone) this.#awaited.delete(service);
    else this.add(service);
  }

  #remove(service: T): void {
    const lane = this.#laneOf(service);
    const services = this.#lanes.get(lane);
    if (services?.delete(service) !== true) return;
    this.#lanes.delete(lane);
    if (services.size > 0) this.#lanes.set(lane, services);
  }

  #laneOf(service: T): string {
    const { namespace } = service.stored.definition;
    return this.#awaited.has(service) ? `${namespace}/awaited` : namespace;
  }

  first(count: number): readonly T[] {
    const services: T[] = [];
    for (const service of roundRobin<T>(this.#lanes.values()))
      if (services.push(service) === count) break;
    return services;
  }
}
