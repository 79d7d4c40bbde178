// Divides a subset's endpoints into those of the client's zone and those that take its excess.
import type { Endpoint } from './endpoint.ts';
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

const weightOf = ({ instance }: Endpoint): number => instance.weight;

export function splitByZone(
  endpoints: readonly Endpoint[],
  ownZone: string | undefined,
): ZoneTables {
  const all = new WeightTable(endpoints, weightOf);
  const total = all.totalWeight;
  if (ownZone === undefined || total === 0) return { local: all, localShare: 1, remote: all, all };
  const weights = new Map<string, number>();
  const local: Endpoint[] = [];
  const remote: Endpoint[] = [];
  for (const endpoint of endpoints) {
    const { zone, weight } = endpoint.instance;
    weights.set(zone, (weights.get(zone) ?? 0) + weight);
    (zone === ownZone ? local : remote).push(endpoint);
  }
  const shares = zoneShares(weights, ownZone);
  const spareCapacity = ({ instance: { zone, weight } }: Endpoint): number =>
    (weight * total * (shares.get(zone) ?? 0)) / (weights.get(zone) || 1);
  return {
    local: new WeightTable(local, weightOf),
    localShare: shares.get(ownZone) ?? 0,
    remote: new WeightTable(remote, spareCapacity),
    all,
  };
}
