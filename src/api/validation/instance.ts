// Validation of instances (registry.proto, Instance). Produces a canonical body with defaults
// filled in, or an error that names the field.
import { problemOf } from '../../model/error-catalogue.ts';
import { invalidArgument, RegistryError } from '../../model/registry-error.ts';
import {
  summarizeBody,
  type HealthCheck,
  type InstanceBody,
  type Lifecycle,
  type Origin,
  type RegisterItem,
} from '../../registry/index.ts';
import { encodeBody } from '../../registry/codec/instance-codec.ts';
import { MAX_REPEATED_TAG_BYTES, parseDetails, repeatedTagBytes } from '../../consul/details.ts';
import { invalidCharacter } from '../../model/values/invalid-character.ts';
import type { ApiLimits } from './limits.ts';
import type { InstanceInput } from './request-types.ts';
import { checkTtl, parseChecks } from './checks.ts';
import {
  checkCount,
  checkHost,
  checkInstanceId,
  checkLabel,
  checkPairs,
  checkPort,
  checkText,
  parseNamespace,
  parseTags,
  quoted,
} from '../../model/values/text.ts';

const DEFAULT_TTL_MS = 30_000;
export const defaultTtlMs = (limits: ApiLimits): number =>
  Math.min(Math.max(DEFAULT_TTL_MS, limits.ttlMinMs), limits.ttlMaxMs);
export const defaultWeight = (limits: ApiLimits): number => Math.min(100, limits.weight);

/** Enum values of rollcall.v1.Status. */
const STATUS = {
  unspecified: 0,
  starting: 1,
  healthy: 2,
  unhealthy: 3,
  draining: 4,
} as const;
/** Indexed by rollcall.v1.Instance.Lifecycle value. */
const LIFECYCLES: readonly (Lifecycle | undefined)[] = [
  undefined,
  'serving',
  'starting',
  'draining',
];

/** Throws invalidArgument, with a field path below `path`. */
export function parseInstance(path: string, input: InstanceInput, limits: ApiLimits): RegisterItem {
  const body = parseBody(path, input, limits);
  const lifecycle = parseLifecycle(path, input);
  const encoded = encodeBody(body);
  if (encoded.length > limits.recordBytes) {
    throw invalidArgument(path, `${encoded.length} bytes`, limits.recordBytes);
  }
  const { namespace, serviceName, instanceId, ttlMs } = body;
  // Hot path: most instances have a TTL and nothing else to summarize.
  checkRepeatedTags(`${path}.tags`, body, limits.recordBytes - encoded.length, limits);
  const isPlain = ttlMs > 0 && body.checks.length === 0 && body.origin === undefined;
  const summary = isPlain ? undefined : summarizeBody(body);
  return { namespace, serviceName, instanceId, lifecycle, ttlMs, body: encoded, ...summary };
}

/** The Consul-compatible API lists tags as `origin.details` repeats them, so those count too. */
function checkRepeatedTags(
  field: string,
  { origin, tags }: InstanceBody,
  freeBytes: number,
  limits: ApiLimits,
): void {
  const positions = origin?.agent ? parseDetails(origin)?.tags : undefined;
  if (positions === undefined) return;
  checkCount(field, positions.length, 'tags including repeated ones', limits.tags);
  const maxBytes = Math.min(freeBytes, MAX_REPEATED_TAG_BYTES);
  checkCount(field, repeatedTagBytes(positions, tags), 'bytes of repeated tags', maxBytes);
}

function parseBody(path: string, input: InstanceInput, limits: ApiLimits): InstanceBody {
  const namespace = parseNamespace(`${path}.namespace`, input.namespace, limits.labelBytes);
  checkLabel(`${path}.service_name`, input.serviceName, limits.labelBytes);
  checkInstanceId(`${path}.instance_id`, input.instanceId, limits.instanceIdBytes);
  checkHost(`${path}.host`, input.host, limits.hostBytes);
  const { permanent = false, origin } = input;
  if (input.port !== 0 || origin === undefined) checkPort(`${path}.port`, input.port);
  checkPairs(`${path}.metadata`, input.metadata, {
    count: limits.metadataPairs,
    keyBytes: limits.metadataKeyBytes,
    valueBytes: limits.metadataValueBytes,
  });
  checkText(`${path}.version`, input.version, limits.versionBytes);
  checkText(`${path}.region`, input.region, limits.regionBytes);
  checkText(`${path}.zone`, input.zone, limits.zoneBytes);
  checkNamedPorts(`${path}.ports`, input.ports, limits);
  const checks = parseChecks(`${path}.checks`, input.checks, limits);
  checkCombination(path, input, checks);
  const ttlMs = parseTtl(`${path}.ttl_ms`, input.ttlMs, limits, permanent || checks.length > 0);
  if (origin !== undefined) checkOrigin(`${path}.origin`, origin, ttlMs, limits);
  return {
    namespace,
    serviceName: input.serviceName,
    instanceId: input.instanceId,
    host: input.host,
    port: input.port,
    metadata: input.metadata,
    tags: parseTags(`${path}.tags`, input.tags, { count: limits.tags, bytes: limits.tagBytes }),
    version: input.version,
    region: input.region,
    zone: input.zone,
    // A traffic split overrides `weight`, so an instance that was read back and is registered again
    // has its own weight in `registered_weight`.
    weight: input.registeredWeight
      ? parseWeight(`${path}.registered_weight`, input.registeredWeight, limits)
      : parseWeight(`${path}.weight`, input.weight, limits),
    ports: input.ports,
    checks,
    ttlMs,
    deregisterAfterMs: input.deregisterAfterMs,
    permanent,
    origin,
  };
}

