// Agents, the hosts that own instances (rollcall.v1.Origin), and their maintenance flags. While an
// agent's flag is set, each of its instances has the additional failing check AGENT_MAINTENANCE,
// including instances that register later.
import { reservesShares } from '../model/shares.ts';
import { shareOf } from '../../../shared/scheduling/dynamic-threshold.ts';
import { STORED_NODES_LEVEL } from '../../../shared/model/levels/replay-levels.ts';
import { AGENT_MAINTENANCE } from '../../../shared/model/health/condition.ts';
import { findFlag, storeFlag } from './agent-flags.ts';
import { instancesOfAgent } from '../catalog/traversal.ts';
import { agentOf } from '../instance/origin-codec.ts';
import { agentKey, parseKey } from '../codec/record-codec.ts';
import type {
  ApplyResult,
  RegistryLimits,
  FollowNode,
  SetAgentMaintenance,
} from '../model/command.ts';
import { withChecks } from '../instance/check-list.ts';
import { type HealthChanges } from '../health/health.ts';
import type { RegistryState } from '../state/registry-state.ts';
import { lastItem } from '../catalog/sorted-list.ts';
import { findNode, nextFollowUp, nodeResultOf } from './stored-nodes.ts';
import type { CheckState, Health, InstanceRecord } from '../instance/types.ts';

/** The number of instances that one command changes. Changing it requires a new command level. */
export const AGENT_BATCH = 100;
/** The number of agents in maintenance mode. Changing it requires a new command level. */
export const MAX_FLAGS = 10_000;

interface AgentInMaintenance {
  readonly namespace: string;
  readonly agent: string;
  readonly reason: string;
  readonly instances: number;
}

/** Read access to agents. Iterators are live: consume them before yielding to the event loop. */
export interface AgentTable {
  /** The agents that own an instance in the namespace, unordered. */
  names(namespace: string): Iterable<string>;
  /** The agent's instances in id order, optionally only those after `afterId`. */
  instances(namespace: string, agent: string, afterId?: string): Iterable<InstanceRecord>;
  /** The reason if the agent is in maintenance mode, otherwise undefined. */
  maintenanceOf(namespace: string, agent: string): string | undefined;
  /** The agents in maintenance mode in key order, optionally only those after the given one. */
  inMaintenance(afterNamespace?: string, afterAgent?: string): Iterable<AgentInMaintenance>;
  /** The agent's stored node (stored-nodes.ts). */
  node(namespace: string, agent: string): InstanceRecord | undefined;
  /** The stored node that the instance is on. */
  nodeOf(record: InstanceRecord): InstanceRecord | undefined;
  /** Whether some instances may not reflect their stored node yet. */
  needsFollowUp(): boolean;
  nextFollowUp(): FollowNode | undefined;
}

export const agentTable = (state: RegistryState): AgentTable => ({
  names: (namespace) => state.catalog.namespaces.get(namespace)?.agents.keys() ?? [],
  instances: (namespace, agent, afterId) =>
    instancesOfAgent(state.catalog, namespace, agent, afterId),
  maintenanceOf: (namespace, agent) => reasonOf(state, namespace, agent),
  node: (namespace, agent) => findNode(state, { namespace, agent }),
  nodeOf: (record) =>
    nodeResultOf(record) &&
    findNode(state, { namespace: record.namespace, agent: agentOf(record) }),
  needsFollowUp: () => state.level >= STORED_NODES_LEVEL && state.pendingNodes.size > 0,
  nextFollowUp: () => nextFollowUp(state),
  *inMaintenance(afterNamespace = '', afterAgent = '') {
    const after = agentKey(afterNamespace, afterAgent);
    for (const key of [...state.agentMaintenance.keys()].filter((one) => one > after).toSorted()) {
      const { scope: namespace, name: agent } = parseKey(key);
      const reason = findFlag(state, key)?.reason;
      const instances = state.catalog.namespaces.get(namespace)?.agents.get(agent)?.size ?? 0;
      if (reason !== undefined) yield { namespace, agent, reason, instances };
    }
  },
});

const reasonOf = (state: RegistryState, namespace: string, agent: string): string | undefined =>
  findFlag(state, agentKey(namespace, agent))?.reason;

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

/** The first AGENT_BATCH instances that do not reflect the flag yet. */
function outdatedInstances(
  state: RegistryState,
  { namespace, agent }: SetAgentMaintenance,
): readonly InstanceRecord[] {
  const reason = reasonOf(state, namespace, agent);
  const records: InstanceRecord[] = [];
  for (const record of instancesOfAgent(state.catalog, namespace, agent)) {
    if (isOutdated(record, reason) && records.push(record) === AGENT_BATCH) break;
  }
  return records;
}

/** Returns the result if the command is rejected or changes nothing. */
export function checkAgentMaintenance(
  state: RegistryState,
  body: SetAgentMaintenance,
  limits: RegistryLimits,
): ApplyResult | undefined {
  const { revision } = state;
  const flag = findFlag(state, agentKey(body.namespace, body.agent));
  const current = flag?.reason;
  // Setting a flag again restarts its expiry.
  if (body.keepsFlag || (current === body.reason && flag?.emptySinceMs === undefined)) {
    // Commands work in id order, so the last instance usually spares a scan of all the others.
    const list = state.catalog.namespaces.get(body.namespace)?.agents.get(body.agent);
    const last = list && lastItem(list);
    if (last !== undefined && isOutdated(last.record, current)) return undefined;
    const isDone = outdatedInstances(state, body).length === 0;
    return isDone ? { kind: 'updated', revision, count: 0 } : undefined;
  }
  if (current !== undefined) return undefined;
  const { size } = state.agentMaintenance;
  if (size >= MAX_FLAGS) return { kind: 'tooManyInstances', revision, limit: MAX_FLAGS };
  const { namespace } = body;
  const own = state.agentFlagCounts.get(namespace) ?? 0;
  const limit = reservesShares(state, limits) ? shareOf(MAX_FLAGS, own, size) : MAX_FLAGS;
  return own < limit ? undefined : { kind: 'tooManyInstances', revision, limit, namespace };
}

/** Stores the flag, and returns the new health of the instances that this command changes. */
export function setAgentMaintenance(
  state: RegistryState,
  body: SetAgentMaintenance,
  unixTimeMs: number,
): HealthChanges {
  if (!body.keepsFlag) storeFlag(state, agentKey(body.namespace, body.agent), body.reason);
  const check = agentMaintenanceCheck(state, body.namespace, body.agent, unixTimeMs);
  const changes = new Map<InstanceRecord, Health | undefined>();
  for (const record of outdatedInstances(state, body)) {
    const own = record.health?.checks.filter(({ name }) => name !== AGENT_MAINTENANCE) ?? [];
    const checks = check === undefined ? own : [...own, check];
    changes.set(record, withChecks(record.health, checks, state.registryTimeMs));
  }
  return changes;
}
