// Decides which failover instances join a service and which weight each member has. Read-only.
import type { Member } from '../../state/legacy-member.ts';
import { newMember, MAX_MEMBERS_PER_DEFINITION } from './members.ts';
import {
  type Catalog,
  countByStatus,
  findService,
  type InstanceEntry,
} from '../../catalog/catalog.ts';
import { type Definition, selects, sharesOf } from '../../model/definition.ts';
import type { FailoverSources } from './failover-sources.ts';

/** The total weight of one percent. 100 percent fit in the 16 bits of a DNS SRV weight. */
const WEIGHT_PER_PERCENT = 600;

export interface PlanInput {
  readonly definition: Definition;
  /** The service's own and selected members, and any failover members of the last plan. */
  readonly members: ReadonlyMap<string, Member>;
  /** Healthy instances registered under the name that are not among `members`. */
  readonly otherHealthy: number;
  /** The cost that failover members may have together. */
  readonly capacity: number;
}

export interface Plan {
  readonly members: readonly Member[];
  /** A limit has kept a failover instance out. */
  readonly isIncomplete: boolean;
  /** The percentage of each subset, followed by that of the other members. */
  readonly shares: readonly number[];
  /** Number of instances that get traffic. */
  readonly serving: number;
}

export function planService(sources: FailoverSources, input: PlanInput): Plan {
  const shares = sharesOf(input.definition);
  const plan = planWith(sources, input, shares);
  if (plan.serving > 0 || shares.at(-1) !== 0) return plan;
  // The subsets take all traffic but have no healthy member, so the other members serve.
  return planWith(sources, input, [...shares.slice(0, -1), 100]);
}

export const isServing = ({ isHealthy, subset }: Member, shares: readonly number[]): boolean =>
  isHealthy && shares[subset] !== 0;

function planWith(sources: FailoverSources, input: PlanInput, shares: readonly number[]): Plan {
  const { definition } = input;
  const members: Member[] = [];
  let { otherHealthy: serving, capacity } = input;
  for (const member of input.members.values()) {
    if (member.role === 'failover') continue;
    members.push(member);
    if (isServing(member, shares)) serving += 1;
  }
  for (const name of definition.failover) {
    if (serving >= definition.minHealthy) break;
    const { entries, isTruncated } = sources.of(definition.namespace, name);
    const incomplete = (): Plan => ({ members, isIncomplete: true, shares, serving });
    for (const entry of entries) {
      const member = candidateOf(input, entry);
      if (member === undefined || !isServing(member, shares)) {
        if (sources.maySkip()) continue;
        return incomplete();
      }
      if (member.cost > capacity || members.length >= MAX_MEMBERS_PER_DEFINITION)
        return incomplete();
      members.push(member);
      capacity -= member.cost;
      serving += 1;
    }
    if (isTruncated) return incomplete();
  }
  return { members, isIncomplete: false, shares, serving };
}

/** The failover member for an instance; undefined if the selector covers it. */
function candidateOf({ definition, members }: PlanInput, entry: InstanceEntry): Member | undefined {
  const known = members.get(entry.record.instanceId);
  if (known?.role === 'failover') return known;
  return selects(definition, entry.record) ? undefined : newMember(definition, 'failover', entry);
}

/** Returns a function that gives a member's weight; 0 if the definition has no split. */
export function weigher({ members, shares }: Plan): (member: Member) => number {
  if (shares.length === 1) return () => 0;
  const sums = shares.map(() => 0);
  for (const { isHealthy, subset, registeredWeight } of members) {
    if (isHealthy) sums[subset] = (sums[subset] ?? 0) + registeredWeight;
  }
  return (member) => {
    const { subset, registeredWeight } = member;
    if (!isServing(member, shares)) return registeredWeight;
    const total = WEIGHT_PER_PERCENT * (shares[subset] ?? 0);
    return Math.max(1, Math.round((total * registeredWeight) / (sums[subset] ?? 1)));
  };
}

/** Counts the service's instances that are not members: all of them, and the healthy ones. */
export function countOthers(
  catalog: Catalog,
  { namespace, name }: Definition,
  members: Iterable<Member>,
): { readonly total: number; readonly healthy: number } {
  const service = findService(catalog, namespace, name);
  let total = service?.total ?? 0;
  let healthy = service === undefined ? 0 : countByStatus(service, 'healthy');
  for (const { published } of members) {
    if (published !== undefined) total -= 1;
    if (published?.record.status === 'healthy') healthy -= 1;
  }
  return { total, healthy };
}
