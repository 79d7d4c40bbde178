// The addresses at which a client may find a node, in the order in which it prefers them.
import type { ClientRuntime } from '../runtime.ts';

export type EndpointOrder = 'random' | 'listed';

/** Throws a TypeError that names `field`. */
export function parseEndpointOrder(field: string, given: unknown): EndpointOrder {
  const order = String(given).trim().toLowerCase();
  if (order === 'random' || order === 'listed') return order;
  throw new TypeError(`${field}: invalid order "${String(given)}": use random or listed`);
}

export const randomSpread = (runtime: ClientRuntime): number =>
  Math.floor(runtime.random() * 2 ** 31);

export interface EndpointListOptions {
  readonly configured: readonly string[];
  /**
   * Clients with consecutive numbers prefer different nodes, and fail over in random order.
   * Undefined keeps the listed order.
   */
  readonly spread: number | undefined;
  readonly random: () => number;
}

export class EndpointList {
  readonly #options: EndpointListOptions;
  /** The addresses of each configured name that stands for several nodes. */
  readonly #resolved = new Map<string, readonly string[]>();
  #members: readonly string[] = [];
  /** Kept while an endpoint is known, so that the order is stable. */
  #ranks = new Map<string, number>();
  #trusted: readonly string[] = [];
  #learned: readonly string[] = [];

  constructor(options: EndpointListOptions) {
    this.#options = options;
    this.#update();
  }

  /** The configured endpoints, with each name of several nodes replaced by their addresses. */
  get trusted(): readonly string[] {
    return this.#trusted;
  }

  /** The members' other advertised addresses, which may lead anywhere from this host. */
  get learned(): readonly string[] {
    return this.#learned;
  }

  /** The only endpoint is no member's own address, so a new connection may reach another node. */
  get mayBeLoadBalancer(): boolean {
    const [only = '', ...others] = this.#trusted;
    return others.length === 0 && !this.#members.includes(only);
  }

  /** The configured endpoint that an address was resolved from, which TLS must verify. */
  nameOf(endpoint: string): string {
    for (const [name, addresses] of this.#resolved) if (addresses.includes(endpoint)) return name;
    return endpoint;
  }

  setAddresses(name: string, addresses: readonly string[]): void {
    if (addresses.length === 0) this.#resolved.delete(name);
    else this.#resolved.set(name, addresses);
    this.#update();
  }

  setMembers(addresses: readonly string[]): void {
    this.#members = addresses;
    this.#update();
  }

  #update(): void {
    const { configured, random } = this.#options;
    const trusted = new Set(configured.flatMap((one) => this.#resolved.get(one) ?? [one]));
    const learned = new Set(this.#members.filter((one) => !trusted.has(one)));
    const before = this.#ranks;
    this.#ranks = new Map(
      [...trusted, ...learned].map((one) => [one, before.get(one) ?? random()]),
    );
    this.#trusted = this.#inOrder([...trusted]);
    this.#learned = this.#inOrder([...learned]);
  }

  #inOrder(endpoints: readonly string[]): readonly string[] {
    const { spread } = this.#options;
    if (spread === undefined) return endpoints;
    const first = endpoints[spread % endpoints.length];
    const rankOf = (one: string): number => (one === first ? -1 : (this.#ranks.get(one) ?? 0));
    return endpoints.toSorted((a, b) => rankOf(a) - rankOf(b));
  }
}
