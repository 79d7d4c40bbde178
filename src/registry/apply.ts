// Applies commands to the state, with the semantics documented in registry.proto. Rejections and
// no-ops are decided first, without writing. A command that changes instances increments the
// revision, and its changes form one atomic group.
import { assert } from '../lib/assert.ts';
import { nextRevision, type Revision } from '../lib/ids.ts';
import { sweepFlags, updateFlags } from './agent-flags.ts';
import { setAgentMaintenance } from './agents.ts';
import { findInstance, type InstanceEntry } from './catalog.ts';
import type {
  Allocate,
  ApplyResult,
  Command,
  CommandBody,
  CommandHeader,
  RegisterItem,
  Replaced,
  SetStatus,
} from './command.ts';
import { evictExpired } from './deduplication.ts';
import {
  applyDefinition,
  type DefinitionCommand,
  isDefinitionCommand,
} from './definitions/apply-definition.ts';
import { followChanges } from './definitions/follow-changes.ts';
import { findReplaced } from './holder.ts';
import { type AccessCommand, applyAccess, isAccessCommand } from './access/apply-access.ts';
import { checkAccess } from './access/authorize.ts';
import type { ApplyOutcome } from './contract.ts';
import { JOURNAL_LEVEL } from './command-level.ts';
import { restartRemovalTimer, afterHeartbeat, hasMissedTtl } from './health.ts';
import { healthOfRegistration } from './registered-health.ts';
import { reportCheck, setHealth, setHealths, updateRecord } from './apply-health.ts';
import { appendToJournal } from './journal.ts';
import {
  addressToRestore,
  siblingsToRestore,
  inheritsMaintenance,
  trackedAddress,
} from './maintenance.ts';
import {
  addressOfOverride,
  dropOverride,
  dropOverridesAt,
  evictOldOverrides,
  hasRetainedMaintenance,
  putOverride,
} from './overrides.ts';
import { type Cause, putRecord, type RegistryState, removeRecord } from './registry-state.ts';
import { deduplicatedResult, storeFirstResult, targetService } from './retries.ts';
import { deriveStatus } from './status.ts';
import {
  noopResult,
  targetsRetainedMaintenance,
  findRecord,
  recordsToExpire,
  healthChanges,
  isUnchanged,
} from './dry-run.ts';
import type { Change, RevisionChanges, InstanceRecord } from './types.ts';
import { allocate, queueServices, updateAddresses, freeAddresses } from './virtual-addresses.ts';

/**
 * From this command level on (command-level.ts), maintenance mode survives the removal of an
 * instance.
 */
const PERSISTENT_OVERRIDES_LEVEL = 2;
/** From this command level on, a registration result lists the instances that it replaced. */
const REPORT_REPLACED_LEVEL = 2;
/**
 * The number of replaced instances that one result lists. It is small because the deduplication
 * table retains up to 250,000 results.
 */
const MAX_REPLACED_REPORTED = 20;

/** The write side of the registry, driven by the Raft log. */
export interface StateMachine {
  /**
   * Applies one committed command. Deterministic: the same commands in the same order give the same
   * state, results and hash.
   */
  apply(command: Command): ApplyOutcome;
  /**
   * Raises the command level from the next entry on, once the log records that every member
   * supports it. The level never decreases.
   */
  raiseLevel(level: number): void;
}

export function raiseLevel(state: RegistryState, level: number): void {
  if (level <= state.level) return;
  state.level = level;
  queueServices(state);
}

/** The outcome depends only on the state and the command. */
export function applyCommand(state: RegistryState, command: Command): ApplyOutcome {
  const { header, body, fingerprint } = command;
  const { requestId, limits } = header;
  // Registry time is monotonic, even if a new leader's clock starts slightly behind.
  state.registryTimeMs = Math.max(state.registryTimeMs, header.registryTimeMs);
  const { dedup, tracker, registryTimeMs } = state;
  evictExpired(dedup, tracker, limits, registryTimeMs);
  evictOldOverrides(state);
  sweepFlags(state);
  freeAddresses(state);
  if (requestId === '') return applyBody(state, header, body);

  const request = { body, requestId, fingerprint, grant: header.grant };
  const cached = deduplicatedResult(state, request, limits);
  if (cached !== undefined) return { result: cached, group: undefined };
  const serviceName = targetService(state, body, header.grant);
  const applied = applyBody(state, header, body);
  const { result } = applied;
  // Do not record results for unauthenticated clients: one that guesses a request id must not
  // displace the stored result of the client that really uses that id.
  if (result.kind !== 'unknownCaller')
    storeFirstResult(state, request, limits, { result, serviceName });
  return applied;
}

