// Zone-aware routing. Assumes that clients are spread evenly over the zones, so each zone needs an
// equal share of the capacity. A zone with less sends its excess to zones with more.

/**
 * The fraction of a client's requests that each zone gets. `weights` has the total weight of each
 * zone, and their sum must be positive.
 */
export function zoneShares(
  weights: ReadonlyMap<string, number>,
  ownZone: string,
): ReadonlyMap<string, number> {
  const all = [...weights.values()];
  const fair =
    all.reduce((sum, weight) => sum + weight, 0) / (weights.size + (weights.has(ownZone) ? 0 : 1));
  const local = Math.min(1, (weights.get(ownZone) ?? 0) / fair);
  const spare = all.reduce((sum, weight) => sum + Math.max(0, weight - fair), 0);
  const remote = (weight: number): number =>
    weight > fair ? ((1 - local) * (weight - fair)) / spare : 0;
  return new Map(
    Array.from(weights, ([zone, weight]) => [zone, zone === ownZone ? local : remote(weight)]),
  );
}
