// Decides which instances are members of a service, within the limits on new copies. Read-only.
import { PROTECTION_LEVEL } from '../../../shared/model/levels/replay-levels.ts';
import { type InstanceEntry, recordCost } from '../catalog/catalog.ts';
import type { StoredDefinition } from '../codec/definition-codec.ts';
import type { RegistryState } from '../state/registry-state.ts';
import { capacityOf, freeFanOut } from './capacity.ts';
import { type Definition, fallbackShares, selects, sharesOf } from '../model/definition.ts';
import type { Excerpt } from './excerpt.ts';
import { copyOrder, type FailoverSources, type Source, subsetIn } from './failover-sources.ts';
import {
  type Eligibility,
  eligibilityOf,
  growthOf,
  isServing,
  type Member,
  membersOf,
  newMember,
} from './members.ts';

export interface MembershipInput {
  readonly stored: StoredDefinition;
  readonly sources: FailoverSources;
  /** The cost that new copies may have in this log entry. */
  readonly allowance: number;
  /** Leaves the rest of a failover source to a follow-up entry once a limit is reached. */
  readonly isBrief?: boolean;
  /** Stands for all members. `sources` must be limited to its instances. */
  readonly excerpt?: Excerpt;
}

export class Membership {
  readonly members: Member[] = [];
  /** The copies to remove, by their original. */
  readonly obsolete = new Map<InstanceEntry, Member>();
  /** The percentage of each subset, followed by that of the other members. */
  shares: readonly number[];
  /** The number of instances examined. */
  examined: number;
  /** The allowance has kept an instance out. */
  isDeferred = false;
  /** A limit or the allowance has kept one of the candidates out. */
  lacksCandidate = false;
  /** The restored split would exclude every healthy member, so its shares of 0% are ignored. */
  isSuspended = false;
  readonly stored: StoredDefinition;
  readonly sources: FailoverSources;
  readonly #state: RegistryState;
  readonly #definition: Definition;
  #allowance: number;
  readonly #isBrief: boolean;
  #capacity: number;
  #reserve: number;
  /** The limits that have kept an instance out. */
  readonly #limits = new Set<'free' | 'reserve' | 'instance'>();
  /** The instances that qualify for traffic, copied or not, and those of them with a port. */
  #qualified = 0;
  #callable = 0;

  /** `candidates` are instances that the selector matches and that have no copy. */
  constructor(
    state: RegistryState,
    { stored, sources, allowance, isBrief = false, excerpt }: MembershipInput,
    candidates: readonly InstanceEntry[],
  ) {
    const { definition } = stored;
    this.stored = stored;
    this.sources = sources;
    this.#state = state;
    this.#definition = definition;
    this.#allowance = allowance;
    this.#isBrief = isBrief;
    const { free, reserve } = capacityOf(state, definition, stored.memberLimit);
    this.#capacity = free;
    this.#reserve = reserve;
    this.shares = sharesOf(definition);
    for (const current of excerpt?.members ?? membersOf(state, definition)) {
      const member = this.#view(current);
      if (member.role === 'failover' || !this.#mayGrow(member))
        this.obsolete.set(member.original, member);
      else this.members.push(member);
    }
    this.examined = this.members.length + this.obsolete.size + candidates.length;
    // The entry may have to index them all.
    this.examined += excerpt?.omitted ?? 0;
    if (candidates.length > 0) this.#select(candidates);
    this.#failOver(sources);
    if (this.isEmpty && this.shares.at(-1) === 0) {
      this.shares = fallbackShares(this.shares);
      this.#failOver(sources);
    }
    if (!this.isEmpty || !stored.restore) return;
    if (!this.members.some(({ status }) => status === 'healthy')) return;
    this.isSuspended = true;
    this.shares = this.shares.map((share) => share || 100);
    this.#failOver(sources);
  }

  /** No member gets traffic. */
  get isEmpty(): boolean {
    return this.#qualified === 0;
  }

  /** A limit on copies has kept an instance out. */
  get isLimited(): boolean {
    return this.#limits.size > 0;
  }

  /** Of those limits, the one that is the first to admit a copy again. */
  get waitsFor(): StoredDefinition['waitsFor'] {
    if (this.#limits.has('reserve')) return 'reserve';
    return this.#limits.has('instance') && !this.#limits.has('free') ? 'instance' : undefined;
  }

  #view<T extends Eligibility>(member: T): T {
    const status = this.sources.view(member.original);
    return status === undefined ? member : { ...member, status };
  }

  #select(candidates: readonly InstanceEntry[]): void {
    const healthy = new Counts();
    for (const member of this.members) if (member.status === 'healthy') healthy.add(kindOf(member));
    for (const entry of candidates) {
      const member = this.#view(eligibilityOf(this.#definition, entry, 'selected'));
      const isHealthy = member.status === 'healthy';
      const isAdmitted =
        this.#hasFanOut(member, isHealthy && !healthy.has(kindOf(member))) &&
        this.#admit(member, isHealthy ? healthy.add(kindOf(member)) : Infinity);
      if (!isAdmitted) this.lacksCandidate = true;
    }
  }

