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
  const groups = Map.groupBy(endpoints, ({ instance }) => instance.subset ?? '');
  return [...groups].toSorted(([one], [other]) => (one < other ? -1 : 1)).map(([, group]) => group);
}

/** Maps `position`, in [0, 1), to a subset by cumulative weight. */
export function subsetAt<T extends Subset>(subsets: readonly T[], position: number): T | undefined {
  let offset = position * subsets.reduce((sum, { weight }) => sum + weight, 0);
  return subsets.find(({ weight }) => (offset -= weight) < 0) ?? subsets.at(-1);
}
