// Converts instance records between protobuf messages and the state machine's types.
import protobuf from 'protobufjs/minimal.js';
import {
  summarizeBody,
  type CheckStatus,
  type CheckTarget,
  encodeBody,
  type HealthCheck,
  type InstanceRecord,
  type Lifecycle,
  type RegisterItem,
  type Selector,
} from '../../registry/index.ts';
import { clientConstructors } from '../../schema/clients.ts';
import type { CheckResult__Output } from '../../schema/gen/rollcall/v1/CheckResult.ts';
import type { HealthCheck as ProtoCheck } from '../../schema/gen/rollcall/v1/HealthCheck.ts';
import type { Instance__Output } from '../../schema/gen/rollcall/v1/Instance.ts';
import type { Selector as ProtoSelector } from '../../schema/gen/rollcall/v1/Selector.ts';
import { ClientError } from '../core/client-error.ts';
import { checkNames } from '../registration/check.ts';
import type { InstanceSpec } from '../registration/registration.ts';

/** The protobuf tag of GetInstanceResponse.instance. */
const INSTANCE_KEY = (2 << 3) | 2;

export function toProto(record: InstanceRecord): Instance__Output {
  const response = protobuf.Writer.create().uint32(INSTANCE_KEY).bytes(record.encoded).finish();
  const { GetInstance } = clientConstructors().Registry.service;
  const { instance } = GetInstance.responseDeserialize(Buffer.from(response));
  if (instance === null) throw new Error('empty record');
  return instance;
}

export const STATUS_NAMES = {
  starting: 'STARTING',
  healthy: 'HEALTHY',
  unhealthy: 'UNHEALTHY',
  draining: 'DRAINING',
} as const;

/** The latest check results of an instance. */
export const checkResults = ({ health }: InstanceRecord): CheckResult__Output[] =>
  (health?.checks ?? []).map(({ name, result }) => ({
    name,
    status: result?.status === 'warning' ? 'HEALTHY' : STATUS_NAMES[result?.status ?? 'starting'],
    warning: result?.status === 'warning',
    output: result?.output ?? '',
    since_ms: String(result?.sinceMs ?? 0),
    checked_at_ms: String(result?.checkedAtMs ?? 0),
    node_id: result?.nodeId ?? '',
  }));

const LIFECYCLES = { SERVING: 'serving', STARTING: 'starting', DRAINING: 'draining' } as const;

/** Applies the API's defaults, but does not check its limits. */
export function toRegisterItem(input: InstanceSpec): RegisterItem {
  const { service_name: serviceName = '', instance_id: instanceId, host = '', port = 0 } = input;
  if (serviceName === '' || host === '' || port === 0) {
    const parts = { fate: 'final', status: 'INVALID_ARGUMENT' } as const;
    throw new ClientError('instance: needs service_name, host and port', parts);
  }
  const namespace = input.namespace || 'default';
  const names = checkNames(input.checks ?? []);
  const checks = (input.checks ?? []).map((check, position) =>
    toCheck(check, names[position] ?? ''),
  );
  const ttlMs = input.ttl_ms ?? 0;
  const body = {
    namespace,
    serviceName,
    instanceId,
    host,
    port,
    checks,
    ttlMs,
    metadata: new Map(Object.entries(input.metadata ?? {})),
    tags: [...new Set(input.tags)],
    version: input.version ?? '',
    region: input.region ?? '',
    zone: input.zone ?? '',
    weight: input.registered_weight || input.weight || 100,
    ports: new Map(Object.entries(input.ports ?? {})),
    deregisterAfterMs: input.deregister_after_ms ?? 0,
    permanent: input.permanent ?? false,
  };
  const lifecycle: Lifecycle =
    LIFECYCLES[(input.lifecycle ?? 'SERVING') as keyof typeof LIFECYCLES] ?? 'serving';
  return {
    namespace,
    serviceName,
    instanceId,
    lifecycle,
    ttlMs,
    body: encodeBody(body),
    ...summarizeBody(body),
  };
}

const CHECK_STATUSES: Readonly<Record<string, CheckStatus>> = {
  PASSING: 'healthy',
  WARNING: 'warning',
  CRITICAL: 'unhealthy',
};

export const toCheckStatus = (status: ProtoCheck['initial_status'] = 0): CheckStatus | undefined =>
  CHECK_STATUSES[status];

function toCheck(check: ProtoCheck, name: string): HealthCheck {
  const { address, deregister_after_ms: deregisterAfterMs, reported } = check;
  const initialStatus = toCheckStatus(check.initial_status);
  const general = {
    name,
    ...(initialStatus ? { initialStatus } : {}),
    ...(address ? { address } : {}),
    ...(deregisterAfterMs ? { deregisterAfterMs } : {}),
  };
  if (reported) {
    const target = { kind: 'reported', ttlMs: reported.ttl_ms ?? 0 } as const;
    return {
      ...general,
      target,
      intervalMs: 0,
      timeoutMs: 0,
      failuresToUnhealthy: 0,
      successesToHealthy: 0,
    };
  }
  return {
    ...general,
    target: targetOf(check),
    intervalMs: check.interval_ms || 10_000,
    timeoutMs: check.timeout_ms || 2000,
    failuresToUnhealthy: check.failures_to_unhealthy || 3,
    successesToHealthy: check.successes_to_healthy || 2,
  };
}

function targetOf({ http, tcp, grpc }: ProtoCheck): CheckTarget {
  const input = http ?? grpc;
  if (!input) return { kind: 'tcp', port: tcp?.port ?? 0 };
  const { port = 0, tls = false, tls_ca: tlsCa = '', tls_server_name: tlsServerName = '' } = input;
  const tlsVerify = input.tls_verify === true || tlsCa !== '';
  const common = { port, tls, tlsVerify, tlsCa, tlsServerName };
  if (!http) return { ...common, kind: 'grpc', service: grpc?.service ?? '' };
  return {
    ...common,
    kind: 'http',
    path: http.path || '/',
    method: http.method?.toUpperCase() || 'GET',
    headers: new Map(Object.entries(http.headers ?? {})),
    host: http.host ?? '',
    expectedStatuses: http.expected_statuses ?? '',
    bodyContains: http.body_contains ?? '',
    body: http.body ?? '',
    maxRedirects: http.max_redirects ?? 0,
    warningStatuses: http.warning_statuses ?? '',
  };
}

export const toSelector = (input: ProtoSelector): Selector => ({
  namespace: input.namespace || 'default',
  services: [...(input.services ?? [])].toSorted(),
  healthyOnly: input.healthy_only ?? false,
  tags: input.tags ?? [],
  metadata: new Map(Object.entries(input.metadata ?? {})),
  zone: input.zone ?? '',
  region: input.region ?? '',
  version: input.version ?? '',
  statuses: [],
});
