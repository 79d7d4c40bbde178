// Brings defined services in line with their definitions, as far as the work limit of one log entry
// allows (docs/design/routing.md). The rest is queued, and the leader proposes further entries for
// it.
import { PROTECTION_LEVEL, SEARCH_COST_LEVEL } from '../../../shared/model/levels/replay-levels.ts';
import { countByStatus, findService, type InstanceEntry, recordCost } from '../catalog/catalog.ts';
import type { StoredDefinition } from '../codec/definition-codec.ts';
import {
  type Candidates,
  decideLastResort,
  forgetLastResort,
  lastResortReason,
  lastResortView,
} from '../protection/last-resort.ts';
import type { RegistryState } from '../state/registry-state.ts';
import {
  type DefinedService,
  dropDefinition,
  findDefined,
  saveDefinition,
} from '../state/defined-services.ts';
import type { Scan } from '../model/definition.ts';
import { activeLastResort } from '../state/protection-state.ts';
import { planCohorts } from '../routing/cohort-plan.ts';
import { type Cohort, sufficientCohorts } from '../routing/cohorts.ts';
import { type Excerpt, excerptOf, hasExcerpt, isWeighted } from '../routing/excerpt.ts';
import { FailoverSources } from '../routing/failover-sources.ts';
import { isMarked } from './incomplete-marks.ts';
import { Membership, type MembershipInput } from '../routing/membership.ts';
import { planWrites, type Write } from '../routing/plan.ts';
import { NO_LONGER_MATCHES, type RecordWriter } from '../routing/record-writer.ts';
import { Search } from './search.ts';
import { lacksCopy, MAX_SCAN_IDS, selectedEntries } from '../routing/selection.ts';
import { complexityOf, URGENT_BUDGET, WorkBudget } from './work-budget.ts';

/** All nodes must apply the same limits, so changing any requires a new command level. */
export const ENTRY_BUDGET = 500;
/** Examining this many members costs as much as writing one. */
const MEMBERS_PER_WRITE = 16;
/** The number of services that a follow-up entry names. */
export const MAX_SERVICES = 16;

export interface Task {
  readonly service: DefinedService;
  /** The reason of the changes that have no other. */
  readonly reason: string;
  readonly scan?: Scan | undefined;
  /** The command has changed an instance that was or is healthy. */
  readonly hasHealthyChange?: boolean;
}

export function listedHealthy({ catalog }: RegistryState, { stored }: DefinedService): number {
  const entry = findService(catalog, stored.definition.namespace, stored.definition.name);
  return entry === undefined ? 0 : countByStatus(entry, 'healthy');
}

export class Resolver {
  readonly #state: RegistryState;
  readonly #writer: RecordWriter;
  readonly #sources: FailoverSources;
  /** The same with failed instances, by their `Candidates` as JSON. */
  readonly #lastResortSources = new Map<string, FailoverSources>();
  readonly #search: Search;
  readonly #urgent: WorkBudget;
  #budget = ENTRY_BUDGET;
  #isBrief = false;

  constructor(
    state: RegistryState,
    writer: RecordWriter,
    urgent = new WorkBudget(state.level, URGENT_BUDGET),
  ) {
    this.#search = new Search(state);
    this.#urgent = urgent;
    this.#state = state;
    this.#writer = writer;
    this.#sources = new FailoverSources(state);
  }

  /**
   * Shares the budget equally. An empty service waits only if the budget for urgent work is spent
   * as well. Returns whether work remains.
   */
  run(tasks: readonly Task[]): boolean {
    const { queue } = this.#state.definitions;
    let isDeferred = false;
    this.#isBrief = this.#state.level >= PROTECTION_LEVEL && tasks.length > MAX_SERVICES;
    for (const [at, task] of tasks.entries()) {
      const { service } = task;
      const hasTurn =
        this.#budget > 0 ||
        (this.#urgent.has(service.stored.definition.namespace) &&
          listedHealthy(this.#state, service) === 0);
      const isDone =
        hasTurn && this.#resolve(task, Math.max(1, this.#budget / (tasks.length - at)));
      if (hasTurn) queue.endTurn(service, isDone);
      else queue.add(service);
      isDeferred ||= !isDone;
    }
    return isDeferred;
  }

  /** Returns whether the service is done. */
  #resolve(task: Task, allowance: number): boolean {
    const state = this.#state;
    const { service, scan, reason } = task;
    const { stored } = service;
    const { definition } = stored;
    const isStored =
      findDefined(state.definitions, definition.namespace, definition.name) === service;
    const excerpt = isStored ? excerptOf(state, definition, ENTRY_BUDGET) : undefined;
    const cohorts =
      isStored && !activeLastResort(state, definition) && sufficientCohorts(state, definition);
    if (cohorts) return this.#resolveCohorts(task, cohorts, allowance);
    const membershipWith = (entries: readonly InstanceEntry[]): Membership =>
      (excerpt && this.#fromExcerpt(service, entries, excerpt, allowance)) ??
      this.#membership(service, entries, { sources: this.#sources, allowance });
    const hasUnknown = scan
      ? scan.instanceIds.length > MAX_SCAN_IDS
      : isMarked(state, service) && definition.selector !== undefined;
    // Another scan follows a partial one, so a large source need not be searched for later writes.
    const known = scan && excerpt && hasUnknown ? { ...scan, revision: state.revision } : scan;
    let entries = known ? selectedEntries(state.catalog, definition, known) : [];
    let healthy = membershipWith(entries);
    if (
      hasUnknown &&
      healthy.isEmpty &&
      (scan || task.hasHealthyChange || listedHealthy(state, service) > 0)
    ) {
      if (state.level >= SEARCH_COST_LEVEL) this.#budget -= healthy.examined / MEMBERS_PER_WRITE;
      entries = this.#search.find(service);
      healthy = membershipWith(entries);
    }
    const membership = decideLastResort(state, service, healthy, (candidates) =>
      this.#membership(service, entries, { sources: this.#sourcesWith(candidates), allowance }),
    );
    // Scarce capacity must go to the instances that are healthy when it is freed.
    if (excerpt && membership.isLimited) excerpt.index.backlog = [];
    const { writes, scale, isDeferred } = planWrites(membership, allowance);
    this.#budget -= 1 + membership.examined / MEMBERS_PER_WRITE;
    this.#urgent.spend(definition.namespace, 1);
    for (const write of writes) this.#write(write, reason);
    if (isStored && !excerpt && hasExcerpt(state, definition))
      state.definitions.unindexed.add(service);
    const incomplete = hasUnknown || membership.lacksCandidate || membership.isLimited;
    // Without a scan, the limit that kept the other instances out is not known again.
    const waitsFor =
      membership.isLimited || !hasUnknown || scan ? membership.waitsFor : stored.waitsFor;
    this.#save(service, {
      scale,
      incomplete,
      waitsFor,
      restore: this.#restoreOf(stored, membership),
    });
    // At the limit, another scan is of no use until capacity is free or the service changes.
    const needsScan = hasUnknown && !(scan && membership.isLimited);
    return !isDeferred && !membership.isDeferred && !needsScan && this.#finish(service, stored);
  }

