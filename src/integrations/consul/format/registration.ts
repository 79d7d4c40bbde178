// Maps a Consul service and its checks to an instance. A Registration is the form in between: checks
// and maintenance are edited there, and `instanceOf` packs the result into the instance's fields.
import { maskTokens } from '../../../shared/model/access/token-text.ts';
import type {
  CheckStatus,
  DecodedInstance,
  HealthCheck,
  InstanceBody,
  Lifecycle,
} from '../../../core/registry/index.ts';
import type { CheckDefinition } from './check-definition.ts';
import { plainHost } from './check-probe.ts';
import {
  type CheckDetails,
  checkDetails,
  type ConsulIdentity,
  type Details,
  encodeDetails,
  withinTagLimits,
} from '../../../shared/model/consul/details.ts';
import { impliedNodeAddress, impliedWeights, WEIGHT_SCALE } from './entries.ts';
import { impliedCheckType, maintenanceReason } from './entry-checks.ts';
import {
  checkLabel,
  defaultCheckName,
  instanceIdOf,
  MIRROR_SOURCE,
  nodeName,
  plainCheckId,
  plainServiceId,
  serviceLabel,
} from '../../../shared/model/consul/names.ts';
import type { NodeDefinition } from './requests.ts';
import type { ServiceDefinition } from './service-definition.ts';
import { NO_PROBES } from '../../../shared/model/instance/stored-check.ts';

export interface Registration {
  readonly source: string;
  readonly agent: string;
  /** Consul's service ID and name. */
  readonly id: string;
  readonly name: string;
  readonly body: Omit<InstanceBody, 'checks' | 'origin'>;
  readonly details: Omit<Details, 'checks' | 'maintenance'>;
  readonly checks: readonly RegisteredCheck[];
  /** The lifecycle outside of maintenance. */
  readonly lifecycle: Lifecycle;
  /** The reason, possibly '', while the service is in maintenance mode. */
  readonly maintenance: string | undefined;
}

export interface RegisteredCheck {
  readonly id: string;
  readonly name: string;
  readonly check: HealthCheck;
  readonly details: Omit<CheckDetails, 'id' | 'name'>;
  /** The check's position in the current request; absent if it was registered earlier. */
  readonly path?: string;
}

/** Values outside these limits are clamped. */
export interface MappingLimits {
  readonly weight: number;
  readonly reasonBytes: number;
  readonly ttlMinMs: number;
  readonly ttlMaxMs: number;
  readonly checkIntervalMinMs: number;
  readonly checkIntervalMaxMs: number;
  readonly checkTimeoutMinMs: number;
  readonly checkThreshold: number;
}

/** Where a service is registered. */
export interface Placement {
  /** CONSUL_SOURCE or MIRROR_SOURCE. */
  readonly source: string;
  readonly namespace: string;
  readonly agent: string;
  /** The default for the service's address, and the meaning of `localhost` in its checks. */
  readonly address: string;
  /** Set if the request specifies the node. */
  readonly node?: NodeDefinition;
}

const unless = <T>(value: T, implied: T): T | undefined => (value === implied ? undefined : value);

