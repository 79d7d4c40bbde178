// Turns the percentages of a split into weights, changing as few as possible
// (docs/design/routing.md). All nodes must compute the same weights, so any change here requires a
// new command level.

/** The usual total weight of one percent. */
export const DEFAULT_SCALE = 600;
/** The limit of a DNS SRV weight. */
const MAX_WEIGHT = 65_535;
/** The lowest mean weight in a service. It bounds the effect of rounding on an instance's load. */
const MIN_MEAN_WEIGHT = 10;
/** Up to this size, every member of a subset has its fair weight. */
const MAX_EXACT = 10;
/** The largest service with a split that 0.3.0 supports. */
export const MAX_UNIFORM = 1000;
/** The mean weight at which rounding uniform weights moves at most 0.2 % of the traffic. */
const UNIFORM_MEAN_WEIGHT = 250;
/** How many percentage points that rounding may cost if the weights cannot be so high. */
const MAX_ROUNDING_POINTS = 0.25;
/** In a larger subset, how far a member may be from its fair weight. */
const MEMBER_TOLERANCE = 0.2;
/** How far past its fair weight a member is moved, so that it need not move again soon. */
const OVERSHOOT = 0.1;
/** How far a subset may be from its total. Shares then stay within 0.25 percentage points. */
const TOTAL_TOLERANCE = 0.005;
/** A subset that is this far from its total has a new percentage, and starts again from fair. */
const RESET_DEVIATION = 0.025;

/** The members of a subset that get traffic. */
export interface WeightedSubset {
  readonly percent: number;
  readonly registered: readonly number[];
  /** 0 for a member that has no weight in this subset yet. */
  readonly current: readonly number[];
  /**
   * All weights are to be the same multiple of the registered ones. SDKs of 0.3.0 infer subsets
   * from that factor, and prefer their zone only within one.
   */
  readonly isUniform: boolean;
}

/** Members of a subset that have the same registered weight and the same current one. */
interface WeightedCohort {
  readonly size: number;
  readonly registered: number;
  readonly current: number;
}

interface SubsetTotals extends Pick<WeightedSubset, 'percent' | 'isUniform'> {
  readonly size: number;
  /** The sum of the registered weights, and the highest. */
  readonly weight: number;
  readonly heaviest: number;
}

/** New weights for the first `count` members of a cohort. */
interface Reweight<T> {
  readonly cohort: T;
  readonly count: number;
  readonly weightAt: (at: number) => number;
}

export const sum = (numbers: readonly number[]): number =>
  numbers.reduce((all, one) => all + one, 0);
export const highest = (numbers: readonly number[]): number =>
  numbers.reduce((all, one) => Math.max(all, one), 0);
const clamp = (weight: number): number => Math.max(1, Math.min(MAX_WEIGHT, weight));

/** The total weight of one percent. A new scale rewrites all members, so it leaves room to grow. */
export function chooseScale(subsets: readonly SubsetTotals[], current: number): number {
  if (subsets.length === 0) return current;
  const members = sum(subsets.map(({ size }) => size));
  const uniform = sum(
    subsets.map(({ size, isUniform }) => (isUniform && size > MAX_EXACT ? size : 0)),
  );
  const minTotal = Math.max(MIN_MEAN_WEIGHT * members, UNIFORM_MEAN_WEIGHT * uniform);
  let min = minTotal / sum(subsets.map(({ percent }) => percent));
  let roomy = 1.25 * min;
  let max = Number.POSITIVE_INFINITY;
  for (const { percent, size, weight, heaviest } of subsets) {
    min = Math.max(min, size / percent);
    roomy = Math.max(roomy, (2 * size) / percent);
    max = Math.min(max, (MAX_WEIGHT * weight) / (percent * heaviest));
  }
  if (min <= DEFAULT_SCALE / 2) return DEFAULT_SCALE;
  if (min <= current && current <= max) return current;
  return Math.max(DEFAULT_SCALE, Math.floor(Math.min(roomy, (min + max) / 2, max)));
}

export function assignWeights(subset: WeightedSubset, scale: number): readonly number[] {
  const { percent, registered, current, isUniform } = subset;
  if (registered.length <= MAX_EXACT) return scaled(registered, scale * percent, sum(registered));
  const uniform = isUniform ? uniformWeights(subset, scale) : undefined;
  if (uniform !== undefined) return uniform;
  const fair = fairWeights(registered, scale * percent);
  const total = Math.round(sum(fair));
  const weights = resetOutliers(fair, current);
  const missing = total - sum(weights);
  if (Math.abs(missing) <= TOTAL_TOLERANCE * total) return weights;
  if (Math.abs(missing) > Math.max(RESET_DEVIATION * total, 3 * highest(fair)))
    return resetOutliers(fair, []);
  return distribute(missing, weights, fair);
}

const scaled = (registered: readonly number[], times: number, per: number): readonly number[] =>
  registered.map((weight) => clamp(Math.round((times * weight) / per)));

/**
 * Keeps the current factor while the total is tolerable. Returns undefined if 16 bits are too few
 * for a common factor, because the subset's share comes first.
 */
