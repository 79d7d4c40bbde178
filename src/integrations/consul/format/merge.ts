// Consul's rules for combining a request with what is already registered, and for replacing the
// mirror's copy of an instance.
import type { Origin } from '../../../core/registry/index.ts';
import { identityOf } from '../../../shared/model/consul/details.ts';
import type { EntryResult } from './entry-types.ts';
import {
  type CONSUL_SOURCE,
  defaultTcpLabel,
  type MIRROR_SOURCE,
  NODE_MAINTENANCE_ID,
  SERVICE_MAINTENANCE_PREFIX,
} from '../../../shared/model/consul/names.ts';
import {
  type MappingLimits,
  type RegisteredCheck,
  type Registration,
  registeredCheck,
  withInitialStatus,
} from './registration.ts';

/** Replaces the checks that have the same ids, in place, and appends the others. */
export const mergeChecks = (
  checks: readonly RegisteredCheck[],
  added: readonly RegisteredCheck[],
): readonly RegisteredCheck[] => [
  ...new Map([...checks, ...added].map((check) => [check.id, check])).values(),
];

/**
 * Gives each check the initial status of the registered check with its id. The registry then keeps
 * that check's current result, whatever it is by the time of the write.
 */
export const keepingStatuses = (
  checks: readonly RegisteredCheck[],
  registered: readonly RegisteredCheck[],
): readonly RegisteredCheck[] =>
  checks.map((one) =>
    withInitialStatus(one, registered.find(({ id }) => id === one.id)?.check.initialStatus),
  );

/**
 * Takes over the passing and warning statuses and the maintenance mode of the mirror's copy.
 * Maintenance of the copy's node becomes maintenance of the service.
 */
export function inheritFromCopy(
  registration: Registration,
  copy: Registration,
  results: readonly EntryResult[],
): Registration {
  const statusOf = ({ check }: RegisteredCheck) =>
    results.find(({ name }) => name === check.name)?.result?.status;
  const checks = registration.checks.map((one) => {
    const status = statusOf(one);
    return status === 'unhealthy' ? one : withInitialStatus(one, status);
  });
  const reasonOf = (checkId: string): string | undefined => {
    const flag = copy.checks.find(({ id }) => id === checkId);
    const isCritical = flag !== undefined && (statusOf(flag) ?? 'unhealthy') === 'unhealthy';
    return isCritical ? (flag.details.notes ?? '') : undefined;
  };
  const maintenance =
    reasonOf(`${SERVICE_MAINTENANCE_PREFIX}${copy.id}`) ??
    copy.maintenance ??
    reasonOf(NODE_MAINTENANCE_ID);
  return { ...registration, checks, maintenance };
}

interface Endpoint {
  readonly serviceName: string;
  readonly instanceId: string;
  readonly host: string;
  readonly port: number;
  readonly origin?: Origin | undefined;
}

/**
 * An instance registered through the Consul-compatible API replaces the mirror's copy that has the
 * same key. The mirror must not keep or recreate a copy while such an instance exists.
 */
export const replacementKey = (
  serviceId: string,
  { serviceName, host, port }: Pick<Endpoint, 'serviceName' | 'host' | 'port'>,
): string => `${serviceName} ${host} ${port} ${serviceId}`;

/** The instance's `replacementKey` if it has this source, otherwise undefined. */
export function replacementKeyOf(
  instance: Endpoint,
  source: typeof CONSUL_SOURCE | typeof MIRROR_SOURCE,
): string | undefined {
  const identity = instance.origin?.source === source ? identityOf(instance) : undefined;
  return identity && replacementKey(identity.id, instance);
}

const DEFAULT_CHECK = { intervalMs: 10_000, timeoutMs: 2000, failuresBeforeCritical: 2 };

export interface CheckPolicy {
  /** False while the cluster cannot run the check. */
  readonly hasDefaultCheck: boolean;
  /** 0 means never. */
  readonly reapAfterMs: number;
}

/**
 * Adds the TCP check that replaces Consul's detection of failed hosts. It starts passing, and can
 * fail only after it has connected once (see `awaitsConnection`). It is present only while there is
 * no other check. Services from catalog/register are never probed.
 */
export function withDefaultCheck(
  registration: Registration,
  policy: CheckPolicy,
  limits: MappingLimits,
): Registration {
  const { id, body, details } = registration;
  const checks = registration.checks.filter((check) => check.details.isDefault !== true);
  const isEligible = checks.length === 0 && body.port > 0 && details.node === undefined;
  if (!policy.hasDefaultCheck || !isEligible) return { ...registration, checks };
  const definition = {
    path: '',
    id: `_default_tcp:${id}`,
    name: 'Default TCP check',
    notes: '',
    serviceId: id,
    status: 'healthy',
    target: { kind: 'tcp', port: body.port },
    ...DEFAULT_CHECK,
    deregisterAfterMs: policy.reapAfterMs,
  } as const;
  const added = registeredCheck(definition, registration, body.host, limits);
  const check = { ...added.check, name: defaultTcpLabel(body.host, body.port) };
  return { ...registration, checks: [{ ...added, check, details: { isDefault: true } }] };
}
