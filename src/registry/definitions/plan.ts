// Decides which failover instances join a service and which weight each member has. Read-only.
import { isCopyId } from '../../lib/copy-id.ts';
import { type Catalog, countByStatus, findService, type InstanceEntry } from '../catalog.ts';
import { cursorFrom } from '../sorted-list.ts';
import type { Status } from '../types.ts';
import { type Definitions, findDefined, type Member, newMember } from './defined-services.ts';
import { type Definition, MAX_MEMBERS, selects, sharesOf, subsetOf } from './definition.ts';

/** The total weight of one percent. 100 percent fit in the 16 bits of a DNS SRV weight. */
const WEIGHT_PER_PERCENT = 600;

interface State {
  readonly catalog: Catalog;
  readonly definitions: Definitions;
}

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

export function planService(state: State, input: PlanInput): Plan {
  const shares = sharesOf(input.definition);
  const plan = planWith(state, input, shares);
  if (plan.serving > 0 || shares.at(-1) !== 0) return plan;
  // The subsets take all traffic but have no healthy member, so the other members serve.
  return planWith(state, input, [...shares.slice(0, -1), 100]);
}

export const isServing = ({ isHealthy, subset }: Member, shares: readonly number[]): boolean =>
  isHealthy && shares[subset] !== 0;

function planWith(state: State, input: PlanInput, shares: readonly number[]): Plan {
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
    for (const member of failoverCandidates(state, input, name)) {
      if (member === undefined || member.cost > capacity || members.length >= MAX_MEMBERS) {
        return { members, isIncomplete: true, shares, serving };
      }
      if (!isServing(member, shares)) continue;
      members.push(member);
      capacity -= member.cost;
      serving += 1;
    }
  }
  return { members, isIncomplete: false, shares, serving };
}

/** Yields the instances of a service that have one of the statuses, by status and id. */
export function* entriesOf(
  catalog: Catalog,
  { namespace, name }: Pick<Definition, 'namespace' | 'name'>,
  statuses: readonly Status[],
): Generator<InstanceEntry> {
  for (const status of statuses) {
    const list = findService(catalog, namespace, name)?.byStatus.get(status);
    if (list === undefined) continue;
    const next = cursorFrom(list, undefined, false);
    for (let entry = next(); entry !== undefined; entry = next()) yield entry;
  }
}

/**
 * Yields the healthy instances registered under `name` that may join, sorted by id. Yields undefined
 * if there are more than can be examined.
 */
function* failoverCandidates(
  { catalog, definitions }: State,
  { definition, members }: PlanInput,
  name: string,
): Generator<Member | undefined> {
  const { namespace } = definition;
  const target = findDefined(definitions, namespace, name)?.stored.definition;
  const targetShares = target && sharesOf(target);
  let examined = 0;
  for (const entry of entriesOf(catalog, { namespace, name }, ['healthy'])) {
    const { record } = entry;
    if (isCopyId(record.instanceId)) continue;
    if (++examined > MAX_MEMBERS) return yield undefined;
    // Evaluated here rather than read from the status, which that service may not have updated yet.
    if (target !== undefined && targetShares?.[subsetOf(target, record)] === 0) continue;
    const known = members.get(record.instanceId);
    if (known?.role === 'failover') yield known;
    else if (!selects(definition, record)) yield newMember(definition, 'failover', entry);
  }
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
