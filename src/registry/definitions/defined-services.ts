// The stored definitions and their members. Only the definitions and the instance records are
// replicated. The members and indexes are derived from them, and rebuilt when the state is loaded.
import { defined } from '../../lib/assert.ts';
import { parseCopyId } from '../../model/copy-id.ts';
import { type Catalog, findInstance, type InstanceEntry } from '../catalog.ts';
import {
  definitionKey,
  loadDefinition,
  type StoredDefinition,
  storeDefinition,
} from '../codec/definition-codec.ts';
import { hasRouting, registeredWeightOf } from '../codec/routing-fields.ts';
import {
  addRecord,
  deleteRecord,
  type RecordHash,
  type RecordTracker,
  replaceRecord,
  hashLoadedRecord,
} from '../record-tracker.ts';
import { ownStatus } from '../status.ts';
import type { InstanceRecord } from '../types.ts';
import { type Definition, selects, subsetOf } from './definition.ts';
import type { DefinitionLog } from './definition-log.ts';
import { type Conditions, conditionsOf, SelectorIndex } from './selector-index.ts';

/**
 * A copied or reweighted instance. `own`: registered under the service's name, and a member only
 * while there is a split. `selected` and `failover`: a copy.
 */
export interface Member {
  readonly role: 'own' | 'selected' | 'failover';
  readonly original: InstanceEntry;
  /** What the service's clients see: the original or its copy. Undefined until it is written. */
  published: InstanceEntry | undefined;
  /** What the member counts towards `Definitions.limit`. */
  readonly cost: number;
  readonly subset: number;
  readonly registeredWeight: number;
  /** The original's own health, regardless of any split. */
  readonly isHealthy: boolean;
}

export interface DefinedService extends RecordHash {
  readonly key: string;
  stored: StoredDefinition;
  conditions: Conditions | undefined;
  /** By the original's id. The order differs between nodes. */
  readonly members: Map<string, Member>;
}

export interface DefinedNamespace {
  readonly services: Map<string, DefinedService>;
  /** By an original's id, the services that it is a member of, sorted by name. */
  readonly memberships: Map<string, readonly DefinedService[]>;
  /** Built on first use after a definition has changed. */
  indexes: Indexes | undefined;
}

interface Indexes {
  readonly sorted: readonly DefinedService[];
  readonly selectors: SelectorIndex<DefinedService>;
  /** By service name, the services that fail over to it. */
  readonly dependents: ReadonlyMap<string, readonly DefinedService[]>;
}

export interface Definitions {
  readonly namespaces: Map<string, DefinedNamespace>;
  readonly log: DefinitionLog;
  count: number;
  /** The total cost of all members. */
  used: number;
  /**
   * The limit on `used`: the highest that a stored definition was put with. One command can rewrite
   * all members, so it bounds the duration of `apply`.
   */
  limit: number;
}

/** The part of the registry state that this module uses. */
interface State {
  readonly definitions: Definitions;
  readonly tracker: RecordTracker;
}

export const emptyDefinitions = (): Definitions => ({
  namespaces: new Map(),
  log: [],
  count: 0,
  used: 0,
  limit: 0,
});

/** Never negative, so that lowering the limit removes no member. */
export const freeCapacity = ({ limit, used }: Definitions): number => Math.max(0, limit - used);

export const findDefined = (
  { namespaces }: Definitions,
  namespace: string,
  name: string,
): DefinedService | undefined => namespaces.get(namespace)?.services.get(name);

export const byKey = (one: DefinedService, other: DefinedService): number =>
  one.key < other.key ? -1 : 1;

export const idOf = (member: Member): string => member.original.record.instanceId;

/** The order of a service's members differs between nodes, and the order of changes must not. */
export const sortedById = (members: readonly Member[]): readonly Member[] =>
  members.toSorted((one, other) => (idOf(one) < idOf(other) ? -1 : 1));

export function indexesOf(namespace: DefinedNamespace): Indexes {
  if (namespace.indexes !== undefined) return namespace.indexes;
  const sorted = [...namespace.services.values()].toSorted(byKey);
  const dependents = new Map<string, DefinedService[]>();
  for (const service of sorted) {
    for (const name of service.stored.definition.failover) {
      if (dependents.get(name)?.push(service) === undefined) dependents.set(name, [service]);
    }
  }
  namespace.indexes = { sorted, selectors: new SelectorIndex(sorted), dependents };
  return namespace.indexes;
}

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

