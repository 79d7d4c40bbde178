// The in-memory catalogue. Instances are indexed by (namespace, id). Each service has one sorted
// list per status, so a lookup by service and status reads only matching instances.
import { defined } from '../../../shared/lib/assert.ts';
import { isCopyId, parseCopyId } from '../../../shared/model/routing/copy-id.ts';
import { type Revision, revision } from '../../../shared/lib/ids.ts';
import { type AddressIndex, indexAddress } from './address-index.ts';
import { addressOwnerOf } from '../instance/address-owner.ts';
import { isElectionLease } from '../instance/body-scan.ts';
import { agentOf } from '../instance/origin-codec.ts';
import { readCondition } from '../instance/routing-fields.ts';
import { candidateUntilMs, failureOf } from '../instance/instance-state.ts';
import { ownStatus } from '../instance/status.ts';
import { maintenanceKey } from '../model/holder.ts';
import { type FieldIndex, indexFields } from './field-index.ts';
import type { RecordHash } from './record-tracker.ts';
import { type Grouping, groupRecord } from './service-groups.ts';
import { cursorFrom, insert, remove, type SortedList, sortedList } from './sorted-list.ts';
import { addTags, type TagCounts } from '../instance/tag-counts.ts';
import type { InstanceRecord, Status } from '../instance/types.ts';

/** An instance's slot in the catalogue. Each change replaces its record. */
export interface InstanceEntry extends RecordHash {
  record: InstanceRecord;
  /** A cache that only routing/members.ts fills, and which each change of the record clears. */
  member?: unknown;
}

/** A service with at least one instance. */
export interface ServiceEntry {
  readonly namespace: string;
  readonly name: string;
  /** The instances of each status, sorted by id. Lists are created on first use. */
  readonly byStatus: Map<Status, SortedList<InstanceEntry>>;
  /** Number of instances, in any status. */
  total: number;
  /** How many of them are copies. */
  copies: number;
  copyCost: number;
  /** How many of the healthy ones are a last resort. */
  lastResorts: number;
  /** How many of the healthy ones are neither a copy nor a last resort. */
  ownHealthy: number;
  /** How many have a listed status and an own status of which exactly one is healthy. */
  overridden: number;
  /** How many have a `Failure`. */
  failures: number;
  /** Revision of the last change that touched the service. */
  revision: Revision;
  /**
   * Revision of the last removal of an instance. It is replicated as its own record, because it
   * cannot be derived from the remaining instances.
   */
  lastRemoval: (RecordHash & { revision: Revision }) | undefined;
  /** Counted in steps when the service is first listed (query.ts), then kept up to date. */
  tags: TagCounts | undefined;
  /** Only a large defined service has any (routing/cohorts.ts). */
  groupings: readonly Grouping[] | undefined;
  /** The instances written `after` a scan (routing/selection.ts). Valid at the revision `until`. */
  written: { after: Revision; until: Revision; entries: readonly InstanceEntry[] } | undefined;
}

export interface NamespaceEntry {
  readonly name: string;
  readonly instances: Map<string, InstanceEntry>;
  readonly services: Map<string, ServiceEntry>;
  readonly sortedServices: SortedList<ServiceEntry>;
  /** The services that have more than copies. The order differs between nodes. */
  readonly registeredServices: Set<ServiceEntry>;
  /** The instances of each agent (agents.ts), sorted by id. */
  readonly agents: Map<string, SortedList<InstanceEntry>>;
  /** By the id of their original. The order differs between nodes. */
  readonly copies: Map<string, Set<InstanceEntry>>;
  readonly fieldIndexes: Map<string, FieldIndex<InstanceEntry>>;
  copyCost: number;
  /** As in Catalog. */
  instanceCount: number;
  instanceCost: number;
}

export interface Catalog {
  readonly namespaces: Map<string, NamespaceEntry>;
  readonly sortedNamespaces: SortedList<NamespaceEntry>;
  /**
   * Instances in maintenance that have a generated id, by `maintenanceKey` (service, host and
   * port), so that a restart with a new id inherits maintenance mode.
   */
  readonly inMaintenance: Map<string, Set<InstanceEntry>>;
  readonly byAddress: AddressIndex<InstanceEntry>;
  /** The number of instances with a `Failure`. */
  failures: number;
  /** Those of them whose failure is contested. The order differs between nodes. */
  readonly contested: Set<InstanceEntry>;
  /** The instances whose address an engine has assigned. The order differs between nodes. */
  readonly containers: Set<InstanceEntry>;
  /** The leases of services with one active instance. The order differs between nodes. */
  readonly electionLeases: Set<InstanceEntry>;
  /** No instance is a candidate after this registry time. A hint that is not replicated. */
  candidatesUntilMs: number;
  /** The number of registered instances, excluding copies made by service definitions. */
  instanceCount: number;
  /** Their `recordCost`. */
  instanceCost: number;
  /** The `recordCost` of all copies. */
  copyCost: number;
  /** How often `copyCost` has fallen on this node. */
  releases: number;
}

