// The commands that register instances.
import { hasAddress } from '../state/virtual-addresses.ts';
import { reservesShares } from '../model/shares.ts';
import { addCount } from '../../../shared/scheduling/owner-counts.ts';
import { shareOf } from '../../../shared/scheduling/dynamic-threshold.ts';
import { FIRST_LEVEL, NEWEST_LEVEL } from '../../../shared/model/levels/command-levels.ts';
import {
  CHECK_OPTIONS_LEVEL,
  CHECK_RESULTS_LEVEL,
  REPORTED_CHECKS_LEVEL,
  REPORT_REPLACED_LEVEL,
} from '../../../shared/model/levels/replay-levels.ts';
import { assert } from '../../../shared/lib/assert.ts';
import {
  type Codec,
  list,
  literal,
  optional,
  revisionField,
} from '../../../shared/msgpack/codec.ts';
import type { Revision } from '../../../shared/lib/ids.ts';
import {
  asBytes,
  asFields,
  asList,
  asText,
  asUint,
  MalformedArrayError,
} from '../../../shared/msgpack/positional.ts';
import { NODE_SERVICE, nodeRecordId } from '../../../shared/model/consul/stored-node.ts';
import { resourceOf } from '../model/access-rule.ts';
import { deniedResult, firstDefined } from '../access/authorize.ts';
import { allows, type Grant } from '../model/grant.ts';
import { canSeeInstance } from '../model/view.ts';
import { setHealth } from '../health/apply-health.ts';
import { findInstance, findService, type InstanceEntry, recordCost } from '../catalog/catalog.ts';
import { LIFECYCLE_NUMBER, lifecycleFromNumber } from '../instance/lifecycle.ts';
import { addressKey } from '../codec/record-codec.ts';
import type {
  ApplyResult,
  CommandHeader,
  Register,
  RegisterBatch,
  RegisterItem,
  RegistryLimits,
  Replaced,
} from '../model/command.ts';
import type { ApplyOutcome } from '../catalog/contract.ts';
import { findRecord, isUnchanged, staleGeneration } from './dry-run.ts';
import { withRegisteredFailure } from '../health/failures.ts';
import { afterHeartbeat } from '../health/health.ts';
import { awaitsHeartbeat } from '../instance/instance-state.ts';
import { unverified } from '../instance/unverified.ts';
import { findReplaced } from '../model/holder.ts';
import { inheritsMaintenance } from '../health/maintenance.ts';
import { dropOverride, hasRetainedMaintenance } from '../state/overrides.ts';
import { healthOfRegistration } from './registered-health.ts';
import { isUnverifiedClaim } from '../health/address-reuse.ts';
import { agentOfItem, holdsId, holdsIdAgainst, taken } from './held-ids.ts';
import { putRecord, type RegistryState } from '../state/registry-state.ts';
import { deriveStatus } from '../instance/status.ts';
import type { Change } from '../instance/types.ts';
import { type CommandSpec, commitWrite } from './command-spec.ts';

/**
 * The number of replaced instances that one result lists. It is small because the deduplication
 * table retains up to 250,000 results.
 */
const MAX_REPLACED_REPORTED = 20;

/** Hand-written, because it runs three times for each registration. The decoded body is a view. */
const itemCodec: Codec<RegisterItem> = { encode: itemToArray, decode: itemFromArray };

export const register: CommandSpec<Register> = {
  codec: [1, { item: itemCodec, ifGeneration: revisionField, ifAbsent: optional(literal(true)) }],
  level: ({ item, ifAbsent }) =>
    Math.max(levelOfItem(item), ifAbsent ? REPORT_REPLACED_LEVEL : FIRST_LEVEL),
  sizeBytes: ({ item }) => 256 + item.body.length,
  pendingBytes: ({ item }) => item.body.length,
  needsDiskSpace: true,
  authorize: (state, grant, { item }) => denyRegister(state, grant, item),
  dryRun: checkRegister,
  apply: (state, header, { item }, at) => registerAll(state, header, [item], at),
  canSeeResult: ({ view }, { item }) => canSeeInstance(view, item),
  registrations: ({ item }) => [item],
};

