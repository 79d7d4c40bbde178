// Allocates a stable virtual address to each service (docs/design/routing.md). The address is
// assigned on the first registration and freed after a day of registry time without instances.
// Allocation runs while commands are applied, so it is identical on all nodes. Requires command
// level 4.
import { shareOf } from '../../../shared/scheduling/dynamic-threshold.ts';
import { addCount } from '../../../shared/scheduling/owner-counts.ts';
import { RETIREMENT_LEVEL, VIRTUAL_IP_LEVEL } from '../../../shared/model/levels/replay-levels.ts';
import { type Revision, revision } from '../../../shared/lib/ids.ts';
import { type Ipv4Range, isWithin } from '../../../shared/net/address/ipv4.ts';
import { hasNamedPorts, type Ports, portsOf } from '../instance/body-scan.ts';
import { type Catalog, findService } from '../catalog/catalog.ts';
import {
  addressKey,
  type LastInstance,
  NO_NAMED_PORTS,
  parseKey,
  RANGE_KEY,
  storeRange,
  storeVirtualService,
  type VirtualService,
} from '../codec/record-codec.ts';
import {
  type RecordHash,
  addRecord,
  type RecordTracker,
  replaceRecord,
  deleteRecord,
} from '../catalog/record-tracker.ts';
import { cursorFrom, insert, remove, type SortedList, sortedList } from '../catalog/sorted-list.ts';
import type { CommandHeader, RegistryLimits } from '../model/command.ts';
import { reservesShares } from '../model/shares.ts';
import { hashRecord } from '../model/state-hash.ts';
import type { Change, InstanceRecord } from '../instance/types.ts';
import {
  type Allocation,
  allocationOf,
  isVacant,
  pack,
  type PackedAllocation,
  unpack,
} from './allocation.ts';
import { addressAt, capacityOf } from './virtual-range.ts';
import { recordCursor } from '../catalog/traversal.ts';
import { STATUSES } from '../model/selector.ts';

/** All nodes must apply the same limits, so changing any requires a new command level. */
const RETENTION_MS = 24 * 60 * 60 * 1000;
const FREED_PER_COMMAND = 64;
const MAX_PORTS = 256;
const SCANNED_PER_COMMAND = 500;
const MAX_REASON_LENGTH = 128;

export interface VirtualAddresses {
  /** Undefined until a leader has set it at level 4 or above. */
  range: (RecordHash & { readonly value: Ipv4Range }) | undefined;
  /** Allocations of services with instances, by key. */
  readonly inUse: Map<string, Allocation>;
  /** Allocations of services without instances, by key, in the order in which they became empty. */
  readonly vacant: Map<string, PackedAllocation>;
  /** The keys of both. */
  readonly byAddress: Map<number, string>;
  /** Number of addresses per namespace. Namespaces with none have no entry. */
  readonly perNamespace: Map<string, number>;
  /** Keys of services that have instances but no address. */
  readonly waiting: SortedList<string>;
  /** Number of allocated addresses within the current range. */
  taken: number;
  /** Process-local counter, incremented whenever an address is assigned, changed or freed. */
  changes: number;
}

/** The part of the registry state that this module uses. */
export interface AddressState {
  readonly addresses: VirtualAddresses;
  readonly catalog: Catalog;
  readonly tracker: RecordTracker;
  readonly level: number;
  readonly registryTimeMs: number;
}

export function emptyAddresses(): VirtualAddresses {
  return {
    range: undefined,
    inUse: new Map(),
    vacant: new Map(),
    byAddress: new Map(),
    perNamespace: new Map(),
    waiting: sortedList((key) => key),
    taken: 0,
    changes: 0,
  };
}

export const hasAddress = ({ inUse, vacant }: VirtualAddresses, key: string): boolean =>
  inUse.has(key) || vacant.has(key);

export function findAllocation(addresses: VirtualAddresses, key: string): Allocation | undefined {
  const packed = addresses.vacant.get(key);
  return packed === undefined ? addresses.inUse.get(key) : unpack(key, packed);
}

/** Oldest first. */
export function* vacantAllocations({ vacant }: VirtualAddresses): Generator<Allocation> {
  for (const [key, packed] of vacant) yield unpack(key, packed);
}

