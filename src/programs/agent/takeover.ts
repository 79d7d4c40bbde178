// What a registration takes over from the record that it replaces, so that a restart, a reload or a
// move from Consul neither interrupts traffic nor undoes an operator's change.
import { ClientError, type InstanceSpec, type RegistryClient } from '../../client/index.ts';
import { parseDetails } from '../../shared/model/consul/details.ts';
import { replacementKeyOf } from '../../integrations/consul/format/merge.ts';
import {
  CONSUL_SOURCE,
  INHERITED_MAINTENANCE,
  MIRROR_SOURCE,
  NODE_MAINTENANCE_ID,
  SERVICE_MAINTENANCE_PREFIX,
} from '../../shared/model/consul/names.ts';
import { LIVENESS_CHECK } from '../../shared/model/health/condition.ts';
import {
  CHECK_STATUS_BY_NUMBER,
  CHECK_STATUS_NAMES,
} from '../../shared/model/instance/stored-check.ts';
import { MIRROR_KEY } from '../../shared/model/mirror/mirror-status.ts';
import type { CheckStatus, Origin } from '../../core/registry/index.ts';
import type { Instance, Instance__Output } from '../../shared/schema/gen/rollcall/v1/Instance.ts';
import type { Selector } from '../../shared/schema/gen/rollcall/v1/Selector.ts';
import type { CheckResult } from './check-runner.ts';
import { mergedNode } from './host-node.ts';
import type { HostService, LocalCheck } from './host-service.ts';

export interface Predecessor {
  readonly instance: Instance__Output;
  /** By the name of the check. */
  readonly results: ReadonlyMap<string, CheckResult>;
  /** The reason of the node maintenance at the host's previous address. */
  readonly movedMaintenance?: string | undefined;
}

export const statusName = (status: CheckStatus | undefined): (typeof CHECK_STATUS_NAMES)[number] =>
  CHECK_STATUS_NAMES[CHECK_STATUS_BY_NUMBER.indexOf(status)] ?? 'CHECK_STATUS_UNSPECIFIED';

export const originOf = ({ origin }: Instance): Origin => ({
  source: '',
  agent: '',
  details: '',
  ...origin,
});

export async function readRecord(
  client: RegistryClient,
  { namespace = '', instance_id }: InstanceSpec,
): Promise<Predecessor | undefined> {
  try {
    const { instance, checks } = await client.getInstance({ namespace, instance_id });
    const results = new Map<string, CheckResult>();
    for (const { name, status, warning, output } of checks) {
      if (status === 'UNHEALTHY') results.set(name, { status: 'unhealthy', output });
      if (status === 'HEALTHY')
        results.set(name, { status: warning ? 'warning' : 'healthy', output });
    }
    return instance === null ? undefined : { instance, results };
  } catch (error) {
    if (error instanceof ClientError && error.status === 'NOT_FOUND') return undefined;
    throw error;
  }
}

/** Holds one page at a time, because the list may be much longer than this host's share. */
export async function* eachInstance(
  client: RegistryClient,
  selector: Selector,
): AsyncGenerator<Instance__Output> {
  let page_token = '';
  do {
    const page = await client.listInstances({ selector, page_token, page_size: 200 });
    yield* page.instances;
    page_token = page.next_page_token;
  } while (page_token !== '');
}

/** The unhealthy instances, and the last resorts, which are listed as healthy. */
export async function* eachFailedInstance(
  client: RegistryClient,
): AsyncGenerator<Instance__Output> {
  // In this order, so that a last resort that ends meanwhile is not missed.
  const protection = await client.definitions.getProtection({});
  for (const { namespace, name } of protection.last_resorts) {
    for await (const one of eachInstance(client, { namespace, services: [name] }))
      if (one.condition === 'last_resort' && one.copy_of === '') yield one;
  }
  yield* eachInstance(client, { namespace: '*', statuses: ['UNHEALTHY'] });
}

function copyKey(instance: InstanceSpec, source: Parameters<typeof replacementKeyOf>[1]): unknown {
  const { service_name: serviceName = '', instance_id: instanceId, host = '', port = 0 } = instance;
  const origin = originOf(instance);
  return replacementKeyOf({ serviceName, instanceId, host, port, origin }, source);
}

