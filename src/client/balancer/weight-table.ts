// Weighted selection: maps a position in [0, 1) to an endpoint by cumulative weight.
import type { Endpoint } from './endpoint.ts';

export interface WeightedEndpoint {
  readonly endpoint: Endpoint;
  readonly weight: number;
}

export class WeightTable {
  readonly endpoints: readonly Endpoint[];
  readonly #cumulativeWeights: Float64Array;
  /** With equal weights, no binary search is needed. */
  readonly #isUniform: boolean;

  constructor(shares: readonly WeightedEndpoint[]) {
    // Zero-weight endpoints are excluded unless all weights are zero.
    const hasWeights = shares.some(({ weight }) => weight > 0);
    const included = hasWeights ? shares.filter(({ weight }) => weight > 0) : shares;
    this.endpoints = included.map(({ endpoint }) => endpoint);
    this.#cumulativeWeights = new Float64Array(included.length);
    let total = 0;
    for (const [at, { weight }] of included.entries()) {
      total += hasWeights ? weight : 1;
      this.#cumulativeWeights[at] = total;
    }
    const [first = 0] = this.#cumulativeWeights;
    this.#isUniform = included.every(({ weight }) => !hasWeights || weight === first);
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
