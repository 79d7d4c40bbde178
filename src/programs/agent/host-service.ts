// A service of this host. The agent runs its checks, so the registry sees only reported checks, and
// one more whose TTL expires when the agent or its host dies.
import type { InstanceSpec } from '../../client/index.ts';
import { parseDetails } from '../../shared/model/consul/details.ts';
import { SERF_CHECK } from '../../integrations/consul/format/entry-checks.ts';
import { LIVENESS_CHECK } from '../../shared/model/health/condition.ts';
import { parseBody } from '../../shared/model/instance/instance-rules.ts';
import { type RecordLimits, recordLimitSpecs } from '../../shared/model/instance/record-limits.ts';
import {
  checkMessage,
  type HealthCheck,
  NO_PROBES,
} from '../../shared/model/instance/stored-check.ts';
import { HOUR } from '../../shared/model/protocol/limit-spec.ts';
import { NODE_SERVICE } from '../../shared/model/consul/stored-node.ts';
import { decodeInstance } from '../../core/registry/index.ts';
import { instanceBytes } from '../../shared/schema/instance-bytes.ts';

/** The `origin.source` of instances from Rollcall's own files. */
const AGENT_SOURCE = 'agent';
/** Consul removes a failed host after the same time. */
const REMOVE_DEAD_AFTER_MS = 72 * HOUR;

/** The highest settings of the limits. The registry applies its own. */
export const LIMITS = Object.fromEntries(
  Object.entries(recordLimitSpecs).map(([name, spec]) => [
    name,
    name.endsWith('MinMs') ? spec.default : spec.max,
  ]),
) as RecordLimits;

/** A command check has this port in a TCP check, and so gets the defaults and rules of a probe. */
export const COMMAND_PORT = '1';

/** The settings of a check that an instance has no field for. */
interface LocalSettings {
  readonly command?: readonly string[] | undefined;
  /** Set if the command is `docker exec` in this container. */
  readonly container?: string | undefined;
  /** As in Nagios and Consul, the command's exit code 1 is a warning instead of a failure. */
  readonly hasNagiosCodes?: boolean;
  /** As in Consul, the thresholds apply only from the second result on. */
  readonly appliesFirstResult?: boolean;
}

/** A service as its file defines it. */
export interface DefinedService {
  readonly file: string;
  readonly instance: InstanceSpec;
  /** By the position of the check. */
  readonly local: readonly LocalSettings[];
}

export interface LocalCheck extends LocalSettings {
  /** The instance that owns the check; '' for a check of the host, which runs once for all namespaces. */
  readonly owner: string;
  readonly definition: HealthCheck;
  readonly host: string;
  readonly port: number;
}

export interface HostService {
  /** `namespace/id`. */
  readonly key: string;
  readonly file: string;
  readonly instance: InstanceSpec & { readonly namespace: string };
  readonly checks: readonly LocalCheck[];
  readonly ttlMs: number;
}

export interface HostSettings {
  readonly address: string;
  /** Distinguishes the agents of one host. */
  readonly configDir: string;
  readonly ttlMs: number;
}

/** The directory of the agent that registered the instance, as JSON; undefined for other clients. */
export const configDirOf = ({ origin }: InstanceSpec): string | undefined =>
  /"configDir":("(?:[^"\\]|\\.)*")/.exec(origin?.details ?? '')?.[1];

/** Throws RegistryError for an invalid instance. */
export function hostService(
  { file, instance, local }: DefinedService,
  { address, configDir, ttlMs: defaultTtlMs }: HostSettings,
): HostService {
  const body = parseBody('instance', decodeInstance(instanceBytes(instance)), LIMITS);
  const { namespace, origin } = body;
  const key = `${namespace}/${body.instanceId}`;
  const ttlMs = instance.ttl_ms || defaultTtlMs;
  const isNode = body.serviceName === NODE_SERVICE;
  const consul = origin && parseDetails(origin);
  const checks = body.checks.flatMap((definition, at): LocalCheck[] => {
    if (definition.target.kind === 'reported') return [];
    const owner = isNode ? '' : key;
    const [host, port] = [definition.address || body.host, definition.target.port || body.port];
    return [{ owner, definition, host, port, ...local[at] }];
  });
  const reported = body.checks.map(({ target, ...check }) =>
    checkMessage({
      deregisterAfterMs: body.deregisterAfterMs,
      ...check,
      ...NO_PROBES,
      address: '',
      target: target.kind === 'reported' ? target : { kind: 'reported', ttlMs: 0 },
    }),
  );
  const isPermanent = consul === undefined && body.permanent === true;
  const liveness = {
    name: LIVENESS_CHECK,
    // A node gets its TTL in host-node.ts, if the cluster's command level allows one.
    reported: { ttl_ms: isNode ? 0 : ttlMs },
    initial_status: 'PASSING',
    deregister_after_ms: body.deregisterAfterMs || (isPermanent ? 0 : REMOVE_DEAD_AFTER_MS),
  } as const;
  // Consul's check ids are unique per node.
  const shown = isNode
    ? { id: SERF_CHECK.id, name: SERF_CHECK.name, output: SERF_CHECK.output, type: '' }
    : { id: `${LIVENESS_CHECK}:${body.instanceId}`, name: 'Rollcall agent' };
  const details = consul && {
    ...consul,
    checks: { ...consul.checks, [LIVENESS_CHECK]: shown },
  };
  const registered = {
    ...instance,
    namespace,
    ttl_ms: 0,
    deregister_after_ms: 0,
    checks: [...reported, liveness],
    origin: {
      source: origin?.source ?? AGENT_SOURCE,
      agent: address,
      details: JSON.stringify({ ...details, configDir }),
    },
  };
  return { key, file, instance: registered, checks, ttlMs };
}
