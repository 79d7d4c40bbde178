// Presents an instance's health as Consul's checks. An instance that is out of rotation for any
// reason has at least one critical check.
import { AGENT_MAINTENANCE, LIVENESS_CHECK } from '../../../shared/model/health/condition.ts';
import { NODE_SERVICE } from '../../../shared/model/consul/stored-node.ts';
import type { CheckStatus } from '../../../core/registry/index.ts';
import { checkDetails, type ConsulIdentity } from '../../../shared/model/consul/details.ts';
import type {
  ConsulCheck,
  ConsulNode,
  ConsulService,
  ConsulStatus,
  EntryCheck,
  EntryInstance,
  EntryResult,
} from './entry-types.ts';
import {
  defaultCheckName,
  isClientAgent,
  NODE_MAINTENANCE_ID,
  plainCheckId,
  SERF_CHECK_ID,
  SERVICE_MAINTENANCE_PREFIX,
} from '../../../shared/model/consul/names.ts';

const CONSUL_STATUS: Readonly<Record<CheckStatus, ConsulStatus>> = {
  healthy: 'passing',
  warning: 'warning',
  unhealthy: 'critical',
};

interface Subject {
  readonly instance: EntryInstance;
  readonly identity: ConsulIdentity | undefined;
  readonly node: ConsulNode;
  readonly service: ConsulService;
}

/** A check without the fields that repeat its node and service. */
export interface CheckFields {
  readonly id: string;
  readonly name: string;
  readonly status: ConsulStatus;
  readonly notes?: string | undefined;
  readonly output?: string | undefined;
  readonly type?: string | undefined;
  readonly ofNode?: boolean | undefined;
}

export const SERF_CHECK: CheckFields = {
  id: SERF_CHECK_ID,
  name: 'Serf Health Status',
  status: 'passing',
  output: 'Agent alive and reachable',
  ofNode: true,
};

/** Starts the output of a failed check that is shown as passing, so that clients use its instance. */
const LAST_RESORT = 'In use as a last resort: ';

/** The check as monitoring must see it: the failure of a last resort is critical. */
export const monitoredCheck = (check: ConsulCheck): ConsulCheck =>
  check.Output.startsWith(LAST_RESORT) ? { ...check, Status: 'critical' } : check;

const NO_REASON = 'Maintenance mode was enabled without a reason.';

export const nodeMaintenanceCheck = (reason: string): CheckFields => ({
  id: NODE_MAINTENANCE_ID,
  name: 'Node Maintenance Mode',
  status: 'critical',
  notes: reason || NO_REASON,
  type: 'maintenance',
  ofNode: true,
});

/** `ofStoredNode`: the checks of the stored node that the instance is on. */
export function checksOf(
  subject: Subject,
  results: readonly EntryResult[] | undefined,
  ofStoredNode?: readonly ConsulCheck[],
): readonly ConsulCheck[] {
  const { instance, identity, node, service } = subject;
  const isNode = instance.serviceName === NODE_SERVICE;
  const isNodeCritical = ofStoredNode?.some(({ Status }) => Status === 'critical') === true;
  const own =
    identity === undefined
      ? [nativeCheck(instance)]
      : registeredChecks(instance, identity, results, isNodeCritical);
  const isOut = instance.maintenance || instance.lifecycle !== 'serving';
  const reason = identity && maintenanceReason(instance, identity);
  // Some load balancers route while any check passes, unless they see a check with this id.
  if (reason !== undefined || (identity === undefined ? instance.maintenance : isOut)) {
    own.push({
      id: `${SERVICE_MAINTENANCE_PREFIX}${service.ID}`,
      name: 'Service Maintenance Mode',
      status: 'critical',
      notes: (reason ?? statusText(instance)) || NO_REASON,
      type: 'maintenance',
    });
  }
  const checks = own.map((check) => consulCheck(check, node, isNode ? undefined : service));
  const hasAgent = isNode ? isClientAgent(identity?.agent ?? '') : !identity?.details.node;
  for (const check of ofStoredNode ?? (hasAgent ? [consulCheck(SERF_CHECK, node)] : [])) {
    if (!checks.some((one) => one.CheckID === check.CheckID && one.ServiceID === ''))
      checks.push(check);
  }
  return checks.toSorted(inConsulOrder);
}

const inConsulOrder = (a: ConsulCheck, b: ConsulCheck): number =>
  Number(b.ServiceID === '') - Number(a.ServiceID === '') ||
  (a.CheckID.toLowerCase() < b.CheckID.toLowerCase() ? -1 : 1);

