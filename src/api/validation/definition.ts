// Validation of service definitions (routing.proto, Definition).
import { invalidArgument } from '../../shared/model/protocol/registry-error.ts';
import {
  type Definition,
  encodeDefinition,
  type PortMap,
  type Protection,
  type Selector,
  type Subset,
} from '../../core/registry/index.ts';
import { LAST_RESORT_LIMITS } from '../../shared/model/health/protection.ts';
import type { ApiLimits } from '../listener/limits.ts';
import { parseSelector } from './request.ts';
import type { InputOf, SelectorInput } from './request-types.ts';
import {
  checkCount,
  checkLabel,
  checkPort,
  parseNamespace,
} from '../../shared/model/values/text.ts';
import {
  type CallPolicy,
  POLICY_LIMITS,
  policyFields,
  PROTOCOLS,
} from '../../shared/model/routing/call-policy.ts';

export const MAX_PORT_MAPS = 64;
export const MAX_SUBSETS = 8;
export const MAX_FAILOVER = 8;
const MAX_MIN_HEALTHY = 1000;
const MAX_BYTES = 16_384;

type DefinitionInput = InputOf<'Definition'>;

/** The definition's namespace and name, and the limits. */
interface Scope extends Pick<Definition, 'namespace' | 'name'> {
  readonly limits: ApiLimits;
}

export function parseDefinition(input: DefinitionInput, limits: ApiLimits): Definition {
  const { name, minHealthy } = input;
  const namespace = parseNamespace('definition.namespace', input.namespace, limits.labelBytes);
  checkLabel('definition.name', name, limits.labelBytes);
  const scope = { namespace, name, limits };
  if (minHealthy > MAX_MIN_HEALTHY) {
    throw invalidArgument('definition.min_healthy', `is ${minHealthy}`, MAX_MIN_HEALTHY);
  }
  const definition = {
    namespace,
    name,
    selector: input.selector && parseConditions('definition.selector', input.selector, scope),
    ports: parsePorts(input.ports, limits),
    split: parseSplit(input.split, scope),
    failover: parseFailover(input.failover, scope),
    minHealthy: minHealthy || 1,
    ...(input.callPolicy && { callPolicy: parseCallPolicy(input.callPolicy) }),
    ...(input.protect + input.lastResortMs !== 0 && { protection: parseOwnProtection(input) }),
  };
  checkCount('definition', encodeDefinition(definition).length, 'bytes', MAX_BYTES);
  return definition;
}

function parseConditions(
  path: string,
  input: SelectorInput,
  { namespace, limits }: Scope,
): Selector {
  if (input.namespace !== '' && input.namespace !== namespace) {
    throw invalidArgument(
      `${path}.namespace`,
      `is not ${namespace}: a definition selects only in its own namespace`,
    );
  }
  if (input.healthyOnly || input.statuses.length > 0) {
    const field = input.healthyOnly ? 'healthy_only' : 'statuses';
    throw invalidArgument(
      `${path}.${field}`,
      'is not allowed, because a definition selects instances of any status: omit it',
    );
  }
  const selector = parseSelector({ ...input, namespace }, limits, path);
  const { services, tags, metadata, zone, region, version } = selector;
  if (services.length + tags.length + metadata.size === 0 && zone + region + version === '') {
    throw invalidArgument(path, 'is empty: set metadata, tags, version, zone or region');
  }
  return selector;
}

