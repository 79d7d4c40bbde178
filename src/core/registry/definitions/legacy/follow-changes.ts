// Updates the defined services after a command has changed registered instances.
import { Exclusions } from '../../state/selector-index.ts';
import type { Member } from '../../state/legacy-member.ts';
import { NO_LONGER_MATCHES, type RecordWriter } from '../../routing/record-writer.ts';
import {
  newMember,
  costOf,
  deleteMember,
  freeCapacity,
  MAX_MEMBERS_PER_DEFINITION,
} from './members.ts';
import { findInstance, type InstanceEntry } from '../../catalog/catalog.ts';
import type { RegistryState } from '../../state/registry-state.ts';
import type { Change } from '../../instance/types.ts';
import {
  byKey,
  type DefinedNamespace,
  type DefinedService,
  type Definitions,
  dependentsOf,
  selectorsOf,
} from '../../state/defined-services.ts';
import { selects } from '../../model/definition.ts';
import { Resolution } from './resolution.ts';

interface Update {
  readonly definitions: Definitions;
  readonly resolution: Resolution;
  /** The services to settle. */
  readonly affected: Set<DefinedService>;
  readonly incomplete: Exclusions<DefinedService>;
}

/** Adds the changes that follow from those that the writer already has. */
export function followChanges(state: RegistryState, writer: RecordWriter): void {
  const { definitions, catalog } = state;
  const resolution = new Resolution(state, writer);
  const incomplete = new Exclusions<DefinedService>(({ stored }) => stored.incomplete);
  const update = { incomplete, definitions, resolution, affected: new Set<DefinedService>() };
  const targets = new Set<readonly DefinedService[]>();
  for (const change of writer.changes.slice()) {
    const record = change.after ?? change.before;
    const namespace = record && definitions.namespaces.get(record.namespace);
    if (record === undefined || namespace === undefined) continue;
    const entry = change.after && findInstance(catalog, record.namespace, record.instanceId);
    for (const service of namespace.memberships.get(record.instanceId) ?? []) {
      const member = service.members.get(record.instanceId);
      if (member !== undefined) updateMember(update, service, member, change);
    }
    if (entry !== undefined) addMemberships(update, namespace, entry, change.reason);
    for (const one of [change.before, change.after]) {
      const own = one && namespace.services.get(one.serviceName);
      if (own !== undefined && own.stored.definition.failover.length > 0) update.affected.add(own);
      const dependents = one && dependentsOf(state.definitions, one.namespace, one.serviceName);
      if (dependents !== undefined) targets.add(dependents);
    }
  }
  for (const dependents of targets) for (const service of dependents) update.affected.add(service);
  for (const service of [...update.affected].toSorted(byKey)) resolution.settle(service, 'split');
}

/** Keeps or releases an existing member whose original has changed. */
function updateMember(
  { definitions, resolution, affected }: Update,
  service: DefinedService,
  member: Member,
  { after, reason }: Change,
): void {
  const { definition } = service.stored;
  affected.add(service);
  const staysInRole =
    after !== undefined &&
    (member.role === 'own'
      ? after.serviceName === definition.name
      : after.serviceName !== definition.name &&
        selects(definition, after) === (member.role === 'selected'));
  if (staysInRole && costOf(definition, after) - member.cost <= freeCapacity(definitions)) {
    resolution.admit(service, newMember(definition, member.role, member.original), reason);
  } else if (member.role === 'own') {
    // The command has already removed the record, or written it with its registered weight.
    deleteMember(definitions, service, member);
  } else {
    resolution.release(service, member, after === undefined ? reason : NO_LONGER_MATCHES);
  }
}

/** Adds a changed instance to the services that it is not a member of yet. */
function addMemberships(
  { incomplete, definitions, resolution, affected }: Update,
  namespace: DefinedNamespace,
  entry: InstanceEntry,
  reason: string,
): void {
  const { record } = entry;
  const join = (service: DefinedService, role: 'own' | 'selected'): void => {
    const { members, stored } = service;
    const { definition } = stored;
    const fits =
      members.size < MAX_MEMBERS_PER_DEFINITION &&
      costOf(definition, record) <= freeCapacity(definitions);
    if ((!fits && stored.incomplete) || members.has(record.instanceId)) return;
    if (role === 'selected' && !selects(definition, record)) return;
    if (!fits) return resolution.markIncomplete(service);
    resolution.admit(service, newMember(definition, role, entry), reason);
    affected.add(service);
  };
  const own = namespace.services.get(record.serviceName);
  if (own !== undefined && own.stored.definition.split.length > 0) join(own, 'own');
  // Without capacity, a match could only mark a service as incomplete.
  const selectors = selectorsOf(namespace);
  const isFull = freeCapacity(definitions) === 0;
  for (const service of selectors.candidates(record, isFull ? incomplete : undefined).items)
    join(service, 'selected');
}
