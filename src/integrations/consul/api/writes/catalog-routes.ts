// The writes under /v1/catalog, which name their node. Their checks are not run.
import { isIP } from 'node:net';
import { mergeChecks } from '../../format/merge.ts';
import {
  agentOfNode,
  CONSUL_SOURCE,
  instanceIdOf,
  isClientAgent,
} from '../../../../shared/model/consul/names.ts';
import {
  definitionOf,
  type RegisteredCheck,
  type Registration,
  registeredCheck,
  registrationOf,
  withNode,
} from '../../format/registration.ts';
import {
  type CatalogRegistration,
  type NodeDefinition,
  readCatalogDeregistration,
  readCatalogRegistration,
} from '../../format/requests.ts';
import { NODE_SERVICE } from '../../../../shared/model/consul/stored-node.ts';
import { allows, findReportedCheck, type InstanceRecord } from '../../../../core/registry/index.ts';
import { resolvePrincipal } from '../../../../api/auth/principal.ts';
import { isSameAddress, offersAddress } from '../node-access.ts';
import { authorizeId } from '../shared-names.ts';
import { badRequest, consulError } from '../errors.ts';
import { type ConsulCall, type ConsulContext, type ConsulRoute, jsonResponse } from '../route.ts';
import { removeCheck, unknownService, type WriteContext } from './agent-routes.ts';
import { putInstance, removeInstance, reportStatus } from './instance-writes.ts';
import {
  findRecord,
  findService,
  namespaceOf,
  type Owner,
  rejectNative,
  scanAgent,
  storedOf,
} from './lookup.ts';
import { planRemoval } from './node-removal.ts';
import {
  copyOfNode,
  hasForeignName,
  isAgentsAddress,
  meansOtherHost,
  scopeOfDescription,
  serviceOfRequest,
} from './node-trust.ts';
import {
  nodeReplacement,
  isAboutNode,
  ownerOfId,
  ownerOfNode,
  registerNode,
  storedNode,
} from './node-writes.ts';
import { putService, rejectReservedName } from './put-service.ts';
import { logRename, renameReason } from './rename-report.ts';
import { removeFormerServices, servicesOfFormerName } from './stated-rename.ts';
import { authorizeAll, type Plan, transact } from './transaction.ts';

const TRUE = jsonResponse(true);

export const catalogWriteRoutes = (context: WriteContext): readonly ConsulRoute[] =>
  Object.entries({ register, deregister }).map(([name, handler]) => ({
    method: 'PUT',
    path: `/catalog/${name}`,
    hasBody: true,
    handle: (call) => handler(context, call).then(() => TRUE),
  }));

function ownerOf(
  context: ConsulContext,
  call: ConsulCall,
  { datacenter, namespace }: { readonly datacenter: string; readonly namespace: string },
  node: string,
): Promise<Owner> {
  if (datacenter !== '' && datacenter.toLowerCase() !== context.settings.datacenter) {
    throw consulError(500, 'No path to datacenter');
  }
  return ownerOfNode(context, call, namespaceOf(context, call, namespace), node);
}

/** Services that were registered before their node was bound stay under the agent of its name. */
function ownersOf(owner: Owner, node: string): readonly Owner[] {
  const agent = agentOfNode(node);
  return agent === owner.agent ? [owner] : [owner, { ...owner, agent }];
}

/** The agent that has the service, if it is registered. */
function serviceOwner(
  { node }: ConsulContext,
  owner: Owner,
  name: string,
  id: string,
): Owner | undefined {
  const hasService = ({ namespace, agent }: Owner): boolean =>
    node.registry.get(namespace, instanceIdOf(id, agent)) !== undefined;
  return ownersOf(owner, name).find(hasService);
}

/** A write of the node would put its checks and later services under the control of that host. */
async function rejectOtherHost(
  context: ConsulContext,
  call: ConsulCall,
  { namespace, agent }: Owner,
): Promise<void> {
  const { grant } = await resolvePrincipal(context, call.caller);
  // Any other grant is the host's own, or will be denied.
  if (grant === undefined || !allows(grant, 'register', namespace, NODE_SERVICE)) return;
  throw badRequest(
    `Node: the host ${agent} has this name or ID: choose another, or add ?bind=${agent} if it is the same host`,
  );
}

