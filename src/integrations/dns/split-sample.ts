// Chooses the SRV records of a split service that does not fit in a response. The records of each
// subset also carry the weight of its omitted instances, so the subset keeps its share.
import type { Endpoint } from './endpoint.ts';
import { MAX_SRV_WEIGHT } from './wire.ts';

export type SrvData = Pick<Endpoint, 'target' | 'port' | 'weight'>;

interface Subset {
  /** Of all its endpoints. */
  readonly weight: number;
  readonly candidates: readonly SrvData[];
}

/** The owner's pointer, TYPE, CLASS, TTL, RDLENGTH, priority, weight and port. */
const BYTES_BEFORE_TARGET = 18;
/** Per subset. About as many as the largest response holds. */
const MAX_CANDIDATES = 2000;

const weightOf = (items: readonly { readonly weight: number }[]): number =>
  items.reduce((sum, { weight }) => sum + weight, 0);

export class SplitSample {
  /** One for each subset, largest share first, and then in proportion to the shares. */
  readonly #slots: readonly { readonly subset: Subset; readonly index: number }[];

  constructor(endpoints: readonly Endpoint[], dataOf: (endpoint: Endpoint) => SrvData) {
    this.#slots = [...Map.groupBy(endpoints, ({ subset }) => subset).values()]
      .map((members) => ({ weight: weightOf(members), candidates: candidatesOf(members, dataOf) }))
      .toSorted((one, other) => other.weight - one.weight)
      .flatMap((subset) =>
        subset.candidates.map((_, index) => ({
          subset,
          index,
          rank: index / (subset.weight || 1),
        })),
      )
      .toSorted((one, other) => one.rank - other.rank);
  }

  /** `offset` rotates the instances within each subset. */
  take(capacityBytes: number, offset: number): readonly SrvData[] {
    const chosen: { readonly subset: Subset; readonly data: SrvData }[] = [];
    let remaining = capacityBytes;
    for (const { subset, index } of this.#slots) {
      const data = subset.candidates[(offset + index) % subset.candidates.length];
      if (data === undefined || (remaining -= BYTES_BEFORE_TARGET + data.target.length) < 0) break;
      chosen.push({ subset, data });
    }
    return withWholeWeights(
      [...Map.groupBy(chosen, ({ subset }) => subset)].flatMap(([subset, part]) => {
        const factor = subset.weight / (weightOf(part.map(({ data }) => data)) || 1);
        return part.map(({ data }) => ({ ...data, weight: data.weight * factor }));
      }),
    );
  }
}

/** Merges the endpoints with the same target and port, because resolvers drop duplicate records. */
function candidatesOf(
  members: readonly Endpoint[],
  dataOf: (endpoint: Endpoint) => SrvData,
): readonly SrvData[] {
  const candidates = new Map<string, SrvData>();
  for (const member of members) {
    if (candidates.size === MAX_CANDIDATES) break;
    const { target, port, weight } = dataOf(member);
    const key = target + port;
    candidates.set(key, { target, port, weight: weight + (candidates.get(key)?.weight ?? 0) });
  }
  return [...candidates.values()];
}

/** Scales to 16 bits, and carries each rounding error over, so that the errors do not add up. */
function withWholeWeights(records: readonly SrvData[]): readonly SrvData[] {
  const highest = records.reduce((max, { weight }) => Math.max(max, weight), MAX_SRV_WEIGHT);
  let error = 0;
  return records.map(({ target, port, weight }) => {
    const exact = (weight * MAX_SRV_WEIGHT) / highest + error;
    const rounded = Math.min(MAX_SRV_WEIGHT, Math.max(Math.sign(weight), Math.round(exact)));
    error = exact - rounded;
    return { target, port, weight: rounded };
  });
}
