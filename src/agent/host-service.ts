// A service of this host. The agent runs its checks, so the registry sees only reported checks, and
// one more whose TTL expires when the agent or its host dies.
import type { InstanceSpec } from '../client/index.ts';
import { parseDetails } from '../consul/details.ts';
import { SERF_CHECK } from '../consul/entry-checks.ts';
import { parseBody } from '../model/instance/instance-rules.ts';
import { type RecordLimits, recordLimitSpecs } from '../model/instance/record-limits.ts';
import { checkMessage, type HealthCheck, NO_PROBES } from '../model/instance/stored-check.ts';
import { HOUR } from '../model/limit-spec.ts';
import { decodeInstance } from '../registry/index.ts';
import { instanceBytes } from '../schema/instance-bytes.ts';

/** The `origin.source` of instances from Rollcall's own files. */
const AGENT_SOURCE = 'agent';
export const LIVENESS_CHECK = 'rollcall-agent';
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

/** A service as its file defines it. */
export interface DefinedService {
  readonly file: string;
  readonly instance: InstanceSpec;
  /** By the position of the check. */
  readonly commands: readonly (readonly string[] | undefined)[];
}

export interface LocalCheck {
  /** The instance that owns the check; '' for a check of the host, which all instances share. */
  readonly owner: string;
  readonly definition: HealthCheck;
  readonly host: string;
  readonly port: number;
  readonly command: readonly string[] | undefined;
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

/** Throws RegistryError for an invalid instance. */
export function hostService(
  { file, instance, commands }: DefinedService,
  { address, configDir, ttlMs: defaultTtlMs }: HostSettings,
): HostService {
  const body = parseBody('instance', decodeInstance(instanceBytes(instance)), LIMITS);
  const { namespace, origin } = body;
  const key = `${namespace}/${body.instanceId}`;
  const ttlMs = instance.ttl_ms || defaultTtlMs;
  const consul = origin && parseDetails(origin);
  const checks = body.checks.flatMap((definition, at): LocalCheck[] => {
    if (definition.target.kind === 'reported') return [];
    const owner = consul?.checks?.[definition.name]?.ofNode ? '' : key;
    const [host, port] = [definition.address || body.host, definition.target.port || body.port];
    return [{ owner, definition, host, port, command: commands[at] }];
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
    reported: { ttl_ms: ttlMs },
    initial_status: 'PASSING',
    deregister_after_ms: body.deregisterAfterMs || (isPermanent ? 0 : REMOVE_DEAD_AFTER_MS),
  } as const;
  const { status: _, ...serfCheck } = SERF_CHECK;
  const details = consul && {
    ...consul,
    checks: { ...consul.checks, [LIVENESS_CHECK]: { ...serfCheck, type: '' } },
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