const idOf = (entry: InstanceEntry): string => entry.record.instanceId;
const nameOf = (entry: { readonly name: string }): string => entry.name;

export function emptyCatalog(): Catalog {
  return {
    namespaces: new Map(),
    sortedNamespaces: sortedList<NamespaceEntry>(nameOf),
    inMaintenance: new Map(),
    byAddress: { main: new Map(), named: new Map() },
    failures: 0,
    contested: new Set(),
    containers: new Set(),
    electionLeases: new Set(),
    candidatesUntilMs: -1,
    instanceCount: 0,
    instanceCost: 0,
    copyCost: 0,
    releases: 0,
  };
}

export function findInstance(
  catalog: Catalog,
  namespace: string,
  instanceId: string,
): InstanceEntry | undefined {
  return catalog.namespaces.get(namespace)?.instances.get(instanceId);
}

export function findService(
  catalog: Catalog,
  namespace: string,
  serviceName: string,
): ServiceEntry | undefined {
  return catalog.namespaces.get(namespace)?.services.get(serviceName);
}

export function countByStatus(service: ServiceEntry, status: Status): number {
  return service.byStatus.get(status)?.size ?? 0;
}

export const hasHealthy = (service: ServiceEntry | undefined): boolean =>
  service !== undefined && countByStatus(service, 'healthy') > 0;

/** Whether the record, which may be a copy, is listed as healthy although its instance has failed. */
export const isLastResort = (record: InstanceRecord): boolean =>
  record.status === 'healthy' &&
  (failureOf(record) !== undefined ||
    (isCopyId(record.instanceId) && readCondition(record) === 'last_resort'));

/** Adds an entry, creating its namespace and service if needed. Returns the service. */
export function addInstance(catalog: Catalog, entry: InstanceEntry): ServiceEntry {
  const { namespace: name, instanceId } = entry.record;
  let namespace = catalog.namespaces.get(name);
  if (namespace === undefined) {
    namespace = {
      name,
      instances: new Map(),
      services: new Map(),
      sortedServices: sortedList<ServiceEntry>(nameOf),
      registeredServices: new Set(),
      agents: new Map(),
      copies: new Map(),
      fieldIndexes: new Map(),
      copyCost: 0,
      instanceCount: 0,
      instanceCost: 0,
    };
    catalog.namespaces.set(name, namespace);
    insert(catalog.sortedNamespaces, namespace);
  }
  namespace.instances.set(instanceId, entry);
  indexFields(namespace, entry, entry.record, 1);
  indexMaintenance(catalog, entry, entry.record);
  moveToAgent(namespace, entry, '', agentOf(entry.record));
  const service = addToService(namespace, entry);
  if (isCopyId(instanceId)) indexCopy(catalog, namespace, entry, 1);
  else indexOriginal(catalog, namespace, entry, 1);
  return service;
}

const namespaceOf = ({ namespaces }: Catalog, { namespace }: InstanceRecord): NamespaceEntry =>
  defined(namespaces.get(namespace), 'the namespace of a registered instance must exist');

/** Removes an entry, and its service and namespace if they become empty. */
export function removeInstance(catalog: Catalog, entry: InstanceEntry): void {
  const { record } = entry;
  const namespace = namespaceOf(catalog, record);
  namespace.instances.delete(record.instanceId);
  indexFields(namespace, entry, record, -1);
  if (isCopyId(record.instanceId)) indexCopy(catalog, namespace, entry, -1);
  else indexOriginal(catalog, namespace, entry, -1);
  unindexMaintenance(catalog, entry);
  moveToAgent(namespace, entry, agentOf(record), '');
  removeFromService(namespace, entry);
  if (namespace.instances.size === 0) {
    catalog.namespaces.delete(namespace.name);
    remove(catalog.sortedNamespaces, namespace.name);
  }
}

