// The writes under /v1/catalog, which name their node. Their checks are not run.
import { mergeChecks } from '../../../consul/merge.ts';
import { agentOfNode, CONSUL_SOURCE } from '../../../consul/names.ts';
import { nodeOf } from '../../../consul/entries.ts';
import { identityOf } from '../../../consul/details.ts';
import {
  type RegisteredCheck,
  type Registration,
  registeredCheck,
  registrationOf,
  withNode,
} from '../../../consul/registration.ts';
import {
  type CatalogRegistration,
  type NodeDefinition,
  readCatalogDeregistration,
  readCatalogRegistration,
} from '../../../consul/requests.ts';
import { decodeInstance, findReportedCheck, type InstanceRecord } from '../../../registry/index.ts';
import { AccessError } from '../../auth/access-error.ts';
import type { Principal } from '../../auth/principal.ts';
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
): Owner {
  if (datacenter !== '' && datacenter.toLowerCase() !== context.settings.datacenter) {
    throw consulError(500, 'No path to datacenter');
  }
  return { namespace: namespaceOf(context, call, namespace), agent: agentOfNode(node) };
}

async function register(context: WriteContext, call: ConsulCall): Promise<void> {
  const request = readCatalogRegistration(call.body);
  const { service, serviceId, skipNodeUpdate } = request;
  const owner = ownerOf(context, call, request, request.node.name);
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
      const base = skipNodeUpdate ? registration : withNode(registration, request.node);
      return putInstance(context, call, merged(base, registration), record);
    });
  } else {
    const node = skipNodeUpdate ? await existingNode(context, call, owner, request) : request.node;
    const placement = { source: CONSUL_SOURCE, address: node.address, node, ...owner };
    const base = registrationOf(service, placement, context.limits);
    const isNew = await putService(context, call, {
      registration: { ...base, checks: checksOf(base) },
      merge: (earlier) => merged(base, earlier),
      inheritsStatuses: false,
    });
    if (isNew) return;
  }
  await restoreStatuses(context, call, owner, request);
}

/** The node as its other instances have it, hidden ones too, or as requested if it has none. */
async function existingNode(
  context: ConsulContext,
  call: ConsulCall,
  owner: Owner,
  { node }: CatalogRegistration,
): Promise<NodeDefinition> {
  let record: InstanceRecord | undefined;
  await transact(context, call, ({ isCurrent }) => {
    if (isCurrent) [record] = context.node.registry.agents.instances(owner.namespace, owner.agent);
    return undefined;
  });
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
  const test = (record: InstanceRecord): boolean => isVisible(principal, record);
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
  { serviceId, checks }: CatalogRegistration,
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
  const owner = ownerOf(context, call, request, request.node);
  if (serviceId === '' && checkId !== '') return removeCheck(context, call, owner, checkId);
  if (serviceId === '') return removeNode(context, call, owner);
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
  if (context.node.registry.agents.maintenanceOf(owner.namespace, owner.agent) === undefined)
    return;
  await setNodeMaintenance(context, call, owner, undefined).catch((error: unknown) => {
    // A client with permissions on only some services may remove those, and leaves the flag.
    if (!(error instanceof AccessError)) throw error;
  });
}
