// The effects of a command's changes on the last resorts of protected services.
import type { Revision } from '../../../shared/lib/ids.ts';
import { EVIDENCE_LEVEL } from '../../../shared/model/levels/replay-levels.ts';
import { countByStatus, findService } from '../catalog/catalog.ts';
import type { DefinedService } from '../state/defined-services.ts';
import { updateRecord } from '../health/apply-health.ts';
import { candidateOf, candidateUntilMs, failureOf, stateOf } from '../instance/instance-state.ts';
import { ownStatus } from '../instance/status.ts';
import type { RegistryState } from '../state/registry-state.ts';
import type { Change, InstanceRecord } from '../instance/types.ts';
import { afterClaims, isSameEndpoint, othersAtAddress } from '../health/address-reuse.ts';
import {
  activeLastResort,
  isProtected,
  resolvable,
  saveLastResort,
  servicesOf,
} from '../state/protection-state.ts';

/** Without an actor, which would reveal the other tenant. */
const CONTESTED = { reason: '', actor: '' };

/** Adds the changes of the failed instances whose addresses the command has registered again. */
export function withSuperseded(
  state: RegistryState,
  changes: readonly Change[],
  at: Revision,
): readonly Change[] {
  if (state.catalog.failures === 0) return changes;
  const added: Change[] = [];
  // An instance changes at most once in a revision.
  const isCandidate = (one: InstanceRecord): boolean =>
    one.revision !== at && candidateOf(one) !== undefined;
  for (const { before, after, actor } of changes) {
    if (after?.generation !== at || (before !== undefined && isSameEndpoint(state, before, after)))
      continue;
    if (stateOf(after).kind === 'mirrored') continue;
    for (const other of othersAtAddress(state, after, isCandidate)) {
      const [{ health }, known] = [other, failureOf(other)];
      const failure = known && afterClaims(state, known, [after]);
      if (health === undefined || failure === known) continue;
      const record = { ...other, health: { ...health, failure }, status: ownStatus(other) };
      const cause =
        failure?.kind === 'superseded' ? { reason: 'address_reused', actor } : CONTESTED;
      added.push(updateRecord(state, { ...record, revision: at }, cause));
    }
  }
  return added.length === 0 ? changes : changes.concat(added);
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
      const mayStart = record.status === 'healthy' || failureOf(record) !== undefined;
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
    (isProtected(state, namespace, serviceName) ||
      (state.level >= EVIDENCE_LEVEL && service.failures > 0))
  );
}

/**
 * A fleet recovers one instance at a time, so the others stay in use for the window of the first.
 * After a restore they do not, because the backup may list instances that have long been replaced.
 */
function noteRecovery(state: RegistryState, { before, after }: Change): void {
  const failure = before && candidateOf(before);
  if (failure === undefined || failure.kind === 'restored') return;
  if (after === undefined || ownStatus(after) !== 'healthy') return;
  for (const name of servicesOf(state, after)) {
    const active = activeLastResort(state, { namespace: after.namespace, name });
    if (active === undefined || active.stored.recoveryEndMs !== undefined) continue;
    // A standby that takes over has failed in an earlier incident.
    const isEarlier = candidateUntilMs(failure) < active.stored.sinceMs;
    if (isEarlier && state.level >= EVIDENCE_LEVEL) continue;
    const recoveryEndMs = state.registryTimeMs + failure.windowMs;
    saveLastResort(state, active.standIn, { ...active.stored, recoveryEndMs });
  }
}
