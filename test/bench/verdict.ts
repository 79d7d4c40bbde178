// Judges the rounds of a workload by its bounds.
import type { Bound, Figure, Round } from './workloads/workload.ts';

export interface Verdict {
  readonly failures: readonly string[];
  /** False if the workload has no bound, or a bound found no figure or no baseline. */
  readonly isComplete: boolean;
}

const figuresOf = (rounds: readonly Round[]): readonly Figure[] =>
  rounds.flatMap((round) => (round.void === undefined ? round.figures : []));

const valuesOf = (figures: readonly Figure[], name: string): readonly number[] =>
  figures.filter((one) => one.name === name).map(({ value }) => value);

/** Unlike a median, it counts an election that happens in only one round. */
const mean = (values: readonly number[]): number =>
  values.reduce((sum, value) => sum + value, 0) / values.length;

/** Returns '' if the bound holds, and undefined if the baseline lacks the figure. */
function failureOf(
  bound: Bound,
  { name, better }: Figure,
  own: readonly number[],
  baseline: readonly number[],
): string | undefined {
  if ('max' in bound) {
    const highest = Math.max(...own);
    return highest <= bound.max ? '' : `${name}: ${highest}, limit ${bound.max}`;
  }
  if (baseline.length === 0) return undefined;
  const [value, other] = [mean(own), mean(baseline)];
  const [lower, higher] = better === 'lower' ? [value, other] : [other, value];
  return lower <= higher * bound.factor + (bound.slack ?? 0)
    ? ''
    : `${name}: ${value.toFixed(1)}, against ${other.toFixed(1)} of the earlier commit`;
}

export function judge(
  bounds: readonly Bound[],
  own: readonly Round[],
  baseline: readonly Round[],
): Verdict {
  const [figures, earlier] = [figuresOf(own), figuresOf(baseline)];
  const distinct = [...new Map(figures.map((one) => [one.name, one])).values()];
  const results = bounds.flatMap((bound) => {
    const judged = distinct
      .filter(({ name }) => bound.figures.test(name))
      .map((one) =>
        failureOf(bound, one, valuesOf(figures, one.name), valuesOf(earlier, one.name)),
      );
    return judged.length === 0 ? [undefined] : judged;
  });
  return {
    failures: results.flatMap((result) => result || []),
    isComplete: results.length > 0 && !results.includes(undefined),
  };
}
