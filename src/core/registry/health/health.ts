// Computes an instance's health after a check result or a missed TTL. These functions do not
// modify the state.
import { CONNECTION_LEVEL } from '../../../shared/model/levels/command-levels.ts';
import { ADDRESS_CHECK } from '../../../shared/model/health/condition.ts';
import { findInstance } from '../catalog/catalog.ts';
import type {
  RegistrationRef,
  MarkMissedTtl,
  MissedTtlItem,
  RecordChecks,
} from '../model/command.ts';
import {
  afterConnectionChange,
  afterProbe,
  CANDIDATE_PROBE,
  CONNECTION_CHANGE,
} from './evidence.ts';
import type { RegistryState } from '../state/registry-state.ts';
import type { CheckState, Health, InstanceRecord, RecordedResult } from '../instance/types.ts';
import { afterLookup } from '../instance/address-check.ts';
import { EMPTY_HEALTH, isFailing, withChecks } from '../instance/check-list.ts';
import { awaitsHeartbeat, hasCrashed, isFailingAtSource } from '../instance/instance-state.ts';

/** Restarts the removal timers of an instance with failing checks. */
export function restartRemovalTimer(health: Health, registryTimeMs: number): Health {
  if (health.failingSinceMs === undefined) return health;
  const checks = health.checks.map((check) => restartCheck(check, registryTimeMs));
  return { ...health, checks, failingSinceMs: registryTimeMs };
}

/** Starts the check's own removal timer if the check fails, and stops it otherwise. */
function restartCheck(check: CheckState, registryTimeMs: number): CheckState {
  if (check.removal === undefined) return check;
  const failingSinceMs = isFailing(check) ? registryTimeMs : undefined;
  return { ...check, removal: { afterMs: check.removal.afterMs, failingSinceMs } };
}

/**
 * Whether an expiry for failed checks applies. If some checks have their own removal timeout, one
 * of those must be failing.
 */
export function isRemovable({ health, maintenance }: InstanceRecord): boolean {
  if (health?.failingSinceMs === undefined || maintenance) return false;
  const timed = health.checks.filter(({ removal }) => removal !== undefined);
  return timed.length === 0 || timed.some(isFailing);
}

/** The named check, if the client reports its status. */
export const findReportedCheck = (record: InstanceRecord, name: string): CheckState | undefined =>
  record.health?.checks.find((check) => check.name === name && check.ttlMs !== undefined);

/** Returns the health after a heartbeat. */
export function afterHeartbeat(
  health: Health | undefined,
  registryTimeMs: number,
): Health | undefined {
  if (health === undefined) return undefined;
  if (health.checks.length === 0 && !isFailingAtSource({ health })) return undefined;
  if (!health.failure?.isProvisional) return { ...health, removeAtMs: undefined };
  // The instance runs, so a firewall may have refused. Its window may have passed meanwhile.
  const { isProvisional: _, ...failure } = health.failure;
  return {
    ...health,
    removeAtMs: undefined,
    failure: { ...failure, kind: 'failed', atMs: registryTimeMs },
  };
}

/** Returns the referenced record if its generation is still current. */
export function resolveRef(state: RegistryState, ref: RegistrationRef): InstanceRecord | undefined {
  const record = findInstance(state.catalog, ref.namespace, ref.instanceId)?.record;
  return record?.generation === ref.generation ? record : undefined;
}

/** The records that change, each with its new health. */
export type HealthChanges = ReadonlyMap<InstanceRecord, Health | undefined>;

export function missedTtlChanges(state: RegistryState, { items }: MarkMissedTtl): HealthChanges {
  const last = new Map<InstanceRecord, MissedTtlItem>();
  for (const item of items) {
    const record = resolveRef(state, item);
    if (record !== undefined) last.set(record, item);
  }
  const changes = new Map<InstanceRecord, Health | undefined>();
  for (const [record, { removeAtMs, connection }] of last) {
    const isKnown =
      removeAtMs === undefined
        ? !awaitsHeartbeat(record)
        : record.health?.removeAtMs === removeAtMs &&
          (connection !== 'crashed' || hasCrashed(record));
    if (isKnown) continue;
    const { health = EMPTY_HEALTH } = record;
    changes.set(
      record,
      removeAtMs === undefined
        ? afterHeartbeat(health, state.registryTimeMs)
        : { ...health, removeAtMs },
    );
  }
  return changes;
}

export function checkResultChanges(state: RegistryState, { items }: RecordChecks): HealthChanges {
  const changes = new Map<InstanceRecord, Health>();
  for (const item of items) {
    const record = resolveRef(state, item);
    const health = record && (changes.get(record) ?? record.health);
    if (record === undefined || health === undefined) continue;
    // Both kinds of evidence can be in one command.
    const current = state.level < CONNECTION_LEVEL ? record : { ...record, health };
    const failure =
      item.check === CONNECTION_CHANGE
        ? afterConnectionChange(current, item.connection)
        : item.check === CANDIDATE_PROBE && afterProbe(state, current, item);
    const next = failure
      ? { ...health, failure }
      : applyCheckResult(health, item.check, item, state.registryTimeMs);
    if (next !== health) changes.set(record, next);
  }
  return changes;
}

/** Returns the same object if the check does not exist or its result is unchanged. */
export function applyCheckResult(
  health: Health,
  check: string,
  item: RecordedResult,
  registryTimeMs: number,
): Health {
  if (check === ADDRESS_CHECK) return afterLookup(health, item, registryTimeMs);
  const { status, output, checkedAtMs, nodeId, body } = item;
  const known = health.checks.find(({ name }) => name === check);
  if (known === undefined) return health;
  const { result } = known;
  const sameStatus = result?.status === status;
  if (sameStatus && result.output === output && result.body === body) return health;
  const sinceMs = sameStatus ? result.sinceMs : item.sinceMs;
  const updated = {
    ...known,
    result: { status, output, sinceMs, checkedAtMs, nodeId, ...(body !== undefined && { body }) },
  };
  const next = sameStatus ? updated : restartCheck(updated, registryTimeMs);
  const checks = health.checks.map((one) => (one === known ? next : one));
  return withChecks(health, checks, registryTimeMs) ?? health;
}
