// Validation of instances (registry.proto, Instance). Produces a body with defaults filled in, or
// an error that names the field.
import { invalidArgument, RegistryError } from '../protocol/registry-error.ts';
import {
  isRestartTimeout,
  MAX_RESTART_TIMEOUT_MS,
  RESTART_TIMEOUT_KEY,
} from '../lifecycle/restart-timeout.ts';
import { invalidCharacter } from '../values/invalid-character.ts';
import {
  checkCount,
  checkHost,
  checkInstanceId,
  checkLabel,
  checkPairs,
  checkPort,
  checkTags,
  checkText,
  parseNamespace,
  quoted,
} from '../values/text.ts';
import { checkMax, checkTtl, type HealthCheckInput, parseChecks } from './check-rules.ts';
import { type RequestedBody, withDefaults } from './defaults.ts';
import type { InstanceBody, Origin } from './instance-body.ts';
import { TEXT_FIELDS } from './instance-fields.ts';
import type { RecordLimits } from './record-limits.ts';
import type { HealthCheck } from './stored-check.ts';
import { problemOf } from '../protocol/error-catalogue.ts';

type BodyInput = RequestedBody & { readonly checks: readonly HealthCheckInput[] };

/** An Instance without the output-only fields, which the decoder skips. */
export interface InstanceInput extends BodyInput {
  readonly status: number;
  readonly lifecycle: number;
}

/** Throws invalidArgument, with a field path below `path`. */
export function parseBody(path: string, input: BodyInput, limits: RecordLimits): InstanceBody {
  parseNamespace(`${path}.namespace`, input.namespace, limits.labelBytes);
  checkLabel(`${path}.service_name`, input.serviceName, limits.labelBytes);
  checkInstanceId(`${path}.instance_id`, input.instanceId, limits.instanceIdBytes);
  checkHost(`${path}.host`, input.host, limits.hostBytes);
  const { origin } = input;
  if (input.port !== 0 || origin === undefined) checkPort(`${path}.port`, input.port);
  checkPairs(`${path}.metadata`, input.metadata, {
    count: limits.metadataPairs,
    keyBytes: limits.metadataKeyBytes,
    valueBytes: limits.metadataValueBytes,
  });
  checkRestartTimeout(`${path}.metadata`, input.metadata.get(RESTART_TIMEOUT_KEY));
  for (const { name, key, maxBytes } of TEXT_FIELDS) {
    const limit = typeof maxBytes === 'number' ? maxBytes : limits[maxBytes];
    checkText(`${path}.${name}`, input[key] ?? '', limit);
  }
  checkNamedPorts(`${path}.ports`, input.ports, limits);
  const checks = parseChecks(`${path}.checks`, input.checks, limits);
  checkCombination(path, input, checks);
  if (input.ttlMs !== 0) checkTtl(`${path}.ttl_ms`, input.ttlMs, limits);
  const body = withDefaults(input, checks, limits);
  if (origin !== undefined) checkOrigin(`${path}.origin`, origin, body.ttlMs, limits);
  checkTags(`${path}.tags`, input.tags, limits.tagBytes);
  checkCount(`${path}.tags`, body.tags.length, 'tags', limits.tags);
  const weight = input.registeredWeight ? 'registered_weight' : 'weight';
  checkMax(`${path}.${weight}`, body.weight, limits.weight);
  return body;
}

function checkRestartTimeout(field: string, text: string | undefined): void {
  if (text === undefined || isRestartTimeout(text)) return;
  const remedy = `use 0 to ${MAX_RESTART_TIMEOUT_MS} milliseconds without a unit, such as 10000`;
  throw invalidArgument(field, `${RESTART_TIMEOUT_KEY} is ${quoted(text)}: ${remedy}`);
}

/** Rejects fields that contradict each other. */
function checkCombination(path: string, input: BodyInput, checks: readonly HealthCheck[]): void {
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

function checkOrigin(path: string, origin: Origin, ttlMs: number, limits: RecordLimits): void {
  if (origin.source === '') throw invalidArgument(`${path}.source`, 'is empty');
  checkText(`${path}.source`, origin.source, MAX_SOURCE_BYTES);
  checkText(`${path}.details`, origin.details, limits.recordBytes);
  if (origin.agent === '') return;
  checkAgent(`${path}.agent`, origin.agent, limits);
  if (ttlMs > 0) throw invalidArgument(`${path}.agent`, 'requires an instance without a TTL');
}

export function checkAgent(field: string, agent: string, limits: RecordLimits): void {
  if (agent === '') throw invalidArgument(field, 'is empty');
  checkText(field, agent, limits.hostBytes);
  const invalid = invalidCharacter(agent, /[ -~]/);
  if (invalid !== undefined) throw invalidArgument(field, `has ${invalid}`);
}

function checkNamedPorts(
  field: string,
  ports: ReadonlyMap<string, number>,
  limits: RecordLimits,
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