function parsePorts(ports: readonly PortMap[], { labelBytes }: ApiLimits): readonly PortMap[] {
  checkCount('definition.ports', ports.length, 'ports', MAX_PORT_MAPS);
  return ports.map(({ name, port, targetPort, targetName }, position) => {
    const path = `definition.ports[${position}]`;
    const earlier = ports.slice(0, position);
    if (name === '' && position > 0) {
      throw invalidArgument(`${path}.name`, 'is empty: every port after the first needs a name');
    }
    if (name !== '') checkLabel(`${path}.name`, name, labelBytes);
    if (earlier.some((other) => other.name === name))
      throw invalidArgument(`${path}.name`, 'appears twice');
    checkPort(`${path}.port`, port);
    if (earlier.some((other) => other.port === port))
      throw invalidArgument(`${path}.port`, 'appears twice');
    if (targetPort !== 0) checkPort(`${path}.target_port`, targetPort);
    if (targetName !== '') checkLabel(`${path}.target_name`, targetName, labelBytes);
    if (targetPort !== 0 && targetName !== '') {
      throw invalidArgument(
        `${path}.target_name`,
        'conflicts with target_port: set only one of them',
      );
    }
    return { name, port, targetPort, targetName };
  });
}

function parseSplit(split: DefinitionInput['split'], scope: Scope): readonly Subset[] {
  checkCount('definition.split', split.length, 'subsets', MAX_SUBSETS);
  const subsets = split.map(({ selector, percent }, position) => {
    const path = `definition.split[${position}]`;
    if (percent > 100) throw invalidArgument(`${path}.percent`, `is ${percent}`, 100);
    if (selector === undefined) throw invalidArgument(`${path}.selector`, 'is missing');
    if (selector.services.length > 0) {
      throw invalidArgument(
        `${path}.selector.services`,
        'is not allowed in a subset: use metadata, tags, version, zone or region',
      );
    }
    return { selector: parseConditions(`${path}.selector`, selector, scope), percent };
  });
  const total = subsets.reduce((sum, { percent }) => sum + percent, 0);
  checkCount('definition.split', total, 'percent in total', 100);
  return subsets;
}

function parseFailover(services: readonly string[], { name, limits }: Scope): readonly string[] {
  checkCount('definition.failover', services.length, 'services', MAX_FAILOVER);
  for (const [position, service] of services.entries()) {
    const field = `definition.failover[${position}]`;
    checkLabel(field, service, limits.labelBytes);
    if (service === name) throw invalidArgument(field, 'is the service itself: name another one');
    if (services.indexOf(service) < position) throw invalidArgument(field, 'appears twice');
  }
  return services;
}

function parseCallPolicy(policy: CallPolicy): CallPolicy {
  const path = 'definition.call_policy';
  if (!['', ...PROTOCOLS].includes(policy.protocol)) {
    throw invalidArgument(`${path}.protocol`, `is not one of ${PROTOCOLS.join(', ')}`);
  }
  for (const [field, limit] of Object.entries(POLICY_LIMITS)) {
    const value = policyFields(policy)[field as keyof typeof POLICY_LIMITS];
    if (value > limit) throw invalidArgument(`${path}.${field}`, `is ${value}`, limit);
  }
  if (policy.ejectionMs > 0 && policy.ejectionFailures === 0) {
    throw invalidArgument(`${path}.ejection_failures`, 'is missing: an ejection time requires it');
  }
  return policy;
}

type ProtectionInput = InputOf<'SetProtectionRequest'>;

/** By the numbers of rollcall.v1.Definition.Protect. */
const IS_ON = [undefined, true, false, undefined];

function parseOwnProtection(input: ProtectionInput): Protection {
  if (input.protect === 0)
    throw invalidArgument('definition.protect', 'is missing: last_resort_ms requires it');
  return parseProtection('definition.', input);
}

/** `prefix` precedes the field names in errors. */
export function parseProtection(
  prefix: string,
  { protect, lastResortMs }: ProtectionInput,
): Protection {
  if (!(protect in IS_ON)) throw invalidArgument(`${prefix}protect`, `${protect} is not a Protect`);
  const { minMs, maxMs } = LAST_RESORT_LIMITS;
  if (lastResortMs !== 0 && (lastResortMs < minMs || lastResortMs > maxMs))
    throw invalidArgument(
      `${prefix}last_resort_ms`,
      `is ${lastResortMs}: use ${minMs} to ${maxMs}`,
    );
  return { isOn: IS_ON[protect], lastResortMs };
}
