// The replicated state of protected services (docs/design/health.md): the cluster's default, and a
// record for each service that has a last resort.
import { DEFAULT_PROTECTION_LEVEL } from '../../../shared/model/levels/command-levels.ts';
import { MIRROR_SERVICE } from '../../../shared/model/mirror/mirror-status.ts';
import { coversName } from '../../../shared/model/access/name-pattern.ts';
import { DEFAULT_LAST_RESORT_MS } from '../../../shared/model/health/protection.ts';
import { NODE_SERVICE } from '../../../shared/model/consul/stored-node.ts';
import { type Catalog, copiesOf } from '../catalog/catalog.ts';
import {
  lastResortKey,
  loadLastResort,
  loadSettings,
  type ProtectionSettings,
  SETTINGS_KEY,
  type StoredLastResort,
  storeLastResort,
  storeSettings,
} from '../codec/protection-codec.ts';
import { parseKey } from '../codec/record-codec.ts';
import {
  type DefinedService,
  type Definitions,
  findDefined,
  findStored,
  undefinedService,
} from './defined-services.ts';
import type { Definition } from '../model/definition.ts';
import {
  addRecord,
  deleteRecord,
  hashLoadedRecord,
  type RecordHash,
  type RecordTracker,
  replaceRecord,
} from '../catalog/record-tracker.ts';
import type { Failure, InstanceRecord } from '../instance/types.ts';

export interface LastResort extends RecordHash {
  readonly key: string;
  stored: StoredLastResort;
  /** Represents the service to the resolver while it has no definition. */
  readonly standIn: DefinedService;
}

export interface ProtectionState {
  settings: ProtectionSettings;
  /** Undefined until the settings are stored. */
  settingsHash: RecordHash | undefined;
  /** By record key. The order differs between nodes. */
  readonly lastResorts: Map<string, LastResort>;
}

/** The part of the registry state that this module uses. */
interface State {
  readonly level: number;
  readonly registryTimeMs: number;
  readonly protection: ProtectionState;
  readonly definitions: Definitions;
  readonly catalog: Catalog;
  readonly tracker: RecordTracker;
}

type Name = Pick<Definition, 'namespace' | 'name'>;

export const emptyProtection = (): ProtectionState => ({
  settings: { isOn: undefined, lastResortMs: DEFAULT_LAST_RESORT_MS, restore: undefined },
  settingsHash: undefined,
  lastResorts: new Map(),
});

/** Whether a service without a setting of its own is protected. */
export const protectsByDefault = ({ protection, level }: State): boolean =>
  protection.settings.isOn ?? level >= DEFAULT_PROTECTION_LEVEL;

/** False if no service can be protected. */
export const mayProtect = (state: State): boolean =>
  protectsByDefault(state) || state.definitions.count > 0;

export function isProtected(state: State, namespace: string, name: string): boolean {
  // The records of these services describe other things than endpoints.
  if (name === NODE_SERVICE || name === MIRROR_SERVICE) return false;
  const own = findStored(state.definitions, namespace, name)?.definition.protection?.isOn;
  return own ?? protectsByDefault(state);
}

/** The time limit of the service's last resort. */
export const limitMsOf = (state: State, { namespace, name }: Name): number =>
  findStored(state.definitions, namespace, name)?.definition.protection?.lastResortMs ||
  state.protection.settings.lastResortMs;

/** The instance's service, and those that have a copy of it. The order differs between nodes. */
export const servicesOf = ({ catalog }: State, record: InstanceRecord): readonly string[] => [
  record.serviceName,
  ...Array.from(
    copiesOf(catalog, record.namespace, record.instanceId),
    (copy) => copy.record.serviceName,
  ),
];

/**
 * Whether the protection of the service `name` may constrain the instances of `source`. Any reader of
 * a service can copy its instances, which must give it no control over them.
 */
export function mayGuard(
  { definitions }: State,
  name: string,
  source: Pick<InstanceRecord, 'namespace' | 'serviceName'>,
): boolean {
  if (name === source.serviceName) return true;
  const patterns = findStored(definitions, source.namespace, name)?.operable;
  return patterns?.some((pattern) => coversName(pattern, source.serviceName)) ?? true;
}

