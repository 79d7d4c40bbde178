// The commands that remove registered instances or set their status.
import {
  FIRST_LEVEL,
  GUARDED_DRAIN_LEVEL,
  SEPARATE_MAINTENANCE_LEVEL,
} from '../../../shared/model/levels/command-levels.ts';
import {
  PERSISTENT_OVERRIDES_LEVEL,
  PROTECTION_LEVEL,
  SILENCE_LEVEL,
  SPARED_EXPIRY_LEVEL,
} from '../../../shared/model/levels/replay-levels.ts';
import {
  hasCode,
  HOST_REASON,
  SEPARATE_REASON,
  withCode,
} from '../../../shared/model/lifecycle/maintenance-reason.ts';
import { assert } from '../../../shared/lib/assert.ts';
import {
  independent,
  indexed,
  list,
  literal,
  maybe,
  optional,
  struct,
  text,
} from '../../../shared/msgpack/codec.ts';
import type { Revision } from '../../../shared/lib/ids.ts';
import type { Permission } from '../model/access-rule.ts';
import { denyChange, firstDefined, isHidden } from '../access/authorize.ts';
import { allowsAllOf, type Grant } from '../model/grant.ts';
import { canSee, canSeeAllIn } from '../model/view.ts';
import { updateRecord } from '../health/apply-health.ts';
import { refLayout } from '../codec/health-codec.ts';
import { lifecycleField } from '../instance/lifecycle.ts';
import type {
  ApplyResult,
  CommandHeader,
  Deregister,
  Expire,
  RegistrationRef,
  SetStatus,
} from '../model/command.ts';
import { findRecord, isFenced, staleGeneration } from './dry-run.ts';
import { isRemovable, resolveRef, restartRemovalTimer } from '../health/health.ts';
import { addressToRestore, siblingsToRestore, trackedAddress } from '../health/maintenance.ts';
import {
  addressOfOverride,
  dropOverride,
  dropOverridesAt,
  hasRetainedMaintenance,
  putOverride,
} from '../state/overrides.ts';
import { guardRemoval } from '../protection/guard.ts';
import { mustKeep } from '../protection/retention.ts';
import { hasCrashed, hasMissedTtl } from '../instance/instance-state.ts';
import { type Cause, type RegistryState, removeRecord } from '../state/registry-state.ts';
import { deriveStatus } from '../instance/status.ts';
import type { Change, InstanceRecord } from '../instance/types.ts';
import { type CommandSpec, commitWrite } from './command-spec.ts';

/** What the commands that name one instance by its id have in common. */
const byId = {
  sizeBytes: ({ reason }) => 256 + reason.length,
  targetService: (state, body) => findRecord(state, body.namespace, body.instanceId)?.serviceName,
  canSeeResult: ({ view }, { namespace }, service) =>
    service === undefined ? canSeeAllIn(view, namespace) : canSee(view, namespace, service),
} satisfies Partial<CommandSpec<Deregister | SetStatus>>;

export const deregister: CommandSpec<Deregister> = {
  ...byId,
  codec: [3, { ...refLayout, reason: text, isGuarded: optional(literal(true)) }],
  level: ({ isGuarded }) => (isGuarded ? PROTECTION_LEVEL : FIRST_LEVEL),
  needsDiskSpace: false,
  authorize(state, grant, { namespace, instanceId }) {
    const record = findRecord(state, namespace, instanceId);
    const denial = denyChange(state, grant, 'deregister', namespace, record);
    return denial ?? (isHidden(grant, record) ? notRegistered(state) : undefined);
  },
  dryRun(state, body) {
    const record = findRecord(state, body.namespace, body.instanceId);
    if (record === undefined) return notRegistered(state);
    if (isFenced(record, body.generation)) return staleGeneration(state, record);
    return body.isGuarded && guardRemoval(state, [record]);
  },
  apply(state, header, body, at) {
    const record = findRecord(state, body.namespace, body.instanceId);
    assert(record !== undefined, 'the instance to deregister must exist');
    const cause = { reason: body.reason || 'deregistered', actor: header.actor };
    const group = commitWrite(state, header, [remove(state, record, at, cause)], at);
    return { result: { kind: 'deregistered', revision: at, existed: true }, group };
  },
};

function notRegistered({ revision }: RegistryState): ApplyResult {
  return { kind: 'deregistered', revision, existed: false };
}

const expireItem = struct<RegistrationRef>('expire item', refLayout);

export const expire: CommandSpec<Expire> = {
  codec: [5, { items: list(expireItem), reason: optional(literal('checks_failed')) }],
  level: ({ reason }) => (reason === undefined ? FIRST_LEVEL : SILENCE_LEVEL),
  sizeBytes: ({ items }) => items.length * 512,
  needsDiskSpace: false,
  authorize: 'internal',
  dryRun: (state, body) =>
    recordsToExpire(state, body).length > 0
      ? undefined
      : { kind: 'expired', revision: state.revision, count: 0 },
  apply(state, header, body, at) {
    const changes = recordsToExpire(state, body).map((record) => {
      const reason = hasCrashed(record) ? 'crashed' : (body.reason ?? 'ttl_expired');
      return remove(state, record, at, { reason, actor: header.actor });
    });
    const group = commitWrite(state, header, changes, at);
    return { result: { kind: 'expired', revision: at, count: changes.length }, group };
  },
};

/**
 * The records that an expiry removes, deduplicated because the command may list an instance twice.
 */
