// The share of a service's traffic that each version gets, now and under another definition.
import type { VersionShare } from '../../../shared/model/routing/split-traffic.ts';
import { versionOf } from '../instance/body-scan.ts';
import type { StoredDefinition } from '../codec/definition-codec.ts';
import type { RegistryState } from '../state/registry-state.ts';
import { previewMembership } from './definition-status.ts';
import type { Scan } from '../model/definition.ts';
import type { Listing, Member, StatusView } from './members.ts';
import { planWrites } from './plan.ts';
import { sum } from '../model/weights.ts';

/** Every version of the service's instances, in no order. `lastResort` is the view of one in use. */
export function versionShares(
  state: RegistryState,
  stored: StoredDefinition,
  scan: Scan,
  lastResort?: StatusView,
): readonly VersionShare[] {
  const healthy = previewMembership(state, stored, scan);
  const membership =
    lastResort && healthy.isEmpty ? previewMembership(state, stored, scan, lastResort) : healthy;
  const { writes } = planWrites(membership, Number.POSITIVE_INFINITY);
  const planned = new Map(writes.map(({ member, listing }) => [member, listing]));
  const members = [...membership.members, ...membership.obsolete.values()];
  const before = sharesOf(members, ({ listing }) => listing);
  const after = sharesOf(members, (one) => (planned.has(one) ? planned.get(one) : one.listing));
  const versions = new Map<string, VersionShare>();
  for (const [at, { record }] of members.entries()) {
    const version = versionOf(record);
    const known = versions.get(version);
    versions.set(version, {
      version,
      before: (known?.before ?? 0) + (before[at] ?? 0),
      after: (known?.after ?? 0) + (after[at] ?? 0),
    });
  }
  return [...versions.values()];
}

/** Clients skip members without a port, unless no other member gets traffic. */
function sharesOf(
  members: readonly Member[],
  listingOf: (member: Member) => Listing | undefined,
): readonly number[] {
  const needsPort = members.some((one) => one.hasPort && listingOf(one)?.status === 'healthy');
  const weights = members.map((member) => {
    const listing = listingOf(member);
    if (listing?.status !== 'healthy' || (needsPort && !member.hasPort)) return 0;
    return listing.weight || member.registeredWeight;
  });
  const total = sum(weights);
  return weights.map((weight) => weight && weight / total);
}
