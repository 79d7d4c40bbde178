// The effects of a command's changes on the last resorts of protected services.
import type { Revision } from '../../../shared/lib/ids.ts';
import { countByStatus, findService } from '../catalog.ts';
import type { DefinedService } from '../definitions/defined-services.ts';
import { updateRecord } from '../health/apply-health.ts';
import { ownStatus } from '../health/status.ts';
import { holderOf } from '../holder.ts';
import type { RegistryState } from '../registry-state.ts';
import type { Change, InstanceRecord } from '../types.ts';
import { othersAtAddress } from './failures.ts';
import {
  activeLastResort,
  isProtected,
  resolvable,
  saveLastResort,
  servicesOf,
} from './protection-state.ts';

/** Adds the changes of the failed instances whose addresses the command has given to other services. */
export function withSuperseded(
  state: RegistryState,
  changes: readonly Change[],
  at: Revision,
): readonly Change[] {
  if (state.catalog.failures === 0) return changes;
  const added: Change[] = [];
  for (const { before, after, actor } of changes) {
    if (after?.generation !== at || (before !== undefined && isSameEndpoint(before, after)))
      continue;
    if (after.health?.isUnverified) continue;
    for (const other of othersAtAddress(state, after)) {
      const { health, revision } = other;
      // An instance changes at most once in a revision.
      if (health?.failure === undefined || health.failure.kind === 'superseded' || revision === at)
        continue;
      const failure = { ...health.failure, kind: 'superseded' } as const;
      const record = { ...other, health: { ...health, failure }, status: ownStatus(other) };
      const cause = { reason: 'address_reused', actor };
      added.push(updateRecord(state, { ...record, revision: at }, cause));
    }
  }
  return added.length === 0 ? changes : changes.concat(added);
}

function isSameEndpoint(before: InstanceRecord, after: InstanceRecord): boolean {
  const [one, other] = [holderOf(before), holderOf(after)];
  return (
    one.serviceName === other.serviceName && one.host === other.host && one.port === other.port
  );
}

/**
 * Notes the recoveries among the changes. Returns the services whose last resort may have to start,
 * change or end.
 */
export function followFailures(
  state: RegistryState,
  changes: readonly Change[],
): readonly DefinedService[] {
  if (state.catalog.failures === 0 && state.protection.lastResorts.size === 0) return [];
  const services = new Map<string, DefinedService>();
  for (const change of changes) {
    noteRecovery(state, change);
    for (const record of [change.before, change.after]) {
      if (record === undefined) continue;
      const service = { namespace: record.namespace, name: record.serviceName };
      const key = `${service.namespace}/${service.name}`;
      if (services.has(key)) continue;
      const mayStart = record.status === 'healthy' || record.health?.failure !== undefined;
      if (activeLastResort(state, service) || (mayStart && needsLastResort(state, record)))
        services.set(key, resolvable(state, service));
    }
  }
  return [...services.values()];
}

function needsLastResort(
  state: RegistryState,
  { namespace, serviceName }: InstanceRecord,
): boolean {
  const service = findService(state.catalog, namespace, serviceName);
  return (
    service !== undefined &&
    countByStatus(service, 'healthy') === service.lastResorts &&
    countByStatus(service, 'unhealthy') > 0 &&
    isProtected(state, namespace, serviceName)
  );
}

/**
 * A fleet recovers one instance at a time, so the others stay in use for the window of the first.
 * After a restore they do not, because the backup may list instances that have long been replaced.
 */
function noteRecovery(state: RegistryState, { before, after }: Change): void {
  const failure = before?.health?.failure;
  if (failure?.kind !== 'failed' || after === undefined || ownStatus(after) !== 'healthy') return;
  for (const name of servicesOf(state, after)) {
    const active = activeLastResort(state, { namespace: after.namespace, name });
    if (active === undefined || active.stored.recoveryEndMs !== undefined) continue;
    const recoveryEndMs = state.registryTimeMs + failure.windowMs;
    saveLastResort(state, active.standIn, { ...active.stored, recoveryEndMs });
  }
}
