// The stored maintenance flags of agents. From command level 14, the flag of an agent without
// instances expires, so that it does not affect the next machine that gets the agent's address.
import { addCount } from '../../../shared/scheduling/owner-counts.ts';
import { AGENT_EXPIRY_LEVEL } from '../../../shared/model/levels/replay-levels.ts';
import { agentOf } from '../instance/origin-codec.ts';
import {
  agentKey,
  loadAgentMaintenance,
  parseKey,
  type StoredAgentFlag,
  storeAgentMaintenance,
} from '../codec/record-codec.ts';
import { RETENTION_MS } from '../state/overrides.ts';
import { addRecord, deleteRecord, hashLoadedRecord } from '../catalog/record-tracker.ts';
import type { RegistryState } from '../state/registry-state.ts';
import type { Change } from '../instance/types.ts';

/** The number of flags that one sweep changes. Changing it requires a new command level. */
const FLAGS_PER_SWEEP = 256;

const expiryOf = ({ emptySinceMs = Infinity }: StoredAgentFlag): number =>
  emptySinceMs + RETENTION_MS;

/** The flag under this record key, unless it has expired. */
export function findFlag(state: RegistryState, key: string): StoredAgentFlag | undefined {
  const flag = state.agentMaintenance.get(key);
  return flag !== undefined && state.registryTimeMs < expiryOf(flag) ? flag : undefined;
}

/** Whether the flag under this key must have an expiry. */
function isExpiring({ catalog, level }: RegistryState, key: string): boolean {
  const { scope, name } = parseKey(key);
  return level >= AGENT_EXPIRY_LEVEL && catalog.namespaces.get(scope)?.agents.has(name) !== true;
}

/** Sets the flag and restarts its expiry, or deletes it if `reason` is undefined. */
export function storeFlag(state: RegistryState, key: string, reason: string | undefined): void {
  const { agentMaintenance: flags, tracker } = state;
  const old = flags.get(key);
  const emptySinceMs = isExpiring(state, key) ? state.registryTimeMs : undefined;
  if (old?.reason === reason && old?.emptySinceMs === emptySinceMs) return;
  if (old !== undefined) deleteRecord(tracker, key, old, storeAgentMaintenance(old));
  const growth = Number(reason !== undefined) - Number(old !== undefined);
  addCount(state.agentFlagCounts, parseKey(key).scope, growth);
  if (reason === undefined) return void flags.delete(key);
  const flag = { reason, emptySinceMs };
  flags.set(key, { ...addRecord(tracker, key, storeAgentMaintenance(flag)), ...flag });
  state.agentSweepMs = Math.min(state.agentSweepMs, expiryOf(flag));
}

const refresh = (state: RegistryState, key: string): void =>
  storeFlag(state, key, findFlag(state, key)?.reason);

/** Starts or cancels the expiry for agents that lost their last instance or got their first. */
export function updateFlags(state: RegistryState, changes: readonly Change[]): void {
  if (state.agentMaintenance.size === 0) return;
  for (const { before, after } of changes) {
    if (before?.generation === after?.generation) continue;
    for (const record of [before, after]) {
      const key = record && agentKey(record.namespace, agentOf(record));
      if (key !== undefined && state.agentMaintenance.has(key)) refresh(state, key);
    }
  }
}

/** Deletes expired flags, and starts the expiry of those that an earlier level left behind. */
export function sweepFlags(state: RegistryState): void {
  if (state.registryTimeMs < state.agentSweepMs || state.level < AGENT_EXPIRY_LEVEL) return;
  const due: string[] = [];
  state.agentSweepMs = Infinity;
  for (const [key, flag] of state.agentMaintenance) {
    const dueMs = flag.emptySinceMs === undefined && isExpiring(state, key) ? 0 : expiryOf(flag);
    if (dueMs <= state.registryTimeMs) due.push(key);
    state.agentSweepMs = Math.min(state.agentSweepMs, dueMs);
  }
  // The order of the map differs between nodes.
  for (const key of due.toSorted().slice(0, FLAGS_PER_SWEEP)) refresh(state, key);
}

export function loadFlag(state: RegistryState, key: string, value: Uint8Array): void {
  const hash = hashLoadedRecord(state.tracker, key, value);
  addCount(state.agentFlagCounts, parseKey(key).scope, 1);
  state.agentMaintenance.set(key, { ...hash, ...loadAgentMaintenance(value) });
}
