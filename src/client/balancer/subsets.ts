// Traffic splits. A request first draws a subset by weight, and only then an instance within it, so
// that latency, load, zones and slow start cannot shift traffic between subsets.
import type { Endpoint } from './endpoint.ts';
import { splitByZone, type ZoneTables } from './zones.ts';

export interface Subset extends ZoneTables {
  /** The sum of the weights of the subset's endpoints. */
  readonly weight: number;
}

/** Without a split, all endpoints form one subset. */
export function subsetsOf(endpoints: readonly Endpoint[], zone: string | undefined): Subset[] {
  const isSplit = endpoints.some(({ instance }) => instance.registeredWeight > 0);
  return (isSplit ? groupBySubset(endpoints) : [endpoints]).map((group) =>
    Object.assign(splitByZone(group, zone), {
      weight: group.reduce((sum, { weight }) => sum + weight, 0),
    }),
  );
}

/** Sorted by name, because the state of each subset's policy is kept by position. */
function groupBySubset(endpoints: readonly Endpoint[]): Endpoint[][] {
  const membersOf = (name: string | undefined): Endpoint[] =>
    endpoints.filter(({ instance }) => instance.subset === name);
  const names = new Set(endpoints.flatMap(({ instance }) => instance.subset ?? []));
  return [...[...names].toSorted().map(membersOf), ...inferSubsets(membersOf(undefined))];
}

/**
 * Groups endpoints by scale factor and version. Older nodes do not name the subset, but their split
 * scales all weights in a subset by the same factor. The version distinguishes subsets whose
 * factors are equal, such as one canary with 10% of the traffic and nine instances with 90%.
 */
function inferSubsets(endpoints: readonly Endpoint[]): Endpoint[][] {
  const sorted = endpoints.toSorted(
    (one, other) =>
      compare(one.instance.version, other.instance.version) ||
      scaleFactor(one) - scaleFactor(other),
  );
  const subsets: Endpoint[][] = [];
  for (const endpoint of sorted) {
    const [first] = subsets.at(-1) ?? [];
    if (first !== undefined && isSameSubset(first, endpoint)) subsets.at(-1)?.push(endpoint);
    else subsets.push([endpoint]);
  }
  return subsets;
}

const compare = (one: string, other: string): number => Number(one > other) - Number(one < other);
const unscaledWeight = ({ instance, weight }: Endpoint): number =>
  instance.registeredWeight || weight;
const scaleFactor = (endpoint: Endpoint): number => endpoint.weight / unscaledWeight(endpoint);

/**
 * True if the versions match and the scale factors differ only by the rounding of the weights.
 * `low` has the lower factor.
 */
const isSameSubset = (low: Endpoint, high: Endpoint): boolean =>
  low.instance.version === high.instance.version &&
  (high.weight - 0.5) / unscaledWeight(high) < (low.weight + 0.5) / unscaledWeight(low);

/** Maps `position`, in [0, 1), to a subset by cumulative weight. */
export function subsetAt<T extends Subset>(subsets: readonly T[], position: number): T | undefined {
  let offset = position * subsets.reduce((sum, { weight }) => sum + weight, 0);
  return subsets.find(({ weight }) => (offset -= weight) < 0) ?? subsets.at(-1);
}