async function register(context: WriteContext, call: ConsulCall): Promise<void> {
  const parsed = readCatalogRegistration(call.body);
  const { serviceId, nodeChecks, skipNodeUpdate } = parsed;
  const named = await ownerOf(context, call, parsed, parsed.node.name);
  const renamed = await ownerOfId(context, named, parsed);
  // As in Consul, a renamed node loses its services and checks, unless an agent would restore them.
  const isKept = renamed !== undefined && isClientAgent(renamed.agent);
  const current = isKept ? renamed : named;
  const former = isKept ? named : renamed;
  const stored = storedNode(context, current)?.registration;
  const isElsewhere = stored !== undefined && meansOtherHost(context, call, stored, parsed);
  if (isElsewhere && (isKept || isAboutNode(parsed))) await rejectOtherHost(context, call, current);
  const before = renamed && storedNode(context, renamed)?.registration;
  const reason = before && renameReason(context, definitionOf(before).name, parsed.node);
  const removal =
    renamed && !isKept ? await planRemoval(context, call, [renamed], reason) : undefined;
  const replacement = former && nodeReplacement(context, call, former, reason);
  const needsNode = parsed.service !== undefined || serviceId === '' || nodeChecks.length > 0;
  const kept =
    skipNodeUpdate && needsNode ? await existingNode(context, current, parsed) : undefined;
  const node = { ...(kept ?? parsed).node, ...(isKept && { name: parsed.node.name }) };
  const request = { ...parsed, node };
  const outdated =
    skipNodeUpdate && kept?.node !== parsed.node
      ? []
      : await context.node.slicer.run(servicesOfFormerName(context, current, node));
  const ownerOfService = (of: Owner): Owner =>
    serviceOwner(context, of, node.name, serviceId) ??
    (isElsewhere ? { ...of, agent: agentOfNode(node.name) } : of);
  const owner = await registerNode(context, call, {
    request,
    current,
    isRename: renamed !== undefined,
    scope: kept?.scope,
    otherWrites: (one) => [
      ...(serviceId === '' ? [] : [servicePlan(context, call, ownerOfService(one), request)]),
      ...(removal?.samples ?? []),
      ...(replacement ? [replacement] : []),
    ],
  });
  if (reason !== undefined) logRename(context, call, reason);
  await removal?.run();
  if (isKept && replacement && owner.agent !== named.agent)
    await transact(context, call, replacement);
  await restoreStatuses(context, call, owner, { serviceId: NODE_SERVICE, checks: nodeChecks });
  if (serviceId === '') return removeFormerServices(context, call, outdated, parsed.node);
  const owners = { node: owner, service: ownerOfService(owner) };
  const copy = { ...node, taggedAddresses: undefined, isCopy: true };
  const onNode =
    onStoredNode(context, call, owners, parsed) ??
    (kept?.scope &&
      atOwnAddress(context, owners.service, parsed, { node: copy, isTrusted: false }));
  await registerService(context, call, owners.service, onNode ?? request);
  // Last, so that a service that moves with its node always has an instance.
  await removeFormerServices(context, call, outdated, parsed.node);
}

/** A write with the permissions and the validation errors of the request's service. */
const servicePlan =
  (context: ConsulContext, call: ConsulCall, owner: Owner, request: CatalogRegistration): Plan =>
  ({ principal }) => {
    const { node, service, serviceId, checks } = request;
    const placement = { source: CONSUL_SOURCE, address: node.address, ...owner };
    const base = service
      ? registrationOf(service, placement, context.limits)
      : findService(context, principal, owner, serviceId)?.registration;
    if (base === undefined) throw unknownService(serviceId);
    rejectReservedName(base);
    if (principal.grant !== undefined)
      authorizeId(context.node.registry, principal.grant, base.body);
    const own = checks.map((check) => registeredCheck(check, base, '', context.limits));
    return putInstance(context, call, { ...base, checks: own }, undefined);
  };

/**
 * The request with the description of its stored node, if there is one. Under access control, the
 * node's author must not choose the service's address: any host can bind its address to a name.
 */
function onStoredNode(
  context: ConsulContext,
  call: ConsulCall,
  owners: { readonly node: Owner; readonly service: Owner },
  request: CatalogRegistration,
): CatalogRegistration | undefined {
  const stored = storedNode(context, owners.node)?.registration;
  if (stored === undefined) return undefined;
  const service = serviceOfRequest(request);
  const { enabled } = context.node.registry.grants;
  const isTrusted =
    !enabled ||
    (offersAddress(stored.details, service) && !hasForeignName(context, call, stored, service));
  const node = copyOfNode(stored, { ...owners.service, service, isTrusted });
  return !enabled || (isTrusted && !isAgentsAddress(stored))
    ? { ...request, node, skipNodeUpdate: true }
    : atOwnAddress(context, owners.service, request, { node, isTrusted });
}

/** The request on this node. Its service has the request's address, or keeps its earlier one. */
function atOwnAddress(
  { node: { registry } }: ConsulContext,
  { namespace, agent }: Owner,
  request: CatalogRegistration,
  { node, isTrusted }: { readonly node: NodeDefinition; readonly isTrusted: boolean },
): CatalogRegistration {
  const onNode = { ...request, node, skipNodeUpdate: true };
  const { service } = request;
  if (service?.address !== '') return onNode;
  const earlier = storedOf(registry.get(namespace, instanceIdOf(service.id, agent)))?.registration;
  const follows =
    earlier?.details.address === '' && earlier.body.serviceName === serviceOfRequest(request);
  const address = request.node.address || (follows ? earlier.body.host : '');
  if (address === '' && !isTrusted) {
    throw badRequest(
      "Address: is missing: the node's author may have no permission on this service, so set the address, or have an administrator register the node again, with ?bind if it is bound",
    );
  }
  const isNodes = address === '' || isSameAddress(address, onNode.node.address);
  return isNodes ? onNode : { ...onNode, service: { ...service, address } };
}

