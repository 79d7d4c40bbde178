// Traffic splits. A request first draws a subset by weight, and only then an instance within it, so
// that latency, load, zones and slow start cannot shift traffic between subsets.
import type { EndpointGroup } from './endpoint-groups.ts';
import { splitByZone, type ZoneTables } from './zones.ts';

export interface Subset extends ZoneTables {
  /** The sum of the weights of the subset's endpoints. */
  readonly weight: number;
}

/** Without a split, all endpoints form one subset. */
export function subsetsOf(groups: readonly EndpointGroup[], zone: string | undefined): Subset[] {
  return (groups.some(({ isSplit }) => isSplit) ? bySubset(groups) : [groups]).map((members) =>
    Object.assign(splitByZone(members, zone), {
      weight: members.reduce((sum, one) => sum + Math.max(1, one.weight) * one.endpoints.length, 0),
    }),
  );
}

/** Sorted by name, because the state of each subset's policy is kept by position. */
function bySubset(groups: readonly EndpointGroup[]): EndpointGroup[][] {
  const subsets = Map.groupBy(groups, ({ subset }) => subset);
  return [...subsets].toSorted(([one], [other]) => (one < other ? -1 : 1)).map(([, list]) => list);
}

/** Maps `position`, in [0, 1), to a subset by cumulative weight. */
export function subsetAt<T extends Subset>(subsets: readonly T[], position: number): T | undefined {
  let offset = position * subsets.reduce((sum, { weight }) => sum + weight, 0);
  return subsets.find(({ weight }) => (offset -= weight) < 0) ?? subsets.at(-1);
}