/** `service` is not needed for a check of the node. */
export function consulCheck(
  check: CheckFields,
  node: Pick<ConsulNode, 'Node' | 'CreateIndex' | 'ModifyIndex'>,
  service?: ConsulService,
): ConsulCheck {
  const owner = check.ofNode === true ? undefined : service;
  return {
    Node: node.Node,
    CheckID: check.id,
    Name: check.name,
    Status: check.status,
    Notes: check.notes ?? '',
    Output: check.output ?? '',
    ServiceID: owner?.ID ?? '',
    ServiceName: owner?.Service ?? '',
    ServiceTags: owner?.Tags ?? [],
    Type: check.type ?? '',
    CreateIndex: (owner ?? node).CreateIndex,
    ModifyIndex: (owner ?? node).ModifyIndex,
  };
}

function statusText({ status, maintenance, condition }: EntryInstance): string {
  if (maintenance) return 'An operator put the instance in maintenance mode';
  if (condition === 'last_resort') return `${LAST_RESORT}the instance has failed`;
  return `The instance is ${status}`;
}

const nativeCheck = (instance: EntryInstance): CheckFields => ({
  id: `service:${instance.instanceId}`,
  name: defaultCheckName(instance.serviceName),
  status: instance.status === 'healthy' ? 'passing' : 'critical',
  output: statusText(instance),
});

function registeredChecks(
  instance: EntryInstance,
  identity: ConsulIdentity,
  results: readonly EntryResult[] | undefined,
  isNodeCritical: boolean,
): CheckFields[] {
  const isHealthy = instance.status === 'healthy';
  const assumed = { status: isHealthy ? 'healthy' : 'unhealthy', output: '' } as const;
  const resultOf = (label: string): EntryResult['result'] => {
    const result = results?.find(({ name }) => name === label)?.result;
    // Only a last resort is healthy with a failing check. Clients skip it unless all checks pass.
    return isHealthy && result?.status === 'unhealthy'
      ? { ...result, status: 'healthy', output: LAST_RESORT + result.output }
      : result;
  };
  // The checks that Rollcall adds are listed only while they fail: clients did not register them,
  // and some load balancers route while any check of the service passes.
  const isAdded = (name: string): boolean =>
    name === LIVENESS_CHECK
      ? instance.serviceName !== NODE_SERVICE
      : checkDetails(identity.details, name).isDefault === true;
  const isListed = ({ name }: EntryCheck): boolean =>
    !isAdded(name) || resultOf(name)?.status === 'unhealthy';
  const checks = instance.checks
    .filter(isListed)
    .map((check) => registeredCheck(check, identity, resultOf(check.name) ?? assumed));
  const flag = resultOf(AGENT_MAINTENANCE);
  if (flag !== undefined) checks.push(nodeMaintenanceCheck(flag.output));
  const reason = maintenanceReason(instance, identity);
  const isOverridden =
    instance.maintenance || (instance.lifecycle !== 'serving' && reason === undefined);
  const isExplained =
    isNodeCritical || reason !== undefined || checks.some(({ status }) => status === 'critical');
  const isCritical = isOverridden || (!isHealthy && !isExplained);
  const hasUnlistedFailure =
    instance.condition === 'last_resort' &&
    !checks.some(({ output }) => output?.startsWith(LAST_RESORT));
  if (isCritical || hasUnlistedFailure) {
    checks.push({
      id: `_rollcall_status:${identity.id}`,
      name: 'Rollcall Status',
      status: isCritical ? 'critical' : 'passing',
      output: statusText(instance),
    });
  }
  return checks;
}

/** The reason, possibly '', if the service is in Consul's maintenance mode. */
export const maintenanceReason = (
  { lifecycle }: Pick<EntryInstance, 'lifecycle'>,
  { details }: ConsulIdentity,
): string | undefined => (lifecycle === 'draining' ? details.maintenance : undefined);

/** The Type that Consul reports for such a check. */
export function impliedCheckType({ kind, ttlMs }: EntryCheck['target']): string {
  if (kind !== 'reported') return kind;
  return ttlMs === 0 ? '' : 'ttl';
}

function registeredCheck(
  check: EntryCheck,
  identity: ConsulIdentity,
  result: NonNullable<EntryResult['result']>,
): CheckFields {
  const details = checkDetails(identity.details, check.name);
  const isInitial = result.output === '' && result.status === check.initialStatus;
  return {
    id: details.id ?? plainCheckId(check.name, identity.id),
    name: details.name ?? defaultCheckName(identity.name),
    status: CONSUL_STATUS[result.status],
    notes: details.notes,
    output: isInitial ? details.output : result.output,
    type: details.type ?? impliedCheckType(check.target),
    ofNode: details.ofNode,
  };
}
