// The writes under /v1/agent. They change only the services of the client's own agent.
import type { CheckDefinition } from '../../format/check-definition.ts';
import { shown } from '../../format/json-fields.ts';
import { keepingStatuses, mergeChecks } from '../../format/merge.ts';
import {
  CONSUL_SOURCE,
  INHERITED_MAINTENANCE,
  NODE_MAINTENANCE_ID,
  nodeName,
  SERVICE_MAINTENANCE_PREFIX,
  serviceLabel,
  SHARED_AGENT,
} from '../../../../shared/model/consul/names.ts';
import {
  definitionOf,
  type RegisteredCheck,
  type Registration,
  registeredCheck,
  registrationOf,
  shortText,
} from '../../format/registration.ts';
import { type CheckUpdate, readCheckRegistration, readCheckUpdate } from '../../format/requests.ts';
import { readAgentService } from '../../format/service-definition.ts';
import { nodeRegistration } from '../../format/stored-node.ts';
import { offersAddress } from '../node-access.ts';
import { isRawMap } from '../../../../shared/input/raw-value.ts';
import type { CheckStatus, InstanceRecord } from '../../../../core/registry/index.ts';
import { AccessError } from '../../../../api/auth/access-error.ts';
import { setAgentMaintenance } from '../../../../api/handlers/agents.ts';
import { badRequest, consulError } from '../errors.ts';
import { type ConsulCall, type ConsulContext, type ConsulRoute, EMPTY_RESPONSE } from '../route.ts';
import type { CheckLocator } from './check-locator.ts';
import { putInstance, removeInstance, reportStatus } from './instance-writes.ts';
import {
  clientOwner,
  findService,
  type Owner,
  oneOfEachService,
  ownedBy,
  rejectNative,
  scanAgent,
  storedOf,
} from './lookup.ts';
import { scopeOfAddress, storedNode } from './node-writes.ts';
import { putService } from './put-service.ts';
import { authorizeAll, awaitCurrent, type Plan, transact } from './transaction.ts';

export interface WriteContext extends ConsulContext {
  readonly checks: CheckLocator;
  readonly onUnknownId: (owner: Owner, serviceId: string) => void;
}

type Handler = (context: WriteContext, call: ConsulCall) => Promise<void>;

export function agentWriteRoutes(context: WriteContext): readonly ConsulRoute[] {
  const put = (path: string, handler: Handler, options: Partial<ConsulRoute>): ConsulRoute => ({
    method: 'PUT',
    path: `/agent/${path}`,
    ...options,
    handle: (call) => handler(context, call).then(() => EMPTY_RESPONSE),
  });
  const [service, check] = [{ id: 'service id' }, { id: 'check id' }];
  const update = { ...check, priority: 'urgent' } as const;
  return [
    put('service/register', registerService, { hasBody: true }),
    put('service/deregister', deregisterService, service),
    put('service/maintenance', serviceMaintenance, service),
    put('maintenance', agentMaintenance, {}),
    put('check/register', registerCheck, { hasBody: true }),
    put('check/deregister', deregisterCheck, check),
    put('check/pass', reporter('healthy'), update),
    put('check/warn', reporter('warning'), update),
    put('check/fail', reporter('unhealthy'), update),
    put('check/update', updateCheck, { ...update, hasBody: true }),
  ];
}

function agentCheck(
  context: ConsulContext,
  call: ConsulCall,
  definition: CheckDefinition,
  service: Registration,
): RegisteredCheck {
  const { settings, limits } = context;
  const deregisterAfterMs = definition.deregisterAfterMs || settings.reapAfterMs;
  return registeredCheck(
    { ...definition, deregisterAfterMs },
    service,
    call.agentAddress(),
    limits,
  );
}

/** The address that the agent's stored node gives to a service without one. */
function nodeAddress(context: ConsulContext, owner: Owner, name: string): string | undefined {
  const node = owner.agent === SHARED_AGENT ? undefined : storedNode(context, owner)?.registration;
  return node && offersAddress(node.details, serviceLabel(name)) ? node.body.host : undefined;
}

async function registerService(context: WriteContext, call: ConsulCall): Promise<void> {
  if (isRawMap(call.body) && isRawMap(call.body['service'])) {
    throw badRequest('service: is the wrapper of a configuration file: send the object inside it');
  }
  const definition = readAgentService('', call.body);
  const replacesChecks = call.query.flag('replace-existing-checks');
  const owner = clientOwner(context, call, definition.namespace);
  const ofNode =
    definition.address === '' ? nodeAddress(context, owner, definition.name) : undefined;
  const address = ofNode ?? call.agentAddress();
  const placement = { ...owner, source: CONSUL_SOURCE, address };
  const service = registrationOf(definition, placement, context.limits);
  const checks = definition.checks.map((check) => agentCheck(context, call, check, service));
  const registration = { ...service, checks };
  const merge = (earlier: Registration): Registration => {
    const kept = keepingStatuses(checks, earlier.checks);
    // In Consul, maintenance is one of the existing checks.
    if (replacesChecks) return { ...service, checks: kept };
    const { maintenance } = earlier;
    return { ...service, checks: mergeChecks(earlier.checks, kept), maintenance };
  };
  await putService(context, call, { registration, merge, inheritsStatuses: true });
  context.checks.remember(registration);
}

