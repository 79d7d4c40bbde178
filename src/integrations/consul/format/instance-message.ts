// Converts a Registration to a rollcall.v1.Instance, for clients of the native API.
import type { InstanceDefinition } from '../../../shared/input/instance-definition.ts';
import { instanceOf, type Registration } from './registration.ts';
import { checkMessage } from '../../../shared/model/instance/stored-check.ts';

const LIFECYCLES = { serving: 'SERVING', starting: 'STARTING', draining: 'DRAINING' } as const;

export function instanceMessage(registration: Registration): InstanceDefinition {
  const instance = instanceOf(registration);
  return {
    namespace: instance.namespace,
    service_name: instance.serviceName,
    instance_id: instance.instanceId,
    host: instance.host,
    port: instance.port,
    ...(instance.ports.size > 0 && { ports: Object.fromEntries(instance.ports) }),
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
