// Brings defined services in line with their definitions, as far as the work limit of one log entry
// allows (docs/adr/0068). The rest is queued, and the leader proposes further entries for it.
import { revision } from '../../../shared/lib/ids.ts';
import {
  countByStatus,
  entriesOf,
  findService,
  type InstanceEntry,
  recordCost,
} from '../catalog.ts';
import type { StoredDefinition } from '../codec/definition-codec.ts';
import {
  decideLastResort,
  forgetLastResort,
  lastResortReason,
  lastResortView,
} from '../protection/last-resort.ts';
import type { RegistryState } from '../registry-state.ts';
import { STATUSES } from '../selector.ts';
import {
  type DefinedService,
  dropDefinition,
  indexesOf,
  saveDefinition,
} from './defined-services.ts';
import { type Scan, selects } from './definition.ts';
import { FailoverSources } from './failover-sources.ts';
import { Membership } from './membership.ts';
import { planWrites, type Write } from './plan.ts';
import { NO_LONGER_MATCHES, type RecordWriter } from './record-writer.ts';
import { changedServices, lacksCopy, MAX_SCAN_IDS, selectedEntries } from './selection.ts';

/** All nodes must apply the same limits, so changing any requires a new command level. */
export const ENTRY_BUDGET = 500;
/** Examining this many members costs as much as writing one. */
const MEMBERS_PER_WRITE = 16;
/** From this many searches in one command on, one pass through the selector index is faster. */
const MAX_SEARCHES = 4;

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
  /** The same with failed instances, by the start of a last resort. */
  readonly #lastResortSources = new Map<number, FailoverSources>();
  #budget = ENTRY_BUDGET;
  #searches = 0;
  /** By namespace, the possible matches of each incomplete service. */
  readonly #matches = new Map<string, ReadonlyMap<DefinedService, readonly InstanceEntry[]>>();

  constructor(state: RegistryState, writer: RecordWriter) {
    this.#state = state;
    this.#writer = writer;
    this.#sources = new FailoverSources(state);
  }

  /** Shares the budget equally. An empty service never waits. Returns whether work remains. */
  run(tasks: readonly Task[]): boolean {
    const { queue } = this.#state.definitions;
    let isDeferred = false;
    for (const [at, task] of tasks.entries()) {
      const { service } = task;
      const hasTurn = this.#budget > 0 || listedHealthy(this.#state, service) === 0;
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
    const membershipWith = (
      entries: readonly InstanceEntry[],
      sources = this.#sources,
    ): Membership =>
      new Membership(
        state,
        { stored, sources, allowance },
        entries.filter((one) => lacksCopy(state.catalog, definition, one)),
      );
    const hasUnknown = scan
      ? scan.instanceIds.length > MAX_SCAN_IDS
      : stored.incomplete && definition.selector !== undefined;
    let entries = scan ? selectedEntries(state.catalog, definition, scan) : [];
    let healthy = membershipWith(entries);
    if (
      hasUnknown &&
      healthy.isEmpty &&
      (scan || task.hasHealthyChange || listedHealthy(state, service) > 0)
    ) {
      entries = this.#search(service);
      healthy = membershipWith(entries);
    }
    const membership = decideLastResort(state, service, healthy, (sinceMs) =>
      membershipWith(entries, this.#sourcesSince(sinceMs)),
    );
    const { writes, scale, isDeferred } = planWrites(membership, allowance);
    this.#budget -= 1 + membership.examined / MEMBERS_PER_WRITE;
    for (const write of writes) this.#write(write, reason);
    const incomplete = hasUnknown || membership.lacksCandidate || membership.isLimited;
    this.#save(service, { scale, incomplete, restore: this.#restoreOf(stored, membership) });
    // At the limit, another scan is of no use until capacity is free or the service changes.
    const needsScan = hasUnknown && !(scan && membership.isLimited);
    if (isDeferred || membership.isDeferred || needsScan) return false;
    if (stored.isDeleted) dropDefinition(state, service);
    forgetLastResort(state, service);
    return true;
  }

  #sourcesSince(sinceMs: number): FailoverSources {
    const sources =
      this.#lastResortSources.get(sinceMs) ??
      new FailoverSources(this.#state, lastResortView(sinceMs));
    this.#lastResortSources.set(sinceMs, sources);
    return sources;
  }

  /** A restored split is confirmed if it works once the instances have had time to register. */
  #restoreOf({ restore }: StoredDefinition, membership: Membership): StoredDefinition['restore'] {
    if (membership.isSuspended) return 'suspended';
    const isInDoubt = membership.isEmpty || this.#state.protection.settings.restore !== undefined;
    return restore && isInDoubt ? 'unconfirmed' : undefined;
  }

  #save(
    { stored }: DefinedService,
    next: Pick<StoredDefinition, 'scale' | 'incomplete' | 'restore'>,
  ): void {
    const { scale, incomplete, restore } = stored;
    if (next.incomplete === incomplete && next.scale === scale && next.restore === restore) return;
    saveDefinition(this.#state, { ...stored, ...next });
  }

  #write({ member, listing }: Write, reason: string): void {
    const { published, role, record, isOutdated } = member;
    this.#budget -= recordCost(record);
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

  /**
   * Searches the whole namespace, because a service that lacks copies is about to become empty. That
   * is rare, and a stall does less harm than an empty service.
   */
  #search(service: DefinedService): readonly InstanceEntry[] {
    const { definition } = service.stored;
    const { namespace } = definition;
    if (++this.#searches <= MAX_SEARCHES) {
      return selectedEntries(this.#state.catalog, definition, {
        revision: revision(0),
        instanceIds: [],
      });
    }
    const matches = this.#matches.get(namespace) ?? possibleMatches(this.#state, namespace);
    this.#matches.set(namespace, matches);
    return [...new Set(matches.get(service))].filter(({ record }) => selects(definition, record));
  }
}

function possibleMatches(
  { catalog, definitions }: RegistryState,
  name: string,
): ReadonlyMap<DefinedService, readonly InstanceEntry[]> {
  const matches = new Map(
    Array.from(definitions.incomplete, (service): [DefinedService, InstanceEntry[]] => [
      service,
      [],
    ]),
  );
  const namespace = definitions.namespaces.get(name);
  if (namespace === undefined) return matches;
  const { selectors } = indexesOf(namespace);
  for (const service of changedServices(catalog, name, [], 0)) {
    for (const entry of entriesOf(service, STATUSES)) {
      for (const match of selectors.candidates(entry.record)) matches.get(match)?.push(entry);
    }
  }
  return matches;
}
