// The state machine's data, and the writes that keep the catalogue, records and hash consistent.
import { FIRST_LEVEL } from '../../../shared/model/levels/command-levels.ts';
import { CONDITION_LEVEL } from '../../../shared/model/levels/replay-levels.ts';
import { assert } from '../../../shared/lib/assert.ts';
import { type Revision, revision } from '../../../shared/lib/ids.ts';
import {
  addInstance,
  type Catalog,
  findInstance,
  findService,
  type InstanceEntry,
  removeInstance,
  replaceInstance,
  type ServiceEntry,
} from '../catalog/catalog.ts';
import type { DeduplicationTable } from './deduplication.ts';
import type { Grants } from './grants.ts';
import { type Journal, openBlockHash } from './journal.ts';
import { noteChange } from './member-index.ts';
import type { Overrides } from './overrides.ts';
import {
  instanceKey,
  type RecordFields,
  serviceKey,
  type StoredAgentFlag,
  storeInstance,
  storeService,
} from '../codec/record-codec.ts';
import type { RoutingFields } from '../instance/routing-fields.ts';
import type { Definitions } from './defined-services.ts';
import type { ProtectionState } from './protection-state.ts';
import {
  addRecord,
  type RecordHash,
  type RecordTracker,
  replaceRecord,
  deleteRecord,
} from '../catalog/record-tracker.ts';
import { storedBytes } from '../instance/record-memory.ts';
import { addHash, stateHash, type MetaWithoutHash } from '../model/state-hash.ts';
import { recordCondition } from '../instance/status.ts';
import type { Change, InstanceRecord, Status } from '../instance/types.ts';
import type { VirtualAddresses } from './virtual-addresses.ts';

const NO_REVISION = revision(0);

/** One object for the life of a registry. Installing a snapshot replaces its fields. */
export interface RegistryState {
  catalog: Catalog;
  dedup: DeduplicationTable;
  overrides: Overrides;
  /** The maintenance flags of agents (agent-flags.ts), by record key. */
  agentMaintenance: Map<string, RecordHash & StoredAgentFlag>;
  /** No flag needs a sweep before this registry time. A cache that is not replicated. */
  agentSweepMs: number;
  /** The number of entries in `agentMaintenance` by namespace. */
  agentFlagCounts: Map<string, number>;
  /** The agents whose instances may lag behind their stored node. A hint that is not replicated. */
  pendingNodes: Set<string>;
  addresses: VirtualAddresses;
  grants: Grants;
  definitions: Definitions;
  protection: ProtectionState;
  journal: Journal;
  tracker: RecordTracker;
  revision: Revision;
  registryTimeMs: number;
  /** The current command level (command-level.ts). */
  level: number;
}

/** The current RegistryMeta without its hash. */
export function metaWithoutHash(state: RegistryState): MetaWithoutHash {
  const { registryTimeMs, level } = state;
  const meta = { revision: state.revision, registryTimeMs };
  return level > FIRST_LEVEL ? { ...meta, level } : meta;
}

/** The current RegistryMeta.hash. */
export function currentHash(state: RegistryState): string {
  const { sum, corruption } = state.tracker;
  return stateHash(
    addHash(addHash(sum, openBlockHash(state.journal)), corruption),
    metaWithoutHash(state),
  );
}

/** The reason for a change, and its actor. */
export interface Cause {
  readonly reason: string;
  readonly actor: string;
}

interface Content {
  /** The client's canonical bytes. */
  readonly body: Uint8Array;
  /** What a service definition adds. */
  readonly routing?: RoutingFields | undefined;
  /** For a copy, the registered instance. */
  readonly original?: InstanceRecord;
}

/** The value of rollcall.v1.Instance.condition. */
export function storedCondition(
  { level }: RegistryState,
  original: RecordFields,
  body: Uint8Array,
  status: Status,
): string {
  const condition = level < CONDITION_LEVEL ? '' : recordCondition(original, body, status);
  return condition === 'healthy' ? '' : condition;
}

