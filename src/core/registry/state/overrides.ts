// An override records that an instance was in maintenance mode when it was removed. It outlives the
// registration, so an instance that expires or restarts during maintenance does not return to
// rotation by itself. Overrides are evicted after a day of registry time, or oldest first beyond a
// size limit. Eviction runs while commands are applied, so it is identical on all nodes. Requires
// command level 2.
import { largestGroup } from '../../../shared/scheduling/owner-counts.ts';
import { SHARES_LEVEL } from '../../../shared/model/levels/replay-levels.ts';
import {
  instanceKey,
  loadOverride,
  overrideKey,
  parseKey,
  storeOverride,
} from '../codec/record-codec.ts';
import {
  type RecordHash,
  addRecord,
  hashLoadedRecord,
  type RecordTracker,
  deleteRecord,
} from '../catalog/record-tracker.ts';

/** All nodes must apply the same limits, so changing any requires a new command level. */
export const RETENTION_MS = 24 * 60 * 60 * 1000;
const MAX_OVERRIDES = 10_000;
/**
 * The limit per address keeps an instance in a crash loop, which gets a new id each time, from
 * evicting the overrides of other instances.
 */
const MAX_PER_ADDRESS = 8;
/** Maximum number of expired overrides evicted per command. */
const EVICTIONS_PER_COMMAND = 64;

interface Override extends RecordHash {
  readonly key: string;
  readonly stored: Uint8Array;
  /** When the instance was removed. */
  readonly registryTimeMs: number;
  readonly sequence: number;
  /**
   * The `maintenanceKey` of the instance. New instances with the same key inherit the override
   * (maintenance.ts). If '', only an instance with the same id does.
   */
  readonly address: string;
}

export interface Overrides {
  /** By instance key, in order of removal. */
  readonly byInstance: Map<string, Override>;
  /** The keys of `byInstance` by address and by namespace, in the same order. */
  readonly byAddress: Map<string, Set<string>>;
  readonly byNamespace: Map<string, Set<string>>;
  /**
   * Sequence number of the newest existing override, or 0. Unlike a counter that only increases, it
   * can be restored from the records after a restart.
   */
  newest: number;
}

export function emptyOverrides(): Overrides {
  return { byInstance: new Map(), byAddress: new Map(), byNamespace: new Map(), newest: 0 };
}

interface OverridesState {
  readonly overrides: Overrides;
  readonly tracker: RecordTracker;
  readonly level: number;
  readonly registryTimeMs: number;
}

/** Records that a removed instance must stay out of rotation when it registers again. */
export function putOverride(
  state: OverridesState,
  namespace: string,
  instanceId: string,
  address: string,
): void {
  const { overrides, tracker, registryTimeMs } = state;
  dropOverride(state, namespace, instanceId);
  const sequence = overrides.newest + 1;
  const key = overrideKey(namespace, instanceId);
  const stored = storeOverride({ registryTimeMs, sequence, address });
  const hash = addRecord(tracker, key, stored);
  const override = { key, stored, registryTimeMs, sequence, address, ...hash };
  append(overrides, instanceKey(namespace, instanceId), override);
  // The oldest override at the address stays, because it has the id that the operator put into
  // maintenance.
  const [, ...later] = overrides.byAddress.get(address) ?? [];
  if (later[0] !== undefined && later.length >= MAX_PER_ADDRESS) evict(state, later[0]);
  if (overrides.byInstance.size > MAX_OVERRIDES) evictOldest(state);
}

/** From SHARES_LEVEL, evicts the oldest override of the namespace that has the most. */
function evictOldest(state: OverridesState): void {
  const { byInstance, byNamespace } = state.overrides;
  const [oldest] = byInstance.values();
  const names =
    state.level < SHARES_LEVEL
      ? byInstance.keys()
      : oldest && largestGroup(byNamespace, parseKey(oldest.key).scope);
  const [name] = names ?? [];
  if (name !== undefined) evict(state, name);
}