export const registerBatch: CommandSpec<RegisterBatch> = {
  codec: [2, { items: list(itemCodec) }],
  level: ({ items }) => items.reduce((max, item) => Math.max(max, levelOfItem(item)), FIRST_LEVEL),
  sizeBytes: ({ items }) => items.reduce((sum, item) => sum + 256 + item.body.length, 0),
  pendingBytes: ({ items }) => items.reduce((sum, item) => sum + item.body.length, 0),
  needsDiskSpace: true,
  authorize: (state, grant, { items }) =>
    firstDefined(items, (item) => denyRegister(state, grant, item)),
  dryRun: checkBatch,
  apply: (state, header, { items }, at) => registerAll(state, header, items, at),
  canSeeResult: ({ view }, { items }) => items.every((item) => canSeeInstance(view, item)),
  registrations: ({ items }) => items,
};

function itemToArray(item: RegisterItem): readonly unknown[] {
  const { namespace, serviceName, instanceId, ttlMs, body, checks, level } = item;
  const fields = [
    namespace,
    serviceName,
    instanceId,
    LIFECYCLE_NUMBER[item.lifecycle],
    ttlMs,
    body,
  ];
  // Level 9 is encoded as `true`.
  if (level !== undefined) return [...fields, checks ?? [], level === CHECK_OPTIONS_LEVEL || level];
  return checks === undefined ? fields : [...fields, checks];
}

function itemFromArray(array: unknown): RegisterItem {
  const fields = asFields(array, 6, 'register item', 8);
  const item = {
    namespace: asText(fields[0], 'namespace'),
    serviceName: asText(fields[1], 'service name'),
    instanceId: asText(fields[2], 'instance id'),
    lifecycle: lifecycleFromNumber(fields[3]),
    ttlMs: asUint(fields[4], 'ttl'),
    body: asBytes(fields[5], 'instance body'),
  };
  if (fields.length === 6) return item;
  const checks = asList(fields[6], 'check names');
  const level = fields[7];
  const isNumbered =
    typeof level === 'number' && level >= REPORTED_CHECKS_LEVEL && level <= NEWEST_LEVEL;
  if (checks.length === 0 && isNumbered) return { level, ...item };
  if (checks.length === 0) throw new MalformedArrayError('check names: must not be empty');
  const checked = { checks: checks.map((name) => asText(name, 'check name')), ...item };
  if (fields.length === 7) return checked;
  if (level === true || isNumbered)
    return { level: level === true ? CHECK_OPTIONS_LEVEL : level, ...checked };
  throw new MalformedArrayError('register item: unknown level');
}

function levelOfItem({ checks, level }: RegisterItem): number {
  return level ?? (checks === undefined ? FIRST_LEVEL : CHECK_RESULTS_LEVEL);
}

/** A rule for one node does not cover a record that has the node's id and another agent. */
function resourceOfItem(item: RegisterItem): string {
  const { serviceName, instanceId } = item;
  if (serviceName !== NODE_SERVICE) return serviceName;
  return instanceId === nodeRecordId(agentOfItem(item)) ? resourceOf(item) : serviceName;
}

function denyRegister(
  state: RegistryState,
  grant: Grant,
  item: RegisterItem,
): ApplyResult | undefined {
  const { namespace, serviceName, instanceId } = item;
  const resource = `${namespace}/${serviceName}`;
  if (!allows(grant, 'register', namespace, resourceOfItem(item)))
    return deniedResult(state, 'register', resource);
  // Reusing an id removes the existing instance from its service, so the grant must cover that
  // service too.
  const existing = findRecord(state, namespace, instanceId);
  if (existing === undefined || allows(grant, 'register', namespace, resourceOf(existing))) {
    return undefined;
  }
  const isVisible = canSeeInstance(grant.view, existing);
  const subject = isVisible
    ? `${namespace}/${existing.serviceName}, which has this`
    : `${resource} under this`;
  return deniedResult(state, 'register', `${subject} instance_id`);
}

