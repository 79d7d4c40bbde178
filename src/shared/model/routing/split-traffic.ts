// The traffic that each subset of a split really gets, given its healthy instances.
import { splitShares, type SubsetFields } from './rule-text.ts';

export interface Split {
  readonly split: readonly SubsetFields[];
  readonly status: { readonly healthy?: number; readonly split_healthy: readonly number[] } | null;
}

interface Traffic {
  readonly subset: string;
  /** As configured. */
  readonly percent: number;
  /** The number of healthy instances. */
  readonly size: number;
  /** The fraction of the service's traffic. */
  readonly share: number;
  /** For example `2 healthy`. */
  readonly state: string;
  /** The share, and the configured one if that differs: `10%`, or `53% (set to 10%)`. */
  readonly text: string;
}

export function splitTraffic({ split, status }: Split): readonly Traffic[] {
  const sizes = status?.split_healthy ?? [];
  const subsets = splitShares(split, sizes).map(({ subset, percent, state }, at) => ({
    subset,
    percent,
    state,
    size: sizes[at] ?? 0,
  }));
  const total = subsets.reduce((sum, { percent, size }) => sum + (size > 0 ? percent : 0), 0);
  const isServed = subsets.some(({ size }) => size > 0);
  return subsets.map(({ subset, percent, state, size }) => {
    // If no subset has a healthy instance, the others get everything, even with 0%.
    const share = size === 0 ? 0 : total === 0 ? 1 : percent / total;
    const [actual, stated] = [shareText(share), `${percent}%`];
    const text = isServed && actual !== stated ? `${actual} (set to ${stated})` : stated;
    return { subset, percent, state, size, share, text };
  });
}

/** A split as a sentence of Explain; '' without a split. */
export function splitSentence(definition: Split): string {
  const shares = splitTraffic(definition).map(
    ({ subset, text, state }) => `${text} to ${subset} (${state})`,
  );
  return shares.length === 0 ? '' : `It sends ${shares.join(', ')}.`;
}

/**
 * Describes the shares that a change adds or raises although no healthy instance can take them, and
 * where the traffic would go instead. '' if there are none.
 */
export function unusedShareProblem(before: Split, after: Split): string {
  const [old, next] = [splitTraffic(before), splitTraffic(after)];
  const previous = ({ subset }: Traffic) => old.find((one) => one.subset === subset);
  const stated = next.slice(0, after.split.length);
  // A rollback passes its share on to the remaining subsets, and must never wait for a confirmation.
  const isRollback =
    stated.some((one) => one.percent === 0 && previous(one)?.percent !== 0) &&
    stated.every((one) => one.percent === 0 || previous(one)?.percent);
  const served = next.filter(({ size }) => size > 0);
  const unused = next.filter((one) => {
    const { size = 0, percent = 0 } = previous(one) ?? {};
    return one.size === 0 && one.percent > (size === 0 ? percent : 0);
  });
  if (isRollback || served.length === 0 || unused.length === 0) return '';
  const shares = unused.map((one) =>
    stated.includes(one) ? `the ${one.percent}% of ${one.subset}` : `the remaining ${one.percent}%`,
  );
  const result = served.map(({ subset, text }) => `${text} to ${subset}`);
  return `no healthy instance can take ${shares.join(' or ')}, so callers would send ${result.join(', ')}`;
}

/** An instance that gets this many times the mean traffic of its service is reported. */
const OVERLOAD_FACTOR = 5;

/** A subset keeps its percentage while it shrinks, as it does during a rolling replacement. */
export function overloadWarnings(definition: Split): readonly string[] {
  const healthy = definition.status?.healthy ?? 0;
  const subsets = splitTraffic(definition);
  // While follow-up entries apply a new split, the subsets count only some of their members.
  if (subsets.reduce((all, { size }) => all + size, 0) < healthy) return [];
  return subsets
    .filter(({ share, size }) => size > 0 && share >= (OVERLOAD_FACTOR * size) / healthy)
    .map(
      ({ subset, share, size }) =>
        `the subset ${subset} has ${size} of ${healthy} healthy instances, but gets ${Math.round(100 * share)}% of the traffic: change the split or add instances`,
    );
}

/** Fractions of a service's traffic, from 0 to 1. */
export interface VersionShare {
  readonly version: string;
  readonly before: number;
  readonly after: number;
}

const versionText = (version: string): string =>
  version === '' ? 'no version' : `version ${version}`;

/** Says 0% and 100% only if that is exact. */
export function shareText(share: number): string {
  const percent = Math.round(100 * share);
  if (percent === 0 && share > 0) return '<1%';
  return percent === 100 && share < 1 - 1e-9 ? '>99%' : `${percent}%`;
}

export const trafficLines = (traffic: readonly VersionShare[]): readonly string[] =>
  traffic
    .toSorted((one, other) => (one.version < other.version ? -1 : 1))
    .map(
      ({ version, before, after }) =>
        `${versionText(version)}: ${shareText(before)} -> ${shareText(after)}`,
    );

/** A version without traffic may have been rolled back. */
export const returnWarnings = (traffic: readonly VersionShare[]): readonly string[] =>
  traffic
    .filter(({ before, after }) => before === 0 && after > 0)
    .map(
      ({ version, after }) =>
        `${version === '' ? 'instances without a version' : versionText(version)} had 0% of the traffic, and will get ${shareText(after)}`,
    );