  #resolveCohorts(
    { service, reason }: Task,
    cohorts: readonly Cohort[],
    allowance: number,
  ): boolean {
    const { stored } = service;
    const { writes, scale, isDeferred, examined } = planCohorts(stored, cohorts, allowance);
    this.#budget -= 1 + examined / MEMBERS_PER_WRITE;
    this.#urgent.spend(stored.definition.namespace, 1 + examined / MEMBERS_PER_WRITE);
    for (const write of writes) this.#write(write, reason);
    const restore = this.#restoreOf(stored, { isSuspended: false, isEmpty: false });
    this.#save(service, { scale, incomplete: false, waitsFor: undefined, restore });
    return !isDeferred && this.#finish(service, stored);
  }

  /** Called once the records are as they should be. Returns whether the service is done. */
  #finish(service: DefinedService, stored: StoredDefinition): boolean {
    const state = this.#state;
    // Staying in the queue makes the leader propose the entries that store the remaining marks.
    if (stored.marksNamespace) return false;
    if (stored.isDeleted) dropDefinition(state, service);
    forgetLastResort(state, service);
    return true;
  }

  /** Undefined if the result depends on the omitted instances. */
  #fromExcerpt(
    service: DefinedService,
    entries: readonly InstanceEntry[],
    excerpt: Excerpt,
    allowance: number,
  ): Membership | undefined {
    if (excerpt.members.some(isWeighted)) return undefined;
    const sources = new FailoverSources(this.#state, undefined, undefined, excerpt.instancesOf);
    const membership = this.#membership(service, entries, { sources, allowance, excerpt });
    return membership.isLimited || membership.members.some(isWeighted) ? undefined : membership;
  }

  #membership(
    service: DefinedService,
    entries: readonly InstanceEntry[],
    input: Omit<MembershipInput, 'stored' | 'isBrief'>,
  ): Membership {
    const { stored } = service;
    const { sources } = input;
    const collected = sources.examined;
    const membership = new Membership(
      this.#state,
      { ...input, stored, isBrief: this.#isBrief },
      entries.filter((one) => lacksCopy(this.#state.catalog, stored.definition, one)),
    );
    const examined = complexityOf(service) * membership.examined + sources.examined - collected;
    this.#urgent.spend(stored.definition.namespace, examined / MEMBERS_PER_WRITE);
    return membership;
  }

  #sourcesWith(candidates: Candidates): FailoverSources {
    const key = JSON.stringify(candidates);
    return this.#lastResortSources.getOrInsertComputed(
      key,
      () => new FailoverSources(this.#state, lastResortView(this.#state, candidates)),
    );
  }

  /** A restored split is confirmed if it works once the instances have had time to register. */
  #restoreOf(
    { restore }: StoredDefinition,
    membership: Pick<Membership, 'isSuspended' | 'isEmpty'>,
  ): StoredDefinition['restore'] {
    if (membership.isSuspended) return 'suspended';
    const isInDoubt = membership.isEmpty || this.#state.protection.settings.restore !== undefined;
    return restore && isInDoubt ? 'unconfirmed' : undefined;
  }

  #save(
    service: DefinedService,
    next: Pick<StoredDefinition, 'scale' | 'incomplete' | 'restore' | 'waitsFor'>,
  ): void {
    const { stored } = service;
    const fields = ['scale', 'incomplete', 'restore', 'waitsFor'] as const;
    if (fields.some((field) => next[field] !== stored[field]))
      saveDefinition(this.#state, { ...stored, ...next });
    else this.#state.definitions.waiting.update(service);
  }

  #write({ member, listing }: Write, reason: string): void {
    const { published, role, record, isOutdated } = member;
    this.#budget -= recordCost(record);
    this.#urgent.spend(record.namespace, recordCost(record));
    const cause = lastResortReason(member, listing?.status);
    if (listing !== undefined) {
      const why = role === 'failover' && published === undefined ? 'failover' : reason;
      this.#writer.put(
        member,
        listing,
        cause ?? why,
        !isOutdated && member.listing?.status === listing.status,
      );
    } else if (published !== undefined) {
      this.#writer.remove(published.record, cause ?? NO_LONGER_MATCHES);
    }
  }
}
