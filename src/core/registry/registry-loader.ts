// Builds the registry state from stored records incrementally, so that loading a million records
// does not block the event loop. Used both at startup and to install a snapshot.
import { FIRST_LEVEL } from '../../shared/model/levels/command-levels.ts';
import { FOLLOW_UP_LEVEL } from '../../shared/model/levels/replay-levels.ts';
import { linkMembers } from './definitions/legacy/members.ts';
import { assert, InvariantError } from '../../shared/lib/assert.ts';
import { revision } from '../../shared/lib/ids.ts';
import { loadFlag } from './agents/agent-flags.ts';
import { deduplicationLoader, emptyDeduplicationTable } from './state/deduplication.ts';
import { addInstance, emptyCatalog, findService, type InstanceEntry } from './catalog/catalog.ts';
import type { LoadedRegistry, RegistryLoader } from './catalog/contract.ts';
import { emptyGrants, loadAccessRecord } from './state/grants.ts';
import { emptyDefinitions, loadDefinedService, queueAll } from './state/defined-services.ts';
import { loadLoggedChange } from './state/definition-log.ts';
import { DELETED_VERSIONS_SCOPE } from './codec/definition-codec.ts';
import { emptyJournal, journalLoader } from './state/journal.ts';
import { emptyOverrides, overridesLoader } from './state/overrides.ts';
import {
  instanceKey,
  loadInstance,
  decodeLastRemovalRevision,
  parseKey,
  RANGE_KEY,
  type RecordKey,
} from './codec/record-codec.ts';
import { emptyProtection, loadProtectionRecord } from './state/protection-state.ts';
import { emptyTracker, hashLoadedRecord } from './catalog/record-tracker.ts';
import { allocateRecord } from './instance/record-memory.ts';
import { currentHash, type RegistryState } from './state/registry-state.ts';
import { noteLoadedRecord } from './agents/stored-nodes.ts';
import type { RegistryMeta, StoredRecord } from './instance/types.ts';
import { addressesLoader } from './state/address-records.ts';
import { emptyAddresses } from './state/virtual-addresses.ts';

interface RemovalRecord {
  readonly rawKey: string;
  readonly key: RecordKey;
  readonly value: Uint8Array;
}

/** Maps each LoadedRegistry handle to its state, until `takeLoadedState` removes the entry. */
const loadedStates = new WeakMap<LoadedRegistry, RegistryState>();

export function emptyState(): RegistryState {
  return {
    catalog: emptyCatalog(),
    dedup: emptyDeduplicationTable(),
    overrides: emptyOverrides(),
    agentMaintenance: new Map(),
    agentFlagCounts: new Map(),
    agentSweepMs: 0,
    pendingNodes: new Set(),
    addresses: emptyAddresses(),
    grants: emptyGrants(),
    definitions: emptyDefinitions(),
    protection: emptyProtection(),
    journal: emptyJournal(),
    tracker: emptyTracker(),
    revision: revision(0),
    registryTimeMs: 0,
    level: FIRST_LEVEL,
  };
}

/**
 * Creates a loader for one registry state. With records in key order, as the state store delivers
 * them, each takes constant time and `finish` only has to restore the deduplication table's
 * insertion order.
 */
