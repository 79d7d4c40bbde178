// Divides a subset's endpoints into those of the client's zone and those that take its excess.
import type { EndpointGroup } from './endpoint-groups.ts';
import { WeightTable } from './weight-table.ts';
import { zoneShares } from '../../shared/model/routing/zone-shares.ts';

export interface ZoneTables {
  readonly local: WeightTable;
  /** The fraction of requests that go to `local`, from 0 to 1. */
  readonly localShare: number;
  /** The targets of the remaining requests. */
  readonly remote: WeightTable;
  readonly all: WeightTable;
}

const weightOf = ({ weight }: EndpointGroup): number => weight;

export function splitByZone(
  groups: readonly EndpointGroup[],
  ownZone: string | undefined,
): ZoneTables {
  const all = new WeightTable(groups, weightOf);
  const weights = new Map<string, number>();
  for (const { zone, weight, endpoints } of groups)
    weights.set(zone, (weights.get(zone) ?? 0) + weight * endpoints.length);
  const total = weights.values().reduce((sum, weight) => sum + weight, 0);
  if (ownZone === undefined || total === 0) return { local: all, localShare: 1, remote: all, all };
  const shares = zoneShares(weights, ownZone);
  const { local = [], remote = [] } = Object.groupBy(groups, ({ zone }) =>
    zone === ownZone ? 'local' : 'remote',
  );
  const spareCapacity = ({ zone, weight }: EndpointGroup): number =>
    (weight * total * (shares.get(zone) ?? 0)) / (weights.get(zone) || 1);
  return {
    local: new WeightTable(local, weightOf),
    localShare: shares.get(ownZone) ?? 0,
    remote: new WeightTable(remote, spareCapacity),
    all,
  };
}
