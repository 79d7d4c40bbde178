// Zone-aware routing. Assumes that clients are spread evenly over the zones, so each zone needs an
// equal share of the capacity. A zone with less sends its excess to zones with more.
import type { Endpoint } from './endpoint.ts';
import { type WeightedEndpoint, WeightTable } from './weight-table.ts';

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
  const total = [...weights.values()].reduce((sum, weight) => sum + weight, 0);
  if (ownZone === undefined || total === 0) return { local: all, localShare: 1, remote: all, all };
  const fairShare = total / new Set([...weights.keys(), ownZone]).size;
  const isLocal = ({ endpoint }: WeightedEndpoint): boolean => endpoint.instance.zone === ownZone;
  const spareCapacity = ({ endpoint, weight }: WeightedEndpoint): WeightedEndpoint => {
    const zoneWeight = weights.get(endpoint.instance.zone) ?? 0;
    return {
      endpoint,
      weight: zoneWeight <= fairShare ? 0 : (weight * (zoneWeight - fairShare)) / zoneWeight,
    };
  };
  return {
    local: new WeightTable(weightedEndpoints.filter(isLocal)),
    localShare: Math.min(1, (weights.get(ownZone) ?? 0) / fairShare),
    remote: new WeightTable(weightedEndpoints.filter((one) => !isLocal(one)).map(spareCapacity)),
    all,
  };
}