/** Inserts or replaces a record. `entry` is the existing one with its namespace and id, if any. */
export function putRecord(
  state: RegistryState,
  entry: InstanceEntry | undefined,
  record: RecordFields,
  { body, routing, original }: Content,
  cause: Cause,
): Change {
  const { catalog, tracker } = state;
  const { namespace, instanceId, serviceName } = record;
  const key = instanceKey(namespace, instanceId);
  const before = entry?.record;
  const service = findService(catalog, namespace, serviceName);
  const oldService =
    before === undefined || before.serviceName === serviceName
      ? undefined
      : findService(catalog, namespace, before.serviceName);
  const afterServiceRevision = service?.revision ?? NO_REVISION;
  const beforeServiceRevision =
    before === undefined ? NO_REVISION : (oldService?.revision ?? afterServiceRevision);
  const condition = storedCondition(
    state,
    original ?? record,
    original?.encoded ?? body,
    record.status,
  );
  const { after, stored } = storeInstance(record, body, routing, condition);
  let newService: ServiceEntry;
  if (entry === undefined) {
    const { hashA, hashB } = addRecord(tracker, key, stored, after);
    newService = addInstance(catalog, { record: after, hashA, hashB });
  } else {
    replaceRecord(tracker, key, entry, storedBytes(entry.record), stored, after);
    newService = replaceInstance(catalog, entry, after);
  }
  if (oldService !== undefined) recordRemoval(state, oldService, after.revision);
  newService.revision = after.revision;
  if (before !== undefined && oldService !== undefined) updateIndexes(state, before);
  updateIndexes(state, after);
  const { reason, actor } = cause;
  return { before, after, reason, actor, beforeServiceRevision, afterServiceRevision };
}

/** Removes the instance `before` at revision `at`. */
export function removeRecord(
  state: RegistryState,
  before: InstanceRecord,
  at: Revision,
  { reason, actor }: Cause,
): Change {
  const { catalog, tracker } = state;
  const { namespace, instanceId, serviceName } = before;
  const entry = findInstance(catalog, namespace, instanceId);
  const service = findService(catalog, namespace, serviceName);
  assert(entry !== undefined && service !== undefined, 'the instance to remove must exist');
  const beforeServiceRevision = service.revision;
  deleteRecord(
    tracker,
    instanceKey(namespace, instanceId),
    entry,
    storedBytes(entry.record),
    before,
  );
  removeInstance(catalog, entry);
  recordRemoval(state, service, at);
  updateIndexes(state, before);
  return { before, after: undefined, reason, actor, beforeServiceRevision };
}

function updateIndexes({ catalog, definitions }: RegistryState, record: InstanceRecord): void {
  definitions.proposedIndex = undefined;
  const indexes = definitions.namespaces.get(record.namespace)?.indexes;
  if (indexes?.size) noteChange(catalog, indexes, record);
}

/**
 * Records that an instance left the service at revision `at`. A service's revision is the maximum
 * of its instances' revisions and its last removal. Only the removal needs its own record, and only
 * while the service has instances, since an empty service is not listed.
 */
function recordRemoval(state: RegistryState, service: ServiceEntry, at: Revision): void {
  const key = serviceKey(service.namespace, service.name);
  const { lastRemoval } = service;
  service.revision = at;
  service.written = undefined;
  if (service.total === 0) {
    if (lastRemoval !== undefined)
      deleteRecord(state.tracker, key, lastRemoval, storeService(lastRemoval.revision));
  } else if (lastRemoval === undefined) {
    service.lastRemoval = { ...addRecord(state.tracker, key, storeService(at)), revision: at };
  } else if (lastRemoval.revision !== at) {
    const before = storeService(lastRemoval.revision);
    replaceRecord(state.tracker, key, lastRemoval, before, storeService(at));
    lastRemoval.revision = at;
  }
}