/** Returns the registration without checks. */
export function registrationOf(
  service: ServiceDefinition,
  { source, namespace, agent, address, node }: Placement,
  limits: Pick<MappingLimits, 'weight'>,
): Registration {
  const { id, name, weights, ports } = service;
  const main = ports.find(({ Default }) => Default);
  const tags = [...new Set(service.tags)].filter((tag) => tag !== '');
  const body = {
    namespace,
    serviceName: serviceLabel(name),
    instanceId: instanceIdOf(id, agent),
    host: plainHost(service.address || address),
    port: main?.Port ?? service.port,
    metadata: service.meta,
    tags,
    version: '',
    region: service.locality?.Region ?? '',
    zone: service.locality?.Zone ?? '',
    weight: Math.min(weights.Passing * WEIGHT_SCALE, limits.weight),
    ports: new Map(ports.map(({ Name, Port }) => [serviceLabel(Name), Port])),
    ttlMs: 0,
    deregisterAfterMs: 0,
    permanent: true,
  };
  const implied = impliedWeights(body.weight);
  const hasImpliedWeights =
    implied.Passing === weights.Passing && implied.Warning === weights.Warning;
  const details = {
    id: unless(id, plainServiceId(body.instanceId, agent)),
    name: unless(name, body.serviceName),
    address: unless(service.address, body.host),
    tags: tags.length === service.tags.length ? undefined : positionsIn(tags, service.tags),
    weights: hasImpliedWeights ? undefined : [weights.Passing, weights.Warning],
    taggedAddresses: service.taggedAddresses,
    tagOverride: unless(service.tagOverride, false),
    node: undefined,
    portNames: main && ports.map(({ Name }) => Name),
    defaultPort: main?.Name,
  };
  const state = { checks: [], lifecycle: 'serving', maintenance: undefined } as const;
  // Consul has accepted the original of a copy, so repeated tags must not get the copy rejected.
  const kept = source === MIRROR_SOURCE ? withinTagLimits(details, tags) : details;
  const registration = { source, agent, id, name, body, details: kept, ...state };
  return node === undefined ? registration : withNode(registration, node);
}

function positionsIn(distinct: readonly string[], tags: readonly string[]): readonly number[] {
  const positions = new Map(distinct.map((tag, at) => [tag, at]));
  return tags.map((tag) => positions.get(tag) ?? -1);
}

/** The node of a registration that states one. */
export const definitionOf = ({ agent, details, body }: Registration): NodeDefinition => ({
  name: details.node?.name ?? nodeName(agent),
  id: details.node?.id,
  address: details.node?.address ?? impliedNodeAddress(agent, body.host),
  meta: details.node?.meta,
  taggedAddresses: details.node?.taggedAddresses,
});

/** Sets the node. A service without an address of its own follows the node's address. */
export function withNode(registration: Registration, node: NodeDefinition): Registration {
  const { agent, body, details } = registration;
  const host = details.address === '' ? plainHost(node.address) : body.host;
  const stored = {
    name: unless(node.name, nodeName(agent)),
    id: node.id,
    address: unless(node.address, impliedNodeAddress(agent, host)),
    meta: node.meta,
    taggedAddresses: node.taggedAddresses,
    isCopy: node.isCopy,
  };
  return { ...registration, body: { ...body, host }, details: { ...details, node: stored } };
}

const DEFAULT_TIMEOUT_MS = 10_000;
const MAX_TIMEOUT_MS = 60_000;
const MIN_DEREGISTER_MS = 60_000;
const MAX_UINT32 = 2 ** 32 - 1;

const clamp = (value: number, min: number, max: number): number =>
  Math.min(Math.max(value, min), max);

/** `address` is as in Placement. The check starts critical, unless its definition has a status. */
export function registeredCheck(
  definition: CheckDefinition,
  service: Pick<Registration, 'id' | 'name'>,
  address: string,
  limits: MappingLimits,
): RegisteredCheck {
  const { id, path, target, deregisterAfterMs = 0 } = definition;
  const check = {
    name: checkLabel(id, service.id),
    initialStatus: definition.status ?? 'unhealthy',
    ...probeFields(definition, address, limits),
    ...(deregisterAfterMs > 0 && {
      deregisterAfterMs: clamp(deregisterAfterMs, MIN_DEREGISTER_MS, MAX_UINT32),
    }),
  };
  const details = {
    notes: unless(definition.notes, ''),
    type: unless(definition.type, impliedCheckType(target)),
    output: unless(shortText(definition.output ?? '', limits.reasonBytes), ''),
    ofNode: unless(definition.ofNode, false),
  };
  return { id, name: definition.name ?? defaultCheckName(service.name), check, details, path };
}

