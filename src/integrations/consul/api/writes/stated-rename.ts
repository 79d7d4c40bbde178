// Renames a node that is not stored, and that only its services describe. As in Consul, the services
// under its former name are removed.
import { CONSUL_SOURCE, isClientAgent } from '../../../../shared/model/consul/names.ts';
import type { InstanceRecord } from '../../../../core/registry/index.ts';
import type { Steps } from '../../../../shared/scheduling/time-slicing.ts';
import { definitionOf } from '../../format/registration.ts';
import type { NodeDefinition } from '../../format/requests.ts';
import { candidatesOf } from '../entry-index.ts';
import type { ConsulCall, ConsulContext } from '../route.ts';
import { removeInstance } from './instance-writes.ts';
import { isVisible, type Owner, storedOf } from './lookup.ts';
import { ignoreDenial } from './node-removal.ts';
import { storedNode } from './node-writes.ts';
import { logRename, renameReason } from './rename-report.ts';
import { transact } from './transaction.ts';

/** The services that state the node's ID under another name, if the ID is new to this name. */
export function* servicesOfFormerName(
  context: ConsulContext,
  { namespace, agent }: Owner,
  node: NodeDefinition,
): Steps<readonly InstanceRecord[]> {
  const id = node.id?.toLowerCase();
  const stored = storedNode(context, { namespace, agent });
  // A bound node keeps its services.
  if (!id || (stored !== undefined && isClientAgent(agent))) return [];
  const [first] = context.node.registry.agents.instances(namespace, agent);
  if ((stored ?? storedOf(first))?.registration.details.node?.id?.toLowerCase() === id) return [];
  const found: InstanceRecord[] = [];
  for (const record of yield* candidatesOf(context.node, namespace, id)) {
    yield 1 + (record.encoded.length >> 8);
    const other = storedOf(record)?.registration;
    if (other?.source !== CONSUL_SOURCE || other.agent === agent) continue;
    // The ID in a copy may be another tenant's choice.
    const { id: statedId, isCopy } = other.details.node ?? {};
    if (statedId?.toLowerCase() !== id || isCopy) continue;
    if (storedNode(context, { namespace, agent: other.agent }) === undefined) found.push(record);
  }
  return found;
}

/** Leaves those that the client may not remove, so that a registration needs only `register`. */
export async function removeFormerServices(
  context: ConsulContext,
  call: ConsulCall,
  records: readonly InstanceRecord[],
  node: NodeDefinition,
): Promise<void> {
  for (const former of records) {
    const { namespace, instanceId, generation } = former;
    const stated = storedOf(former)?.registration;
    const reason = renameReason(context, stated ? definitionOf(stated).name : '', node);
    await transact(context, call, ({ principal }) => {
      const record = context.node.registry.get(namespace, instanceId);
      const isRemovable = record?.generation === generation && isVisible(principal, record);
      if (!isRemovable) return undefined;
      const write = removeInstance(context, call, record, reason);
      return {
        ...write,
        submit: () => write.submit().then(() => logRename(context, call, reason)),
      };
    }).catch(ignoreDenial);
  }
}
