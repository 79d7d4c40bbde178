// Decides which instances are members of a service, within the limits on new copies. Read-only.
import { type InstanceEntry, recordCost } from '../catalog.ts';
import type { StoredDefinition } from '../codec/definition-codec.ts';
import type { RegistryState } from '../registry-state.ts';
import { freeCapacity } from './defined-services.ts';
import { type Definition, fallbackShares, sharesOf } from './definition.ts';
import { copyOrder, type FailoverSources, type Source } from './failover-sources.ts';
import { isServing, type Member, type MemberView, membersOf, newMember } from './members.ts';

interface MembershipInput {
  readonly stored: StoredDefinition;
  readonly sources: FailoverSources;
  /** The cost that new copies may have in this log entry. */
  readonly allowance: number;
}

export class Membership {
  readonly members: Member[] = [];
  /** The copies to remove, by their original. */
  readonly obsolete = new Map<InstanceEntry, Member>();
  /** The percentage of each subset, followed by that of the other members. */
  shares: readonly number[];
  /** The number of instances examined. */
  examined: number;
  /** `max_definition_members` has kept an instance out. */
  isLimited = false;
  /** The allowance has kept an instance out. */
  isDeferred = false;
  /** Either of them has kept one of the candidates out. */
  lacksCandidate = false;
  /** The restored split would exclude every healthy member, so its shares of 0% are ignored. */
  isSuspended = false;
  readonly stored: StoredDefinition;
  readonly sources: FailoverSources;
  readonly #view: MemberView;
  readonly #state: RegistryState;
  readonly #definition: Definition;
  #allowance: number;
  #capacity: number;
  /** The instances that qualify for traffic, copied or not, and those of them with a port. */
  #qualified = 0;
  #callable = 0;

  /** `candidates` are instances that the selector matches and that have no copy. */
  constructor(
    state: RegistryState,
    { stored, sources, allowance }: MembershipInput,
    candidates: readonly InstanceEntry[],
  ) {
    const { definition } = stored;
    this.stored = stored;
    this.sources = sources;
    this.#view = sources.view;
    this.#state = state;
    this.#definition = definition;
    this.#allowance = allowance;
    this.#capacity = freeCapacity(state, definition, stored.memberLimit);
    this.shares = sharesOf(definition);
    for (const member of membersOf(state, definition).map(this.#view)) {
      if (member.role === 'failover') this.obsolete.set(member.original, member);
      else this.members.push(member);
    }
    this.examined = this.members.length + this.obsolete.size + candidates.length;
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

  #select(candidates: readonly InstanceEntry[]): void {
    const healthy = new Counts();
    for (const member of this.members) if (member.status === 'healthy') healthy.add(kindOf(member));
    for (const entry of candidates) {
      const member = this.#view(newMember(this.#state, this.#definition, entry));
      const peers = member.status === 'healthy' ? healthy.add(kindOf(member)) : Infinity;
      if (!this.#admit(member, peers)) this.lacksCandidate = true;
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
    const qualifies = (member: Member): boolean =>
      member.role === 'failover' &&
      isServing(member, this.shares) &&
      (member.hasPort || !needsPort);
    const healthy = new Counts();
    const count = (member: Member, { subset }: Member): number => {
      this.#count(member);
      return healthy.add(kindOf(member) * source.shares.length + subset);
    };
    const copied = new Set<InstanceEntry>();
    for (const [original, member] of this.obsolete) {
      const inSource = source.members.get(original);
      if (inSource === undefined || !qualifies(member)) continue;
      count(member, inSource);
      copied.add(original);
      this.obsolete.delete(original);
      this.members.push(member);
    }
    if (copied.size === source.members.size) return;
    for (const inSource of copyOrder(source, name)) {
      if (this.isDeferred && this.#callable >= minHealthy) return;
      if (copied.has(inSource.original)) continue;
      this.examined += 1;
      const member = this.#view(newMember(this.#state, this.#definition, inSource.original));
      if (qualifies(member)) this.#admit(member, count(member, inSource));
    }
  }

  #count({ hasPort }: Member): void {
    this.#qualified += 1;
    if (hasPort) this.#callable += 1;
  }

  /**
   * `peers` counts the healthy members of the same kind. The first is exempt from both limits, and
   * `min_healthy` of them from the capacity.
   */
  #admit(member: Member, peers: number): boolean {
    if (this.#capacity <= 0 && peers >= this.#definition.minHealthy) {
      this.isLimited = true;
      return false;
    }
    if (this.#allowance <= 0 && peers > 0) {
      this.isDeferred = true;
      return false;
    }
    this.#capacity -= recordCost(member.record);
    this.#allowance -= recordCost(member.record);
    this.members.push(member);
    return true;
  }
}

/** Members of one kind can replace each other. */
const kindOf = ({ subset, hasPort }: Member): number => 2 * subset + Number(hasPort);

class Counts extends Map<number, number> {
  /** Returns the count before the increment. */
  add(key: number): number {
    const count = this.get(key) ?? 0;
    this.set(key, count + 1);
    return count;
  }
}
