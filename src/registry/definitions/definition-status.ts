// Summarizes the result of a service definition: as it is now, or as a put would leave it.
import { countByStatus, findService } from '../catalog.ts';
import type { StoredDefinition } from '../codec/definition-codec.ts';
import type { RegistryState } from '../registry-state.ts';
import { findDefined, type Member } from './defined-services.ts';
import type { DefinitionStatus } from './definition.ts';
import { isServing, type Plan } from './plan.ts';

const NO_DEFINITION = {
  copies: 0,
  activeFailover: [],
  splitHealthy: [],
  incomplete: false,
  updatedAtMs: 0,
  updatedBy: '',
} as const;

const getsTraffic = ({ published }: Member): boolean => published?.record.status === 'healthy';

/** For a service without a definition, only `healthy` and `total` are set. */
export function currentStatus(
  { catalog, definitions }: RegistryState,
  namespace: string,
  name: string,
): DefinitionStatus {
  const entry = findService(catalog, namespace, name);
  const service = findDefined(definitions, namespace, name);
  return {
    healthy: entry === undefined ? 0 : countByStatus(entry, 'healthy'),
    total: entry?.total ?? 0,
    ...(service
      ? summarize(service.stored, [...service.members.values()], getsTraffic)
      : NO_DEFINITION),
  };
}

/** `others` is the number of the service's instances that are not members. */
export const plannedStatus = (
  stored: StoredDefinition,
  { members, shares, serving, isIncomplete }: Plan,
  others: number,
): DefinitionStatus => ({
  healthy: serving,
  total: others + members.length,
  ...summarize(stored, members, (member) => isServing(member, shares)),
  incomplete: isIncomplete,
});

function summarize(
  { definition, incomplete, updatedAtMs, updatedBy }: StoredDefinition,
  members: readonly Member[],
  isHealthy: (member: Member) => boolean,
): Omit<DefinitionStatus, 'healthy' | 'total'> {
  const { split, failover } = definition;
  const splitHealthy = split.length === 0 ? [] : [0, ...split.map(() => 0)];
  const active = new Set<string>();
  let copies = 0;
  for (const member of members) {
    const { role, subset, original } = member;
    if (role !== 'own') copies += 1;
    if (role === 'failover') active.add(original.record.serviceName);
    if (split.length > 0 && isHealthy(member))
      splitHealthy[subset] = (splitHealthy[subset] ?? 0) + 1;
  }
  const activeFailover = failover.filter((name) => active.has(name));
  return { copies, activeFailover, splitHealthy, incomplete, updatedAtMs, updatedBy };
}
