// Computes an instance's health after a registration, a check result or a missed TTL. These
// functions do not modify the state.
import protobuf from 'protobufjs/minimal.js';
import { sameBytes } from './codec/body-scan.ts';
import { findInstance } from './catalog.ts';
import type {
  RegisterItem,
  RegistrationRef,
  MarkMissedTtl,
  RecordChecks,
  CheckResultItem,
} from './command.ts';
import type { RegistryState } from './registry-state.ts';
import type { CheckState, Health, InstanceRecord } from './types.ts';

const EMPTY_HEALTH: Health = { removeAtMs: undefined, checks: [], failingSinceMs: undefined };

/**
 * A registration counts as a heartbeat. The instance keeps its previous check results if the checks
 * and the address are unchanged.
 */
export function healthOfRegistration(
  before: InstanceRecord | undefined,
  item: RegisterItem,
  registryTimeMs: number,
): Health | undefined {
  if (item.checks === undefined) return undefined;
  const known = before?.health;
  if (before !== undefined && known !== undefined && sameChecks(before, item.body)) {
    return { ...restartRemovalTimer(known, registryTimeMs), removeAtMs: undefined };
  }
  return { ...EMPTY_HEALTH, checks: item.checks.map((name) => ({ name, result: undefined })) };
}

/** Restarts the removal timer of an instance with failing checks. */
export function restartRemovalTimer(health: Health, registryTimeMs: number): Health {
  return health.failingSinceMs === undefined
    ? health
    : { ...health, failingSinceMs: registryTimeMs };
}

/** Whether the instance has missed its TTL but has not been removed yet. */
export const hasMissedTtl = ({ health }: InstanceRecord): boolean =>
  health?.removeAtMs !== undefined;

/** Returns the health after a heartbeat. */
export function afterHeartbeat(health: Health | undefined): Health | undefined {
  if (health === undefined || health.checks.length === 0) return undefined;
  return { ...health, removeAtMs: undefined };
}

/** Returns the referenced record if its generation is still current. */
export function resolveRef(state: RegistryState, ref: RegistrationRef): InstanceRecord | undefined {
  const record = findInstance(state.catalog, ref.namespace, ref.instanceId)?.record;
  return record?.generation === ref.generation ? record : undefined;
}

/** The records that change, each with its new health. */
export type HealthChanges = ReadonlyMap<InstanceRecord, Health | undefined>;

export function missedTtlChanges(state: RegistryState, { items }: MarkMissedTtl): HealthChanges {
  const last = new Map<InstanceRecord, number | undefined>();
  for (const item of items) {
    const record = resolveRef(state, item);
    if (record !== undefined) last.set(record, item.removeAtMs);
  }
  const changes = new Map<InstanceRecord, Health | undefined>();
  for (const [record, removeAtMs] of last) {
    if (record.health?.removeAtMs === removeAtMs) continue;
    const { health = EMPTY_HEALTH } = record;
    changes.set(
      record,
      removeAtMs === undefined ? afterHeartbeat(health) : { ...health, removeAtMs },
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
    const next = applyCheckResult(health, item, state.registryTimeMs);
    if (next !== health) changes.set(record, next);
  }
  return changes;
}

/** Returns the same object if the check does not exist or its result is unchanged. */
function applyCheckResult(health: Health, item: CheckResultItem, registryTimeMs: number): Health {
  const { check, status, output, checkedAtMs, nodeId } = item;
  const known = health.checks.find(({ name }) => name === check);
  if (known === undefined) return health;
  const { result } = known;
  const sameStatus = result?.status === status;
  if (sameStatus && result.output === output) return health;
  const sinceMs = sameStatus ? result.sinceMs : item.sinceMs;
  const next: CheckState = {
    name: check,
    result: { status, output, sinceMs, checkedAtMs, nodeId },
  };
  const checks = health.checks.map((one) => (one === known ? next : one));
  const fails = checks.some((one) => one.result?.status === 'unhealthy');
  const failingSinceMs = fails ? (health.failingSinceMs ?? registryTimeMs) : undefined;
  return { ...health, checks, failingSinceMs };
}

/** Field numbers of host, port and checks in rollcall.v1.Instance. */
const PROBED_FIELDS = new Set([4, 5, 14]);
const NO_BYTES = new Uint8Array();

/** True when the new registration has the same checks, at the same host and port. */
function sameChecks(before: InstanceRecord, body: Uint8Array): boolean {
  const oldFields = probedFields(before.encoded.subarray(0, before.bodyLength));
  const newFields = probedFields(body);
  return (
    oldFields.length === newFields.length &&
    oldFields.every((field, at) => sameBytes(field, 0, field.length, newFields[at] ?? NO_BYTES))
  );
}

function probedFields(body: Uint8Array): readonly Uint8Array[] {
  const fields: Uint8Array[] = [];
  const reader = protobuf.Reader.create(body);
  while (reader.pos < reader.len) {
    const start = reader.pos;
    const key = reader.uint32();
    reader.skipType(key & 7);
    if (PROBED_FIELDS.has(key >>> 3)) fields.push(body.subarray(start, reader.pos));
  }
  return fields;
}