function recordsToExpire(
  state: RegistryState,
  { items, reason }: Expire,
): readonly InstanceRecord[] {
  const records = new Set<InstanceRecord>();
  for (const item of items) {
    const record = resolveRef(state, item);
    if (record === undefined) continue;
    // An entry that was in flight at the proposal may have made the instance a last resort.
    const hasFailed = reason === 'checks_failed' || hasMissedTtl(record);
    if (state.level >= SPARED_EXPIRY_LEVEL && hasFailed && mustKeep(state, record)) continue;
    // Since the expiry was proposed, the checks may have recovered or maintenance may have begun.
    if (reason !== 'checks_failed' || isRemovable(record)) records.add(record);
  }
  return [...records];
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

const update = {
  lifecycle: maybe(lifecycleField, 0),
  maintenance: indexed([undefined, true, false]),
};

const guard = { force: optional(literal(true)), isGuarded: independent(literal(true)) };

export const setStatus: CommandSpec<SetStatus> = {
  ...byId,
  codec: [4, { ...refLayout, ...update, reason: text, ...guard }],
  level: ({ force, isGuarded }) =>
    isGuarded ? GUARDED_DRAIN_LEVEL : force ? PROTECTION_LEVEL : FIRST_LEVEL,
  needsDiskSpace: true,
  authorize: denyStatus,
  dryRun: checkSetStatus,
  apply(state, header, body, at) {
    if (targetsRetainedMaintenance(state, body) && siblingsToRestore(state, body).length === 0) {
      // Changing the override of an unregistered instance notifies no watcher and does not advance
      // the revision.
      updateOverride(state, body);
      return { result: { kind: 'statusSet', revision: state.revision }, group: undefined };
    }
    const group = commitWrite(state, header, setStatuses(state, header, body, at), at);
    return { result: { kind: 'statusSet', revision: at }, group };
  },
};

function denyStatus(
  state: RegistryState,
  grant: Grant,
  { namespace, instanceId, lifecycle, maintenance }: SetStatus,
): ApplyResult | undefined {
  const record = findRecord(state, namespace, instanceId);
  const permissions: Permission[] = [];
  if (maintenance !== undefined) permissions.push('operate');
  // The lifecycle is set by the instance itself, so changing it requires `register`. So does an
  // empty update.
  if (lifecycle !== undefined || permissions.length === 0) permissions.push('register');
  const denial = firstDefined(permissions, (permission) =>
    denyChange(state, grant, permission, namespace, record),
  );
  if (denial !== undefined) return denial;
  // The service of an unregistered instance is unknown, so the grant needs `operate` on the whole
  // namespace.
  const isAbsent = record === undefined;
  const isOutOfScope = isAbsent && !allowsAllOf(grant, 'operate', { namespace, service: '*' });
  return isOutOfScope || isHidden(grant, record)
    ? { kind: 'notFound', revision: state.revision }
    : undefined;
}

function checkSetStatus(state: RegistryState, body: SetStatus): ApplyResult | undefined {
  const record = findRecord(state, body.namespace, body.instanceId);
  if (record === undefined) {
    return targetsRetainedMaintenance(state, body)
      ? undefined
      : { kind: 'notFound', revision: state.revision };
  }
  if (isFenced(record, body.generation)) return staleGeneration(state, record);
  const { lifecycle = record.lifecycle, maintenance = record.maintenance } = body;
  const same = lifecycle === record.lifecycle && maintenance === record.maintenance;
  if (same && repeatsMaintenance(state, record, body)) return undefined;
  if (same) return { kind: 'statusSet', revision: state.revision };
  // An instance's own change of its lifecycle is never rejected.
  const isGuarded = lifecycle === 'serving' ? maintenance : body.isGuarded;
  return isGuarded && !body.force ? guardRemoval(state, [record]) : undefined;
}

/** Such a request enters the audit log, so that the end of host maintenance does not undo it. */
function repeatsMaintenance(
  { level }: RegistryState,
  record: InstanceRecord,
  { maintenance, reason }: SetStatus,
): boolean {
  const isRepeat = record.maintenance && maintenance === true;
  return isRepeat && level >= SEPARATE_MAINTENANCE_LEVEL && !hasCode(HOST_REASON, reason);
}

/**
 * Whether the command changes only the maintenance mode of an instance that was removed while in
 * maintenance (overrides.ts).
 */
function targetsRetainedMaintenance(state: RegistryState, body: SetStatus): boolean {
  const { namespace, instanceId, generation, lifecycle, maintenance } = body;
  if (maintenance === undefined || lifecycle !== undefined || generation !== 0) return false;
  const absent = findRecord(state, namespace, instanceId) === undefined;
  return absent && hasRetainedMaintenance(state, namespace, instanceId);
}

function updateOverride(state: RegistryState, body: SetStatus): void {
  const { namespace, instanceId, maintenance } = body;
  const address = addressOfOverride(state, namespace, instanceId);
  if (maintenance === true) return putOverride(state, namespace, instanceId, address);
  dropOverride(state, namespace, instanceId);
  dropOverridesAt(state, address);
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
    writeStatus(state, header, one, at),
  );
}

function writeStatus(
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
  const isRepeat = repeatsMaintenance(state, before, body);
  const reason = isRepeat ? withCode(SEPARATE_REASON, body.reason) : body.reason;
  return updateRecord(state, changed, { reason, actor: header.actor });
}