function applyBody(state: RegistryState, header: CommandHeader, body: CommandBody): ApplyOutcome {
  const noop = checkAccess(state, body, header.grant) ?? noopResult(state, body, header.limits);
  if (noop !== undefined) return { result: noop, group: undefined };
  if (isAccessCommand(body)) return applyAccess(state, header, body);
  if (
    body.kind === 'setStatus' &&
    targetsRetainedMaintenance(state, body) &&
    siblingsToRestore(state, body).length === 0
  ) {
    // Changing the override of an unregistered instance notifies no watcher and does not advance
    // the revision.
    updateOverride(state, body);
    return { result: { kind: 'statusSet', revision: state.revision }, group: undefined };
  }
  if (body.kind === 'allocateVirtualAddresses') {
    // Address allocation is not reported to watchers.
    const count = allocate(state, body.range);
    return { result: { kind: 'updated', revision: state.revision, count }, group: undefined };
  }
  const at = nextRevision(state.revision);
  if (isDefinitionCommand(body)) {
    const { result, changes } = applyDefinition(state, header, body, at);
    if (changes.length === 0) return { result, group: undefined };
    return { result, group: commit(state, header, { revision: at, changes, isDerived: true }) };
  }
  const direct = write(state, header, body, at);
  // The flag of an agent without instances notifies no watcher.
  if (direct.length === 0 && body.kind === 'setAgentMaintenance') {
    return { result: { kind: 'updated', revision: state.revision, count: 0 }, group: undefined };
  }
  assert(direct.length > 0, 'a write must produce a change');
  const changes =
    state.definitions.count === 0 ? direct : followChanges(state, direct, at, header.actor);
  const group: RevisionChanges =
    changes.length === direct.length
      ? { revision: at, changes }
      : { revision: at, changes, isDerived: true };
  return { result: writeResult(state, body, at, direct), group: commit(state, header, group) };
}

/**
 * Finishes a revision after its instance records are written: updates the virtual addresses and the
 * journal, and advances the revision.
 */
function commit(
  state: RegistryState,
  header: CommandHeader,
  group: RevisionChanges,
): RevisionChanges {
  const { revision, changes } = group;
  updateAddresses(state, changes, revision);
  updateFlags(state, changes);
  if (state.level >= JOURNAL_LEVEL) appendToJournal(state, header, changes, revision);
  state.revision = revision;
  return group;
}

function updateOverride(state: RegistryState, body: SetStatus): void {
  const { namespace, instanceId, maintenance } = body;
  const address = addressOfOverride(state, namespace, instanceId);
  if (maintenance === true) return putOverride(state, namespace, instanceId, address);
  dropOverride(state, namespace, instanceId);
  dropOverridesAt(state, address);
}

/**
 * Removes an instance. If it is in maintenance, that is remembered as an override (overrides.ts).
 */
function remove(state: RegistryState, record: InstanceRecord, at: Revision, cause: Cause): Change {
  const change = removeRecord(state, record, at, cause);
  if (record.maintenance && state.level >= PERSISTENT_OVERRIDES_LEVEL) {
    putOverride(state, record.namespace, record.instanceId, trackedAddress(state, record));
  }
  return change;
}

/** Commands that change instances. */
type Write = Exclude<CommandBody, Allocate | AccessCommand | DefinitionCommand>;

function write(
  state: RegistryState,
  header: CommandHeader,
  body: Write,
  at: Revision,
): readonly Change[] {
  switch (body.kind) {
    case 'register':
      return registerAll(state, header, [body.item], at);
    case 'registerBatch':
      return registerAll(state, header, body.items, at);
    case 'deregister': {
      const record = findRecord(state, body.namespace, body.instanceId);
      assert(record !== undefined, 'the instance to deregister must exist');
      const reason = body.reason === '' ? 'deregistered' : body.reason;
      return [remove(state, record, at, { reason, actor: header.actor })];
    }
    case 'setStatus':
      return setStatuses(state, header, body, at);
    case 'expire':
      return recordsToExpire(state, body).map((record) => {
        const { reason = 'ttl_expired' } = body;
        return remove(state, record, at, { reason, actor: header.actor });
      });
    case 'recordChecks':
    case 'markMissedTtl':
      return setHealths(state, header, healthChanges(state, body), at);
    case 'reportCheck':
      return [reportCheck(state, header, body, at)];
    case 'setAgentMaintenance':
      return setHealths(state, header, setAgentMaintenance(state, body, header.unixTimeMs), at);
  }
}

