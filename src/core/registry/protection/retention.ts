// Decides which failed instances a protected service still needs.
import { copiesOf, isLastResort } from '../catalog/catalog.ts';
import { candidateOf, candidateUntilMs } from '../instance/instance-state.ts';
import type { InstanceRecord } from '../instance/types.ts';
import { activeLastResort, isProtectedMember, mayGuard } from '../state/protection-state.ts';
import type { RegistryState } from '../state/registry-state.ts';
import { hasEndedFor } from './last-resort.ts';

export const getsTraffic = (
  { catalog }: RegistryState,
  record: InstanceRecord,
  counts: (service: string) => boolean = () => true,
): boolean =>
  isLastResort(record) ||
  copiesOf(catalog, record.namespace, record.instanceId)
    .values()
    .some((copy) => isLastResort(copy.record) && counts(copy.record.serviceName));

/** Whether the instance can still become a last resort. */
export function isEligible(state: RegistryState, record: InstanceRecord): boolean {
  const failure = candidateOf(record);
  if (failure === undefined) return false;
  // One that is outranked in a last resort returns if the others stop.
  const active = activeLastResort(state, { namespace: record.namespace, name: record.serviceName });
  const sinceMs = active?.stored.sinceMs ?? state.registryTimeMs;
  return sinceMs <= candidateUntilMs(failure) && isProtectedMember(state, record);
}

/** Whether the instance must not be removed: it is a last resort, or a candidate that runs. */
export function mustKeep(state: RegistryState, record: InstanceRecord): boolean {
  const failure = candidateOf(record);
  if (failure === undefined) return false;
  const service = { namespace: record.namespace, name: record.serviceName };
  const isExtended = failure.extendedMs !== undefined && !hasEndedFor(state, service, failure);
  const isInUse = getsTraffic(state, record, (name) => mayGuard(state, name, record));
  return isInUse || (isExtended && isEligible(state, record));
}