  #failOver(sources: FailoverSources): void {
    const { namespace, failover, minHealthy } = this.#definition;
    for (const member of this.members) if (isServing(member, this.shares)) this.#count(member);
    for (const name of failover) {
      if (this.#callable >= minHealthy) return;
      this.#copySource(sources.of(namespace, name));
    }
  }

  #copySource(source: Source): void {
    const { name, minHealthy } = this.#definition;
    // Instances without a port serve DNS clients, so only instances with one can improve on them.
    const needsPort = this.#qualified >= minHealthy;
    const qualifies = (member: Eligibility): boolean =>
      member.role === 'failover' &&
      isServing(member, this.shares) &&
      (member.hasPort || !needsPort);
    const healthy = new Counts();
    const keyOf = (member: Eligibility): number =>
      kindOf(member) * source.shares.length + subsetIn(source, member);
    const count = (member: Eligibility): number => {
      this.#count(member);
      return healthy.add(keyOf(member));
    };
    const copied = new Set<InstanceEntry>();
    for (const [original, member] of this.obsolete) {
      if (source.subsetOf(original) === undefined || !qualifies(member)) continue;
      copied.add(original);
      if (!this.#mayGrow(member)) continue;
      count(member);
      this.obsolete.delete(original);
      this.members.push(member);
    }
    if (copied.size === source.size) return;
    for (const original of copyOrder(source, name)) {
      this.isDeferred ||= this.#isBrief && this.isLimited && this.#callable >= minHealthy;
      if (this.isDeferred && this.#callable >= minHealthy) return;
      if (copied.has(original)) continue;
      this.examined += 1;
      if (selects(this.#definition, original.record)) continue;
      const member = this.#view(eligibilityOf(this.#definition, original, 'failover'));
      if (qualifies(member) && this.#hasFanOut(member, !healthy.has(keyOf(member))))
        this.#admit(member, count(member));
    }
  }

  #count({ hasPort }: Eligibility): void {
    this.#qualified += 1;
    if (hasPort) this.#callable += 1;
  }

  /** An instance at its fan-out limit does not count, so that another one can take its place. */
  #hasFanOut({ record }: Eligibility, isFirstCopy: boolean): boolean {
    if (freeFanOut(this.#state, record, isFirstCopy) > 0) return true;
    this.#limits.add('instance');
    return false;
  }

  /** A copy that would outgrow a limit is removed. */
  #mayGrow(member: Member): boolean {
    const growth = this.#state.level < PROTECTION_LEVEL ? 0 : growthOf(member);
    if (growth <= 0) return true;
    if (this.#reserve <= 0) this.#limits.add('reserve');
    else if (freeFanOut(this.#state, member.record, true) < 0) this.#limits.add('instance');
    else {
      this.#spend(growth);
      return true;
    }
    return false;
  }

  #spend(cost: number): void {
    this.#capacity -= cost;
    this.#reserve -= cost;
  }

  /**
   * `peers` counts the healthy members of the same kind. The first is exempt from the allowance,
   * and `min_healthy` of them may use the reserve.
   */
  #admit({ original, record }: Eligibility, peers: number): boolean {
    const isExempt = peers < this.#definition.minHealthy;
    if ((isExempt ? this.#reserve : this.#capacity) <= 0) {
      this.#limits.add(isExempt ? 'reserve' : 'free');
      return false;
    }
    if (this.#allowance <= 0 && peers > 0) {
      this.isDeferred = true;
      return false;
    }
    this.#spend(recordCost(record));
    this.#allowance -= recordCost(record);
    this.members.push(this.#view(newMember(this.#state, this.#definition, original)));
    return true;
  }
}

/** Members of one kind can replace each other. */
const kindOf = ({ subset, hasPort }: Eligibility): number => 2 * subset + Number(hasPort);

class Counts extends Map<number, number> {
  /** Returns the count before the increment. */
  add(key: number): number {
    const count = this.get(key) ?? 0;
    this.set(key, count + 1);
    return count;
  }
}
