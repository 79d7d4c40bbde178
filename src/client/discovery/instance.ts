// The SDK's representation of a service instance, converted from the protobuf message.
import type { Instance__Output } from '../../shared/schema/gen/rollcall/v1/Instance.ts';

/** The status of an instance. Only `healthy` instances receive traffic. */
export type Status = 'starting' | 'healthy' | 'unhealthy' | 'draining';

/**
 * A service instance. Immutable: a watch returns the same object until the registration changes,
 * even across reconnects. Load-balancing state (latency, failures, connections) is keyed by `id`,
 * `host` and `port`.
 */
export interface Instance {
  readonly namespace: string;
  readonly service: string;
  /** Unique in the namespace. */
  readonly id: string;
  /** An IP address, without brackets, or a host name. */
  readonly host: string;
  /** 0 if an instance from another system has no port. `Service.instances` omits those. */
  readonly port: number;
  readonly status: Status;
  readonly metadata: Readonly<Record<string, string>>;
  readonly tags: readonly string[];
  readonly version: string;
  readonly region: string;
  readonly zone: string;
  /** The relative load-balancing weight. Default: 100. A traffic split overrides it. */
  readonly weight: number;
  /** While a traffic split sets `weight`, the weight that was registered; otherwise 0. */
  readonly registeredWeight: number;
  /** The instance's subset of a traffic split. Absent without one. */
  readonly subset?: string;
  /**
   * For a copy that a service definition has made, the id of the original; otherwise ''. A copy has
   * the id `ORIGINAL@SERVICE`.
   */
  readonly copyOf: string;
  /** Additional named ports. */
  readonly ports: Readonly<Record<string, number>>;
  /**
   * A fencing token, as a decimal string. It increases when the id is registered with different
   * fields, as by a new process.
   */
  readonly generation: string;
  /** The revision of the instance's last change, as a decimal string. */
  readonly revision: string;
  /** When the instance was registered, as Unix time in milliseconds. */
  readonly registeredAtMs: number;
  /**
   * True if the registry has lost the instance, as after a restore. It stays in use for 30 s, until
   * it has registered again or a request to it fails.
   */
  readonly probation: boolean;
}

export const STATUSES: Readonly<Record<Instance__Output['status'], Status>> = {
  STATUS_UNSPECIFIED: 'unhealthy',
  STARTING: 'starting',
  HEALTHY: 'healthy',
  UNHEALTHY: 'unhealthy',
  DRAINING: 'draining',
};

export function instanceFrom(record: Instance__Output): Instance {
  return {
    namespace: record.namespace,
    service: record.service_name,
    id: record.instance_id,
    host: record.host,
    port: record.port,
    // An unknown status from a newer version must not receive traffic.
    status: STATUSES[record.status] ?? 'unhealthy',
    metadata: record.metadata,
    tags: record.tags,
    version: record.version,
    region: record.region,
    zone: record.zone,
    weight: record.weight,
    registeredWeight: record.registered_weight,
    ...(record.subset && { subset: record.subset }),
    copyOf: record.copy_of,
    ports: record.ports,
    generation: record.generation,
    revision: record.revision,
    registeredAtMs: Number(record.registered_at_ms),
    probation: false,
  };
}
