// Groups the endpoints that get equal shares of the traffic. The weight tables refer to groups, so a
// change of the list costs in proportion to their number, and not to that of the endpoints.
import { defined } from '../../shared/lib/assert.ts';
import type { Instance } from '../discovery/instance.ts';
import type { Endpoint } from './endpoint.ts';

export interface EndpointGroup {
  /** Whether a traffic split has set the weight. */
  readonly isSplit: boolean;
  readonly subset: string;
  /** '' without a zone preference. */
  readonly zone: string;
  /** Of each endpoint. */
  readonly weight: number;
  /** Never empty. */
  readonly endpoints: Endpoint[];
}

export class EndpointGroups {
  readonly #hasZones: boolean;
  readonly #groups = new Map<string, EndpointGroup>();

  constructor(hasZones: boolean) {
    this.#hasZones = hasZones;
  }

  get all(): readonly EndpointGroup[] {
    return [...this.#groups.values()];
  }

  /** Equal for the instances of one group. */
  keyOf(instance: Instance): string {
    return JSON.stringify(this.#fieldsOf(instance));
  }

  /** The endpoint's group must not change until it is deleted. */
  add(endpoint: Endpoint): void {
    const { instance } = endpoint;
    const { endpoints } = this.#groups.getOrInsertComputed(this.keyOf(instance), () => ({
      ...this.#fieldsOf(instance),
      endpoints: [],
    }));
    endpoint.indexInGroup = endpoints.push(endpoint) - 1;
  }

  /** The group's last endpoint fills the gap. */
  delete(endpoint: Endpoint): void {
    const key = this.keyOf(endpoint.instance);
    const { endpoints } = defined(this.#groups.get(key), 'a listed endpoint has a group');
    const last = defined(endpoints.pop(), 'a group has an endpoint');
    last.indexInGroup = endpoint.indexInGroup;
    if (last !== endpoint) endpoints[last.indexInGroup] = last;
    if (endpoints.length === 0) this.#groups.delete(key);
  }

  #fieldsOf({
    registeredWeight,
    subset = '',
    zone,
    weight,
  }: Instance): Omit<EndpointGroup, 'endpoints'> {
    return { isSplit: registeredWeight > 0, subset, zone: this.#hasZones ? zone : '', weight };
  }
}
