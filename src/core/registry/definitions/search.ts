// Searches a namespace within `apply`, because a service that lacks copies is about to become
// empty. That is rare, and a short stall does less harm than an empty service.
import { PROTECTION_LEVEL } from '../../../shared/model/levels/replay-levels.ts';
import { revision } from '../../../shared/lib/ids.ts';
import { entriesOf, type InstanceEntry } from '../catalog/catalog.ts';
import { failureOf } from '../instance/instance-state.ts';
import { ownStatus } from '../instance/status.ts';
import type { RegistryState } from '../state/registry-state.ts';
import { STATUSES } from '../model/selector.ts';
import type { InstanceRecord } from '../instance/types.ts';
import { freeFanOut } from '../routing/capacity.ts';
import { type DefinedService, namespaceOf, selectorsOf } from '../state/defined-services.ts';
import { type Definition, selects, sharesOf, subsetOf } from '../model/definition.ts';
import { isMarked } from './incomplete-marks.ts';
import { hasPortIn } from '../routing/members.ts';
import { changedServices, lacksCopy, selectedEntries } from '../routing/selection.ts';
import { Exclusions } from '../state/selector-index.ts';
import {
  complexityOf,
  CONDITIONS_PER_UNIT,
  MATCH_BUDGET,
  MATCHES_PER_UNIT,
  WorkBudget,
} from './work-budget.ts';

/** From this many searches in one command on, one pass through the selector index is faster. */
const MAX_SEARCHES = 4;

/** Whether a further copy of the instance could get traffic, if only as a last resort. */
export function mayRescue(state: RegistryState, record: InstanceRecord): boolean {
  if (state.level < PROTECTION_LEVEL) return true;
  const mayServe = ownStatus(record) === 'healthy' || failureOf(record) !== undefined;
  return mayServe && freeFanOut(state, record, true) > 0;
}

/** The instances that a service may copy. From PROTECTION_LEVEL on, only the first of each kind. */
class Matches {
  readonly entries = new Set<InstanceEntry>();
  readonly #state: RegistryState;
  readonly #definition: Definition;
  readonly #kinds = new Set<string>();
  /** The subsets with a share that have no healthy instance with a port yet. */
  readonly #missing: Set<number>;

  constructor(state: RegistryState, definition: Definition) {
    this.#state = state;
    this.#definition = definition;
    this.#missing = new Set(sharesOf(definition).flatMap((share, at) => (share > 0 ? at : [])));
  }

  get isComplete(): boolean {
    return this.#missing.size === 0;
  }

  add(entry: InstanceEntry): void {
    const { record } = entry;
    const definition = this.#definition;
    if (!selects(definition, record)) return;
    if (this.#state.level >= PROTECTION_LEVEL) {
      if (!lacksCopy(this.#state.catalog, definition, entry)) return;
      // Any failed instance may be the one that qualifies for a last resort.
      if (ownStatus(record) === 'healthy' && !this.#addKind(record)) return;
    }
    this.entries.add(entry);
  }

  /** Returns whether the healthy instance is the first of its kind. */
  #addKind(record: InstanceRecord): boolean {
    const subset = subsetOf(this.#definition, record);
    const hasPort = hasPortIn(this.#definition.ports, record);
    if (hasPort) this.#missing.delete(subset);
    const kind = `${subset}/${hasPort}`;
    if (this.#kinds.has(kind)) return false;
    this.#kinds.add(kind);
    return true;
  }
}

/** The searches of one command. */
export class Search {
  readonly #state: RegistryState;
  readonly #budget: WorkBudget;
  #searches = 0;
  /** By namespace, the matches of each incomplete service. */
  readonly #matches = new Map<string, ReadonlyMap<DefinedService, Matches>>();

  constructor(state: RegistryState) {
    this.#state = state;
    this.#budget = new WorkBudget(state.level, MATCH_BUDGET);
  }

  find(service: DefinedService): readonly InstanceEntry[] {
    const { definition } = service.stored;
    const { namespace } = definition;
    if (++this.#searches <= MAX_SEARCHES) {
      const matches = new Matches(this.#state, definition);
      const everything = { revision: revision(0), instanceIds: [] };
      for (const entry of selectedEntries(this.#state.catalog, definition, everything)) {
        if (mayRescue(this.#state, entry.record)) matches.add(entry);
        if (matches.isComplete) break;
      }
      return [...matches.entries];
    }
    const all = this.#matches.getOrInsertComputed(namespace, () => this.#matchAll(service));
    return [...(all.get(service)?.entries ?? [])];
  }

  #matchAll(first: DefinedService): ReadonlyMap<DefinedService, Matches> {
    const state = this.#state;
    const { namespace } = first.stored.definition;
    const defined = namespaceOf(state.definitions, first);
    const all = new Map<DefinedService, Matches>();
    const selectors = selectorsOf(defined);
    const exclusions = new Exclusions<DefinedService>(
      (one) => all.get(one)?.isComplete ?? !isMarked(state, one),
    );
    for (const source of changedServices(state.catalog, namespace, [], 0)) {
      for (const entry of entriesOf(source, STATUSES)) {
        if (!this.#budget.has(namespace)) return all;
        if (!mayRescue(state, entry.record)) continue;
        const { items, tests } = selectors.candidates(entry.record, exclusions);
        this.#budget.spend(namespace, tests / CONDITIONS_PER_UNIT);
        // The matches are not copied yet, so they are counted here against the fan-out.
        for (const service of items.slice(0, freeFanOut(state, entry.record, true))) {
          const matches = all.getOrInsertComputed(
            service,
            () => new Matches(state, service.stored.definition),
          );
          matches.add(entry);
          this.#budget.spend(namespace, complexityOf(service) / MATCHES_PER_UNIT);
        }
      }
    }
    return all;
  }
}