export function createRegistryLoader(): RegistryLoader {
  const state = emptyState();
  const intern = interner();
  const dedup = deduplicationLoader(state.dedup, state.tracker);
  const overrides = overridesLoader(state.overrides, state.tracker);
  const addresses = addressesLoader(state.addresses, state.tracker);
  const journal = journalLoader(state);
  /**
   * Last-removal records (`s/` keys) that arrived before the service's instances. Empty if records
   * are in key order.
   */
  const removals: RemovalRecord[] = [];
  let finished = false;

  const loadRecord = ({ key: rawKey, value }: StoredRecord): void => {
    assert(value !== undefined, 'a snapshot or stored state must not contain deletions');
    const key = parseKey(rawKey);
    if (key.type === 'i') loadInstanceRecord(state, rawKey, key, value, intern);
    else if (key.type === 'd') dedup.add(rawKey, value);
    else if (key.type === 'o') overrides.add(rawKey, instanceKey(key.scope, key.name), value);
    else if (key.type === 'm') loadFlag(state, rawKey, value);
    else if (key.type === 'v') addresses.add(rawKey, value);
    else if (key.type === 'f') loadDefinedService(state, rawKey, value);
    else if (key.type === 'h' && key.scope === DELETED_VERSIONS_SCOPE)
      state.definitions.deleted.load(state.tracker, rawKey, value);
    else if (key.type === 'h')
      loadLoggedChange(state.definitions.log, state.tracker, rawKey, value);
    else if (key.type === 'p' || key.type === 'l') loadProtectionRecord(state, rawKey, value);
    else if (key.type === 'j') journal.add(rawKey, value);
    else if (rawKey === RANGE_KEY) addresses.addRange(value);
    else if (key.type === 'a') loadAccessRecord(state, rawKey, key.name, value);
    else if (key.type === 's') {
      if (!loadRemoval(state, rawKey, key, value)) removals.push({ rawKey, key, value });
    } else assert(false, `unknown record key ${rawKey}`);
  };

  return {
    add(records) {
      assert(!finished, 'add() must not be called after finish()');
      for (const record of records) loadRecord(record);
    },
    finish(meta: RegistryMeta) {
      assert(!finished, 'finish() must be called only once');
      finished = true;
      for (const { rawKey, key, value } of removals) {
        const known = loadRemoval(state, rawKey, key, value);
        assert(known, 'a last-removal record requires a service with instances');
      }
      dedup.finish();
      overrides.finish();
      journal.finish();
      state.revision = meta.revision;
      state.registryTimeMs = meta.registryTimeMs;
      state.level = meta.level ?? FIRST_LEVEL;
      if (state.level < FOLLOW_UP_LEVEL) linkMembers(state.definitions, state.catalog);
      else queueAll(state.definitions);
      addresses.finish(state);
      if (currentHash(state) !== meta.hash) return undefined;
      const loaded = { instanceCount: state.catalog.instanceCount } as LoadedRegistry;
      loadedStates.set(loaded, state);
      return loaded;
    },
  };
}

/** Returns the state behind a handle. Can be called once per handle. */
export function takeLoadedState(loaded: LoadedRegistry): RegistryState {
  const state = loadedStates.get(loaded);
  assert(state !== undefined, 'a loaded registry can be taken only once');
  loadedStates.delete(loaded);
  return state;
}

function loadInstanceRecord(
  state: RegistryState,
  rawKey: string,
  key: RecordKey,
  value: Uint8Array,
  intern: (name: string) => string,
): InstanceEntry {
  const stored = allocateRecord(value.length);
  stored.set(value);
  const record = loadInstance(key, stored, intern);
  // Hash the bytes that the record retains. A duplicate key shows up as a hash mismatch.
  const { hashA, hashB } = hashLoadedRecord(state.tracker, rawKey, stored);
  const entry = { record, hashA, hashB };
  // The indexes decode parts of the body before the state's hash has been verified.
  try {
    const service = addInstance(state.catalog, entry);
    if (service.revision < record.revision) service.revision = record.revision;
  } catch (error) {
    if (error instanceof InvariantError) throw error;
    throw new InvariantError(`the body of an instance is malformed: ${String(error)}`);
  }
  noteLoadedRecord(state, record);
  return entry;
}

/** Returns false if no instance of the service has been loaded. */
function loadRemoval(
  state: RegistryState,
  rawKey: string,
  key: RecordKey,
  value: Uint8Array,
): boolean {
  const service = findService(state.catalog, key.scope, key.name);
  if (service === undefined) return false;
  assert(service.lastRemoval === undefined, 'a last-removal record must occur only once');
  const at = decodeLastRemovalRevision(value);
  service.lastRemoval = { ...hashLoadedRecord(state.tracker, rawKey, value), revision: at };
  if (service.revision < at) service.revision = at;
  return true;
}

/** Interns strings, so that instances share one copy of each name. */
function interner(): (name: string) => string {
  const names = new Map<string, string>();
  return (name) => {
    const known = names.get(name);
    if (known !== undefined) return known;
    names.set(name, name);
    return name;
  };
}
