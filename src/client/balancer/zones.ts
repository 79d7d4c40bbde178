// Divides a subset's endpoints into those of the client's zone and those that take its excess.
import type { Endpoint } from './endpoint.ts';
import { type WeightedEndpoint, WeightTable } from './weight-table.ts';
import { zoneShares } from '../../shared/model/routing/zone-shares.ts';

export interface ZoneTables {
  readonly local: WeightTable;
  /** The fraction of requests that go to `local`, from 0 to 1. */
  readonly localShare: number;
  /** The targets of the remaining requests. */
  readonly remote: WeightTable;
  readonly all: WeightTable;
}

export function splitByZone(
  endpoints: readonly Endpoint[],
  ownZone: string | undefined,
): ZoneTables {
  const weightedEndpoints = endpoints.map((endpoint) => ({
    endpoint,
    weight: endpoint.instance.weight,
  }));
  const all = new WeightTable(weightedEndpoints);
  const weights = new Map<string, number>();
  for (const { endpoint, weight } of weightedEndpoints) {
    const { zone } = endpoint.instance;
    weights.set(zone, (weights.get(zone) ?? 0) + weight);
  }
  const total = weights.values().reduce((sum, weight) => sum + weight, 0);
  if (ownZone === undefined || total === 0) return { local: all, localShare: 1, remote: all, all };
  const shares = zoneShares(weights, ownZone);
  const isLocal = ({ endpoint }: WeightedEndpoint): boolean => endpoint.instance.zone === ownZone;
  const spareCapacity = ({ endpoint, weight }: WeightedEndpoint): WeightedEndpoint => {
    const { zone } = endpoint.instance;
    return {
      endpoint,
      weight: (weight * total * (shares.get(zone) ?? 0)) / (weights.get(zone) || 1),
    };
  };
  return {
    local: new WeightTable(weightedEndpoints.filter(isLocal)),
    localShare: shares.get(ownZone) ?? 0,
    remote: new WeightTable(weightedEndpoints.filter((one) => !isLocal(one)).map(spareCapacity)),
    all,
  };
}
