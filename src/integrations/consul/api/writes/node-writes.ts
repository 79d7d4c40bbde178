// Finds and writes stored nodes. The state machine and node-access.ts authorize each write.
import { isDeepStrictEqual } from 'node:util';
import { plainHost } from '../../format/check-probe.ts';
import { shown } from '../../format/json-fields.ts';
import { mergeChecks } from '../../format/merge.ts';
import { agentOfNode, isClientAgent, SHARED_AGENT } from '../../../../shared/model/consul/names.ts';
import {
  definitionOf,
  type Registration,
  registeredCheck,
  withNode,
} from '../../format/registration.ts';
import type { CatalogRegistration, NodeDefinition } from '../../format/requests.ts';
import { nodeRegistration } from '../../format/stored-node.ts';
import { coversService } from '../../../../shared/model/consul/details.ts';
import { canonicalIp } from '../../../../shared/model/routing/endpoint.ts';
import { NODE_SERVICE, nodeRecordId } from '../../../../shared/model/consul/stored-node.ts';
import {
  allows,
  type Grant,
  type InstanceRecord,
  isExpiredNode,
} from '../../../../core/registry/index.ts';
import { addressScope, hasOtherAddress, offersAddress } from '../node-access.ts';
import { missingPermission } from '../../../../api/auth/access-error.ts';
import { resolvePrincipal } from '../../../../api/auth/principal.ts';
import { agentAt } from '../client.ts';
import { findStoredNode } from '../entry-index.ts';
import { badRequest, consulError } from '../errors.ts';
import type { ConsulCall, ConsulContext } from '../route.ts';
import { putInstance, removeInstance } from './instance-writes.ts';
import { isVisible, ownedBy, type Owner, scanAgent, type Stored, storedOf } from './lookup.ts';
import { copyOfNode, isAgentsAddress, needsNameScope } from './node-trust.ts';
import { authorizeAll, awaitCurrent, type Plan, transact } from './transaction.ts';

/** A request consults its node several times. Weakly held, so it needs no limit. */
const decodedNodes = new WeakMap<InstanceRecord, WeakRef<Stored>>();

function decodedNode(record: InstanceRecord | undefined): Stored | undefined {
  const known = record && decodedNodes.get(record)?.deref();
  if (known !== undefined) return known;
  const stored = storedOf(record);
  if (stored !== undefined) decodedNodes.set(stored.record, new WeakRef(stored));
  return stored;
}

/** Omits the checks of an expired host agent, so that a write replaces them. */
export function storedNode(
  { node: { registry } }: ConsulContext,
  { namespace, agent }: Owner,
): Stored | undefined {
  const stored = decodedNode(registry.agents.node(namespace, agent));
  if (stored === undefined || !isExpiredNode(stored.record, registry.level)) return stored;
  return { ...stored, registration: { ...stored.registration, checks: [] } };
}

/** The agent that the named node is bound to, or else the one that its name implies. */
export async function ownerOfNode(
  context: ConsulContext,
  call: ConsulCall,
  namespace: string,
  name: string,
): Promise<Owner> {
  await awaitCurrent(context, call);
  const record = await context.node.slicer.run(findStoredNode(context.node, namespace, name));
  return { namespace, agent: decodedNode(record)?.registration.agent ?? agentOfNode(name) };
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
  isRename: boolean,
): NodeDefinition {
  const { node, skipNodeUpdate, serviceId } = request;
  if (earlier === undefined) return node;
  const old = definitionOf(earlier);
  const isBound = isClientAgent(earlier.agent);
  if (skipNodeUpdate || (isBound && serviceId !== ''))
    return isRename ? { ...old, name: node.name } : old;
  const id = node.id ?? old.id;
  if (!isBound) return { ...node, id };
  const {
    meta = old.meta,
    taggedAddresses = node.address === old.address ? old.taggedAddresses : undefined,
  } = node;
  return { ...node, id, meta, taggedAddresses };
}

/** The agent of the stored node that has the request's ID and another name. */
export async function ownerOfId(
  context: ConsulContext,
  named: Owner,
  { node: { id, name }, skipNodeUpdate }: CatalogRegistration,
): Promise<Owner | undefined> {
  const taken = storedNode(context, named)?.registration;
  if (id === undefined || (taken !== undefined && skipNodeUpdate)) return undefined;
  const search = findStoredNode(context.node, named.namespace, id, 'ID');
  const found = storedOf(await context.node.slicer.run(search))?.registration;
  // Earlier versions could store several nodes with one ID.
  if (found === undefined || found.agent === named.agent || taken?.details.node?.id === id)
    return undefined;
  if (taken === undefined || !isClientAgent(taken.agent)) return { ...named, agent: found.agent };
  throw consulError(
    500,
    `Error while renaming Node ID: the name "${shown(name)}" is reserved by another node`,
  );
}

export const isAboutNode = ({ serviceId, nodeChecks }: CatalogRegistration): boolean =>
  serviceId === '' || nodeChecks.length > 0;

type Scope = readonly string[] | undefined;

/** The node's part of catalog/register. */
export interface NodeRequest {
  readonly request: CatalogRegistration;
  /** The agent that has the node before the request. */
  readonly current: Owner;
  readonly isRename: boolean;
  /** Set if the description is another tenant's: the services that may rely on it. */
  readonly scope: Scope;
  /** The request's other writes, given the node's agent. They are authorized first. */
  readonly otherWrites: (owner: Owner) => readonly Plan[];
}

/**
 * Writes the node, and returns its agent. A request that is only about a service stores no new node,
 * so that it needs no permission for nodes.
 */
