// Decides which failed instances a protected service still needs.
import { CONNECTION_LEVEL } from '../../../shared/model/levels/command-levels.ts';
import { copiesOf, findService, isLastResort } from '../catalog/catalog.ts';
import {
  candidateOf,
  candidateUntilMs,
  failureOf,
  hasMissedTtl,
} from '../instance/instance-state.ts';
import { ownStatus } from '../instance/status.ts';
import type { InstanceRecord } from '../instance/types.ts';
import {
  activeLastResort,
  hasEndedFor,
  isProtectedMember,
  mayGuard,
} from '../state/protection-state.ts';
import type { RegistryState } from '../state/registry-state.ts';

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

/** Whether no other instance can fail together with this one, as its last resort would require. */
function isAlone({ catalog, level }: RegistryState, record: InstanceRecord): boolean {
  const { namespace, serviceName, instanceId } = record;
  if (level < CONNECTION_LEVEL || copiesOf(catalog, namespace, instanceId).size > 0) return false;
  return findService(catalog, namespace, serviceName)?.total === 1;
}

/** Whether the instance must stay registered for one more TTL when it misses its own. */
export function retains(
  state: RegistryState,
  record: InstanceRecord,
  isConnected: boolean,
): boolean {
  if (hasMissedTtl(record) || !isProtectedMember(state, record)) return false;
  if (failureOf(record) !== undefined) return true;
  return ownStatus(record) === 'healthy' && (isConnected || !isAlone(state, record));
}

/** Whether the instance must not be removed: it is a last resort, or a candidate that runs. */
export function mustKeep(state: RegistryState, record: InstanceRecord): boolean {
  const failure = candidateOf(record);
  if (failure === undefined) return false;
  if (failure.kind === 'restored' && !failure.isConnected && isAlone(state, record)) return false;
  const service = { namespace: record.namespace, name: record.serviceName };
  const isExtended = failure.extendedMs !== undefined && !hasEndedFor(state, service, failure);
  const isInUse = getsTraffic(state, record, (name) => mayGuard(state, name, record));
  return isInUse || (isExtended && isEligible(state, record));
}
