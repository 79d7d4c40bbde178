// Follow-up entries, with which the leader continues the work that earlier entries have deferred.
import { FOLLOW_UP_LEVEL } from '../../../shared/model/command-levels.ts';
import type { Steps } from '../../../shared/lib/time-slicing.ts';
import type { ResolveDefinitions } from '../command.ts';
import type { RegistryState } from '../registry-state.ts';
import { findDefined, freeCapacity, saveDefinition } from './defined-services.ts';
import { DEFINITION_CHANGED, type RecordWriter } from './record-writer.ts';
import { Resolver, type Task } from './resolver.ts';
import { MAX_SCAN_IDS, scanNamespace } from './selection.ts';

const MAX_SERVICES = 16;

/** Also queues the services that have waited for capacity, if some is free. */
export function needsFollowUp(state: RegistryState, memberLimit: number): boolean {
  if (state.level < FOLLOW_UP_LEVEL) return false;
  const { queue, incomplete } = state.definitions;
  for (const service of incomplete) {
    if (freeCapacity(state, service.stored.definition, memberLimit) > 0) queue.add(service);
  }
  return !queue.isEmpty;
}

export function* prepareFollowUp(
  state: RegistryState,
  memberLimit: number,
): Steps<ResolveDefinitions> {
  const services: ResolveDefinitions['services'][number][] = [];
  let scanned = 0;
  for (const { stored } of state.definitions.queue.first(MAX_SERVICES)) {
    const { definition, version, incomplete } = stored;
    const scan = incomplete
      ? yield* scanNamespace(state, definition, { onlyMissing: true })
      : undefined;
    services.push({ namespace: definition.namespace, name: definition.name, version, scan });
    scanned += scan?.instanceIds.length ?? 0;
    if (scanned >= MAX_SCAN_IDS) break;
  }
  return { kind: 'resolveDefinitions', memberLimit, services };
}

export function applyFollowUp(
  state: RegistryState,
  writer: RecordWriter,
  { services, memberLimit }: ResolveDefinitions,
): void {
  const tasks = new Map<string, Task>();
  for (const { namespace, name, version, scan } of services) {
    const service = findDefined(state.definitions, namespace, name);
    if (service === undefined) continue;
    const { stored, key } = service;
    if (stored.memberLimit !== memberLimit) saveDefinition(state, { ...stored, memberLimit });
    const isCurrent = stored.version === version && !stored.isDeleted;
    tasks.set(key, { service, reason: DEFINITION_CHANGED, scan: isCurrent ? scan : undefined });
  }
  new Resolver(state, writer).run([...tasks.values()]);
}
