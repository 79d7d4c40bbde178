// Translates the checks in a Consul service definition, where an equivalent exists.
import type { HealthCheck } from '../schema/gen/rollcall/v1/HealthCheck.ts';
import { readCheck } from './check-definition.ts';
import type { CheckedAddress } from './check-text.ts';
import { InputError } from './input-error.ts';
import { parseDuration } from './duration.ts';
import { isRawMap, type RawValue, type RawMap } from './raw-value.ts';

export interface TranslatedChecks {
  /** The resulting instance fields, each only if needed: checks, ttl_ms, deregister_after_ms. */
  readonly fields: Readonly<Record<string, unknown>>;
  /**
   * True if a check could not be translated, for example because it runs a script on the service's
   * host or probes another host.
   */
  readonly isPartial: boolean;
}

export function translateChecks(
  raw: readonly RawValue[],
  address: CheckedAddress,
): TranslatedChecks {
  const maps = raw.filter(isRawMap).map(normalizeKeys);
  const ttls = durations(maps, 'ttl');
  const deregisterMs = durations(maps, 'deregistercriticalserviceafter');
  const checks = maps.flatMap((check) => translateCheck(check, address));
  return {
    fields: {
      ...(checks.length === 0 ? {} : { checks }),
      ...(ttls.length === 0 ? {} : { ttl_ms: Math.min(...ttls) }),
      ...(deregisterMs.length === 0 || checks.length === 0
        ? {}
        : { deregister_after_ms: Math.min(...deregisterMs) }),
    },
    isPartial: checks.length + ttls.length < raw.length,
  };
}

/**
 * Normalizes keys, so that DeregisterCriticalServiceAfter equals deregister_critical_service_after.
 */
const normalizeKeys = (map: RawMap): RawMap =>
  Object.fromEntries(
    Object.entries(map).map(([key, value]) => [key.toLowerCase().replaceAll('_', ''), value]),
  );

const durations = (checks: readonly RawMap[], key: string): readonly number[] =>
  checks.flatMap(({ [key]: value }) => {
    const ms = typeof value === 'string' ? parseDuration(value) : undefined;
    return ms === undefined ? [] : [ms];
  });

function translateCheck(check: RawMap, address: CheckedAddress): readonly HealthCheck[] {
  const { http, tcp, grpc, interval, timeout } = check;
  const [kind] = Object.entries({ http, tcp, grpc }).find(([, value]) => value !== undefined) ?? [];
  if (kind === undefined) return [];
  const mapped = {
    [kind]: check[kind] ?? null,
    interval: interval ?? null,
    timeout: timeout ?? null,
    failures_to_unhealthy: check['failuresbeforecritical'] ?? null,
    successes_to_healthy: check['successbeforepassing'] ?? null,
  };
  try {
    const read = readCheck('', mapped, address);
    if (read.http) {
      const verification = read.http.tls === true ? tlsFields(check) : {};
      return [{ ...read, http: { ...read.http, ...httpFields(check), ...verification } }];
    }
    if (!read.grpc || check['grpcusetls'] !== 'true') return [read];
    return [{ ...read, grpc: { ...read.grpc, tls: true, ...tlsFields(check) } }];
  } catch (error) {
    if (error instanceof InputError) return [];
    throw error;
  }
}

/** Translates the TLS settings that the check states explicitly. */
const tlsFields = ({ tlsskipverify: skip, tlsservername: name }: RawMap): object => ({
  ...(skip === 'false' ? { tls_verify: true } : {}),
  ...(typeof name === 'string' ? { tls_server_name: name } : {}),
});

/** In Consul, each header has a list of values. */
function httpFields({ method, header }: RawMap): object {
  const pairs = isRawMap(header) ? Object.entries(header) : [];
  const headers = pairs.map(([name, values]) => [name, textsOf(values).join(', ')]);
  return {
    ...(typeof method === 'string' ? { method } : {}),
    ...(headers.length === 0 ? {} : { headers: Object.fromEntries(headers) }),
  };
}

const textsOf = (raw: RawValue): readonly string[] =>
  [raw].flat().filter((one) => typeof one === 'string');
