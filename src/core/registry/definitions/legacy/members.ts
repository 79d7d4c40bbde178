// The members of defined services below FOLLOW_UP_LEVEL. This folder resolves every definition
// within one log entry, under a limit for the whole cluster. Old entries and clusters with older
// members depend on its exact results, so its behaviour never changes.
import type { Member } from '../../state/legacy-member.ts';
import { parseCopyId } from '../../../../shared/model/routing/copy-id.ts';
import {
  type Catalog,
  entriesOf,
  findInstance,
  findService,
  type InstanceEntry,
} from '../../catalog/catalog.ts';
import { registeredWeightOf } from '../../instance/body-scan.ts';
import { hasRouting } from '../../instance/routing-fields.ts';
import { STATUSES } from '../../model/selector.ts';
import { ownStatus } from '../../instance/status.ts';
import type { InstanceRecord } from '../../instance/types.ts';
import {
  type DefinedService,
  definedServices,
  type Definitions,
  namespaceOf,
} from '../../state/defined-services.ts';
import { type Definition, selects, subsetOf } from '../../model/definition.ts';

/** Copied or reweighted instances of one service. */
export const MAX_MEMBERS_PER_DEFINITION = 1000;

/** Never negative, so that lowering the limit removes no member. */
export const freeCapacity = ({ limit, used }: Definitions): number => Math.max(0, limit - used);

export const idOf = (member: Member): string => member.original.record.instanceId;

/** The order of a service's members differs between nodes, and the order of changes must not. */
export const sortedById = (members: readonly Member[]): readonly Member[] =>
  members.toSorted((one, other) => (idOf(one) < idOf(other) ? -1 : 1));

/** The most that one port mapping adds to a copy: its name, its number and their framing. */
const PORT_BYTES = 72;

export const costOf = ({ ports }: Definition, { bodyLength }: InstanceRecord): number =>
  1 + ((bodyLength + PORT_BYTES * ports.length) >>> 10);

export function newMember(
  definition: Definition,
  role: Member['role'],
  original: InstanceEntry,
): Member {
  const { record } = original;
  return {
    role,
    original,
    published: role === 'own' ? original : undefined,
    cost: costOf(definition, record),
    subset: subsetOf(definition, record),
    registeredWeight: registeredWeightOf(record),
    isHealthy: ownStatus(record) === 'healthy',
  };
}

/** Adds a member, or replaces the one with the same original. */
export function setMember(definitions: Definitions, service: DefinedService, member: Member): void {
  const { instanceId } = member.original.record;
  const previous = service.members.get(instanceId);
  service.members.set(instanceId, member);
  definitions.used += member.cost - (previous?.cost ?? 0);
  if (previous !== undefined) return;
  const { memberships } = namespaceOf(definitions, service);
  const services = memberships.get(instanceId) ?? [];
  const position = services.findLastIndex(({ key }) => key < service.key) + 1;
  memberships.set(instanceId, services.toSpliced(position, 0, service));
}

export function deleteMember(
  definitions: Definitions,
  service: DefinedService,
  { original, cost }: Member,
): void {
  const { instanceId } = original.record;
  service.members.delete(instanceId);
  definitions.used -= cost;
  const { memberships } = namespaceOf(definitions, service);
  const remaining = memberships.get(instanceId)?.filter((other) => other !== service) ?? [];
  if (remaining.length === 0) memberships.delete(instanceId);
  else memberships.set(instanceId, remaining);
}

/** Rebuilds the members after the state was loaded. */
export function linkMembers(definitions: Definitions, catalog: Catalog): void {
  for (const service of definedServices(definitions)) {
    const { definition } = service.stored;
    const { namespace, name } = definition;
    for (const entry of entriesOf(findService(catalog, namespace, name), STATUSES)) {
      const { instanceId } = entry.record;
      const original = findInstance(
        catalog,
        namespace,
        parseCopyId(instanceId)?.originalId ?? instanceId,
      );
      // A missing record shows up as a hash mismatch.
      if (!hasRouting(entry.record) || original === undefined) continue;
      const copyRole = selects(definition, original.record) ? 'selected' : 'failover';
      const member = newMember(definition, original === entry ? 'own' : copyRole, original);
      setMember(definitions, service, { ...member, published: entry });
    }
  }
}
