// Removes a node with the services that the client may see.
import { NODE_SERVICE } from '../../../../shared/model/consul/stored-node.ts';
import type { InstanceRecord } from '../../../../core/registry/index.ts';
import { AccessError } from '../../../../api/auth/access-error.ts';
import { resolvePrincipal } from '../../../../api/auth/principal.ts';
import type { ConsulCall } from '../route.ts';
import { setNodeMaintenance, type WriteContext } from './agent-routes.ts';
import { removeInstance } from './instance-writes.ts';
import { isVisible, oneOfEachService, type Owner, scanAgent } from './lookup.ts';
import { nodeRemoval, storedNode } from './node-writes.ts';
import { type Plan, transact } from './transaction.ts';

const REMOVALS_IN_FLIGHT = 32;

interface Removal {
  /** Writes that together need the permissions of `run`. */
  readonly samples: readonly Plan[];
  /** Not atomic: after a failure, the node may have lost only some of its instances. */
  run(): Promise<void>;
}

/** `owners` are the agents of one node. The local state must be current. */
export async function planRemoval(
  context: WriteContext,
  call: ConsulCall,
  owners: readonly Owner[],
  reason = '',
): Promise<Removal> {
  const { registry, slicer } = context.node;
  const principal = await resolvePrincipal(context, call.caller);
  const isService = (record: InstanceRecord): boolean =>
    record.serviceName !== NODE_SERVICE && isVisible(principal, record);
  const scans = owners.map((owner) => slicer.run(scanAgent(registry, owner, isService, Infinity)));
  const records = (await Promise.all(scans)).flat();
  const removal =
    ({ namespace, instanceId }: InstanceRecord): Plan =>
    () => {
      const record = registry.get(namespace, instanceId);
      return record && removeInstance(context, call, record, reason);
    };
  const isEmpty = records.length === 0;
  return {
    samples: isEmpty
      ? owners.map((owner) => nodeRemoval(context, call, owner))
      : oneOfEachService(records).map(removal),
    async run() {
      for (let at = 0; at < records.length; at += REMOVALS_IN_FLIGHT) {
        const batch = records.slice(at, at + REMOVALS_IN_FLIGHT);
        await Promise.all(batch.map((record) => transact(context, call, removal(record))));
      }
      // Last, because a critical node keeps its instances out of rotation.
      for (const owner of owners) {
        if (storedNode(context, owner) !== undefined) {
          const removed = transact(context, call, nodeRemoval(context, call, owner, reason));
          await (isEmpty ? removed : removed.catch(ignoreDenial));
        }
        if (registry.agents.maintenanceOf(owner.namespace, owner.agent) !== undefined)
          await setNodeMaintenance(context, call, owner, undefined).catch(ignoreDenial);
      }
    },
  };
}

/** A client with permissions on only some services may remove those, and leaves the node. */
export function ignoreDenial(error: unknown): void {
  if (!(error instanceof AccessError)) throw error;
}
