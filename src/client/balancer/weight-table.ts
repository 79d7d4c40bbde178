// Weighted selection: maps a position in [0, 1) to an endpoint by cumulative weight.
import type { Endpoint } from './endpoint.ts';

export class WeightTable {
  readonly endpoints: readonly Endpoint[];
  /** The sum of the given weights. */
  readonly totalWeight: number;
  readonly #cumulativeWeights: Float64Array;
  /** With equal weights, no binary search is needed. */
  readonly #isUniform: boolean;

  /** Zero-weight endpoints are excluded unless all weights are zero. */
  constructor(endpoints: readonly Endpoint[], weightOf: (endpoint: Endpoint) => number) {
    const included: Endpoint[] = [];
    const cumulativeWeights = new Float64Array(endpoints.length);
    let total = 0;
    let isUniform = true;
    for (const endpoint of endpoints) {
      const weight = weightOf(endpoint);
      if (weight <= 0) continue;
      total += weight;
      cumulativeWeights[included.length] = total;
      included.push(endpoint);
      isUniform &&= weight === cumulativeWeights[0];
    }
    this.endpoints = included.length > 0 ? included : endpoints;
    this.totalWeight = total;
    this.#cumulativeWeights = cumulativeWeights;
    this.#isUniform = isUniform;
  }

  get size(): number {
    return this.endpoints.length;
  }

  /** `position` is in [0, 1). Returns undefined only if there are no endpoints. */
  at(position: number): Endpoint | undefined {
    return this.endpoints[this.indexAt(position)];
  }

  indexAt(position: number): number {
    const { size } = this;
    if (this.#isUniform) return Math.min(Math.floor(position * size), size - 1);
    const offset = position * (this.#cumulativeWeights[size - 1] ?? 0);
    let low = 0;
    let high = size - 1;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#cumulativeWeights[middle] ?? 0) > offset) high = middle;
      else low = middle + 1;
    }
    return low;
  }
}