export async function registerNode(
  context: ConsulContext,
  call: ConsulCall,
  { request, current, isRename, scope, otherWrites }: NodeRequest,
): Promise<Owner> {
  const binds = call.query.has('bind');
  const before = storedNode(context, current);
  const node = updatedNode(request, before?.registration, isRename);
  const old = before && definitionOf(before.registration);
  const writesNode = binds || isRename || isAboutNode(request);
  if (!writesNode && (old === undefined || isDeepStrictEqual(node, old))) return current;
  const owner = binds ? { ...current, agent: boundAgent(context, call, node) } : current;
  const write: Plan = ({ principal: { grant } }) => {
    const earlier = storedNode(context, current)?.registration;
    const base = nodeRegistration(owner, updatedNode(request, earlier, isRename));
    if (base.body.instanceId !== nodeRecordId(owner.agent)) {
      throw badRequest('Node: is too long for a stored node: use at most 107 characters');
    }
    const added = request.nodeChecks.map((one) => registeredCheck(one, base, '', context.limits));
    const replaced = storedNode(context, owner);
    const checks = mergeChecks((earlier ?? replaced?.registration)?.checks ?? [], added);
    const statesAddress = !request.skipNodeUpdate && node.address === request.node.address;
    const previous = replaced?.registration;
    const own = addressScope(grant, owner.namespace);
    const statesTagged =
      statesAddress && isDeepStrictEqual(node.taggedAddresses, request.node.taggedAddresses);
    // Storing another tenant's description does not make the client its author.
    const limited = scope?.filter((service) => coversService(own, service));
    const details = {
      ...base.details,
      addressFor: limited ?? scopeOfAddress(grant, base, previous, statesAddress),
      taggedFor: limited ?? scopeOfTagged(own, base, { previous, earlier }, statesTagged),
      nameFor: grant && scopeOfName(own, base, previous, binds),
    };
    return putInstance(context, call, { ...base, details, checks }, replaced?.record);
  };
  const removals = owner.agent === current.agent ? [] : [nodeReplacement(context, call, current)];
  await authorizeAll(context, call, [write, ...removals, ...otherWrites(owner)]);
  for (const plan of [write, ...removals]) await transact(context, call, plan);
  if (owner.agent !== SHARED_AGENT) await moveServices(context, call, owner);
  return owner;
}

/** An unchanged address keeps its scope, unless a client that may register all services states it. */
export function scopeOfAddress(
  grant: Grant | undefined,
  node: Registration,
  earlier: Registration | undefined,
  isStated: boolean,
): readonly string[] | undefined {
  if (isAgentsAddress(node)) return undefined;
  const own = addressScope(grant, node.body.namespace);
  const isSame = earlier && definitionOf(earlier).address === definitionOf(node).address;
  return isSame && !(isStated && own === undefined) ? earlier.details.addressFor : own;
}

/** As `scopeOfAddress`. `previous` is the agent's node, and `earlier` the one that had the name. */
function scopeOfTagged(
  own: Scope,
  { details, agent }: Registration,
  { previous, earlier }: Record<'previous' | 'earlier', Registration | undefined>,
  isStated: boolean,
): Scope {
  if (!hasOtherAddress(details, agent) || (isStated && own === undefined)) return undefined;
  if (isDeepStrictEqual(details.node?.taggedAddresses, previous?.details.node?.taggedAddresses))
    return previous?.details.taggedFor;
  const inherited = isStated ? undefined : earlier?.details.taggedFor;
  return inherited?.filter((service) => coversService(own, service)) ?? own;
}

/** An unchanged name keeps its scope, unless a client that may register all services binds it. */
function scopeOfName(
  own: Scope,
  node: Registration,
  previous: Registration | undefined,
  binds: boolean,
): Scope {
  if (!needsNameScope(node)) return undefined;
  const isSame = previous && definitionOf(previous).name === definitionOf(node).name;
  return isSame && !(binds && own === undefined) ? previous.details.nameFor : (own ?? ['*']);
}

/** Unlike `nodeRemoval`, denies the removal of a hidden node, which would stay beside the new one. */
export const nodeReplacement =
  (context: ConsulContext, call: ConsulCall, owner: Owner, reason = ''): Plan =>
  (snapshot) => {
    const { principal } = snapshot;
    const stored = storedNode(context, owner);
    if (stored === undefined || isVisible(principal, stored.record))
      return nodeRemoval(context, call, owner, reason)(snapshot);
    throw missingPermission(principal.name, 'deregister', `${owner.namespace}/${NODE_SERVICE}`);
  };

export const nodeRemoval =
  (context: ConsulContext, call: ConsulCall, owner: Owner, reason = ''): Plan =>
  () => {
    const stored = storedNode(context, owner);
    return stored && removeInstance(context, call, stored.record, reason);
  };

/**
 * A service without an address of its own follows the node's, if the client may register it.
 * Repeating the request resumes this.
 */
async function moveServices(context: ConsulContext, call: ConsulCall, owner: Owner): Promise<void> {
  const { registry, slicer } = context.node;
  await awaitCurrent(context, call);
  const { grant } = await resolvePrincipal(context, call.caller);
  const movedOf = (record: InstanceRecord | undefined): Registration | undefined => {
    const service = ownedBy(owner, storedOf(record))?.registration;
    const node = service?.details.address === '' && storedNode(context, owner)?.registration;
    if (!service || !node || service.body.host === node.body.host) return undefined;
    const { serviceName } = service.body;
    const isPermitted =
      grant === undefined || allows(grant, 'register', owner.namespace, serviceName);
    return isPermitted && offersAddress(node.details, serviceName)
      ? withNode(service, copyOfNode(node, { ...owner, service: serviceName, isTrusted: true }))
      : undefined;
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
