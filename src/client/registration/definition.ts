// Converts the application's registration options to an instance record.
import { Server as TlsServer } from 'node:tls';
import { isWildcard } from '../../shared/net/address/address.ts';
import {
  MAX_RESTART_TIMEOUT_MS,
  withRestartTimeout,
} from '../../shared/model/lifecycle/restart-timeout.ts';
import { validService } from '../core/options/names.ts';
import type { InstanceSpec } from './registration.ts';
import { parseInteger, parsePort, parseWeight } from '../core/options/number-field.ts';
import { type Check, toCheckProto } from './check.ts';
import type { BoundAddress } from './server-address.ts';
import { DEFAULT_TTL_MS, defaultInstanceId } from '../../shared/model/instance/defaults.ts';
import { TEXT_FIELDS } from '../../shared/model/instance/instance-fields.ts';

export type { Check };

/** The fields of an instance, as the application passes them to `register`. */
export interface Definition {
  /** Unique in the namespace. Default: `service-host-port-` and 8 random hex digits. */
  readonly id?: string;
  /**
   * The advertised host. Default: the server's listen address or, for a wildcard, this host's
   * address on the route to the registry. `0.0.0.0` and `::` select that default.
   */
  readonly host?: string;
  /** The advertised port. Default: the port that the server listens on. */
  readonly port?: number;
  /**
   * Health checks: `/healthz`, `https:8443/healthz`, `tcp`, `grpc`, `grpc:my.Service`, `reported`,
   * any other shorthand of `--check`, or a Check. Default: none, so heartbeats alone decide.
   */
  readonly check?: string | Check | readonly (string | Check)[];
  readonly metadata?: Readonly<Record<string, string>>;
  readonly tags?: readonly string[];
  readonly version?: string;
  readonly region?: string;
  readonly zone?: string;
  /** The relative load-balancing weight, 1 to 65535. Default: 100. */
  readonly weight?: number;
  /** Additional named ports. */
  readonly ports?: Readonly<Record<string, number>>;
  /** The initial status. Default: `healthy`, which receives traffic once its checks pass. */
  readonly status?: 'starting' | 'healthy';
  /** Milliseconds without a heartbeat until the instance expires. Default: 30000. */
  readonly ttlMs?: number;
  /**
   * The instance has no TTL, so it stays registered if the process crashes or cannot reach the
   * registry. A graceful shutdown still deregisters it. Requires `id`. Default: false.
   */
  readonly permanent?: boolean;
  /**
   * How long callers hold requests for a successor, if this is the last instance when it stops, up
   * to 3600000. With 0, they fail at once. Default: 30000.
   */
  readonly restartTimeoutMs?: number;
}

export interface DefinitionInput {
  readonly namespace: string;
  readonly service: string;
  readonly definition: Definition;
  /** The default host and port, for a definition that omits them. */
  readonly bound: BoundAddress;
  /** The application's server. If it uses TLS, so do the checks of its port by default. */
  readonly server?: object;
}

/** The uint32 maximum; the registry's own limits are lower. */
const MAX_UINT32 = 2 ** 32 - 1;

function leaseFields({
  permanent = false,
  ttlMs,
  id,
}: Definition): Pick<InstanceSpec, 'ttl_ms' | 'permanent'> {
  if (typeof permanent !== 'boolean') throw new TypeError('permanent: must be true or false');
  if (permanent) {
    if (ttlMs) throw new TypeError('permanent: cannot be combined with ttlMs');
    if (id !== undefined) return { ttl_ms: 0, permanent };
    throw new TypeError('permanent: requires an id, or each crash would leave an instance behind');
  }
  return { ttl_ms: parseInteger('ttlMs', ttlMs ?? DEFAULT_TTL_MS, 0, MAX_UINT32) };
}

function lifecycleOf(status: Definition['status']): 'SERVING' | 'STARTING' {
  if (status === undefined || status === 'healthy') return 'SERVING';
  if (status === 'starting') return 'STARTING';
  throw new TypeError(`status: invalid value ${JSON.stringify(status)}: use healthy or starting`);
}

/** `random` ends the default id. Throws a TypeError for an invalid field or check. */
export function buildInstance(input: DefinitionInput, random: string): InstanceSpec {
  const { namespace, service, definition, bound } = input;
  const { host = bound.host } = definition;
  const port = parsePort('port', definition.port ?? bound.port);
  const address = { service_name: validService(service), host, port };
  const { check = [], status, metadata = {}, tags = [], weight, ports = {} } = definition;
  const named = Object.entries(ports).map(([name, one]) => [name, parsePort(`ports.${name}`, one)]);
  const checks = (Array.isArray(check) ? check : [check]) as readonly (string | Check)[];
  const target = { host, port, tls: input.server instanceof TlsServer && port === bound.port };
  const instance: InstanceSpec = {
    namespace,
    service_name: service,
    instance_id: definition.id ?? defaultInstanceId(address, random),
    host,
    port,
    ...Object.fromEntries(TEXT_FIELDS.map(({ name, key }) => [name, definition[key] ?? ''])),
    weight: weight === undefined ? 0 : parseWeight(weight),
    metadata: { ...metadata },
    tags: [...tags],
    ports: Object.fromEntries(named),
    checks: checks.map((one) => toCheckProto(one, target)),
    ...leaseFields(definition),
    lifecycle: lifecycleOf(status),
  };
  const { restartTimeoutMs } = definition;
  return restartTimeoutMs === undefined
    ? instance
    : withRestartTimeout(
        instance,
        parseInteger('restartTimeoutMs', restartTimeoutMs, 0, MAX_RESTART_TIMEOUT_MS),
      );
}

/** Applications pass their listen address as `host`, but no client can dial a wildcard. */
export const withoutWildcardHost = ({ host, ...rest }: Definition): Definition =>
  host === undefined || isWildcard(host) ? rest : { ...rest, host };