function registerAll(
  state: RegistryState,
  header: CommandHeader,
  items: readonly RegisterItem[],
  at: Revision,
): readonly Change[] {
  const changes: Change[] = [];
  for (const item of items) {
    const change = registerOrHeartbeat(state, header, item, at);
    if (change !== undefined) changes.push(change);
  }
  // The watch ring keeps the array, and a copy has no spare capacity.
  return changes.slice();
}

/**
 * An unchanged registration counts as a heartbeat. It causes a change only if the instance had
 * missed its TTL.
 */
function registerOrHeartbeat(
  state: RegistryState,
  header: CommandHeader,
  item: RegisterItem,
  at: Revision,
): Change | undefined {
  const entry = findInstance(state.catalog, item.namespace, item.instanceId);
  if (entry === undefined || !isUnchanged(entry.record, item)) {
    return register(state, header, { item, entry }, at);
  }
  const before = entry.record;
  if (!hasMissedTtl(before)) return undefined;
  return setHealth(state, header, { before, health: afterHeartbeat(before.health), at });
}

/**
 * Creates a registration with the command's revision as its generation. It inherits the maintenance
 * mode of the previous registration, even if that registration was removed.
 */
function register(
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
  const health = healthOfRegistration(state, before, item, header.unixTimeMs);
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

/**
 * Applies a status change. Ending maintenance also ends it for the other instances at the same
 * address (maintenance.ts); otherwise a restarted instance would inherit it from them.
 */
function setStatuses(
  state: RegistryState,
  header: CommandHeader,
  body: SetStatus,
  at: Revision,
): readonly Change[] {
  const others = siblingsToRestore(state, body).map(
    ({ instanceId }): SetStatus => ({ ...body, instanceId, lifecycle: undefined }),
  );
  const isRegistered = findRecord(state, body.namespace, body.instanceId) !== undefined;
  dropOverridesAt(state, addressToRestore(state, body));
  return (isRegistered ? [body, ...others] : others).map((one) =>
    setStatus(state, header, one, at),
  );
}

function setStatus(
  state: RegistryState,
  header: CommandHeader,
  body: SetStatus,
  at: Revision,
): Change {
  const before = findRecord(state, body.namespace, body.instanceId);
  assert(before !== undefined, 'the instance to update must exist');
  const { lifecycle = before.lifecycle, maintenance = before.maintenance } = body;
  // Checks are expected to fail during maintenance, so the removal timer restarts when maintenance
  // ends.
  const leftMaintenance = before.maintenance && !maintenance;
  const health =
    before.health && leftMaintenance
      ? restartRemovalTimer(before.health, state.registryTimeMs)
      : before.health;
  const changed = {
    ...before,
    lifecycle,
    maintenance,
    health,
    status: deriveStatus(lifecycle, maintenance, health),
    revision: at,
    lastHeartbeatMs: header.unixTimeMs,
  };
  return updateRecord(state, changed, { reason: body.reason, actor: header.actor });
}

/** Builds the result of a command that changed instances. */
function writeResult(
  state: RegistryState,
  body: Write,
  at: Revision,
  changes: readonly Change[],
): ApplyResult {
  switch (body.kind) {
    case 'register':
    case 'registerBatch': {
      const items = body.kind === 'register' ? [body.item] : body.items;
      // Unchanged items keep their earlier generation.
      const areAllNew = changes.length === items.length && changes.every(isRegistration);
      const generations = areAllNew
        ? changes.map(() => at)
        : items.map((item) => generationOf(state, item));
      return { kind: 'registered', revision: at, generations, ...reportReplaced(state, changes) };
    }
    case 'deregister':
      return { kind: 'deregistered', revision: at, existed: true };
    case 'setStatus':
    case 'reportCheck':
      return { kind: 'statusSet', revision: at };
    case 'expire':
      return { kind: 'expired', revision: at, count: changes.length };
    case 'recordChecks':
    case 'markMissedTtl':
    case 'setAgentMaintenance':
      return { kind: 'updated', revision: at, count: changes.length };
  }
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
