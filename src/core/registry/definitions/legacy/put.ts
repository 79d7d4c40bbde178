// Resolves a service after its definition was put or deleted.
import type { Member } from '../../state/legacy-member.ts';
import { isCopyId } from '../../../../shared/model/routing/copy-id.ts';
import { entriesOf, findService, type InstanceEntry } from '../../catalog/catalog.ts';
import type { StoredDefinition } from '../../codec/definition-codec.ts';
import type { RegistryState } from '../../state/registry-state.ts';
import { STATUSES } from '../../model/selector.ts';
import {
  type DefinedService,
  dependentsOf,
  dropDefinition,
  findDefined,
  saveDefinition,
} from '../../state/defined-services.ts';
import type { Scan, Definition, DefinitionStatus } from '../../model/definition.ts';
import {
  DEFINITION_CHANGED,
  NO_LONGER_MATCHES,
  type RecordWriter,
} from '../../routing/record-writer.ts';
import { selectedEntries } from '../../routing/selection.ts';
import { currentStatus, summarize } from '../../routing/definition-status.ts';
import { FailoverSources } from './failover-sources.ts';
import { MAX_MEMBERS_PER_DEFINITION, newMember, sortedById } from './members.ts';
import { countOthers, isServing, planService } from './plan.ts';
import { Resolution } from './resolution.ts';

/** The limit that rejects a put. */
type Limit = 'members' | 'capacity';

/** A put that has passed all checks. */
interface AcceptedPut {
  readonly stored: StoredDefinition;
  /** The own and selected members, by the original's id. */
  readonly members: ReadonlyMap<string, Member>;
  /** The cost that remains for failover members. */
  readonly capacity: number;
}

const costOfAll = (members: Iterable<Member>): number =>
  [...members].reduce((sum, { cost }) => sum + cost, 0);

function checkPut(state: RegistryState, stored: StoredDefinition, scan: Scan): AcceptedPut | Limit {
  const { definitions } = state;
  const { definition, memberLimit } = stored;
  const existing = findDefined(definitions, definition.namespace, definition.name);
  // The scan does not name every selected instance.
  if (scan.instanceIds.length > MAX_MEMBERS_PER_DEFINITION) return 'members';
  const members = new Map<string, Member>();
  const instanceIds = [...scan.instanceIds, ...(existing?.members.keys() ?? [])];
  for (const entry of originalsOf(state, definition, { ...scan, instanceIds })) {
    const { instanceId, serviceName } = entry.record;
    const role = serviceName === definition.name ? 'own' : 'selected';
    members.set(instanceId, newMember(definition, role, entry));
    if (members.size > MAX_MEMBERS_PER_DEFINITION) return 'members';
  }
  const usedByOthers = definitions.used - costOfAll(existing?.members.values() ?? []);
  const capacity = memberLimit - usedByOthers - costOfAll(members.values());
  return capacity < 0 ? 'capacity' : { stored, members, capacity };
}

/** Yields the instances that the definition reweights or selects. */
function* originalsOf(
  { catalog }: RegistryState,
  definition: Definition,
  scan: Scan,
): Generator<InstanceEntry> {
  const { namespace, name, split } = definition;
  for (const entry of entriesOf(
    findService(catalog, namespace, name),
    split.length > 0 ? STATUSES : [],
  )) {
    if (!isCopyId(entry.record.instanceId)) yield entry;
  }
  yield* selectedEntries(catalog, definition, scan);
}

export function previewStatus(
  state: RegistryState,
  stored: StoredDefinition,
  scan: Scan,
): DefinitionStatus | Limit {
  const put = checkPut(state, stored, scan);
  if (typeof put === 'string') return put;
  const { members, capacity } = put;
  const { definition } = stored;
  const current = [
    ...(findDefined(state.definitions, definition.namespace, definition.name)?.members.values() ??
      []),
  ];
  const unweighted = countOthers(state.catalog, definition, current);
  const weighted = current.filter(({ role }) => role === 'own');
  const others =
    definition.split.length > 0
      ? { total: 0, healthy: 0 }
      : {
          total: unweighted.total + weighted.length,
          healthy: unweighted.healthy + weighted.filter(({ isHealthy }) => isHealthy).length,
        };
  const plan = planService(new FailoverSources(state), {
    definition,
    members,
    otherHealthy: others.healthy,
    capacity,
  });
  return {
    healthy: plan.serving,
    total: others.total + plan.members.length,
    ...summarize(stored, plan.members, (member) => isServing(member, plan.shares)),
    incomplete: plan.isIncomplete,
  };
}

export function resolveWrite(
  state: RegistryState,
  writer: RecordWriter,
  stored: StoredDefinition,
  scan: Scan,
): DefinitionStatus | Limit {
  const resolution = new Resolution(state, writer);
  const { namespace, name } = stored.definition;
  const existing = findDefined(state.definitions, namespace, name);
  if (!stored.isDeleted) {
    const put = checkPut(state, stored, scan);
    if (typeof put === 'string') return put;
    const service = saveDefinition(state, stored);
    replaceMembers(resolution, service, put);
    resolution.settle(service, DEFINITION_CHANGED, put.capacity);
  } else if (existing !== undefined) {
    releaseAll(resolution, existing, () => true);
    dropDefinition(state, existing);
  }
  for (const dependent of dependentsOf(state.definitions, namespace, name))
    resolution.settle(dependent, 'split');
  return currentStatus(state, namespace, name);
}

function releaseAll(
  resolution: Resolution,
  service: DefinedService,
  isObsolete: (member: Member) => boolean,
): void {
  for (const member of sortedById([...service.members.values()].filter(isObsolete))) {
    resolution.release(
      service,
      member,
      member.role === 'own' ? DEFINITION_CHANGED : NO_LONGER_MATCHES,
    );
  }
}

/** Keeps the records of members that stay. `settle` decides which former copies stay by failover. */
function replaceMembers(resolution: Resolution, service: DefinedService, put: AcceptedPut): void {
  const { definition } = put.stored;
  const isDropped = ({ original }: Member): boolean => !put.members.has(original.record.instanceId);
  releaseAll(resolution, service, (member) => member.role === 'own' && isDropped(member));
  for (const { original } of [...service.members.values()].filter(isDropped)) {
    resolution.admit(service, newMember(definition, 'failover', original), DEFINITION_CHANGED);
  }
  for (const member of put.members.values()) resolution.admit(service, member, DEFINITION_CHANGED);
}
