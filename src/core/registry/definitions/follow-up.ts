// Follow-up entries, with which the leader continues the work that earlier entries have deferred.
import { FOLLOW_UP_LEVEL } from '../../../shared/model/levels/replay-levels.ts';
import type { Steps } from '../../../shared/scheduling/time-slicing.ts';
import { findInstance, findService } from '../catalog/catalog.ts';
import type { ResolveDefinitions } from '../model/command.ts';
import { type Definition, type Scan, selects } from '../model/definition.ts';
import { dueMs } from '../protection/last-resort.ts';
import { findLastResort, resolvable } from '../state/protection-state.ts';
import { endRestoreIfDue, isRestoreDue } from '../protection/restore.ts';
import type { RegistryState } from '../state/registry-state.ts';
import { hasCapacity } from '../routing/capacity.ts';
import { prepareCohorts } from '../routing/cohorts.ts';
import { IDS_PER_MEMBER } from '../routing/excerpt.ts';
import { findDefined, saveDefinition } from '../state/defined-services.ts';
import { continueMarking } from './incomplete-marks.ts';
import { DEFINITION_CHANGED, type RecordWriter } from '../routing/record-writer.ts';
import { MAX_SERVICES, Resolver, type Task } from './resolver.ts';
import {
  INSTANCES_PER_STEP,
  lacksCopy,
  MAX_SCAN_IDS,
  scanNamespace,
} from '../routing/selection.ts';

/**
 * While a time limit runs, an entry records the registry time at least this often. A new leader
 * continues from the last entry, so without them frequent elections would stop the clock.
 */
const CLOCK_INTERVAL_MS = 10_000;

/**
 * Also queues the services that have waited for capacity, if some is free, and those whose last
 * resort ends by the registry time `nowMs`.
 */
export function needsFollowUp(state: RegistryState, memberLimit: number, nowMs: number): boolean {
  if (state.level < FOLLOW_UP_LEVEL) return false;
  const { queue } = state.definitions;
  queueWaiting(state, memberLimit);
  const { lastResorts, settings } = state.protection;
  for (const { stored, standIn } of lastResorts.values()) {
    if (nowMs >= dueMs(stored)) queue.add(resolvable(state, standIn.stored.definition));
  }
  const { failures, candidatesUntilMs } = state.catalog;
  const hasCandidates = failures > 0 && state.registryTimeMs <= candidatesUntilMs;
  const hasTimeLimit = lastResorts.size > 0 || settings.restore !== undefined || hasCandidates;
  const isClockDue = hasTimeLimit && nowMs >= state.registryTimeMs + CLOCK_INTERVAL_MS;
  return !queue.isEmpty || isClockDue || isRestoreDue(state, nowMs);
}

function queueWaiting(state: RegistryState, memberLimit: number): void {
  const { queue, waiting, dropped } = state.definitions;
  if (waiting.all.size === 0) return;
  const capacity = `${memberLimit}/${state.catalog.releases}/${dropped}`;
  for (const service of waiting.takeReleased()) queue.add(service);
  for (const service of waiting.takeUnchecked(capacity))
    if (hasCapacity(state, service.stored, memberLimit)) queue.add(service);
}

export function* prepareFollowUp(
  state: RegistryState,
  memberLimit: number,
): Steps<ResolveDefinitions> {
  const services: ResolveDefinitions['services'][number][] = [];
  let scanned = 0;
  for (const { stored } of state.definitions.queue.first(MAX_SERVICES)) {
    const { definition, version, incomplete } = stored;
    if (findDefined(state.definitions, definition.namespace, definition.name))
      yield* prepareCohorts(state, definition);
    const scan = incomplete ? yield* scanMissing(state, definition) : undefined;
    services.push({ namespace: definition.namespace, name: definition.name, version, scan });
    scanned += scan?.instanceIds.length ?? 0;
    if (scanned >= MAX_SCAN_IDS) break;
  }
  return { kind: 'resolveDefinitions', memberLimit, services };
}

/**
 * For a large service, one scan supplies many entries. Their lists exceed MAX_SCAN_IDS, so none
 * claims to be complete, and the last entry has a scan of its own.
 */
function* scanMissing(state: RegistryState, definition: Definition): Steps<Scan> {
  const { catalog, definitions, revision } = state;
  const { namespace, name } = definition;
  const index = definitions.namespaces.get(namespace)?.indexes.get(name);
  if (index?.definition !== definition)
    return yield* scanNamespace(state, definition, { onlyMissing: true });
  const instanceIds: string[] = [];
  for (let read = 1; instanceIds.length <= MAX_SCAN_IDS && index.backlog.length > 0; read++) {
    const entry = findInstance(catalog, namespace, index.backlog.pop() ?? '');
    if (entry && selects(definition, entry.record) && lacksCopy(catalog, definition, entry))
      instanceIds.push(entry.record.instanceId);
    if (read % INSTANCES_PER_STEP === 0) yield INSTANCES_PER_STEP;
  }
  index.backlog.push(...instanceIds.toReversed());
  if (instanceIds.length > MAX_SCAN_IDS) return { revision, instanceIds };
  const members = findService(catalog, namespace, name)?.total ?? 0;
  const limit = Math.max(MAX_SCAN_IDS + 1, IDS_PER_MEMBER * members);
  const scan = yield* scanNamespace(state, definition, { onlyMissing: true, limit });
  index.backlog = scan.instanceIds.toReversed();
  return { ...scan, instanceIds: scan.instanceIds.slice(0, MAX_SCAN_IDS + 1) };
}

export function applyFollowUp(
  state: RegistryState,
  writer: RecordWriter,
  { services, memberLimit }: ResolveDefinitions,
): void {
  endRestoreIfDue(state);
  const marking = services
    .map(({ namespace }) => state.definitions.namespaces.get(namespace))
    .find((namespace) => namespace?.flagged !== undefined);
  if (marking !== undefined) continueMarking(state, marking);
  const tasks = new Map<string, Task>();
  for (const { namespace, name, version, scan } of services) {
    const standIn = findLastResort(state, { namespace, name })?.standIn;
    const service = findDefined(state.definitions, namespace, name) ?? standIn;
    if (service === undefined) continue;
    // The service may have got a definition since it was queued.
    if (standIn !== undefined && standIn !== service)
      state.definitions.queue.endTurn(standIn, true);
    const { stored, key } = service;
    if (service !== standIn && stored.memberLimit !== memberLimit)
      saveDefinition(state, { ...stored, memberLimit });
    const isCurrent = stored.version === version && !stored.isDeleted;
    tasks.set(key, { service, reason: DEFINITION_CHANGED, scan: isCurrent ? scan : undefined });
  }
  new Resolver(state, writer).run([...tasks.values()]);
}
