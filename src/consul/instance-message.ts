// Converts a Registration to a rollcall.v1.Instance, for clients of the native API.
import type { InstanceDefinition } from '../input/instance-definition.ts';
import type { HealthCheck as StoredCheck } from '../registry/index.ts';
import type { HealthCheck } from '../schema/gen/rollcall/v1/HealthCheck.ts';
import { instanceOf, type Registration } from './registration.ts';

const LIFECYCLES = { serving: 'SERVING', starting: 'STARTING', draining: 'DRAINING' } as const;
const STATUSES = { healthy: 'PASSING', warning: 'WARNING', unhealthy: 'CRITICAL' } as const;

export function instanceMessage(registration: Registration): InstanceDefinition {
  const instance = instanceOf(registration);
  return {
    namespace: instance.namespace,
    service_name: instance.serviceName,
    instance_id: instance.instanceId,
    host: instance.host,
    port: instance.port,
    metadata: Object.fromEntries(instance.metadata),
    tags: [...instance.tags],
    region: instance.region,
    zone: instance.zone,
    weight: instance.weight,
    checks: instance.checks.map(checkMessage),
    lifecycle: LIFECYCLES[instance.lifecycle],
    permanent: true,
    origin: instance.origin ?? null,
  };
}

const checkMessage = (check: StoredCheck): HealthCheck => ({
  name: check.name,
  ...targetMessage(check.target),
  interval_ms: check.intervalMs,
  timeout_ms: check.timeoutMs,
  failures_to_unhealthy: check.failuresToUnhealthy,
  successes_to_healthy: check.successesToHealthy,
  ...(check.initialStatus && { initial_status: STATUSES[check.initialStatus] }),
  address: check.address ?? '',
  deregister_after_ms: check.deregisterAfterMs ?? 0,
});

/** Covers the fields that a Consul check can set. */
function targetMessage(target: StoredCheck['target']): HealthCheck {
  if (target.kind === 'reported') return { reported: { ttl_ms: target.ttlMs } };
  if (target.kind === 'tcp') return { tcp: { port: target.port } };
  const common = { port: target.port, tls: target.tls, tls_server_name: target.tlsServerName };
  if (target.kind === 'grpc') return { grpc: { ...common, service: target.service } };
  const { path, method, host, body } = target;
  return {
    http: {
      ...common,
      path,
      method,
      host,
      body,
      headers: Object.fromEntries(target.headers),
      max_redirects: target.maxRedirects,
      warning_statuses: target.warningStatuses,
    },
  };
}
