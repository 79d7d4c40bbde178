// Finds the cluster-wide limits that are nearly used up, and the owner that uses the most of each.
import { shareOf } from '../../../shared/scheduling/dynamic-threshold.ts';
import { teamOf } from '../../../shared/scheduling/fair-limit.ts';
import { addCount } from '../../../shared/scheduling/owner-counts.ts';
import { capacityOf } from '../state/virtual-range.ts';
import { MAX_FLAGS } from '../agents/agents.ts';
import type { RegistryLimits } from '../model/command.ts';
import { MAX_GRANTS } from '../state/grants.ts';
import type { RegistryState } from '../state/registry-state.ts';
import { reservesShares } from '../model/shares.ts';

/** The use of a limit from which the status warns. */
export const WARNING_FRACTION = 0.8;

export interface LimitUse {
  readonly resource: 'instances' | 'addresses' | 'agents' | 'grants' | 'watches';
  readonly total: number;
  readonly max: number;
  /** The namespace or team that uses the most; '' if there is none. */
  readonly owner: string;
  readonly used: number;
  /** What that owner may use, if shares are reserved. */
  readonly share?: number;
}

type Counts = Iterable<readonly [owner: string, count: number]>;

export function nearLimits(state: RegistryState, limits: RegistryLimits): readonly LimitUse[] {
  const { catalog, addresses, agentMaintenance, agentFlagCounts, grants } = state;
  const hasShares = reservesShares(state, limits);
  const unit = hasShares ? 'instanceCost' : 'instanceCount';
  const capacity = addresses.range ? capacityOf(addresses.range.value) : Infinity;
  return [
    ifNear('instances', [catalog[unit], limits.maxInstances], instances(state, unit), hasShares),
    ifNear('addresses', [addresses.taken, capacity], addresses.perNamespace, hasShares),
    ifNear('agents', [agentMaintenance.size, MAX_FLAGS], agentFlagCounts, hasShares),
    ifNear('grants', [grants.byName.size, MAX_GRANTS], grantsByTeam(state), false),
  ].filter((use) => use !== undefined);
}

function* instances({ catalog }: RegistryState, unit: 'instanceCost' | 'instanceCount'): Counts {
  for (const namespace of catalog.namespaces.values()) yield [namespace.name, namespace[unit]];
}

function* grantsByTeam({ grants }: RegistryState): Counts {
  const counts = new Map<string, number>();
  for (const grant of grants.byNumber.values()) addCount(counts, teamOf(grant), 1);
  yield* counts;
}

function ifNear(
  resource: LimitUse['resource'],
  [total, max]: readonly [number, number],
  counts: Counts,
  hasShares: boolean,
): LimitUse | undefined {
  // Many requests read the status, so the owners are visited only if one can be near its limit.
  if (total < WARNING_FRACTION * (hasShares ? max / 2 : max)) return undefined;
  let [owner, used] = ['', 0];
  for (const count of counts) if (count[1] > used) [owner, used] = count;
  const use = { resource, total, max, owner, used };
  const share = shareOf(max, used, total);
  if (hasShares && used >= WARNING_FRACTION * share) return { ...use, share };
  return total >= WARNING_FRACTION * max ? use : undefined;
}
