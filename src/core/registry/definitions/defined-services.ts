// The stored definitions. The indexes are derived from them, and rebuilt when the state is loaded.
import { FOLLOW_UP_LEVEL } from '../../../shared/model/command-levels.ts';
import { defined } from '../../../shared/lib/assert.ts';
import {
  definitionKey,
  loadDefinition,
  type StoredDefinition,
  storeDefinition,
} from '../codec/definition-codec.ts';
import {
  addRecord,
  deleteRecord,
  type RecordHash,
  type RecordTracker,
  replaceRecord,
  hashLoadedRecord,
} from '../record-tracker.ts';
import type { Catalog } from '../catalog.ts';
import type { DefinitionLog } from './definition-log.ts';
import { withoutRules } from './definition.ts';
import type { Member } from './legacy/member.ts';
import { type Conditions, conditionsOf, SelectorIndex } from './selector-index.ts';
import { DEFAULT_SCALE } from './weights.ts';
import { WorkQueue } from './work-queue.ts';

export interface DefinedService extends RecordHash {
  readonly key: string;
  stored: StoredDefinition;
  conditions: Conditions | undefined;
  /** For legacy/, by the original's id. The order differs between nodes. */
  readonly members: Map<string, Member>;
}

export interface DefinedNamespace {
  readonly services: Map<string, DefinedService>;
  /** For legacy/: by an original's id, the services that it is a member of, sorted by name. */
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
  /** For legacy/: the total cost of all members. */
  used: number;
  /** The highest `memberLimit` of the stored definitions. */
  limit: number;
  readonly queue: WorkQueue<DefinedService>;
  /** The services whose stored definition is marked as incomplete. */
  readonly incomplete: Set<DefinedService>;
}

/** The part of the registry state that this module uses. */
interface State {
  readonly definitions: Definitions;
  readonly tracker: RecordTracker;
  readonly catalog: Catalog;
}

/** All nodes must apply the same limit, so changing it requires a new command level. */
export const maxDefinitions = (level: number): number => (level < FOLLOW_UP_LEVEL ? 1000 : 10_000);

export const emptyDefinitions = (): Definitions => ({
  namespaces: new Map(),
  log: [],
  count: 0,
  used: 0,
  limit: 0,
  queue: new WorkQueue(),
  incomplete: new Set(),
});

/**
 * The cost that further copies in the service may have. Whatever others use, each namespace keeps an
 * equal share of the limit, and each of its defined services an equal share of that.
 */
export function freeCapacity(
  { catalog, definitions: { namespaces } }: State,
  { namespace, name }: StoredDefinition['definition'],
  limit: number,
): number {
  const share = limit / Math.max(1, namespaces.size);
  const used = catalog.namespaces.get(namespace);
  return Math.max(
    limit - catalog.copyCost,
    share - (used?.copyCost ?? 0),
    share / (namespaces.get(namespace)?.services.size ?? 1) -
      (used?.services.get(name)?.copyCost ?? 0),
  );
}

/** Like `findDefined`, without a deleted definition whose copies are still being removed. */
export function findStored(
  definitions: Definitions,
  namespace: string,
  name: string,
): StoredDefinition | undefined {
  const stored = findDefined(definitions, namespace, name)?.stored;
  return stored?.isDeleted ? undefined : stored;
}

/** The services that fail over to this one. */
export function dependentsOf(
  { namespaces }: Definitions,
  namespace: string,
  name: string,
): readonly DefinedService[] {
  const found = namespaces.get(namespace);
  return (found && indexesOf(found).dependents.get(name)) ?? [];
}

export const findDefined = (
  { namespaces }: Definitions,
  namespace: string,
  name: string,
): DefinedService | undefined => namespaces.get(namespace)?.services.get(name);

/** A service without a definition, in the form that the resolver needs. It is not stored. */
export const undefinedService = (namespace: string, name: string): DefinedService => ({
  key: definitionKey(namespace, name),
  stored: {
    definition: withoutRules({ namespace, name }),
    version: 0,
    updatedAtMs: 0,
    updatedBy: '',
    incomplete: false,
    memberLimit: 0,
    scale: DEFAULT_SCALE,
    isDeleted: false,
  },
  conditions: undefined,
  members: new Map(),
  hashA: 0,
  hashB: 0,
});

export const byKey = (one: DefinedService, other: DefinedService): number =>
  one.key < other.key ? -1 : 1;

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

export const namespaceOf = (
  { namespaces }: Definitions,
  { stored }: DefinedService,
): DefinedNamespace =>
  defined(namespaces.get(stored.definition.namespace), 'a definition has a namespace');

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
  if (stored.incomplete) definitions.incomplete.add(service);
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
  if (definition !== service.stored.definition) {
    service.conditions = conditionsOf(definition);
    namespaceOf(definitions, service).indexes = undefined;
  }
  const isNewLimit = stored.memberLimit !== service.stored.memberLimit;
  service.stored = stored;
  if (stored.incomplete) definitions.incomplete.add(service);
  else definitions.incomplete.delete(service);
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
  definitions.incomplete.delete(service);
  updateLimit(definitions);
}

function updateLimit(definitions: Definitions): void {
  const limits = Array.from(definedServices(definitions), ({ stored }) => stored.memberLimit);
  definitions.limit = Math.max(0, ...limits);
}

export function* definedServices({ namespaces }: Definitions): Generator<DefinedService> {
  for (const { services } of namespaces.values()) yield* services.values();
}

/** Loads a record from a state store or snapshot. */
export function loadDefinedService(
  { definitions, tracker }: State,
  key: string,
  value: Uint8Array,
): void {
  addService(definitions, loadDefinition(value), () => hashLoadedRecord(tracker, key, value));
}

/** Called when the state is loaded at FOLLOW_UP_LEVEL or above, or rises to such a level. */
export function queueAll(definitions: Definitions): void {
  for (const { memberships } of definitions.namespaces.values()) memberships.clear();
  for (const service of definedServices(definitions)) {
    service.members.clear();
    definitions.queue.add(service);
  }
}
