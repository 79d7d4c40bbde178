// Keeps the check NODE_CHECK of each instance in step with its agent's stored node. The check names
// the node's revision, so any change of a node is also a change of the services on it.
import {
  NODE_EXPIRY_LEVEL,
  STORED_NODES_LEVEL,
} from '../../../shared/model/levels/replay-levels.ts';
import type { Revision } from '../../../shared/lib/ids.ts';
import {
  AGENT_MAINTENANCE,
  LIVENESS_CHECK,
  TTL_EXPIRED,
} from '../../../shared/model/health/condition.ts';
import {
  AGENT_EXPIRED,
  NODE_CHECK,
  NODE_SERVICE,
  nodeRecordId,
} from '../../../shared/model/consul/stored-node.ts';
import { findInstance } from '../catalog/catalog.ts';
import { instancesOfAgent } from '../catalog/traversal.ts';
import { agentOf } from '../instance/origin-codec.ts';
import { agentKey, parseKey } from '../codec/record-codec.ts';
import type { FollowNode } from '../model/command.ts';
import { withChecks } from '../instance/check-list.ts';
import { type HealthChanges } from '../health/health.ts';
import type { RegistryState } from '../state/registry-state.ts';
import type {
  Change,
  CheckState,
  Health,
  InstanceRecord,
  RecordedResult,
} from '../instance/types.ts';

/** The number of instances that one command changes. Changing it requires a new command level. */
const NODE_BATCH = 100;
const AGENTS_PER_SEARCH = 200;

type Agent = Omit<FollowNode, 'kind'>;

export function findNode(
  { catalog, level }: RegistryState,
  { namespace, agent }: Agent,
): InstanceRecord | undefined {
  if (level < STORED_NODES_LEVEL || agent === '') return undefined;
  const record = findInstance(catalog, namespace, nodeRecordId(agent))?.record;
  return record?.serviceName === NODE_SERVICE && agentOf(record) === agent ? record : undefined;
}

export const nodeResultOf = ({ health }: InstanceRecord): RecordedResult | undefined =>
  health?.checks.find(({ name }) => name === NODE_CHECK)?.result;

const livenessOf = (checks: readonly CheckState[] = []): CheckState | undefined =>
  checks.find(({ name }) => name === LIVENESS_CHECK);

/** Whether the host agent that stored the node has missed its TTL. */
export const isExpiredNode = ({ health }: InstanceRecord, level: number): boolean =>
  level >= NODE_EXPIRY_LEVEL && livenessOf(health?.checks)?.result?.output === TTL_EXPIRED;

/**
 * The node's status for an instance with these checks. The agent's maintenance flag does not count,
 * because it reaches the instances by itself.
 */
function nodeStatus(
  { level }: RegistryState,
  node: InstanceRecord,
  checks: readonly CheckState[] | undefined,
): Pick<RecordedResult, 'status' | 'output'> {
  const subject = `${node.instanceId} at revision ${node.revision}`;
  if (node.maintenance) return { status: 'unhealthy', output: `${subject}: maintenance` };
  if (isExpiredNode(node, level)) {
    const fails = node.health?.checks.some(
      ({ name, result }) =>
        name !== AGENT_MAINTENANCE && name !== LIVENESS_CHECK && result?.status === 'unhealthy',
    );
    // The agent's own services may expire later than the node, and must not return until then.
    if (!fails || !livenessOf(checks))
      return { status: 'healthy', output: subject + AGENT_EXPIRED };
  }
  for (const status of ['unhealthy', 'warning'] as const) {
    const check = node.health?.checks.find(
      ({ name, result }) => name !== AGENT_MAINTENANCE && result?.status === status,
    );
    if (check !== undefined) return { status, output: `${subject}: ${check.name}` };
  }
  return { status: 'healthy', output: subject };
}

/** The check that an instance with these checks gets on this node. */
export function nodeCheck(
  state: RegistryState,
  node: InstanceRecord,
  checks: readonly CheckState[],
  unixTimeMs: number,
): CheckState {
  const times = { sinceMs: unixTimeMs, checkedAtMs: unixTimeMs };
  return { name: NODE_CHECK, result: { ...nodeStatus(state, node, checks), ...times, nodeId: '' } };
}

function* outdatedInstances(state: RegistryState, owner: Agent): Generator<InstanceRecord> {
  const node = findNode(state, owner);
  const outputs = new Map<boolean, string>();
  for (const record of instancesOfAgent(state.catalog, owner.namespace, owner.agent)) {
    const checks = record.health?.checks;
    const isOwn = livenessOf(checks) !== undefined;
    if (node && !outputs.has(isOwn)) outputs.set(isOwn, nodeStatus(state, node, checks).output);
    if (record.serviceName !== NODE_SERVICE && nodeResultOf(record)?.output !== outputs.get(isOwn))
      yield record;
  }
}

/** The agents whose stored nodes these changes affect. */
export function changedNodes(changes: readonly Change[]): readonly Agent[] {
  const owners: Agent[] = [];
  const add = (record: InstanceRecord | undefined): void => {
    if (record?.serviceName !== NODE_SERVICE) return;
    const agent = agentOf(record);
    if (record.instanceId === nodeRecordId(agent))
      owners.push({ namespace: record.namespace, agent });
  };
  for (const { before, after } of changes) {
    add(after);
    if (before?.generation !== after?.generation) add(before);
  }
  return owners;
}

/** The new health of the first outdated instances. The others are left to follow-up entries. */
export function followNodes(
  state: RegistryState,
  owners: readonly Agent[],
  unixTimeMs: number,
  at: Revision,
): HealthChanges {
  const changes = new Map<InstanceRecord, Health | undefined>();
  for (const owner of owners) {
    const key = agentKey(owner.namespace, owner.agent);
    const node = findNode(state, owner);
    // Moves the agent to the end, so that a large one does not delay the others.
    state.pendingNodes.delete(key);
    if (state.level < STORED_NODES_LEVEL) state.pendingNodes.add(key);
    for (const record of outdatedInstances(state, owner)) {
      // An instance changes at most once in a revision.
      if (changes.size === NODE_BATCH || record.revision === at) {
        state.pendingNodes.add(key);
        break;
      }
      const checks = record.health?.checks.filter(({ name }) => name !== NODE_CHECK) ?? [];
      const added = node === undefined ? [] : [nodeCheck(state, node, checks, unixTimeMs)];
      checks.splice(checks.at(-1)?.name === AGENT_MAINTENANCE ? -1 : checks.length, 0, ...added);
      changes.set(record, withChecks(record.health, checks, state.registryTimeMs));
    }
  }
  return changes;
}

/** A state may have been saved before its follow-up entries. */
export function noteLoadedRecord(state: RegistryState, record: InstanceRecord): void {
  if (record.serviceName !== NODE_SERVICE && nodeResultOf(record) === undefined) return;
  state.pendingNodes.add(agentKey(record.namespace, agentOf(record)));
}

/** Forgets the pending agents that need nothing. Undefined also if the search must be continued. */
export function nextFollowUp(state: RegistryState): FollowNode | undefined {
  let visited = 0;
  for (const key of state.pendingNodes) {
    const { scope: namespace, name: agent } = parseKey(key);
    const [first] = outdatedInstances(state, { namespace, agent });
    if (first !== undefined) return { kind: 'followNode', namespace, agent };
    state.pendingNodes.delete(key);
    if (++visited === AGENTS_PER_SEARCH) break;
  }
  return undefined;
}
