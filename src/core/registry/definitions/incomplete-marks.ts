// Marks services as incomplete, so that the leader scans for the instances that they lack. An entry
// stores a limited number of marks. Beyond it, one flag stands for all selectors of the namespace,
// until follow-up entries have marked each (docs/design/routing.md).
import type { RegistryState } from '../state/registry-state.ts';
import {
  type DefinedNamespace,
  type DefinedService,
  namespaceOf,
  saveDefinition,
  sortedServices,
} from '../state/defined-services.ts';
import { MARK_BUDGET, type WorkBudget } from './work-budget.ts';

/** Whether the service has a mark, or its namespace's flag stands for one. */
export const isMarked = ({ definitions }: RegistryState, service: DefinedService): boolean =>
  service.stored.incomplete ||
  (service.conditions !== undefined && namespaceOf(definitions, service).flagged !== undefined);

export function markIncomplete(
  state: RegistryState,
  service: DefinedService,
  budget: WorkBudget,
): void {
  if (isMarked(state, service)) return;
  const { stored, conditions } = service;
  const { namespace } = stored.definition;
  const marksNamespace = conditions !== undefined && !budget.has(namespace);
  budget.spend(namespace, 1);
  saveDefinition(state, { ...stored, incomplete: true, ...(marksNamespace && { marksNamespace }) });
}

/** Stores the next marks that the namespace's flag stands for, and removes it after the last. */
export function continueMarking(state: RegistryState, namespace: DefinedNamespace): void {
  const { flagged } = namespace;
  if (flagged === undefined) return;
  let budget = MARK_BUDGET;
  for (const service of sortedServices(namespace)) {
    if (service.conditions === undefined || service.stored.incomplete) continue;
    if (budget-- === 0) return;
    saveDefinition(state, { ...service.stored, incomplete: true });
    state.definitions.queue.add(service);
  }
  saveDefinition(state, { ...flagged.stored, marksNamespace: undefined });
}
