// The share of a service's traffic that each version gets, now and under another definition.
import type { VersionShare } from '../../../shared/model/routing/split-traffic.ts';
import { versionOf } from '../instance/body-scan.ts';
import type { StoredDefinition } from '../codec/definition-codec.ts';
import type { RegistryState } from '../state/registry-state.ts';
import { servingGroups, weightOf } from './cohort-plan.ts';
import { type Cohort, sufficientCohorts } from './cohorts.ts';
import { previewMembership } from './definition-status.ts';
import type { Scan } from '../model/definition.ts';
import type { Listing, Member, StatusView } from './members.ts';
import { planWrites } from './plan.ts';
import { sum } from '../model/weights.ts';

/** Members of one version, with their total weight now and under the other definition. */
interface Row {
  readonly member: Member;
  readonly before: number;
  readonly after: number;
}

/** Every version of the service's instances, in no order. `lastResort` is the view of one in use. */
export function versionShares(
  state: RegistryState,
  stored: StoredDefinition,
  scan: Scan,
  lastResort?: StatusView,
): readonly VersionShare[] {
  const cohorts = sufficientCohorts(state, stored.definition);
  const rows = cohorts ? cohortRows(stored, cohorts) : memberRows(state, stored, scan, lastResort);
  const before = sharesOf(rows, 'before');
  const after = sharesOf(rows, 'after');
  const versions = new Map<string, VersionShare>();
  for (const [at, { member }] of rows.entries()) {
    const version = versionOf(member.record);
    const known = versions.get(version);
    versions.set(version, {
      version,
      before: (known?.before ?? 0) + (before[at] ?? 0),
      after: (known?.after ?? 0) + (after[at] ?? 0),
    });
  }
  return [...versions.values()];
}

const listedWeight = (member: Member, listing: Listing | undefined): number =>
  listing?.status === 'healthy' ? listing.weight || member.registeredWeight : 0;

function memberRows(
  state: RegistryState,
  stored: StoredDefinition,
  scan: Scan,
  lastResort: StatusView | undefined,
): readonly Row[] {
  const healthy = previewMembership(state, stored, scan);
  const membership =
    lastResort && healthy.isEmpty ? previewMembership(state, stored, scan, lastResort) : healthy;
  const { writes } = planWrites(membership, Number.POSITIVE_INFINITY);
  const planned = new Map(writes.map(({ member, listing }) => [member, listing]));
  return [...membership.members, ...membership.obsolete.values()].map((member) => ({
    member,
    before: listedWeight(member, member.listing),
    after: listedWeight(member, planned.has(member) ? planned.get(member) : member.listing),
  }));
}

/** Uses the fair weights, which the planned ones approximate. */
function cohortRows({ definition }: StoredDefinition, cohorts: readonly Cohort[]): readonly Row[] {
  const fair = new Map<Cohort, number>();
  for (const group of servingGroups(definition, cohorts)) {
    const unit = group.percent / weightOf(group.cohorts);
    for (const cohort of group.cohorts) fair.set(cohort, unit * weightOf([cohort]));
  }
  return cohorts.map((cohort) => ({
    member: cohort.sample,
    before: cohort.size * listedWeight(cohort.sample, cohort.sample.listing),
    after: fair.get(cohort) ?? 0,
  }));
}

/** Clients skip members without a port, unless no other member gets traffic. */
function sharesOf(rows: readonly Row[], when: 'before' | 'after'): readonly number[] {
  const needsPort = rows.some((row) => row.member.hasPort && row[when] > 0);
  const weights = rows.map((row) => (needsPort && !row.member.hasPort ? 0 : row[when]));
  const total = sum(weights);
  return weights.map((weight) => weight && weight / total);
}