function uniformWeights(
  { percent, registered, current }: WeightedSubset,
  scale: number,
): readonly number[] | undefined {
  const total = scale * percent;
  const heaviest = highest(current);
  const reference = highest(registered.filter((_, at) => current[at] === heaviest));
  const kept = scaled(registered, heaviest, reference);
  if (Math.abs(sum(kept) - total) <= TOTAL_TOLERANCE * total) return kept;
  const exact = scaled(registered, total, sum(registered));
  const points = (Math.abs(sum(exact) - total) / scale) * (1 - percent / 100);
  return points <= MAX_ROUNDING_POINTS ? exact : undefined;
}

/** Divides the total by registered weight. The others make up for members that are raised to 1. */
function fairWeights(
  registered: readonly number[],
  total: number,
  sizeAt: (at: number) => number = () => 1,
): readonly number[] {
  let factor = total / registered.reduce((all, weight, at) => all + weight * sizeAt(at), 0);
  for (let raised = 0; ;) {
    let [count, others] = [0, 0];
    for (const [at, weight] of registered.entries()) {
      if (weight * factor < 1) count += sizeAt(at);
      else others += weight * sizeAt(at);
    }
    if (count <= raised || others === 0) break;
    raised = count;
    factor = (total - raised) / others;
  }
  return registered.map((weight) => clamp(weight * factor));
}

const isTolerable = (weight: number, exact: number): boolean =>
  weight > 0 && Math.abs(weight - exact) < Math.max(1, MEMBER_TOLERANCE * exact);

/** The furthest weight that a member is moved to in the direction `sign`. */
const boundOf = (exact: number, sign: number, overshoot = OVERSHOOT): number =>
  clamp(sign * Math.max(Math.ceil(sign * exact), Math.floor(sign * exact + overshoot * exact)));

/** Carries each rounding error over to the next member, so that the errors do not add up. */
function resetOutliers(fair: readonly number[], current: readonly number[]): number[] {
  let error = 0;
  return fair.map((exact, at) => {
    const weight = current[at] ?? 0;
    if (isTolerable(weight, exact)) return weight;
    const rounded = clamp(Math.round(exact + error));
    error += exact - rounded;
    return rounded;
  });
}

/** Adds `missing`, which may be negative, to the members that can take most of it. */
function distribute(
  missing: number,
  weights: number[],
  fair: readonly number[],
): readonly number[] {
  const sign = Math.sign(missing);
  const steps = fair.map((exact, at) => ({
    at,
    size: sign * (boundOf(exact, sign) - (weights[at] ?? 0)),
  }));
  let remaining = Math.abs(missing);
  for (const { at, size } of steps.toSorted((one, other) => other.size - one.size)) {
    const step = Math.min(size, remaining);
    if (step <= 0) break;
    weights[at] = (weights[at] ?? 0) + sign * step;
    remaining -= step;
  }
  return weights;
}

/** The tolerances of `assignWeights` for a subset of over MAX_UNIFORM members, by cohort. */
export function reweightCohorts<T extends WeightedCohort>(
  cohorts: readonly T[],
  total: number,
): readonly Reweight<T>[] {
  const registered = cohorts.map((cohort) => cohort.registered);
  const fair = fairWeights(registered, total, (at) => cohorts[at]?.size ?? 0);
  const reweights: Reweight<T>[] = [];
  const tolerable: { readonly cohort: T; readonly exact: number }[] = [];
  let [fairTotal, keptTotal, resetTotal] = [0, 0, 0];
  for (const [position, cohort] of cohorts.entries()) {
    const exact = fair[position] ?? 1;
    fairTotal += cohort.size * exact;
    if (isTolerable(cohort.current, exact)) {
      keptTotal += cohort.size * cohort.current;
      tolerable.push({ cohort, exact });
      continue;
    }
    // Rounding the running total keeps the errors from adding up.
    const start = resetTotal;
    const totalAt = (at: number): number => Math.round(start + at * exact);
    const weightAt = (at: number): number =>
      Math.min(Math.ceil(exact), Math.max(Math.floor(exact), totalAt(at + 1) - totalAt(at)));
    reweights.push({ cohort, count: cohort.size, weightAt });
    resetTotal += cohort.size * exact;
  }
  const missing = Math.round(fairTotal) - keptTotal - Math.round(resetTotal);
  let remaining = Math.abs(missing);
  if (remaining <= TOTAL_TOLERANCE * fairTotal) return reweights;
  const sign = Math.sign(missing);
  const overshoot = remaining > RESET_DEVIATION * fairTotal ? 0 : OVERSHOOT;
  const steps = tolerable.map(({ cohort, exact }) => ({
    cohort,
    step: sign * (boundOf(exact, sign, overshoot) - cohort.current),
  }));
  for (const { cohort, step } of steps.toSorted((one, other) => other.step - one.step)) {
    const amount = Math.min(remaining, cohort.size * step);
    if (amount <= 0) break;
    const weightAt = (at: number): number =>
      cohort.current + sign * Math.min(step, amount - at * step);
    reweights.push({ cohort, count: Math.ceil(amount / step), weightAt });
    remaining -= amount;
  }
  return reweights;
}