/** Queues the existing services for an address after the command level has been raised. */
export function queueServices(state: AddressState): void {
  const { addresses, catalog, level } = state;
  // If the queue is not empty, it was already built at an earlier level.
  if (level < VIRTUAL_IP_LEVEL || addresses.waiting.size > 0) return;
  let services = 0;
  for (const namespace of catalog.namespaces.values()) services += namespace.services.size;
  // Common case: every service has an address, so startup and snapshots skip the full scan.
  if (services === addresses.inUse.size) return;
  // Iterate in sorted order, so that each insertion is an append.
  const nextNamespace = cursorFrom(catalog.sortedNamespaces, undefined, false);
  for (let found = nextNamespace(); found !== undefined; found = nextNamespace()) {
    const next = cursorFrom(found.sortedServices, undefined, false);
    for (let service = next(); service !== undefined; service = next()) {
      const key = addressKey(found.name, service.name);
      if (!hasAddress(addresses, key)) insert(addresses.waiting, key);
    }
  }
}

/**
 * Updates allocations after a command, which may have added a service's first instance or removed
 * its last.
 */
export function updateAddresses(
  state: AddressState,
  changes: readonly Change[],
  at: Revision,
  { unixTimeMs: removedAtMs, limits }: CommandHeader,
): void {
  if (state.level < VIRTUAL_IP_LEVEL) return;
  let last: InstanceRecord | undefined;
  for (const { before, after, reason } of changes) {
    if (before !== undefined && before.serviceName !== after?.serviceName)
      onRemoved(state, before, at, { removedAtMs, reason: after === undefined ? reason : 'moved' });
    // Skip everything but registrations and new copies. A new copy has its original's generation,
    // so it is recognized by having no `before`.
    if (after === undefined || (after.generation !== at && before !== undefined)) continue;
    // In a batch, further instances of the same service can only contribute named ports.
    if (!isOfSameService(last, after) || hasNamedPorts(after)) onRegistered(state, after, limits);
    last = after;
  }
}

const isOfSameService = (one: InstanceRecord | undefined, other: InstanceRecord): boolean =>
  one?.serviceName === other.serviceName && one.namespace === other.namespace;

function onRemoved(
  state: AddressState,
  record: InstanceRecord,
  at: Revision,
  removal: Omit<LastInstance, 'instanceId'>,
): void {
  const { addresses, registryTimeMs } = state;
  const { namespace, serviceName, instanceId } = record;
  if (findService(state.catalog, namespace, serviceName) !== undefined) return;
  const key = addressKey(namespace, serviceName);
  const alloc = addresses.inUse.get(key);
  if (alloc === undefined) {
    if (isWaiting(addresses, key)) remove(addresses.waiting, key);
  } else {
    const reason = removal.reason.slice(0, MAX_REASON_LENGTH).toWellFormed();
    const lastInstance =
      state.level < RETIREMENT_LEVEL
        ? undefined
        : { instanceId, removedAtMs: removal.removedAtMs, reason };
    updateAllocation(state, alloc, { emptyMs: registryTimeMs, emptyAt: at, lastInstance });
  }
}

function onRegistered(state: AddressState, record: InstanceRecord, limits: RegistryLimits): void {
  const { addresses } = state;
  const key = addressKey(record.namespace, record.serviceName);
  const alloc = findAllocation(addresses, key);
  if (alloc === undefined) {
    if (isWaiting(addresses, key)) return;
    if (
      !mayAllocate(state, record.namespace, limits) ||
      !assignAddress(state, key, [portsOf(record)])
    )
      insert(addresses.waiting, key);
    return;
  }
  if (isVacant(alloc)) updateAllocation(state, alloc, IN_USE);
  // Until now, the service had only instances without a port.
  const port = alloc.port === 0 ? portsOf(record).port : 0;
  if (port !== 0) updateAllocation(state, alloc, { port });
  // Most instances have no named ports.
  if (!hasNamedPorts(record)) return;
  const { ports } = alloc;
  const all = mergePorts(ports, portsOf(record));
  if (all.size > ports.size) updateAllocation(state, alloc, { ports: all });
}

