// Agents, the hosts that own instances (rollcall.v1.Origin), and their maintenance flags. While an
// agent's flag is set, each of its instances has the additional failing check AGENT_MAINTENANCE,
// including instances that register later.
import { agentKey, loadAgentMaintenance, storeAgentMaintenance } from './codec/record-codec.ts';
import type { ApplyResult, SetAgentMaintenance } from './command.ts';
import { type HealthChanges, withChecks } from './health.ts';
import { addRecord, deleteRecord, hashLoadedRecord } from './record-tracker.ts';
import type { RegistryState } from './registry-state.ts';
import { cursorFrom, lastItem } from './sorted-list.ts';
import type { CheckState, Health, InstanceRecord } from './types.ts';

/** Not a DNS label, so no registered check can have this name. */
export const AGENT_MAINTENANCE = '_agent_maintenance';
/** The number of instances that one command changes. Changing it requires a new command level. */
export const AGENT_BATCH = 100;
/** The number of agents in maintenance mode. Changing it requires a new command level. */
const MAX_FLAGS = 10_000;

/** Read access to agents. Iterators are live: consume them before yielding to the event loop. */
export interface AgentTable {
  /** The agents that own an instance in the namespace, unordered. */
  names(namespace: string): Iterable<string>;
  /** The agent's instances in id order, optionally only those after `afterId`. */
  instances(namespace: string, agent: string, afterId?: string): Iterable<InstanceRecord>;
  /** The reason if the agent is in maintenance mode, otherwise undefined. */
  maintenanceOf(namespace: string, agent: string): string | undefined;
}

export const agentTable = (state: RegistryState): AgentTable => ({
  names: (namespace) => state.catalog.namespaces.get(namespace)?.agents.keys() ?? [],
  instances: (namespace, agent, afterId) => instancesOf(state, namespace, agent, afterId),
  maintenanceOf: (namespace, agent) => reasonOf(state, namespace, agent),
});

const reasonOf = (state: RegistryState, namespace: string, agent: string): string | undefined =>
  state.agentMaintenance.get(agentKey(namespace, agent))?.reason;

function* instancesOf(
  { catalog }: RegistryState,
  namespace: string,
  agent: string,
  afterId?: string,
): Generator<InstanceRecord> {
  const list = catalog.namespaces.get(namespace)?.agents.get(agent);
  if (list === undefined) return;
  const next = cursorFrom(list, afterId, true);
  for (let entry = next(); entry !== undefined; entry = next()) yield entry.record;
}

/** The check that an instance of this agent gets, if the agent is in maintenance mode. */
export function agentMaintenanceCheck(
  state: RegistryState,
  namespace: string,
  agent: string,
  unixTimeMs: number,
): CheckState | undefined {
  const output = reasonOf(state, namespace, agent);
  if (output === undefined) return undefined;
  const times = { sinceMs: unixTimeMs, checkedAtMs: unixTimeMs };
  return { name: AGENT_MAINTENANCE, result: { status: 'unhealthy', output, ...times, nodeId: '' } };
}

function isOutdated({ health }: InstanceRecord, reason: string | undefined): boolean {
  const last = health?.checks.at(-1);
  return (last?.name === AGENT_MAINTENANCE ? last.result?.output : undefined) !== reason;
}

/** The first AGENT_BATCH instances that do not reflect the command yet. */
function outdatedInstances(
  state: RegistryState,
  { namespace, agent, reason }: SetAgentMaintenance,
): readonly InstanceRecord[] {
  const records: InstanceRecord[] = [];
  for (const record of instancesOf(state, namespace, agent)) {
    if (isOutdated(record, reason) && records.push(record) === AGENT_BATCH) break;
  }
  return records;
}

/** Returns the result if the command is rejected or changes nothing. */
export function checkAgentMaintenance(
  state: RegistryState,
  body: SetAgentMaintenance,
): ApplyResult | undefined {
  const { revision } = state;
  const current = reasonOf(state, body.namespace, body.agent);
  if (current === body.reason) {
    // Commands work in id order, so the last instance usually spares a scan of all the others.
    const list = state.catalog.namespaces.get(body.namespace)?.agents.get(body.agent);
    const last = list && lastItem(list);
    if (last !== undefined && isOutdated(last.record, body.reason)) return undefined;
    const isDone = outdatedInstances(state, body).length === 0;
    return isDone ? { kind: 'updated', revision, count: 0 } : undefined;
  }
  const isFull = current === undefined && state.agentMaintenance.size >= MAX_FLAGS;
  return isFull ? { kind: 'tooManyInstances', revision, limit: MAX_FLAGS } : undefined;
}

/** Stores the flag, and returns the new health of the instances that this command changes. */
export function setAgentMaintenance(
  state: RegistryState,
  body: SetAgentMaintenance,
  unixTimeMs: number,
): HealthChanges {
  storeFlag(state, body);
  const check = agentMaintenanceCheck(state, body.namespace, body.agent, unixTimeMs);
  const changes = new Map<InstanceRecord, Health | undefined>();
  for (const record of outdatedInstances(state, body)) {
    const own = record.health?.checks.filter(({ name }) => name !== AGENT_MAINTENANCE) ?? [];
    const checks = check === undefined ? own : [...own, check];
    changes.set(record, withChecks(record.health, checks, state.registryTimeMs));
  }
  return changes;
}

function storeFlag(state: RegistryState, { namespace, agent, reason }: SetAgentMaintenance): void {
  const { agentMaintenance: flags, tracker } = state;
  const key = agentKey(namespace, agent);
  const old = flags.get(key);
  if (old?.reason === reason) return;
  if (old !== undefined) deleteRecord(tracker, key, old, storeAgentMaintenance(old.reason));
  if (reason === undefined) flags.delete(key);
  else flags.set(key, { ...addRecord(tracker, key, storeAgentMaintenance(reason)), reason });
}

export function loadFlag(state: RegistryState, key: string, value: Uint8Array): void {
  const hash = hashLoadedRecord(state.tracker, key, value);
  state.agentMaintenance.set(key, { ...hash, reason: loadAgentMaintenance(value) });
}