function checkRegister(
  state: RegistryState,
  body: Register,
  limits: RegistryLimits,
): ApplyResult | undefined {
  const { item, ifGeneration } = body;
  const record = findRecord(state, item.namespace, item.instanceId);
  if (ifGeneration !== 0 && record?.generation !== ifGeneration) {
    return staleGeneration(state, record);
  }
  if (record !== undefined && isUnchanged(record, item)) {
    if (awaitsHeartbeat(record)) return undefined;
    return { kind: 'registered', revision: state.revision, generations: [record.generation] };
  }
  if (record !== undefined) {
    if (body.ifAbsent === true && holdsId(state, record)) return taken(state, record);
    if (ifGeneration === 0 && holdsIdAgainst(state, record, item)) return taken(state, record);
  }
  return (
    checkCapacity(state, record === undefined ? 1 : 0, limits) ?? checkShares(state, [item], limits)
  );
}

function checkBatch(
  state: RegistryState,
  body: RegisterBatch,
  limits: RegistryLimits,
): ApplyResult | undefined {
  const generations: Revision[] = [];
  let added = 0;
  for (const item of body.items) {
    const record = findRecord(state, item.namespace, item.instanceId);
    if (record !== undefined && isUnchanged(record, item) && !awaitsHeartbeat(record)) {
      generations.push(record.generation);
    } else if (record === undefined) added += 1;
    else if (holdsIdAgainst(state, record, item)) return taken(state, record);
  }
  if (generations.length === body.items.length) {
    return { kind: 'registered', revision: state.revision, generations };
  }
  return checkCapacity(state, added, limits) ?? checkShares(state, body.items, limits);
}

function checkCapacity(
  state: RegistryState,
  added: number,
  { maxInstances: limit }: RegistryLimits,
): ApplyResult | undefined {
  if (added === 0 || state.catalog.instanceCount + added <= limit) return undefined;
  return { kind: 'tooManyInstances', revision: state.revision, limit };
}

/** A share shrinks as other namespaces grow, which must not keep a service from coming back. */
const RECOVERY_FACTOR = 1.5;

/** Whether the service has had instances, as its virtual address shows, and has no healthy one. */
function isDown(
  { catalog, addresses }: RegistryState,
  { namespace, serviceName }: RegisterItem,
): boolean {
  const service = findService(catalog, namespace, serviceName);
  return service
    ? service.ownHealthy === 0
    : hasAddress(addresses, addressKey(namespace, serviceName));
}

/** Rejects registrations that make a namespace grow beyond its share of the instances. */
function checkShares(
  state: RegistryState,
  items: readonly RegisterItem[],
  limits: RegistryLimits,
): ApplyResult | undefined {
  if (!reservesShares(state, limits)) return undefined;
  const { catalog, revision } = state;
  const factor = items.every((item) => isDown(state, item)) ? RECOVERY_FACTOR : 1;
  const growths = new Map<string, number>();
  let total = catalog.instanceCost;
  for (const { namespace, instanceId, body } of items) {
    const before = findRecord(state, namespace, instanceId);
    const growth = recordCost({ bodyLength: body.length }) - (before ? recordCost(before) : 0);
    addCount(growths, namespace, growth);
    total += growth;
  }
  for (const [namespace, growth] of growths) {
    const own = (catalog.namespaces.get(namespace)?.instanceCost ?? 0) + growth;
    const limit = Math.floor(factor * shareOf(limits.maxInstances, own, total));
    if (growth > 0 && own > limit) return { kind: 'tooManyInstances', revision, limit, namespace };
  }
  return undefined;
}

