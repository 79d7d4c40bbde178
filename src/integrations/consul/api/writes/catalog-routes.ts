// The writes under /v1/catalog, which name their node. Their checks are not run.
import { mergeChecks } from '../../format/merge.ts';
import { agentOfNode, CONSUL_SOURCE, instanceIdOf } from '../../../../shared/model/consul/names.ts';
import { nodeOf } from '../../format/entries.ts';
import { identityOf } from '../../../../shared/model/consul/details.ts';
import {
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
import { NODE_SERVICE } from '../../../../shared/model/stored-node.ts';
import {
  decodeInstance,
  findReportedCheck,
  type InstanceRecord,
} from '../../../../core/registry/index.ts';
import { AccessError } from '../../../../api/auth/access-error.ts';
import type { Principal } from '../../../../api/auth/principal.ts';
import { badRequest, consulError } from '../errors.ts';
import { type ConsulCall, type ConsulContext, type ConsulRoute, jsonResponse } from '../route.ts';
import {
  removeCheck,
  setNodeMaintenance,
  unknownService,
  type WriteContext,
} from './agent-routes.ts';
import { putInstance, removeInstance, reportStatus } from './instance-writes.ts';
import {
  findRecord,
  findService,
  isVisible,
  namespaceOf,
  type Owner,
  rejectNative,
  scanAgent,
  storedOf,
} from './lookup.ts';
import {
  definitionOf,
  ownerOfNode,
  registerNode,
  removeStoredNode,
  storedNode,
} from './node-writes.ts';
import { putService } from './put-service.ts';
import { transact } from './transaction.ts';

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

function serviceOwner({ node }: ConsulContext, owner: Owner, name: string, id: string): Owner {
  const hasService = ({ namespace, agent }: Owner): boolean =>
    node.registry.get(namespace, instanceIdOf(id, agent)) !== undefined;
  return ownersOf(owner, name).find(hasService) ?? owner;
}

async function register(context: WriteContext, call: ConsulCall): Promise<void> {
  const parsed = readCatalogRegistration(call.body);
  const { serviceId, nodeChecks, skipNodeUpdate } = parsed;
  const current = await ownerOf(context, call, parsed, parsed.node.name);
  const needsNode = parsed.service !== undefined || serviceId === '' || nodeChecks.length > 0;
  const node = skipNodeUpdate && needsNode ? existingNode(context, current, parsed) : parsed.node;
  const request = { ...parsed, node };
  const owner = await registerNode(context, call, current, request);
  await restoreStatuses(context, call, owner, { serviceId: NODE_SERVICE, checks: nodeChecks });
  if (serviceId === '') return;
  const stored = storedNode(context, owner)?.registration;
  await registerService(
    context,
    call,
    serviceOwner(context, owner, node.name, serviceId),
    stored === undefined
      ? request
      : { ...request, node: definitionOf(stored), skipNodeUpdate: true },
  );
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
function existingNode(
  context: ConsulContext,
  owner: Owner,
  { node }: CatalogRegistration,
): NodeDefinition {
  const [record] = context.node.registry.agents.instances(owner.namespace, owner.agent);
  if (record === undefined) {
    if (node.address !== '') return node;
    throw badRequest("Address: is missing: the node is new, so set the node's address");
  }
  const instance = decodeInstance(record.encoded);
  const identity = identityOf(instance);
  const { Node: name, Address: address } = nodeOf(instance, '', identity);
  return { ...identity?.details.node, name, address };
}

function instancesOf(
  { node }: ConsulContext,
  principal: Principal,
  owner: Owner,
): Promise<readonly InstanceRecord[]> {
  const test = (record: InstanceRecord): boolean =>
    record.serviceName !== NODE_SERVICE && isVisible(principal, record);
  return node.slicer.run(scanAgent(node.registry, owner, test, Number.POSITIVE_INFINITY));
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
    for (const one of ownersOf(ofNode, request.node).toReversed()) {
      await (checkId === ''
        ? removeNode(context, call, one)
        : removeCheck(context, call, one, checkId));
    }
    return;
  }
  const owner = serviceOwner(context, ofNode, request.node, serviceId);
  return transact(context, call, ({ principal }) => {
    const stored = storedOf(findRecord(context, principal, owner, serviceId));
    if (stored?.registration.id === serviceId) return removeInstance(context, call, stored.record);
    rejectNative(context, principal, owner, serviceId);
    return undefined;
  });
}

const REMOVALS_IN_FLIGHT = 32;

/** Not atomic: after a failure, the node may have lost only some of its instances. */
async function removeNode(context: WriteContext, call: ConsulCall, owner: Owner): Promise<void> {
  let records: readonly InstanceRecord[] = [];
  await transact(context, call, async ({ principal, isCurrent }) => {
    if (isCurrent) records = await instancesOf(context, principal, owner);
    return undefined;
  });
  const remove = ({ namespace, instanceId }: InstanceRecord): Promise<void> =>
    transact(context, call, () => {
      const record = context.node.registry.get(namespace, instanceId);
      return record && removeInstance(context, call, record);
    });
  for (let at = 0; at < records.length; at += REMOVALS_IN_FLIGHT) {
    await Promise.all(records.slice(at, at + REMOVALS_IN_FLIGHT).map(remove));
  }
  // Last, because a critical node keeps its instances out of rotation.
  if (storedNode(context, owner) !== undefined) {
    const removal = removeStoredNode(context, call, owner);
    await (records.length === 0 ? removal : removal.catch(ignoreDenial));
  }
  if (context.node.registry.agents.maintenanceOf(owner.namespace, owner.agent) === undefined)
    return;
  await setNodeMaintenance(context, call, owner, undefined).catch(ignoreDenial);
}

/** A client with permissions on only some services may remove those, and leaves the node. */
function ignoreDenial(error: unknown): void {
  if (!(error instanceof AccessError)) throw error;
}