const namespaceOf = ({ namespaces }: Definitions, { stored }: DefinedService): DefinedNamespace =>
  defined(namespaces.get(stored.definition.namespace), 'a definition has a namespace');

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

function addService(
  definitions: Definitions,
  stored: StoredDefinition,
  track: (key: string) => RecordHash,
): DefinedService {
  const { definition } = stored;
  const key = definitionKey(definition.namespace, definition.name);
  const conditions = conditionsOf(definition);
  const service = { key, stored, conditions, members: new Map(), ...track(key) };
  const namespace = definitions.namespaces.get(definition.namespace) ?? {
    services: new Map(),
    memberships: new Map(),
    indexes: undefined,
  };
  definitions.namespaces.set(definition.namespace, namespace);
  namespace.services.set(definition.name, service);
  namespace.indexes = undefined;
  definitions.count += 1;
  definitions.limit = Math.max(definitions.limit, stored.memberLimit);
  return service;
}

/** Creates or replaces the stored definition. The members stay as they are. */
export function saveDefinition(
  { definitions, tracker }: State,
  stored: StoredDefinition,
): DefinedService {
  const { definition } = stored;
  const value = storeDefinition(stored);
  const service = findDefined(definitions, definition.namespace, definition.name);
  if (service === undefined) {
    return addService(definitions, stored, (key) => addRecord(tracker, key, value));
  }
  replaceRecord(tracker, service.key, service, storeDefinition(service.stored), value);
  if (definition !== service.stored.definition || service.stored.incomplete) {
    service.conditions = conditionsOf(definition);
    namespaceOf(definitions, service).indexes = undefined;
  }
  const isNewLimit = stored.memberLimit !== service.stored.memberLimit;
  service.stored = stored;
  if (isNewLimit) updateLimit(definitions);
  return service;
}

/** The service must have no members. */
export function dropDefinition({ definitions, tracker }: State, service: DefinedService): void {
  const { definition } = service.stored;
  deleteRecord(tracker, service.key, service, storeDefinition(service.stored));
  const namespace = namespaceOf(definitions, service);
  namespace.services.delete(definition.name);
  namespace.indexes = undefined;
  if (namespace.services.size === 0) definitions.namespaces.delete(definition.namespace);
  definitions.count -= 1;
  updateLimit(definitions);
}

function updateLimit(definitions: Definitions): void {
  const limits = Array.from(definedServices(definitions), ({ stored }) => stored.memberLimit);
  definitions.limit = Math.max(0, ...limits);
}

export function* definedServices({ namespaces }: Definitions): Generator<DefinedService> {
  for (const { services } of namespaces.values()) yield* services.values();
}

/** Loads records from a state store or snapshot, in any order. Call `finish` after the last one. */
export function definitionsLoader(state: State & { readonly catalog: Catalog }) {
  const { definitions, tracker, catalog } = state;
  const published: InstanceEntry[] = [];
  const linkMember = (entry: InstanceEntry): void => {
    const { namespace, serviceName, instanceId } = entry.record;
    const originalId = parseCopyId(instanceId)?.originalId ?? instanceId;
    const service = findDefined(definitions, namespace, serviceName);
    const original = findInstance(catalog, namespace, originalId);
    // A missing record shows up as a hash mismatch.
    if (service === undefined || original === undefined) return;
    const { definition } = service.stored;
    const copyRole = selects(definition, original.record) ? 'selected' : 'failover';
    const member = newMember(definition, original === entry ? 'own' : copyRole, original);
    setMember(definitions, service, { ...member, published: entry });
  };
  return {
    add(key: string, value: Uint8Array): void {
      addService(definitions, loadDefinition(value), () => hashLoadedRecord(tracker, key, value));
    },
    addInstance(entry: InstanceEntry): void {
      if (hasRouting(entry.record)) published.push(entry);
    },
    finish: (): void => published.forEach(linkMember),
  };
}
