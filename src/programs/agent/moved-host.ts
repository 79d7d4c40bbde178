// Relates the records of a host's earlier address to the host. Most instance ids contain the
// address, so the services of a host that moves are new instances.
import type { RegistryClient } from '../../client/index.ts';
import { parseDetails } from '../../shared/model/consul/details.ts';
import { instanceIdOf } from '../../shared/model/consul/names.ts';
import { NODE_SERVICE, nodeRecordId } from '../../shared/model/consul/stored-node.ts';
import { AGENT_MAINTENANCE, LIVENESS_CHECK } from '../../shared/model/health/condition.ts';
import type { Instance__Output } from '../../shared/schema/gen/rollcall/v1/Instance.ts';
import type { AgentConfig } from './config-dir.ts';
import type { HostService } from './host-service.ts';
import { originOf, type Predecessor, readRecord } from './takeover.ts';

/** The service's record at the previous address, so that a drain or maintenance mode moves too. */
export async function readMoved(
  client: RegistryClient,
  { key, instance }: HostService,
  previous: AgentConfig | undefined,
): Promise<Predecessor | undefined> {
  const { agent } = originOf(instance);
  if (previous === undefined || previous.address === agent) return undefined;
  // An id that Consul allows and the registry does not ends with a hash of the address.
  const consulId = parseDetails(originOf(instance))?.id;
  const hashedKey = consulId && `${instance.namespace}/${instanceIdOf(consulId, previous.address)}`;
  const old = [...previous.nodes, ...previous.services].find(
    (one) => one.key === (hashedKey ?? key) || one.key.replace(previous.address, agent) === key,
  );
  const record = old && (await readRecord(client, old.instance));
  if (record?.instance.origin?.agent !== previous.address) return undefined;
  return {
    ...record,
    movedMaintenance:
      instance.service_name === NODE_SERVICE
        ? undefined
        : record.results.get(AGENT_MAINTENANCE)?.output,
    instance: { ...record.instance, origin: { ...record.instance.origin, agent } },
  };
}

/**
 * Returns a test for the instances that this host registered, at its address or at an earlier one.
 * An earlier address has an expired node with this host's name.
 */
export function hostMatcher(
  client: RegistryClient,
  config: AgentConfig | undefined,
): (one: Instance__Output) => Promise<boolean> {
  // Also remembers a node that is deregistered before its services.
  const known = new Map<string, boolean>();
  return async (one) => {
    const { agent } = originOf(one);
    if (agent === config?.address) return true;
    const own = config?.nodes.find(({ instance }) => instance.namespace === one.namespace);
    const isPermanent = !one.checks.find(({ name }) => name === LIVENESS_CHECK)
      ?.deregister_after_ms;
    if (own === undefined || isPermanent) return false;
    const key = `${one.namespace}/${agent}`;
    if (!known.has(key)) {
      const id = { namespace: one.namespace, instance_id: nodeRecordId(agent) };
      // The token may cover no other node.
      const node = await readRecord(client, id).catch(() => undefined);
      const [name, ownName] = [node, own].map(
        (of) => of && parseDetails(originOf(of.instance))?.node?.name,
      );
      known.set(key, name === ownName && node?.results.get(LIVENESS_CHECK)?.status === 'unhealthy');
    }
    return known.get(key) === true;
  };
}
