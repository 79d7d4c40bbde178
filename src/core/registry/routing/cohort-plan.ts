// The counterpart of plan.ts for a large service. Its cost follows the number of cohorts and the
// writes of one entry. Read-only. Any change of the result requires a new command level.
import { recordCost } from '../catalog/catalog.ts';
import type { StoredDefinition } from '../codec/definition-codec.ts';
import { type Definition, sharesOf } from '../model/definition.ts';
import {
  chooseScale,
  DEFAULT_SCALE,
  highest,
  MAX_UNIFORM,
  reweightCohorts,
  sum,
} from '../model/weights.ts';
import { type Cohort, sizeOf } from './cohorts.ts';
import { isListedAs, isServing, type Listing, subsetName, unweightedListing } from './members.ts';
import { currentWeight, type Plan, weigh, weightWrites, type Write } from './plan.ts';

/** Cohorts that divide a percentage of the traffic by their registered weights. */
interface Group {
  readonly name: string;
  readonly percent: number;
  readonly cohorts: readonly Cohort[];
}

/** Pending writes to the first `count` members of a cohort. */
interface Run {
  readonly cohort: Cohort;
  readonly count: number;
  readonly listingAt: (at: number) => Listing | undefined;
}

export const weightOf = (cohorts: readonly Cohort[]): number =>
  sum(cohorts.map(({ sample, size }) => size * sample.registeredWeight));

/** The cohorts that get traffic. Those without a port are apart, as in `divideByPort`. */
export function servingGroups(
  definition: Definition,
  cohorts: readonly Cohort[],
): readonly Group[] {
  const shares = sharesOf(definition);
  const serving = cohorts.filter(({ sample }) => isServing(sample, shares));
  return [...Map.groupBy(serving, ({ sample }) => sample.subset)].flatMap(([subset, all]) =>
    [true, false].flatMap((hasPort) => {
      const part = all.filter(({ sample }) => sample.hasPort === hasPort);
      if (part[0] === undefined) return [];
      const percent = (shares[subset] ?? 0) * (hasPort ? 1 : weightOf(part) / weightOf(all));
      return { name: subsetName(part[0].sample), percent, cohorts: part };
    }),
  );
}

/** `examined` counts the cohorts, and the members of the groups that are too small for them. */
export function planCohorts(
  { definition, scale: currentScale }: StoredDefinition,
  cohorts: readonly Cohort[],
  allowance: number,
): Plan & { readonly examined: number } {
  const groups = definition.split.length === 0 ? [] : servingGroups(definition, cohorts);
  const weighted = new Set(groups.flatMap((group) => group.cohorts));
  const unweighted = cohorts.flatMap((cohort) => {
    const listing = unweightedListing(cohort.sample);
    if (weighted.has(cohort) || isListedAs(cohort.sample, listing)) return [];
    return { cohort, count: cohort.size, listingAt: () => listing };
  });
  const large = groups.filter((group) => sizeOf(group.cohorts) > MAX_UNIFORM);
  const small = groups
    .filter((group) => !large.includes(group))
    .map((group) =>
      weigh({ ...group, members: group.cohorts.flatMap((one) => [...one.members()]) }),
    );
  const scale =
    groups.length === 0
      ? DEFAULT_SCALE
      : chooseScale([...large.map(totalsOf), ...small], currentScale);
  const lists = [
    unweighted,
    ...large.map((group) => reweights(group, scale)),
    ...small.map((subset) => weightWrites(subset, scale).map(asRun)),
  ];
  const examined = cohorts.length + sum(small.map(({ size }) => size));
  return { ...takeShare(lists, allowance), scale, examined };
}

const totalsOf = ({ percent, cohorts }: Group) => ({
  percent,
  isUniform: false,
  size: sizeOf(cohorts),
  weight: weightOf(cohorts),
  heaviest: highest(cohorts.map(({ sample }) => sample.registeredWeight)),
});

function reweights({ name, percent, cohorts }: Group, scale: number): readonly Run[] {
  const weighted = cohorts.map((cohort) => ({
    ...cohort,
    registered: cohort.sample.registeredWeight,
    current: currentWeight(cohort.sample, name),
  }));
  return reweightCohorts(weighted, scale * percent).map(({ cohort, count, weightAt }) => ({
    cohort,
    count,
    listingAt: (at) => ({ status: 'healthy', weight: weightAt(at), subset: name }),
  }));
}

const asRun = ({ member, listing }: Write): Run => ({
  cohort: { sample: member, size: 1, members: () => [member] },
  count: 1,
  listingAt: () => listing,
});

const costOf = (runs: readonly Run[]): number =>
  sum(runs.map(({ cohort, count }) => count * recordCost(cohort.sample.record)));

/** Takes the same fraction of each list and former subset, and at least one write, as in plan.ts. */
function takeShare(all: readonly (readonly Run[])[], allowance: number): Omit<Plan, 'scale'> {
  const runs = all.flat();
  const total = costOf(runs);
  const lists = all.flatMap((list) => [
    ...Map.groupBy(list, ({ cohort }) => cohort.sample.listing?.subset).values(),
  ]);
  const writes: Write[] = [];
  for (const list of lists) {
    let remaining = total <= allowance ? Infinity : (allowance * costOf(list)) / total;
    for (const { cohort, count, listingAt } of list) {
      let at = 0;
      for (const member of cohort.members()) {
        if (at === count || remaining <= 0) break;
        writes.push({ member, listing: listingAt(at++) });
        remaining -= recordCost(member.record);
      }
    }
  }
  return { writes, isDeferred: writes.length < sum(runs.map(({ count }) => count)) };
}