export const isProtectedMember = (state: State, record: InstanceRecord): boolean =>
  mayProtect(state) &&
  servicesOf(state, record).some(
    (name) => isProtected(state, record.namespace, name) && mayGuard(state, name, record),
  );

export const findLastResort = (
  { protection }: State,
  { namespace, name }: Name,
): LastResort | undefined =>
  protection.lastResorts.size === 0
    ? undefined
    : protection.lastResorts.get(lastResortKey(namespace, name));

/** The service's last resort, unless it has ended. */
export function activeLastResort(state: State, service: Name): LastResort | undefined {
  const found = findLastResort(state, service);
  return found?.stored.forgetAtMs === undefined ? found : undefined;
}

/** Whether an operator or the time limit has ended the last resort for this failure. */
export function hasEndedFor(state: State, service: Name, { atMs }: Failure): boolean {
  const { untilMs = 0, forgetAtMs = 0 } = findLastResort(state, service)?.stored ?? {};
  return state.registryTimeMs < forgetAtMs && atMs <= untilMs;
}

/** The object under which the resolver and its queue know a service, with or without a definition. */
export const resolvable = (state: State, { namespace, name }: Name): DefinedService =>
  findDefined(state.definitions, namespace, name) ??
  findLastResort(state, { namespace, name })?.standIn ??
  undefinedService(namespace, name);

export function saveSettings({ protection, tracker }: State, settings: ProtectionSettings): void {
  const { settingsHash: hash } = protection;
  const value = storeSettings(settings);
  if (hash === undefined) protection.settingsHash = addRecord(tracker, SETTINGS_KEY, value);
  else replaceRecord(tracker, SETTINGS_KEY, hash, storeSettings(protection.settings), value);
  protection.settings = settings;
}

export function saveLastResort(
  state: State,
  service: DefinedService,
  stored: StoredLastResort,
): void {
  const { namespace, name } = service.stored.definition;
  const key = lastResortKey(namespace, name);
  const value = storeLastResort(stored);
  const found = state.protection.lastResorts.get(key);
  if (found === undefined) {
    const isDefined = findDefined(state.definitions, namespace, name) === service;
    const standIn = isDefined ? undefinedService(namespace, name) : service;
    const hash = addRecord(state.tracker, key, value);
    state.protection.lastResorts.set(key, { key, stored, standIn, ...hash });
  } else {
    replaceRecord(state.tracker, key, found, storeLastResort(found.stored), value);
    found.stored = stored;
  }
}

export function dropLastResort({ protection, definitions, tracker }: State, one: LastResort): void {
  deleteRecord(tracker, one.key, one, storeLastResort(one.stored));
  protection.lastResorts.delete(one.key);
  definitions.queue.endTurn(one.standIn, true);
}

/** Loads a record from a state store or snapshot. */
export function loadProtectionRecord(state: State, key: string, value: Uint8Array): void {
  const { protection, tracker, definitions } = state;
  const hash = hashLoadedRecord(tracker, key, value);
  if (key === SETTINGS_KEY) {
    protection.settings = loadSettings(value);
    protection.settingsHash = hash;
    return;
  }
  const { scope, name } = parseKey(key);
  const standIn = undefinedService(scope, name);
  protection.lastResorts.set(key, { key, stored: loadLastResort(value), standIn, ...hash });
  // The state may have been saved before its follow-up entries.
  definitions.queue.add(standIn);
}

/** For the memory scrubber. */
export function* protectionRecords(
  protection: ProtectionState,
): Generator<{ readonly key: string; readonly hash: RecordHash; readonly stored: Uint8Array }> {
  const { settings, settingsHash: hash } = protection;
  if (hash !== undefined) yield { key: SETTINGS_KEY, hash, stored: storeSettings(settings) };
  for (const one of protection.lastResorts.values())
    yield { key: one.key, hash: one, stored: storeLastResort(one.stored) };
}
