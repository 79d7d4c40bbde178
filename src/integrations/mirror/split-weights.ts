// Scales the weights that a split sets in the source, so that they add up to the registered ones.
// Local failover mixes them with the weights of local instances (docs/design/integrations.md). No
// I/O.
import { recordLimitSpecs } from '../../shared/model/instance/record-limits.ts';
import type { SourceRecord } from './source.ts';

export interface SplitRecord {
  /** Has the weight that the split has set. */
  readonly record: SourceRecord;
  readonly registeredWeight: number;
  readonly subset: string;
  /** The instance is healthy, or would be without the split. */
  readonly isAvailable: boolean;
}

interface Member extends SplitRecord {
  /** The local weight; 0 until it has one. */
  weight: number;
  /** The weight with which this version of the record was delivered. */
  delivered?: number;
}

interface Service {
  readonly key: string;
  readonly members: Map<string, Member>;
  /** The sum of the registered weights, within TOTAL_TOLERANCE. */
  total: number;
}

interface Subset {
  readonly members: readonly Member[];
  /** Of the service's traffic, from 0 to 1. */
  readonly share: number;
  readonly registered: number;
}

const MAX_WEIGHT = recordLimitSpecs.weight.max;
/** Up to this size, a service or a subset is recomputed without tolerances. */
const MAX_EXACT = 10;
const TOTAL_TOLERANCE = 0.03;
const SUBSET_TOLERANCE = 0.005;
const MEMBER_TOLERANCE = 0.2;

const sum = <T>(items: readonly T[], valueOf: (item: T) => number): number =>
  items.reduce((total, item) => total + valueOf(item), 0);
const registeredOf = (member: Member): number => member.registeredWeight;
const splitWeightOf = (member: Member): number => member.record.fields.weight;
const clamp = (weight: number): number => Math.max(1, Math.min(MAX_WEIGHT, weight));

export class SplitWeights {
  readonly #services = new Map<string, Service>();
  /** By namespace and instance id. */
  readonly #owners = new Map<string, Service>();
  readonly #changed = new Set<Service>();

  put(split: SplitRecord): void {
    const { namespace, id, fields } = split.record;
    const key = `${namespace}/${fields.service_name}`;
    const service: Service = this.#services.get(key) ?? { key, members: new Map(), total: 0 };
    if (!service.members.has(id)) this.remove(namespace, id);
    service.members.set(id, { ...split, weight: service.members.get(id)?.weight ?? 0 });
    this.#services.set(key, service);
    this.#owners.set(`${namespace}/${id}`, service);
    this.#changed.add(service);
  }

  remove(namespace: string, id: string): void {
    const service = this.#owners.get(`${namespace}/${id}`);
    if (service === undefined) return;
    this.#owners.delete(`${namespace}/${id}`);
    service.members.delete(id);
    this.#changed.add(service);
  }

  /** Delivers the records that were put, and those whose weight has changed as a result. */
  flush(deliver: (record: SourceRecord) => void): void {
    for (const service of this.#changed) {
      if (service.members.size === 0) this.#services.delete(service.key);
      rescale(service);
      for (const member of service.members.values()) {
        const weight = member.weight || member.registeredWeight;
        if (member.delivered === weight) continue;
        member.delivered = weight;
        deliver({ ...member.record, fields: { ...member.record.fields, weight } });
      }
    }
    this.#changed.clear();
  }
}

function rescale(service: Service): void {
  const available = [...service.members.values()].filter(({ isAvailable }) => isAvailable);
  const registered = sum(available, registeredOf);
  const tolerance = available.length > MAX_EXACT ? TOTAL_TOLERANCE * registered : 0;
  if (Math.abs(service.total - registered) > tolerance) service.total = registered;
  const subsets = subsetsOf(available.filter(({ record }) => record.lifecycle === 'SERVING'));
  const total = representableTotal(service.total, subsets);
  for (const subset of subsets) distribute(subset, Math.round(total * subset.share));
}

function subsetsOf(serving: readonly Member[]): readonly Subset[] {
  const groups = new Map<string, Member[]>();
  for (const member of serving) {
    const group = groups.get(member.subset) ?? [];
    group.push(member);
    groups.set(member.subset, group);
  }
  const total = sum(serving, splitWeightOf);
  return Array.from(groups.values(), (members) => ({
    members,
    share: sum(members, splitWeightOf) / total,
    registered: sum(members, registeredOf),
  }));
}

/** Weights are whole numbers of 16 bits. Where that forces a choice, the shares take precedence. */
function representableTotal(wanted: number, subsets: readonly Subset[]): number {
  let limit = Number.POSITIVE_INFINITY;
  for (const { members, share, registered } of subsets) {
    for (const { registeredWeight } of members) {
      limit = Math.min(limit, (MAX_WEIGHT * registered) / (share * registeredWeight));
    }
  }
  const fits = (total: number): boolean =>
    subsets.every(({ members, share }) => {
      const rounded = Math.max(members.length, Math.round(total * share)) / total;
      return Math.abs(rounded - share) <= Math.min(share / 10, SUBSET_TOLERANCE);
    });
  let total = wanted;
  while (total < limit && !fits(total)) total *= 1 + TOTAL_TOLERANCE;
  return Math.min(total, limit);
}

/** Changes few weights: those furthest from their fair value move past it until the sum is right. */
function distribute({ members, registered }: Subset, total: number): void {
  const isExact = members.length <= MAX_EXACT;
  const tolerance = isExact ? 0 : MEMBER_TOLERANCE;
  const fairOf = (member: Member): number => (total * member.registeredWeight) / registered;
  for (const member of members) {
    const fair = fairOf(member);
    const isOff = Math.abs(member.weight - fair) >= Math.max(1, tolerance * fair);
    if (isExact || isOff || member.weight === 0) member.weight = clamp(Math.round(fair));
  }
  let lacking = total - sum(members, ({ weight }) => weight);
  if (Math.abs(lacking) <= SUBSET_TOLERANCE * total) return;
  const sign = Math.sign(lacking);
  const order = members.toSorted((a, b) => sign * (a.weight / fairOf(a) - b.weight / fairOf(b)));
  for (const member of order) {
    const bound = fairOf(member) * (1 + (sign * tolerance) / 2);
    const distance = clamp(sign > 0 ? Math.ceil(bound) : Math.floor(bound)) - member.weight;
    const step = sign * Math.max(0, Math.min(sign * distance, sign * lacking));
    member.weight += step;
    lacking -= step;
  }
}