function deregisterService(context: WriteContext, call: ConsulCall): Promise<void> {
  const owner = clientOwner(context, call);
  return transact(context, call, ({ principal, isCurrent }) => {
    const stored = findService(context, principal, owner, call.id);
    if (stored !== undefined) return removeInstance(context, call, stored.record);
    rejectNative(context, principal, owner, call.id);
    if (isCurrent) context.onUnknownId(owner, call.id);
    return undefined;
  });
}

export const unknownService = (id: string): Error =>
  consulError(404, `Unknown service ID "${shown(id)}": register the service first`);

/** The reason if the request enables maintenance, otherwise undefined. */
function requestedMaintenance(
  { limits }: ConsulContext,
  { query }: ConsulCall,
): string | undefined {
  if (query.get('enable') === '') throw badRequest('Missing value for enable: use true or false');
  return query.flag('enable') ? shortText(query.get('reason'), limits.reasonBytes) : undefined;
}

const inheritsMaintenance = (registration: Registration | undefined): boolean =>
  registration?.maintenance?.startsWith(INHERITED_MAINTENANCE) === true;

function serviceMaintenance(context: WriteContext, call: ConsulCall): Promise<void> {
  const reason = requestedMaintenance(context, call);
  const owner = clientOwner(context, call);
  return transact(context, call, ({ principal }) => {
    const stored = findService(context, principal, owner, call.id);
    if (stored === undefined) throw unknownService(call.id);
    const { record, registration } = stored;
    // As in Consul, the first reason stays.
    const first = inheritsMaintenance(registration) ? undefined : registration.maintenance;
    const maintenance = reason === undefined ? undefined : (first ?? reason);
    return putInstance(context, call, { ...registration, maintenance }, record);
  });
}

function agentMaintenance(context: WriteContext, call: ConsulCall): Promise<void> {
  const reason = requestedMaintenance(context, call);
  return setNodeMaintenance(context, call, clientOwner(context, call), reason);
}

export async function setNodeMaintenance(
  context: WriteContext,
  call: ConsulCall,
  owner: Owner,
  reason: string | undefined,
): Promise<void> {
  const inherited = reason === undefined ? await inheritedMaintenance(context, call, owner) : [];
  await transact(context, call, () => {
    // As in Consul, the first reason stays.
    const first = context.node.registry.agents.maintenanceOf(owner.namespace, owner.agent);
    const request = { ...owner, reason: reason === undefined ? undefined : (first ?? reason) };
    const force = call.query.flag('force');
    return { submit: () => setAgentMaintenance(context, { ...request, force }, call.caller) };
  });
  for (const plan of inherited) await transact(context, call, plan);
}

const hasInheritedDrain = (record: InstanceRecord): boolean =>
  record.lifecycle === 'draining' && inheritsMaintenance(storedOf(record)?.registration);

/** Plans the end of the node maintenance that `rollcall agent` took over from the mirror's copies. */
async function inheritedMaintenance(
  context: WriteContext,
  call: ConsulCall,
  owner: Owner,
): Promise<readonly Plan[]> {
  const { registry, slicer } = context.node;
  await awaitCurrent(context, call);
  const records = await slicer.run(scanAgent(registry, owner, hasInheritedDrain, Infinity));
  const resume =
    ({ namespace, instanceId }: InstanceRecord): Plan =>
    () => {
      const stored = ownedBy(owner, storedOf(registry.get(namespace, instanceId)));
      if (stored === undefined || !inheritsMaintenance(stored.registration)) return undefined;
      const resumed = { ...stored.registration, maintenance: undefined };
      return putInstance(context, call, resumed, stored.record);
    };
  // The error names no service, because the client may not see them all.
  await authorizeAll(context, call, oneOfEachService(records).map(resume)).catch(
    (error: unknown) => {
      if (!(error instanceof AccessError)) throw error;
      throw new AccessError(
        error.status,
        `ending this maintenance needs register:${owner.namespace}/*`,
      );
    },
  );
  return records.map(resume);
}

