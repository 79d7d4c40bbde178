// Finds and writes stored nodes. The state machine authorizes each write as one of NODE_SERVICE.
import { isDeepStrictEqual } from 'node:util';
import { plainHost } from '../../format/check-probe.ts';
import { impliedNodeAddress } from '../../format/entries.ts';
import { mergeChecks } from '../../format/merge.ts';
import {
  agentOfNode,
  isClientAgent,
  nodeName,
  SHARED_AGENT,
} from '../../../../shared/model/consul/names.ts';
import { type Registration, registeredCheck, withNode } from '../../format/registration.ts';
import type { CatalogRegistration, NodeDefinition } from '../../format/requests.ts';
import { nodeRegistration } from '../../format/stored-node.ts';
import { canonicalIp } from '../../../../shared/model/endpoint.ts';
import { nodeRecordId } from '../../../../shared/model/stored-node.ts';
import type { InstanceRecord } from '../../../../core/registry/index.ts';
import { agentAt } from '../client.ts';
import { findStoredNode } from '../entry-index.ts';
import { badRequest } from '../errors.ts';
import type { ConsulCall, ConsulContext } from '../route.ts';
import { putInstance, removeInstance } from './instance-writes.ts';
import { ownedBy, type Owner, scanAgent, type Stored, storedOf } from './lookup.ts';
import { awaitCurrent, transact } from './transaction.ts';

export const storedNode = (
  { node }: ConsulContext,
  { namespace, agent }: Owner,
): Stored | undefined => storedOf(node.registry.agents.node(namespace, agent));

/** The node of a registration that states one. */
export const definitionOf = ({ agent, details, body }: Registration): NodeDefinition => ({
  name: details.node?.name ?? nodeName(agent),
  id: details.node?.id,
  address: details.node?.address ?? impliedNodeAddress(agent, body.host),
  meta: details.node?.meta,
  taggedAddresses: details.node?.taggedAddresses,
});

/** The agent that the named node is bound to, or else the one that its name implies. */
export async function ownerOfNode(
  context: ConsulContext,
  call: ConsulCall,
  namespace: string,
  name: string,
): Promise<Owner> {
  await awaitCurrent(context, call);
  const record = await context.node.slicer.run(findStoredNode(context.node, namespace, name));
  return { namespace, agent: storedOf(record)?.registration.agent ?? agentOfNode(name) };
}

/** The agent in `?bind`, which defaults to the node's address. */
function boundAgent(
  { settings }: ConsulContext,
  { query }: ConsulCall,
  node: NodeDefinition,
): string {
  if (settings.agents === 'one') return SHARED_AGENT;
  const address = canonicalIp(plainHost(query.get('bind') || node.address));
  if (address !== undefined) return agentAt(address, settings);
  throw badRequest("bind: must be the IP address that the node's clients connect from");
}

/**
 * A Consul agent restores its own node after a catalog write. A bound node therefore keeps what the
 * request omits, and ignores a request that is about a service.
 */
function updatedNode(
  request: CatalogRegistration,
  earlier: Registration | undefined,
): NodeDefinition {
  const { node, skipNodeUpdate, serviceId } = request;
  if (earlier === undefined) return node;
  const old = definitionOf(earlier);
  const isBound = isClientAgent(earlier.agent);
  if (skipNodeUpdate || (isBound && serviceId !== '')) return old;
  const id = node.id ?? old.id;
  if (!isBound) return { ...node, id };
  const {
    meta = old.meta,
    taggedAddresses = node.address === old.address ? old.taggedAddresses : undefined,
  } = node;
  return { ...node, id, meta, taggedAddresses };
}

/**
 * Applies the node's part of catalog/register, and returns the node's agent. A request that is only
 * about a service stores no new node, so that it needs no permission for nodes.
 */
export async function registerNode(
  context: ConsulContext,
  call: ConsulCall,
  current: Owner,
  request: CatalogRegistration,
): Promise<Owner> {
  const binds = call.query.has('bind');
  const before = storedNode(context, current);
  const node = updatedNode(request, before?.registration);
  const old = before && definitionOf(before.registration);
  const isAboutNode = binds || request.serviceId === '' || request.nodeChecks.length > 0;
  if (!isAboutNode && (old === undefined || isDeepStrictEqual(node, old))) return current;
  const owner = binds ? { ...current, agent: boundAgent(context, call, node) } : current;
  await transact(context, call, () => {
    const earlier = storedNode(context, current)?.registration;
    const base = nodeRegistration(owner, updatedNode(request, earlier));
    if (base.body.instanceId !== nodeRecordId(owner.agent)) {
      throw badRequest('Node: is too long for a stored node: use at most 107 characters');
    }
    const added = request.nodeChecks.map((one) => registeredCheck(one, base, '', context.limits));
    const replaced = storedNode(context, owner);
    const checks = mergeChecks((earlier ?? replaced?.registration)?.checks ?? [], added);
    return putInstance(context, call, { ...base, checks }, replaced?.record);
  });
  if (owner.agent !== current.agent) await removeStoredNode(context, call, current);
  if (owner.agent !== SHARED_AGENT) await moveServices(context, call, owner);
  return owner;
}

export const removeStoredNode = (
  context: ConsulContext,
  call: ConsulCall,
  owner: Owner,
): Promise<void> =>
  transact(context, call, () => {
    const stored = storedNode(context, owner);
    return stored && removeInstance(context, call, stored.record);
  });

/** A service without an address of its own follows the node's. Repeating the request resumes this. */
async function moveServices(context: ConsulContext, call: ConsulCall, owner: Owner): Promise<void> {
  const { registry, slicer } = context.node;
  await awaitCurrent(context, call);
  const movedOf = (record: InstanceRecord | undefined): Registration | undefined => {
    const service = ownedBy(owner, storedOf(record))?.registration;
    const node = service?.details.address === '' && storedNode(context, owner)?.registration;
    if (!service || !node || service.body.host === node.body.host) return undefined;
    return withNode(service, definitionOf(node));
  };
  const scan = scanAgent(registry, owner, (record) => movedOf(record) !== undefined, Infinity);
  for (const { instanceId } of await slicer.run(scan)) {
    await transact(context, call, () => {
      const record = registry.get(owner.namespace, instanceId);
      const moved = movedOf(record);
      return moved && putInstance(context, call, moved, record);
    });
  }
}
