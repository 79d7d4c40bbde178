// The traffic that each subset of a split really gets, given its healthy instances.
import { splitShares, type SubsetFields } from './rule-text.ts';

interface Split {
  readonly split: readonly SubsetFields[];
  readonly status: { readonly healthy: number; readonly split_healthy: readonly number[] } | null;
}

interface Traffic {
  readonly subset: string;
  /** As configured. */
  readonly percent: number;
  /** The number of healthy instances. */
  readonly size: number;
  /** The fraction of the service's traffic. */
  readonly share: number;
}

export function splitTraffic({ split, status }: Split): readonly Traffic[] {
  const sizes = status?.split_healthy ?? [];
  const subsets = splitShares(split, sizes).map(({ subset, percent }, at) => ({
    subset,
    percent,
    size: sizes[at] ?? 0,
  }));
  const total = subsets.reduce((sum, { percent, size }) => sum + (size > 0 ? percent : 0), 0);
  // If no subset has a healthy instance, the others get everything, even with 0%.
  return subsets.map((one) => ({
    ...one,
    share: one.size === 0 ? 0 : total === 0 ? 1 : one.percent / total,
  }));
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
