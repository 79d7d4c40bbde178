// The endpoints of one service, indexed for DNS answers and updated one at a time.
import type { Endpoint } from './endpoint.ts';

export class EndpointSet {
  readonly #byId = new Map<string, Endpoint>();
  readonly #byLabel = new Map<string, Endpoint>();
  /** How many endpoints have each named port. */
  readonly #portCounts = new Map<string, number>();
  /** How many healthy endpoints have each tag. Created for the first endpoint with tags. */
  #tagCounts: Map<string, number> | undefined;
  readonly #healthy: Endpoint[] = [];

  /** Sorted by instance id, so that every node gives the same order. */
  get healthy(): readonly Endpoint[] {
    return this.#healthy;
  }

  /** The number of endpoints, healthy or not. */
  get size(): number {
    return this.#byId.size;
  }

  hasPort(name: string): boolean {
    return this.#portCounts.has(name);
  }

  hasHealthyTag(tag: string): boolean {
    return this.#tagCounts?.has(tag) ?? false;
  }

  healthyTags(): Iterable<string> {
    return this.#tagCounts?.keys() ?? [];
  }

  withLabel(label: string): Endpoint | undefined {
    return this.#byLabel.get(label);
  }

  put(endpoint: Endpoint): void {
    this.remove(endpoint.id);
    this.#byId.set(endpoint.id, endpoint);
    this.#byLabel.set(endpoint.label, endpoint);
    this.#count(endpoint, 1);
    if (endpoint.healthy) this.#healthy.splice(this.#indexOf(endpoint.id), 0, endpoint);
  }

  remove(id: string): void {
    const endpoint = this.#byId.get(id);
    if (endpoint === undefined) return;
    this.#byId.delete(id);
    this.#byLabel.delete(endpoint.label);
    this.#count(endpoint, -1);
    if (endpoint.healthy) this.#healthy.splice(this.#indexOf(id), 1);
  }

  #count({ ports, tags, healthy }: Endpoint, difference: 1 | -1): void {
    addCounts(this.#portCounts, ports.keys(), difference);
    if (healthy && tags !== undefined) addCounts((this.#tagCounts ??= new Map()), tags, difference);
  }

  /** Binary search for the first healthy endpoint whose id is at least `id`. */
  #indexOf(id: string): number {
    let low = 0;
    let high = this.#healthy.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#healthy[middle]?.id ?? id) < id) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

function addCounts(counts: Map<string, number>, names: Iterable<string>, difference: 1 | -1): void {
  for (const name of names) {
    const count = (counts.get(name) ?? 0) + difference;
    if (count === 0) counts.delete(name);
    else counts.set(name, count);
  }
}