const NO_REVISION = revision(0);
const IN_USE = { emptyMs: 0, emptyAt: NO_REVISION, lastInstance: undefined, isRetired: undefined };

/** The address stays reserved, because clients may have cached it. */
export function markRetired(state: AddressState, key: string): void {
  const alloc = findAllocation(state.addresses, key);
  if (alloc === undefined || alloc.isRetired) return;
  updateAllocation(state, alloc, { lastInstance: undefined, isRetired: true });
}

/** Adds new named ports. A known name keeps its first port number. */
function mergePorts(
  known: ReadonlyMap<string, number>,
  { ports }: Ports,
): ReadonlyMap<string, number> {
  let all: Map<string, number> | undefined;
  for (const [name, port] of ports) {
    if (known.has(name) || (all ?? known).size >= MAX_PORTS) continue;
    all ??= new Map(known);
    all.set(name, port);
  }
  return all ?? known;
}

/** Assigns an address, or returns false if none is free. `instances` is ordered oldest first. */
function assignAddress(state: AddressState, key: string, instances: readonly Ports[]): boolean {
  const { addresses, tracker } = state;
  const address = findFreeAddress(addresses, key);
  const first = instances.find(({ port }) => port !== 0) ?? instances[0];
  if (address === undefined || first === undefined) return false;
  const ports = instances.reduce(mergePorts, NO_NAMED_PORTS);
  const service = { address, port: first.port, ports, ...IN_USE };
  const hash = addRecord(tracker, key, storeVirtualService(service));
  addresses.inUse.set(key, allocationOf(key, service, hash));
  takeAddress(addresses, key, address);
  return true;
}

/**
 * Linear probing from a hash of the name. A service therefore usually gets its previous address
 * back, and another service is unlikely to get it soon.
 */
function findFreeAddress(
  { range, byAddress, taken }: VirtualAddresses,
  key: string,
): number | undefined {
  if (range === undefined) return undefined;
  const capacity = capacityOf(range.value);
  if (taken >= capacity) return undefined;
  let slot = (hashRecord(key, NO_BYTES).a >>> 0) % capacity;
  while (byAddress.has(addressAt(range.value, slot))) slot = (slot + 1) % capacity;
  return addressAt(range.value, slot);
}

const NO_BYTES = new Uint8Array(0);

export function takeAddress(addresses: VirtualAddresses, key: string, address: number): void {
  addresses.byAddress.set(address, key);
  addCount(addresses.perNamespace, parseKey(key).scope, 1);
  if (isInRange(addresses, address)) addresses.taken += 1;
  addresses.changes += 1;
}

function updateAllocation(
  state: AddressState,
  alloc: Allocation,
  fields: Partial<VirtualService>,
): void {
  const before = storeVirtualService(alloc);
  Object.assign(alloc, fields);
  const { key } = alloc;
  const { inUse, vacant } = state.addresses;
  const stored = storeVirtualService(alloc);
  replaceRecord(state.tracker, key, alloc, before, stored);
  if (isVacant(alloc)) {
    inUse.delete(key);
    vacant.set(key, pack(alloc, stored));
  } else {
    vacant.delete(key);
    inUse.set(key, alloc);
  }
  state.addresses.changes += 1;
}

/**
 * Frees the addresses of services that have been empty for a day, oldest first, about
 * FREED_PER_COMMAND at a time. Services emptied by the same command are freed together, because
 * their order is not stored.
 */
export function freeAddresses({ addresses, tracker, registryTimeMs }: AddressState): void {
  let freed = 0;
  let last = NO_REVISION;
  for (const alloc of vacantAllocations(addresses)) {
    const { address, emptyMs, emptyAt } = alloc;
    if (registryTimeMs - emptyMs < RETENTION_MS || (freed >= FREED_PER_COMMAND && emptyAt !== last))
      return;
    deleteRecord(tracker, alloc.key, alloc, storeVirtualService(alloc));
    addresses.vacant.delete(alloc.key);
    addresses.byAddress.delete(address);
    addCount(addresses.perNamespace, parseKey(alloc.key).scope, -1);
    if (isInRange(addresses, address)) addresses.taken -= 1;
    addresses.changes += 1;
    freed += 1;
    last = emptyAt;
  }
}