function registerCheck(context: WriteContext, call: ConsulCall): Promise<void> {
  const { check, namespace } = readCheckRegistration(call.body);
  const owner = clientOwner(context, call, namespace);
  if (check.serviceId === '') return registerNodeCheck(context, call, owner, check);
  return transact(context, call, ({ principal }) => {
    const stored = findService(context, principal, owner, check.serviceId);
    if (stored === undefined) throw unknownService(check.serviceId);
    const { record, registration } = stored;
    const { checks: earlier } = registration;
    const added = keepingStatuses([agentCheck(context, call, check, registration)], earlier);
    const merged = { ...registration, checks: mergeChecks(earlier, added) };
    context.checks.remember(merged);
    return putInstance(context, call, merged, record);
  });
}

/** Stores the agent's node if necessary. A failing check never removes a node. */
function registerNodeCheck(
  context: WriteContext,
  call: ConsulCall,
  owner: Owner,
  definition: CheckDefinition,
): Promise<void> {
  const address = call.agentAddress();
  const implied = { name: nodeName(owner.agent), address };
  return transact(context, call, ({ principal }) => {
    const stored = storedNode(context, owner);
    const node = nodeRegistration(owner, stored ? definitionOf(stored.registration) : implied);
    const earlier = stored?.registration.checks ?? [];
    const check = registeredCheck(
      { ...definition, deregisterAfterMs: 0 },
      node,
      address,
      context.limits,
    );
    const addressFor = scopeOfAddress(principal.grant, node, stored?.registration, false);
    const { taggedFor, nameFor } = stored?.registration.details ?? {};
    const details = { ...node.details, addressFor, taggedFor, nameFor };
    const merged = {
      ...node,
      details,
      checks: mergeChecks(earlier, keepingStatuses([check], earlier)),
    };
    context.checks.remember(merged);
    return putInstance(context, call, merged, stored?.record);
  });
}

const deregisterCheck: Handler = (context, call) =>
  removeCheck(context, call, [clientOwner(context, call)], call.id);

/** Removing a maintenance check ends that maintenance. */
export async function removeCheck(
  context: WriteContext,
  call: ConsulCall,
  owners: readonly Owner[],
  checkId: string,
): Promise<void> {
  if (checkId === NODE_MAINTENANCE_ID) {
    for (const owner of owners) await setNodeMaintenance(context, call, owner, undefined);
    return;
  }
  const plans = owners.map((owner) => checkRemoval(context, call, owner, checkId));
  if (plans.length > 1) await authorizeAll(context, call, plans);
  for (const plan of plans) await transact(context, call, plan);
}

function checkRemoval(
  context: WriteContext,
  call: ConsulCall,
  owner: Owner,
  checkId: string,
): Plan {
  return async (snapshot) => {
    if (checkId.startsWith(SERVICE_MAINTENANCE_PREFIX)) {
      const serviceId = checkId.slice(SERVICE_MAINTENANCE_PREFIX.length);
      const stored = findService(context, snapshot.principal, owner, serviceId);
      if (stored === undefined) return undefined;
      const resumed = { ...stored.registration, maintenance: undefined };
      return putInstance(context, call, resumed, stored.record);
    }
    const found = await context.checks.find(snapshot, owner, checkId);
    if (found === undefined) return undefined;
    const { record, registration, check } = found;
    const checks = registration.checks.filter((one) => one !== check);
    return putInstance(context, call, { ...registration, checks }, record);
  };
}

const reporter =
  (status: CheckStatus): Handler =>
  (context, call) =>
    report(context, call, { status, output: call.query.get('note') });

const updateCheck: Handler = (context, call) => report(context, call, readCheckUpdate(call.body));

function report(context: WriteContext, call: ConsulCall, update: CheckUpdate): Promise<void> {
  const owner = clientOwner(context, call);
  const output = shortText(update.output, context.limits.reasonBytes);
  return transact(context, call, async (snapshot) => {
    const found = await context.checks.find(snapshot, owner, call.id);
    if (found === undefined) {
      const cause = `This request sees only the checks of agent ${owner.agent}`;
      const fix =
        owner.agent === SHARED_AGENT
          ? 'those of rollcall agent need --consul-agents per-address'
          : `call from the address that owns the check, or start rollcall agent with --host ${owner.agent}`;
      throw consulError(
        404,
        `Unknown check ID "${shown(call.id)}": register the check first. ${cause}: ${fix}`,
      );
    }
    const { name, target } = found.check.check;
    if (target.kind !== 'reported' || target.ttlMs === 0) {
      throw badRequest(
        `CheckID "${shown(call.id)}" does not have associated TTL: only a TTL check accepts a status`,
      );
    }
    return reportStatus(context, call, found.record, {
      check: name,
      status: update.status,
      output,
    });
  });
}