async function registerService(
  context: WriteContext,
  call: ConsulCall,
  owner: Owner,
  request: CatalogRegistration,
): Promise<void> {
  const { node, service, serviceId, skipNodeUpdate } = request;
  const checksOf = (of: Registration): readonly RegisteredCheck[] =>
    request.checks.map((check) => registeredCheck(check, of, '', context.limits));
  const merged = (base: Registration, { checks, maintenance }: Registration): Registration => ({
    ...base,
    checks: mergeChecks(checks, checksOf(base)),
    maintenance,
  });
  if (service === undefined) {
    await transact(context, call, ({ principal }) => {
      const stored = findService(context, principal, owner, serviceId);
      if (stored === undefined) throw unknownService(serviceId);
      const { record, registration } = stored;
      const base = skipNodeUpdate ? registration : withNode(registration, node);
      return putInstance(context, call, merged(base, registration), record);
    });
  } else {
    const placement = { source: CONSUL_SOURCE, address: node.address, node, ...owner };
    const base = registrationOf(service, placement, context.limits);
    const isNew = await putService(context, call, {
      registration: { ...base, checks: checksOf(base) },
      merge(earlier) {
        // An agent's service stays one, and so keeps its default check.
        const isAgents = earlier.details.node === undefined && storedNode(context, owner);
        const details = isAgents ? { ...base.details, node: undefined } : base.details;
        return merged({ ...base, details }, earlier);
      },
      inheritsStatuses: false,
    });
    if (isNew) return;
  }
  await restoreStatuses(context, call, owner, request);
}

/** The node as its other instances have it, hidden ones too, or as requested if it has none. */
async function existingNode(
  context: ConsulContext,
  owner: Owner,
  request: CatalogRegistration,
): Promise<{ readonly node: NodeDefinition; readonly scope?: readonly string[] | undefined }> {
  const { node, serviceId } = request;
  const { registry, slicer } = context.node;
  const stored = storedNode(context, owner)?.registration;
  if (stored !== undefined) return { node: definitionOf(stored) };
  // Any client can name the agent in an origin. Only a description of this node is authorized.
  const describes = (record: InstanceRecord): boolean => {
    const other = storedOf(record)?.registration;
    return other !== undefined && agentOfNode(definitionOf(other).name) === owner.agent;
  };
  // Under access control, another client's description must not move a registered service.
  const own = registry.get(owner.namespace, instanceIdOf(serviceId, owner.agent));
  const [record] =
    registry.grants.enabled && own !== undefined && describes(own)
      ? [own]
      : await slicer.run(scanAgent(registry, owner, describes, 1));
  const found = storedOf(record)?.registration;
  if (found !== undefined) {
    const scope = scopeOfDescription(context, found, serviceOfRequest(request));
    return { node: definitionOf(found), scope };
  }
  if (node.address !== '') return { node };
  // The instances of `rollcall agent` state no node.
  const [any] = registry.agents.instances(owner.namespace, owner.agent);
  if (any !== undefined && isIP(owner.agent) !== 0)
    return { node: { ...node, address: owner.agent } };
  throw badRequest("Address: is missing: the node is new, so set the node's address");
}

/**
 * A Status is stored as the check's initial status, which a registration applies only if it changed.
 * This handles the rare check whose result has since been changed in another way.
 */
async function restoreStatuses(
  context: ConsulContext,
  call: ConsulCall,
  owner: Owner,
  { serviceId, checks }: Pick<CatalogRegistration, 'serviceId' | 'checks'>,
): Promise<void> {
  for (const { id, status = 'unhealthy' } of checks) {
    await transact(context, call, ({ principal }) => {
      const stored = findService(context, principal, owner, serviceId);
      const check = stored?.registration.checks.find((one) => one.id === id)?.check;
      const isStale =
        stored !== undefined &&
        check?.initialStatus === status &&
        findReportedCheck(stored.record, check.name)?.result?.status !== status;
      if (!isStale) return NO_WRITE;
      return reportStatus(context, call, stored.record, { check: check.name, status, output: '' });
    });
  }
}

/** Unlike a plan that returns undefined, this needs no linearizable read. */
const NO_WRITE = { submit: () => Promise.resolve() };

async function deregister(context: WriteContext, call: ConsulCall): Promise<void> {
  const request = readCatalogDeregistration(call.body);
  const { serviceId, checkId } = request;
  const ofNode = await ownerOf(context, call, request, request.node);
  if (serviceId === '') {
    const owners = ownersOf(ofNode, request.node).toReversed();
    if (checkId !== '') return removeCheck(context, call, owners, checkId);
    const removal = await planRemoval(context, call, owners);
    await authorizeAll(context, call, removal.samples);
    return removal.run();
  }
  const owner = serviceOwner(context, ofNode, request.node, serviceId) ?? ofNode;
  return transact(context, call, ({ principal }) => {
    const stored = storedOf(findRecord(context, principal, owner, serviceId));
    if (stored?.registration.id === serviceId) return removeInstance(context, call, stored.record);
    rejectNative(context, principal, owner, serviceId);
    return undefined;
  });
}