const isInRange = ({ range }: VirtualAddresses, address: number): boolean =>
  range !== undefined && isWithin(range.value, address);

function isWaiting({ waiting }: VirtualAddresses, key: string): boolean {
  return cursorFrom(waiting, key, false)() === key;
}

function mayAllocate(state: AddressState, namespace: string, limits: RegistryLimits): boolean {
  const { range, perNamespace, taken } = state.addresses;
  if (range === undefined || !reservesShares(state, limits)) return true;
  const own = perNamespace.get(namespace) ?? 0;
  return own < shareOf(capacityOf(range.value), own, taken);
}

/** The first waiting service, from the key `from` on, whose namespace is below its share. */
function nextWaiting(
  state: AddressState,
  limits: RegistryLimits,
  from?: string,
): string | undefined {
  const { waiting } = state.addresses;
  let key = cursorFrom(waiting, from, false)();
  // '~' sorts after every service name.
  while (key !== undefined && !mayAllocate(state, parseKey(key).scope, limits))
    key = cursorFrom(waiting, addressKey(parseKey(key).scope, '~'), true)();
  return key;
}

/** Whether `allocate` would change anything. */
export function needsAllocationCommand(
  state: AddressState,
  range: Ipv4Range,
  nowMs: number,
  limits: RegistryLimits,
): boolean {
  const { addresses } = state;
  const { taken } = addresses;
  if (!isSameRange(addresses.range?.value, range)) return true;
  if (taken < capacityOf(range) && nextWaiting(state, limits) !== undefined) return true;
  const [oldest] = vacantAllocations(addresses);
  return oldest !== undefined && nowMs - oldest.emptyMs >= RETENTION_MS;
}

const isSameRange = (one: Ipv4Range | undefined, other: Ipv4Range): boolean =>
  one?.first === other.first && one.bits === other.bits;

/**
 * Sets the range and assigns addresses to a bounded number of waiting services, in name order.
 * Returns the number assigned.
 */
export function allocate(state: AddressState, range: Ipv4Range, limits: RegistryLimits): number {
  const { addresses } = state;
  if (!isSameRange(addresses.range?.value, range)) setRange(state, range);
  const { waiting } = addresses;
  let assigned = 0;
  let key: string | undefined;
  for (let scanned = 0; scanned < SCANNED_PER_COMMAND;) {
    key = nextWaiting(state, limits, key);
    if (key === undefined) break;
    const instances = oldestFirst(state, key);
    if (!assignAddress(state, key, instances.map(portsOf))) break;
    remove(waiting, key);
    scanned += instances.length;
    assigned += 1;
  }
  return assigned;
}

/** The service's first SCANNED_PER_COMMAND instances by id, sorted by registration order. */
function oldestFirst({ catalog }: AddressState, key: string): readonly InstanceRecord[] {
  const { scope: namespace, name } = parseKey(key);
  const entry = findService(catalog, namespace, name);
  const next = recordCursor(
    { namespace, name, entry, past: undefined },
    STATUSES,
    undefined,
    undefined,
  );
  const records: InstanceRecord[] = [];
  for (let record = next(); record !== undefined; record = next()) {
    if (records.push(record) === SCANNED_PER_COMMAND) break;
  }
  return records.toSorted((one, other) => one.generation - other.generation);
}

/** Changes the range. Services keep addresses from the previous range. */
function setRange({ addresses, tracker }: AddressState, value: Ipv4Range): void {
  const { range } = addresses;
  if (range === undefined) {
    addresses.range = { value, ...addRecord(tracker, RANGE_KEY, storeRange(value)) };
  } else {
    replaceRecord(tracker, RANGE_KEY, range, storeRange(range.value), storeRange(value));
    addresses.range = { ...range, value };
  }
  countTaken(addresses);
}

export function countTaken(addresses: VirtualAddresses): void {
  addresses.taken = 0;
  for (const address of addresses.byAddress.keys()) {
    if (isInRange(addresses, address)) addresses.taken += 1;
  }
}