/**
 * Replaces the entry's record with one of the same namespace and id, and updates the indexes.
 * Returns the entry's new service.
 */
export function replaceInstance(
  catalog: Catalog,
  entry: InstanceEntry,
  record: InstanceRecord,
): ServiceEntry {
  const namespace = namespaceOf(catalog, record);
  unindexMaintenance(catalog, entry);
  indexMaintenance(catalog, entry, record);
  if (entry.member !== undefined) entry.member = undefined;
  const isCopy = isCopyId(record.instanceId);
  const growth = recordCost(record) - recordCost(entry.record);
  if (isCopy) addCopyCost(catalog, namespace, record, growth);
  else addInstanceCost(catalog, namespace, growth);
  if (!isCopy && record.generation !== entry.record.generation) {
    indexAddress(catalog.byAddress, entry, entry.record, -1);
    indexAddress(catalog.byAddress, entry, record, 1);
  }
  indexFields(namespace, entry, entry.record, -1);
  indexFields(namespace, entry, record, 1);
  indexHealth(catalog, entry, entry.record, -1);
  indexHealth(catalog, entry, record, 1);
  moveToAgent(namespace, entry, agentOf(entry.record), agentOf(record));
  const service = namespace.services.get(record.serviceName);
  if (record.serviceName !== entry.record.serviceName || service === undefined) {
    removeFromService(namespace, entry);
    entry.record = record;
    return addToService(namespace, entry);
  }
  countRecord(service, entry.record, -1);
  if (record.status === entry.record.status) {
    entry.record = record;
  } else {
    removeFromList(service, entry);
    entry.record = record;
    addToList(service, entry);
  }
  countRecord(service, record, 1);
  return service;
}

function indexHealth(
  catalog: Catalog,
  entry: InstanceEntry,
  record: InstanceRecord,
  difference: 1 | -1,
): void {
  if (addressOwnerOf(record)) catalog.containers[difference > 0 ? 'add' : 'delete'](entry);
  if (isElectionLease(record)) catalog.electionLeases[difference > 0 ? 'add' : 'delete'](entry);
  const failure = failureOf(record);
  if (failure === undefined) return;
  catalog.failures += difference;
  catalog.candidatesUntilMs = Math.max(catalog.candidatesUntilMs, candidateUntilMs(failure));
  if (failure.isContested) catalog.contested[difference > 0 ? 'add' : 'delete'](entry);
}

function indexOriginal(
  catalog: Catalog,
  namespace: NamespaceEntry,
  entry: InstanceEntry,
  difference: 1 | -1,
): void {
  catalog.instanceCount += difference;
  namespace.instanceCount += difference;
  addInstanceCost(catalog, namespace, difference * recordCost(entry.record));
  indexHealth(catalog, entry, entry.record, difference);
  indexAddress(catalog.byAddress, entry, entry.record, difference);
}

function addInstanceCost(catalog: Catalog, namespace: NamespaceEntry, cost: number): void {
  catalog.instanceCost += cost;
  namespace.instanceCost += cost;
}

/** What a record counts towards shares and the limits of service definitions: 1 per KiB. */
export const recordCost = ({ bodyLength }: Pick<InstanceRecord, 'bodyLength'>): number =>
  1 + (bodyLength >>> 10);

const NO_COPIES: ReadonlySet<InstanceEntry> = new Set();

export const copiesOf = (
  catalog: Catalog,
  namespace: string,
  originalId: string,
): ReadonlySet<InstanceEntry> =>
  catalog.namespaces.get(namespace)?.copies.get(originalId) ?? NO_COPIES;

function addCopyCost(
  catalog: Catalog,
  namespace: NamespaceEntry,
  { serviceName }: InstanceRecord,
  cost: number,
): void {
  defined(namespace.services.get(serviceName), 'a copy has a service').copyCost += cost;
  catalog.copyCost += cost;
  namespace.copyCost += cost;
  if (cost < 0) catalog.releases += 1;
}

function indexCopy(
  catalog: Catalog,
  namespace: NamespaceEntry,
  entry: InstanceEntry,
  difference: 1 | -1,
): void {
  const { instanceId, serviceName } = entry.record;
  const originalId = parseCopyId(instanceId)?.originalId ?? '';
  defined(namespace.services.get(serviceName), 'a copy has a service').copies += difference;
  addCopyCost(catalog, namespace, entry.record, difference * recordCost(entry.record));
  const copies = namespace.copies.get(originalId) ?? new Set();
  if (difference > 0) namespace.copies.set(originalId, copies.add(entry));
  else if (copies.delete(entry) && copies.size === 0) namespace.copies.delete(originalId);
}

