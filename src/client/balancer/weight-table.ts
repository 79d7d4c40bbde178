// Weighted selection: maps a position in [0, 1) to an endpoint by cumulative weight.
import type { EndpointGroup } from './endpoint-groups.ts';
import type { Endpoint } from './endpoint.ts';

/** A group, with the total weight and number of the endpoints that precede it. */
interface Segment {
  readonly endpoints: readonly Endpoint[];
  readonly weight: number;
  readonly firstWeight: number;
  readonly firstIndex: number;
}

/** Valid until one of its groups changes. */
export class WeightTable {
  readonly size: number = 0;
  readonly #totalWeight: number = 0;
  readonly #segments: Segment[] = [];
  #endpoints: readonly Endpoint[] | undefined;

  /** `weightOf` gives the weight of each endpoint. Zero excludes it, unless all weights are zero. */
  constructor(groups: readonly EndpointGroup[], weightOf: (group: EndpointGroup) => number) {
    const hasWeights = groups.some((group) => weightOf(group) > 0);
    for (const group of groups) {
      const { endpoints } = group;
      const weight = hasWeights ? weightOf(group) : 1;
      if (weight <= 0) continue;
      this.#segments.push({
        endpoints,
        weight,
        firstWeight: this.#totalWeight,
        firstIndex: this.size,
      });
      this.#totalWeight += weight * endpoints.length;
      this.size += endpoints.length;
    }
  }

  /** Built on demand, for the choices that examine every endpoint. */
  get endpoints(): readonly Endpoint[] {
    return (this.#endpoints ??= this.#segments.flatMap(({ endpoints }) => endpoints));
  }

  /** `position` is in [0, 1). Returns undefined only if there are no endpoints. */
  at(position: number): Endpoint | undefined {
    return this.get(this.indexAt(position));
  }

  /** The same as `endpoints[index]`. */
  get(index: number): Endpoint | undefined {
    const segment = this.#segmentAt('firstIndex', index);
    return segment?.endpoints[index - segment.firstIndex];
  }

  indexAt(position: number): number {
    const offset = position * this.#totalWeight;
    const segment = this.#segmentAt('firstWeight', offset);
    if (segment === undefined) return 0;
    const { firstIndex, firstWeight, weight, endpoints } = segment;
    return firstIndex + Math.min(Math.floor((offset - firstWeight) / weight), endpoints.length - 1);
  }

  /** The last segment that starts at or before `offset`. */
  #segmentAt(start: 'firstWeight' | 'firstIndex', offset: number): Segment | undefined {
    let low = 0;
    let high = this.#segments.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      if ((this.#segments[middle]?.[start] ?? 0) > offset) high = middle - 1;
      else low = middle;
    }
    return this.#segments[low];
  }
}