function probeFields(
  definition: CheckDefinition,
  address: string,
  limits: MappingLimits,
): Omit<HealthCheck, 'name'> {
  const { target, failuresBeforeCritical = 0, successBeforePassing = 0 } = definition;
  if (target.kind === 'reported') {
    const ttlMs = target.ttlMs === 0 ? 0 : clamp(target.ttlMs, limits.ttlMinMs, limits.ttlMaxMs);
    return { target: { kind: 'reported', ttlMs }, ...NO_PROBES };
  }
  const { checkIntervalMinMs, checkIntervalMaxMs, checkTimeoutMinMs, checkThreshold } = limits;
  const intervalMs = clamp(definition.intervalMs ?? 0, checkIntervalMinMs, checkIntervalMaxMs);
  const timeoutMs = definition.timeoutMs || DEFAULT_TIMEOUT_MS;
  return {
    target,
    address: definition.host || plainHost(address),
    intervalMs,
    timeoutMs: clamp(timeoutMs, checkTimeoutMinMs, Math.max(intervalMs, MAX_TIMEOUT_MS)),
    failuresToUnhealthy: clamp(failuresBeforeCritical, 1, checkThreshold),
    successesToHealthy: clamp(successBeforePassing, 1, checkThreshold),
  };
}

/** A check's output or a reason: without tokens, and truncated at a character boundary. */
export function shortText(text: string, maxBytes: number): string {
  const masked = maskTokens(text);
  if (masked.length * 3 <= maxBytes) return masked;
  return masked.slice(0, new TextEncoder().encodeInto(masked, new Uint8Array(maxBytes)).read);
}

export const withInitialStatus = (
  registered: RegisteredCheck,
  initialStatus: CheckStatus | undefined,
): RegisteredCheck =>
  initialStatus === undefined
    ? registered
    : { ...registered, check: { ...registered.check, initialStatus } };

export interface MappedInstance extends InstanceBody {
  readonly lifecycle: Lifecycle;
}

/**
 * Maintenance drains the instance instead of adding a check, so that it also works for an instance
 * that has the maximum number of checks.
 */
export function instanceOf(registration: Registration): MappedInstance {
  const { source, agent, id, name, checks, maintenance } = registration;
  const stored = checks.flatMap((one): [string, CheckDetails][] => {
    const details = {
      id: unless(one.id, plainCheckId(one.check.name, id)),
      name: unless(one.name, defaultCheckName(name)),
      ...one.details,
    };
    const isImplied = Object.values(details).every((value) => value === undefined);
    return isImplied ? [] : [[one.check.name, details]];
  });
  const details = encodeDetails({
    checks: stored.length === 0 ? undefined : Object.fromEntries(stored),
    maintenance,
    ...registration.details,
  });
  return {
    checks: checks.map(({ check }) => check),
    origin: { source, agent, details },
    lifecycle: maintenance === undefined ? registration.lifecycle : 'draining',
    ...registration.body,
  };
}

/** The inverse of `instanceOf`. */
export function storedRegistration(
  instance: DecodedInstance,
  identity: ConsulIdentity,
): Registration {
  const { checks: _checks, maintenance: _reason, ...details } = identity.details;
  const maintenance = maintenanceReason(instance, identity);
  const checks = instance.checks.map((check) => {
    const { id, name, ...rest } = checkDetails(identity.details, check.name);
    return {
      id: id ?? plainCheckId(check.name, identity.id),
      name: name ?? defaultCheckName(identity.name),
      check,
      details: rest,
    };
  });
  const { checks: _stored, origin: _origin, lifecycle, ...body } = instance;
  return {
    ...identity,
    body: { ...body, weight: instance.registeredWeight || instance.weight },
    details,
    checks,
    lifecycle: maintenance === undefined ? lifecycle : 'serving',
    maintenance,
  };
}