/** The mirror's copy of the service, which the mirror removes once the service is registered. */
export async function readCopy(
  client: RegistryClient,
  instance: HostService['instance'],
): Promise<Predecessor | undefined> {
  const key = copyKey(instance, CONSUL_SOURCE);
  if (key === undefined) return undefined;
  const { namespace, service_name: service = '' } = instance;
  const selector = { namespace, services: [service], metadata: { [MIRROR_KEY]: 'consul' } };
  for await (const copy of eachInstance(client, selector)) {
    if (copyKey(copy, MIRROR_SOURCE) === key) return readRecord(client, copy);
  }
  return undefined;
}

/** The result that applies until the check has one of its own. */
export function inheritedResult(
  { instance }: HostService,
  { definition: { name, initialStatus } }: LocalCheck,
  before: Predecessor | undefined,
): CheckResult | undefined {
  if (before === undefined) {
    // A failing check starts without a result, so that the registry stores its first output.
    const passes = initialStatus === 'healthy' || initialStatus === 'warning';
    return passes ? { status: initialStatus, output: '' } : undefined;
  }
  const { host, port, status } = before.instance;
  const isOutdated = before.results.get(LIVENESS_CHECK)?.status === 'unhealthy';
  if (isOutdated || host !== instance.host || port !== instance.port) return undefined;
  const assumed = status === 'HEALTHY' ? ({ status: 'healthy', output: '' } as const) : undefined;
  const result = before.results.get(name) ?? assumed;
  return result && { ...result, isInherited: true };
}

/** The instance to register. `statuses` has an entry for each check that the agent runs. */
export function successor(
  { instance }: HostService,
  statuses: ReadonlyMap<string, CheckStatus | undefined>,
  before: Predecessor | undefined,
): InstanceSpec {
  const isSameId = before?.instance.instance_id === instance.instance_id;
  const checks = (instance.checks ?? []).map((check) => {
    const { name = '' } = check;
    // The registry keeps the result of a check whose initial status is unchanged.
    const old = isSameId && before.instance.checks.find((one) => one.name === name && one.reported);
    if (old) return { ...check, initial_status: old.initial_status };
    const status = statuses.has(name) ? statuses.get(name) : before?.results.get(name)?.status;
    if (status === undefined && !statuses.has(name)) return check;
    return { ...check, initial_status: statusName(status === 'unhealthy' ? undefined : status) };
  });
  return { ...instance, checks, ...(before && operatorChanges(instance, before)) };
}

/** A drain, Consul's maintenance mode, and the tags of a service with `enable_tag_override`. */
function operatorChanges(instance: InstanceSpec, before: Predecessor): Instance {
  const origin = originOf(instance);
  const [details, old] = [origin, originOf(before.instance)].map(parseDetails);
  const { lifecycle, tags, origin: oldOrigin } = before.instance;
  if (details === undefined || old === undefined) {
    if (before.movedMaintenance !== undefined) return { lifecycle: 'DRAINING' };
    const isInFile = instance.status !== undefined || instance.lifecycle !== undefined;
    return isInFile || oldOrigin?.agent !== origin.agent ? {} : { lifecycle };
  }
  const ofCopy = maintenanceOfCopy(before, SERVICE_MAINTENANCE_PREFIX) ?? nodeMaintenanceOf(before);
  const node = mergedNode(details, old);
  const kept = {
    ...details,
    node,
    taggedFor: old.taggedFor,
    nameFor: node?.name === old.node?.name ? old.nameFor : undefined,
    maintenance: ofCopy ?? old.maintenance,
    ...(details.tagOverride && { tags: old.tags }),
  };
  return {
    lifecycle: ofCopy === undefined ? lifecycle : 'DRAINING',
    origin: { ...origin, details: JSON.stringify(kept) },
    ...(details.tagOverride && { tags }),
  };
}

/** Kept per service, because the agent's flag needs permission on the whole namespace. */
export function nodeMaintenanceOf(copy: Predecessor): string | undefined {
  const reason = copy.movedMaintenance ?? maintenanceOfCopy(copy, NODE_MAINTENANCE_ID);
  return reason === undefined ? undefined : `${INHERITED_MAINTENANCE}${reason}`;
}

function maintenanceOfCopy({ instance, results }: Predecessor, prefix: string): string | undefined {
  const checks = parseDetails(originOf(instance))?.checks ?? {};
  for (const [name, { id = '', notes = '' }] of Object.entries(checks)) {
    if (id.startsWith(prefix) && results.get(name)?.status === 'unhealthy') return notes;
  }
  return undefined;
}
