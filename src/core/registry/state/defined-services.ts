// The stored definitions. The indexes are derived from them, and rebuilt when the state is loaded.
import { defined } from '../../../shared/lib/assert.ts';
import {
  definitionKey,
  encodeDefinition,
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
} from '../catalog/record-tracker.ts';
import type { DefinitionLog } from './definition-log.ts';
import { type Definition, withoutRules } from '../model/definition.ts';
import { DeletedVersions } from './deleted-versions.ts';
import type { Member } from './legacy-member.ts';
import type { MemberIndex } from './member-index.ts';
import { type Conditions, conditionsOf, SelectorIndex } from './selector-index.ts';
import { WaitingServices } from './waiting-services.ts';
import { DEFAULT_SCALE } from '../model/weights.ts';
import { WorkQueue } from './work-queue.ts';

export interface DefinedService extends RecordHash {
  readonly key: string;
  stored: StoredDefinition;
  conditions: Conditions | undefined;
  /** See `rulesSize`. */
  size: number;
  /** For legacy/, by the original's id. The order differs between nodes. */
  readonly members: Map<string, Member>;
}

export interface DefinedNamespace {
  readonly services: Map<string, DefinedService>;
  /** For legacy/: by an original's id, the services that it is a member of, sorted by name. */
  readonly memberships: Map<string, readonly DefinedService[]>;
  /** By service name, the services that fail over to it. */
  readonly dependents: Map<string, Dependents>;
  /** By service name. Only a large service with a selector or copies has one. */
  readonly indexes: Map<string, MemberIndex>;
  /** The total `rulesSize`. */
  size: number;
  /** The service with `marksNamespace`. */
  flagged: DefinedService | undefined;
  /** Each is built on first use after a change that affects it. */
  sorted: readonly DefinedService[] | undefined;
  selectors: SelectorIndex<DefinedService> | undefined;
}

interface Dependents {
  readonly services: Set<DefinedService>;
  sorted: readonly DefinedService[] | undefined;
}

export interface Definitions {
  readonly namespaces: Map<string, DefinedNamespace>;
  readonly log: DefinitionLog;
  readonly deleted: DeletedVersions;
  count: number;
  /** How many definitions this node has dropped. */
  dropped: number;
  /** The total `rulesSize`. */
  size: number;
  /** For legacy/: the total cost of all members. */
  used: number;
  /** The highest `memberLimit` of the stored definitions. */
  limit: number;
  /** How many of them have each `memberLimit`. */
  readonly limits: Map<number, number>;
  readonly queue: WorkQueue<DefinedService>;
  readonly waiting: WaitingServices<DefinedService>;
  /** The services that have come to need an index, which is built before the next command. */
  readonly unindexed: Set<DefinedService>;
  /** The index for a definition that is not stored yet. The next write of a record drops it. */
  proposedIndex: MemberIndex | undefined;
}

/** The part of the registry state that this module uses. */
interface State {
  readonly definitions: Definitions;
  readonly tracker: RecordTracker;
}

export const emptyDefinitions = (): Definitions => ({
  namespaces: new Map(),
  log: [],
  deleted: new DeletedVersions(),
  count: 0,
  dropped: 0,
  size: 0,
  used: 0,
  limit: 0,
  limits: new Map(),
  queue: new WorkQueue(),
  waiting: new WaitingServices(),
  unindexed: new Set(),
  proposedIndex: undefined,
});

/** About the memory that a selector's condition takes. Changing it requires a new command level. */
const CONDITION_BYTES = 128;