/** Updates the index by agent. '' means no agent. */
function moveToAgent(
  { agents }: NamespaceEntry,
  entry: InstanceEntry,
  from: string,
  to: string,
): void {
  if (from === to) return;
  const old = agents.get(from);
  if (old !== undefined) remove(old, idOf(entry));
  if (old?.size === 0) agents.delete(from);
  if (to === '') return;
  const list = agents.get(to) ?? sortedList(idOf);
  insert(list, entry);
  agents.set(to, list);
}

function indexMaintenance(catalog: Catalog, entry: InstanceEntry, record: InstanceRecord): void {
  const address = record.maintenance ? maintenanceKey(record, record.encoded) : '';
  if (address === '') return;
  const entries = catalog.inMaintenance.get(address) ?? new Set();
  catalog.inMaintenance.set(address, entries.add(entry));
}

function unindexMaintenance(catalog: Catalog, entry: InstanceEntry): void {
  const { record } = entry;
  if (!record.maintenance) return;
  const address = maintenanceKey(record, record.encoded);
  const entries = catalog.inMaintenance.get(address);
  entries?.delete(entry);
  if (entries?.size === 0) catalog.inMaintenance.delete(address);
}

function addToService(namespace: NamespaceEntry, entry: InstanceEntry): ServiceEntry {
  const name = entry.record.serviceName;
  let service = namespace.services.get(name);
  if (service === undefined) {
    service = {
      namespace: namespace.name,
      name,
      byStatus: new Map(),
      total: 0,
      copies: 0,
      copyCost: 0,
      lastResorts: 0,
      ownHealthy: 0,
      overridden: 0,
      failures: 0,
      revision: revision(0),
      lastRemoval: undefined,
      tags: undefined,
      groupings: undefined,
      written: undefined,
    };
    namespace.services.set(name, service);
    insert(namespace.sortedServices, service);
  }
  service.total += 1;
  if (!isCopyId(entry.record.instanceId)) namespace.registeredServices.add(service);
  addToList(service, entry);
  countRecord(service, entry.record, 1);
  return service;
}

function removeFromService(namespace: NamespaceEntry, entry: InstanceEntry): void {
  const service = defined(
    namespace.services.get(entry.record.serviceName),
    'the service of a registered instance must exist',
  );
  service.total -= 1;
  if (service.total === service.copies) namespace.registeredServices.delete(service);
  removeFromList(service, entry);
  countRecord(service, entry.record, -1);
  if (service.total === 0) {
    namespace.services.delete(service.name);
    remove(namespace.sortedServices, service.name);
  }
}

function addToList(service: ServiceEntry, entry: InstanceEntry): void {
  let list = service.byStatus.get(entry.record.status);
  if (list === undefined) {
    list = sortedList(idOf);
    service.byStatus.set(entry.record.status, list);
  }
  insert(list, entry);
}

function removeFromList(service: ServiceEntry, entry: InstanceEntry): void {
  const list = defined(
    service.byStatus.get(entry.record.status),
    'the status list of a registered instance must exist',
  );
  remove(list, entry.record.instanceId);
}

function countRecord(service: ServiceEntry, record: InstanceRecord, difference: 1 | -1): void {
  if (isLastResort(record)) service.lastResorts += difference;
  else if (record.status === 'healthy' && !isCopyId(record.instanceId))
    service.ownHealthy += difference;
  if ((record.status === 'healthy') !== (ownStatus(record) === 'healthy'))
    service.overridden += difference;
  if (failureOf(record) !== undefined) service.failures += difference;
  const { tags, groupings } = service;
  if (groupings) for (const grouping of groupings) groupRecord(grouping, record, difference);
  if (tags === undefined || record.instanceId > tags.lastId) return;
  addTags(tags.counts, record, difference);
}

/** Yields the instances of a service that have one of the statuses, by status and id. */
export function* entriesOf(
  service: ServiceEntry | undefined,
  statuses: readonly Status[],
): Generator<InstanceEntry> {
  for (const status of statuses) {
    const list = service?.byStatus.get(status);
    if (list === undefined) continue;
    const next = cursorFrom(list, undefined, false);
    for (let entry = next(); entry !== undefined; entry = next()) yield entry;
  }
}
