// A stored Consul node is an instance of a reserved service. It describes the host of one agent
// (docs/design/integrations.md).

export const NODE_SERVICE = 'rollcall-consul-node';

/** The agent, and node name, of all clients under `--consul-agents one`. */
export const SHARED_AGENT = 'shared-agent';

/**
 * The check with the status of its node that an instance has while its agent has a stored node. Not
 * a DNS label, so no registered check can have this name.
 */
export const NODE_CHECK = '_node';

/** Ends the output of NODE_CHECK while the node's checks do not apply to the instance. */
export const AGENT_EXPIRED = ': its agent has expired';

/** The instance_id of the agent's stored node. */
export const nodeRecordId = (agent: string): string =>
  agent === SHARED_AGENT ? NODE_SERVICE : `${NODE_SERVICE}:${agent}`;

/** The start of a stored node's instance_id, which is also the scope of a rule for that node. */
export const NODE_ID_PREFIX = `${NODE_SERVICE}:`;