/** What a definition counts towards `MAX_RULES_BYTES`. A call policy and protection are free. */
export function rulesSize(definition: Definition): number {
  const { selector, split, ports, failover } = definition;
  const selectors = [selector ?? [], split.map((subset) => subset.selector)].flat();
  if (selectors.length + ports.length + failover.length === 0) return 0;
  return selectors.reduce(
    (size, { services, tags, metadata }) =>
      size + CONDITION_BYTES * (services.length + tags.length + metadata.size),
    encodeDefinition({ ...definition, callPolicy: undefined, protection: undefined }).length,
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

const NONE: readonly DefinedService[] = [];

/** The services that fail over to this one, sorted by name. */
export function dependentsOf(
  { namespaces }: Definitions,
  namespace: string,
  name: string,
): readonly DefinedService[] {
  const found = namespaces.get(namespace)?.dependents.get(name);
  return found === undefined ? NONE : (found.sorted ??= [...found.services].toSorted(byKey));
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
  size: 0,
  members: new Map(),
  hashA: 0,
  hashB: 0,
});

export const byKey = (one: DefinedService, other: DefinedService): number =>
  one.key < other.key ? -1 : 1;

export const sortedServices = (namespace: DefinedNamespace): readonly DefinedService[] =>
  (namespace.sorted ??= [...namespace.services.values()].toSorted(byKey));

export const selectorsOf = (namespace: DefinedNamespace): SelectorIndex<DefinedService> =>
  (namespace.selectors ??= new SelectorIndex(sortedServices(namespace)));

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
  const service = {
    ...undefinedService(definition.namespace, definition.name),
    stored,
    ...track(key),
  };
  const namespace = definitions.namespaces.getOrInsertComputed(definition.namespace, () => ({
    services: new Map(),
    memberships: new Map(),
    dependents: new Map(),
    indexes: new Map(),
    size: 0,
    flagged: undefined,
    sorted: undefined,
    selectors: undefined,
  }));
  namespace.services.set(definition.name, service);
  namespace.sorted = undefined;
  if (stored.marksNamespace) namespace.flagged = service;
  definitions.count += 1;
  reindex(definitions, service, withoutRules(definition), definition);
  countLimit(definitions, stored.memberLimit, 1);
  definitions.waiting.update(service);
  return service;
}

/** Updates what is derived from the service's rules, at a cost that depends on no other service. */
function reindex(
  definitions: Definitions,
  service: DefinedService,
  before: Definition,
  after: Definition,
): void {
  const namespace = namespaceOf(definitions, service);
  const { dependents } = namespace;
  for (const name of before.failover) {
    const services = dependents.get(name)?.services;
    services?.delete(service);
    if (services?.size) dependents.set(name, { services, sorted: undefined });
    else dependents.delete(name);
  }
  for (const name of after.failover) {
    const services = dependents.get(name)?.services ?? new Set();
    dependents.set(name, { services: services.add(service), sorted: undefined });
  }
  const conditions = conditionsOf(after);
  if (JSON.stringify(conditions) !== JSON.stringify(service.conditions))
    namespace.selectors = undefined;
  service.conditions = conditions;
  const growth = rulesSize(after) - service.size;
  for (const total of [service, namespace, definitions]) total.size += growth;
}

function countLimit(definitions: Definitions, limit: number, difference: 1 | -1): void {
  const { limits } = definitions;
  const count = (limits.get(limit) ?? 0) + difference;
  if (count === 0) limits.delete(limit);
  else limits.set(limit, count);
  definitions.limit = Math.max(0, ...limits.keys());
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
  const before = service.stored;
  replaceRecord(tracker, service.key, service, storeDefinition(before), value);
  service.stored = stored;
  if (stored.marksNamespace !== before.marksNamespace)
    namespaceOf(definitions, service).flagged = stored.marksNamespace ? service : undefined;
  if (definition !== before.definition)
    reindex(definitions, service, before.definition, definition);
  if (stored.memberLimit !== before.memberLimit) {
    countLimit(definitions, before.memberLimit, -1);
    countLimit(definitions, stored.memberLimit, 1);
  }
  definitions.waiting.update(service);
  return service;
}

/** The service must have no members. */
export function dropDefinition({ definitions, tracker }: State, service: DefinedService): void {
  const { definition } = service.stored;
  deleteRecord(tracker, service.key, service, storeDefinition(service.stored));
  const namespace = namespaceOf(definitions, service);
  reindex(definitions, service, definition, withoutRules(definition));
  namespace.services.delete(definition.name);
  namespace.indexes.delete(definition.name);
  namespace.sorted = undefined;
  if (namespace.services.size === 0) definitions.namespaces.delete(definition.namespace);
  definitions.count -= 1;
  definitions.dropped += 1;
  definitions.waiting.delete(service);
  countLimit(definitions, service.stored.memberLimit, -1);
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