function append(overrides: Overrides, name: string, override: Override): void {
  const { address, sequence } = override;
  overrides.byInstance.set(name, override);
  overrides.newest = sequence;
  const { scope } = parseKey(override.key);
  overrides.byNamespace.set(scope, (overrides.byNamespace.get(scope) ?? new Set()).add(name));
  if (address === '') return;
  overrides.byAddress.set(address, (overrides.byAddress.get(address) ?? new Set()).add(name));
}

/** '' if the instance has no override, or one without an address. */
export const addressOfOverride = (
  state: OverridesState,
  namespace: string,
  instanceId: string,
): string => state.overrides.byInstance.get(instanceKey(namespace, instanceId))?.address ?? '';

export function hasOverrideAt(
  { overrides, registryTimeMs }: OverridesState,
  address: string,
): boolean {
  return [...(overrides.byAddress.get(address) ?? [])].some((name) => {
    const override = overrides.byInstance.get(name);
    return override !== undefined && !isExpired(override, registryTimeMs);
  });
}

export function dropOverridesAt(state: OverridesState, address: string): void {
  for (const name of state.overrides.byAddress.get(address) ?? []) evict(state, name);
}

/** Whether the instance would be in maintenance if it registered now. */
export function hasRetainedMaintenance(
  state: OverridesState,
  namespace: string,
  instanceId: string,
): boolean {
  if (state.overrides.byInstance.size === 0) return false;
  const override = state.overrides.byInstance.get(instanceKey(namespace, instanceId));
  return override !== undefined && !isExpired(override, state.registryTimeMs);
}

export function dropOverride(state: OverridesState, namespace: string, instanceId: string): void {
  // Fast path: this runs for every registration, and most clusters have no overrides.
  if (state.overrides.byInstance.size === 0) return;
  evict(state, instanceKey(namespace, instanceId));
}

/** Evicts expired overrides, oldest first, up to EVICTIONS_PER_COMMAND. */
export function evictOldOverrides(state: OverridesState): void {
  let evicted = 0;
  for (const [name, override] of state.overrides.byInstance) {
    if (evicted++ >= EVICTIONS_PER_COMMAND || !isExpired(override, state.registryTimeMs)) return;
    evict(state, name);
  }
}

/**
 * Loads overrides from a state store or snapshot, in any order. Call `finish` after the last one.
 */
interface OverridesLoader {
  add(key: string, instance: string, value: Uint8Array): void;
  finish(): void;
}

export function overridesLoader(overrides: Overrides, tracker: RecordTracker): OverridesLoader {
  const found: [string, Override][] = [];
  return {
    add(key, instance, value) {
      const stored = new Uint8Array(value);
      const hash = hashLoadedRecord(tracker, key, stored);
      found.push([instance, { key, stored, ...loadOverride(stored), ...hash }]);
    },
    finish() {
      found.sort(([, one], [, other]) => one.sequence - other.sequence);
      for (const [instance, override] of found) append(overrides, instance, override);
    },
  };
}

function isExpired({ registryTimeMs }: Override, nowMs: number): boolean {
  return nowMs - registryTimeMs >= RETENTION_MS;
}

function unindex(index: Map<string, Set<string>>, group: string, name: string): void {
  const names = index.get(group);
  if (names?.delete(name) && names.size === 0) index.delete(group);
}

function evict({ overrides, tracker }: OverridesState, name: string): void {
  const { byInstance } = overrides;
  const override = byInstance.get(name);
  if (override === undefined) return;
  byInstance.delete(name);
  unindex(overrides.byAddress, override.address, name);
  unindex(overrides.byNamespace, parseKey(override.key).scope, name);
  if (override.sequence === overrides.newest) {
    overrides.newest = 0;
    for (const { sequence } of byInstance.values()) overrides.newest = sequence;
  }
  deleteRecord(tracker, override.key, override, override.stored);
}
