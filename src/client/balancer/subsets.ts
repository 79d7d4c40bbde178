// Traffic splits. A request first draws a subset by weight, and only then an instance within it, so
// that latency, load, zones and slow start cannot shift traffic between subsets.
import type { Endpoint } from './endpoint.ts';
import { splitByZone, type ZoneTables } from './zones.ts';

export interface Subset extends ZoneTables {
  /** The sum of the members' weights. */
  readonly weight: number;
}

/** Without a split, all endpoints form one subset. */
export function subsetsOf(endpoints: readonly Endpoint[], zone: string | undefined): Subset[] {
  const isSplit = endpoints.some(({ instance }) => instance.registeredWeight > 0);
  return (isSplit ? inferSubsets(endpoints) : [endpoints]).map((members) =>
    Object.assign(splitByZone(members, zone), {
      weight: members.reduce((sum, { weight }) => sum + weight, 0),
    }),
  );
}

/**
 * Records do not name their subset, but a split scales all weights of a subset by one factor. The
 * version separates subsets with the same factor, such as one canary at 10% beside nine instances.
 */
function inferSubsets(endpoints: readonly Endpoint[]): Endpoint[][] {
  const sorted = endpoints.toSorted(
    (one, other) =>
      compare(one.instance.version, other.instance.version) || factorOf(one) - factorOf(other),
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
const unscaled = ({ instance, weight }: Endpoint): number => instance.registeredWeight || weight;
const factorOf = (endpoint: Endpoint): number => endpoint.weight / unscaled(endpoint);

/** True if one factor gives both weights after rounding. `low` has the lower factor. */
const isSameSubset = (low: Endpoint, high: Endpoint): boolean =>
  low.instance.version === high.instance.version &&
  (high.weight - 0.5) / unscaled(high) < (low.weight + 0.5) / unscaled(low);

/** Maps `position`, in [0, 1), to a subset by cumulative weight. */
export function subsetAt<T extends Subset>(subsets: readonly T[], position: number): T | undefined {
  let offset = position * subsets.reduce((sum, { weight }) => sum + weight, 0);
  return subsets.find(({ weight }) => (offset -= weight) < 0) ?? subsets.at(-1);
}