function registerAll(
  state: RegistryState,
  header: CommandHeader,
  items: readonly RegisterItem[],
  at: Revision,
): ApplyOutcome {
  const changes: Change[] = [];
  for (const item of items) {
    const change = registerOrHeartbeat(state, header, item, at);
    if (change !== undefined) changes.push(change);
  }
  // The watch ring keeps the array, and a copy has no spare capacity.
  const group = commitWrite(state, header, changes.slice(), at);
  // Unchanged items keep their earlier generation.
  const areAllNew = changes.length === items.length && changes.every(isRegistration);
  const generations = items.map((item) => (areAllNew ? at : generationOf(state, item)));
  const replaced = reportReplaced(state, changes);
  return { result: { kind: 'registered', revision: at, generations, ...replaced }, group };
}

/**
 * An unchanged registration counts as a heartbeat. It causes a change only if the instance had
 * missed its TTL, or counted as stopped.
 */
function registerOrHeartbeat(
  state: RegistryState,
  header: CommandHeader,
  item: RegisterItem,
  at: Revision,
): Change | undefined {
  const entry = findInstance(state.catalog, item.namespace, item.instanceId);
  if (entry === undefined || !isUnchanged(entry.record, item)) {
    return createRegistration(state, header, { item, entry }, at);
  }
  const before = entry.record;
  if (!awaitsHeartbeat(before)) return undefined;
  const health = afterHeartbeat(before.health, state.registryTimeMs);
  return setHealth(state, header, { before, health, at });
}

/**
 * Creates a registration with the command's revision as its generation. It inherits the maintenance
 * mode of the previous registration, even if that registration was removed.
 */
function createRegistration(
  state: RegistryState,
  header: CommandHeader,
  { item, entry }: { readonly item: RegisterItem; readonly entry: InstanceEntry | undefined },
  at: Revision,
): Change {
  const before = entry?.record;
  const namespace = state.catalog.namespaces.get(item.namespace);
  const hadMaintenance =
    before?.maintenance ?? hasRetainedMaintenance(state, item.namespace, item.instanceId);
  const isInherited = before === undefined && !hadMaintenance && inheritsMaintenance(state, item);
  const maintenance = hadMaintenance || isInherited;
  dropOverride(state, item.namespace, item.instanceId);
  const { lifecycle } = item;
  let health = healthOfRegistration(state, before, item, header);
  if (isUnverifiedClaim(state, header, item)) health = unverified(health);
  health = withRegisteredFailure(state, before, item, health);
  const record = {
    // Reuse the catalogue's strings, so that each record does not retain its own copy.
    namespace: namespace?.name ?? item.namespace,
    serviceName: namespace?.services.get(item.serviceName)?.name ?? item.serviceName,
    instanceId: before?.instanceId ?? item.instanceId,
    lifecycle,
    maintenance,
    health,
    status: deriveStatus(lifecycle, maintenance, health),
    ttlMs: item.ttlMs,
    generation: at,
    revision: at,
    registeredAtMs: header.unixTimeMs,
    lastHeartbeatMs: header.unixTimeMs,
  };
  const reason = isInherited ? 'maintenance_inherited' : '';
  return putRecord(state, entry, record, { body: item.body }, { reason, actor: header.actor });
}

const isRegistration = ({ after }: Change): boolean =>
  after !== undefined && after.generation === after.revision;

/** Reports the instances whose ids the registration took over. */
function reportReplaced(
  state: RegistryState,
  changes: readonly Change[],
): { readonly replaced?: Replaced } {
  if (state.level < REPORT_REPLACED_LEVEL) return {};
  const replaced = findReplaced(changes);
  if (replaced.length === 0) return {};
  return {
    replaced: { count: replaced.length, reported: replaced.slice(0, MAX_REPLACED_REPORTED) },
  };
}

function generationOf(state: RegistryState, item: RegisterItem): Revision {
  const record = findRecord(state, item.namespace, item.instanceId);
  assert(record !== undefined, 'a registered instance is in the catalogue');
  return record.generation;
}