/** Rejects fields that contradict each other. */
function checkCombination(
  path: string,
  input: InstanceInput,
  checks: readonly HealthCheck[],
): void {
  if (input.permanent === true && input.ttlMs > 0) {
    throw invalidArgument(`${path}.ttl_ms`, 'must be 0 for a permanent instance');
  }
  if (input.deregisterAfterMs > 0 && checks.length === 0) {
    throw invalidArgument(`${path}.deregister_after_ms`, 'requires at least one check');
  }
  if (input.deregisterAfterMs > 0 && input.origin?.agent) {
    const problem = 'cannot be combined with origin.agent: set it on the checks';
    throw invalidArgument(`${path}.deregister_after_ms`, problem);
  }
  for (const [position, { target, deregisterAfterMs }] of checks.entries()) {
    const field = `${path}.checks[${position}]`;
    if (deregisterAfterMs !== undefined && input.deregisterAfterMs > 0) {
      const problem = `cannot be combined with ${path}.deregister_after_ms: set only one`;
      throw invalidArgument(`${field}.deregister_after_ms`, problem);
    }
    if (input.port === 0 && target.kind !== 'reported' && target.port === 0) {
      throw invalidArgument(
        `${field}.${target.kind}.port`,
        'is required: the instance has no port',
      );
    }
  }
}

const MAX_SOURCE_BYTES = 128;

function checkOrigin(path: string, origin: Origin, ttlMs: number, limits: ApiLimits): void {
  if (origin.source === '') throw invalidArgument(`${path}.source`, 'is empty');
  checkText(`${path}.source`, origin.source, MAX_SOURCE_BYTES);
  checkText(`${path}.details`, origin.details, limits.recordBytes);
  if (origin.agent === '') return;
  checkAgent(`${path}.agent`, origin.agent, limits);
  if (ttlMs > 0) throw invalidArgument(`${path}.agent`, 'requires an instance without a TTL');
}

export function checkAgent(field: string, agent: string, limits: ApiLimits): void {
  if (agent === '') throw invalidArgument(field, 'is empty');
  checkText(field, agent, limits.hostBytes);
  const invalid = invalidCharacter(agent, /[ -~]/);
  if (invalid !== undefined) throw invalidArgument(field, `has ${invalid}`);
}

function checkNamedPorts(
  field: string,
  ports: ReadonlyMap<string, number>,
  limits: ApiLimits,
): void {
  checkCount(field, ports.size, 'ports', limits.namedPorts);
  for (const [name, port] of ports) {
    try {
      checkLabel(field, name, limits.labelBytes);
    } catch (error) {
      throw withSubject(error, field, `the name ${quoted(name)}`);
    }
    try {
      checkPort(field, port);
    } catch (error) {
      throw withSubject(error, field, `port ${quoted(name)}`);
    }
  }
}

/** Adds the map key (`subject`) to an error's message, since field paths do not include keys. */
function withSubject(error: unknown, field: string, subject: string): unknown {
  if (!(error instanceof RegistryError)) return error;
  const problem = problemOf(error);
  return invalidArgument(field, `${subject} ${/^\d/.test(problem) ? 'has ' : ''}${problem}`);
}

function parseWeight(field: string, weight: number, limits: ApiLimits): number {
  if (weight > limits.weight) throw invalidArgument(field, `is ${weight}`, limits.weight);
  return weight === 0 ? defaultWeight(limits) : weight;
}

/** `isOptional`: 0 means no TTL, as for an instance with health checks. */
function parseTtl(field: string, ttlMs: number, limits: ApiLimits, isOptional: boolean): number {
  if (ttlMs === 0) return isOptional ? 0 : defaultTtlMs(limits);
  checkTtl(field, ttlMs, limits);
  return ttlMs;
}

/** Returns `lifecycle`, or derives it from `status` if it is unspecified. */
function parseLifecycle(path: string, input: InstanceInput): Lifecycle {
  if (input.lifecycle === 0) return lifecycleOfStatus(`${path}.status`, input.status) ?? 'serving';
  const lifecycle = LIFECYCLES[input.lifecycle];
  if (lifecycle !== undefined) return lifecycle;
  throw invalidArgument(`${path}.lifecycle`, `${input.lifecycle} is not a Lifecycle`);
}

/**
 * Maps a requested status to a lifecycle; undefined for STATUS_UNSPECIFIED. Rejects UNHEALTHY and
 * unknown values.
 */
export function lifecycleOfStatus(field: string, status: number): Lifecycle | undefined {
  switch (status) {
    case STATUS.unspecified:
      return undefined;
    case STATUS.healthy:
      return 'serving';
    case STATUS.starting:
      return 'starting';
    case STATUS.draining:
      return 'draining';
    case STATUS.unhealthy:
      throw invalidArgument(field, 'UNHEALTHY is derived and cannot be set');
    default:
      throw invalidArgument(field, `${status} is not a Status`);
  }
}
