// Maps a Consul node to the instance that stores it (shared/model/consul/stored-node.ts).
import { NODE_SERVICE } from '../../../shared/model/consul/stored-node.ts';
import { WEIGHT_SCALE } from './entries.ts';
import { CONSUL_SOURCE } from '../../../shared/model/consul/names.ts';
import { type Placement, type Registration, registrationOf } from './registration.ts';
import type { NodeDefinition } from './requests.ts';
import { readAgentService } from './service-definition.ts';

const SERVICE = readAgentService('', { Name: NODE_SERVICE });

/** Returns the agent's node without checks. Any checks that are added to it are node checks. */
export function nodeRegistration(
  { namespace, agent }: Pick<Placement, 'namespace' | 'agent'>,
  node: NodeDefinition,
): Registration {
  const placement = { source: CONSUL_SOURCE, namespace, agent, address: node.address, node };
  return registrationOf(SERVICE, placement, { weight: WEIGHT_SCALE });
}
