// Writes the changes to an instance's health: check results, reports and missed TTLs.
import type { Revision } from '../../../shared/lib/ids.ts';
import { EVIDENCE_LEVEL } from '../../../shared/model/levels/replay-levels.ts';
import { findInstance } from '../catalog/catalog.ts';
import type { CommandHeader, ConnectionState } from '../model/command.ts';
import { hasLostAddress, withAddressCheck } from '../instance/address-check.ts';
import { failureOf, hasCrashed, hasMissedTtl, stateOf } from '../instance/instance-state.ts';
import { unverified } from '../instance/unverified.ts';
import { withFailure } from './failures.ts';
import type { TimeAsPrimary } from './roles.ts';
import { type Cause, putRecord, type RegistryState } from '../state/registry-state.ts';
import { deriveStatus, ownStatus } from '../instance/status.ts';
import type { Change, Health, InstanceRecord } from '../instance/types.ts';

/** Updates health. `lastHeartbeatMs` changes only if the instance has resumed heartbeats. */
export function setHealth(
  state: RegistryState,
  header: CommandHeader,
  {
    before,
    health: observed,
    at,
    ...evidence
  }: {
    readonly before: InstanceRecord;
    readonly health: Health | undefined;
    readonly at: Revision;
    readonly aliveAtMs?: number | undefined;
    readonly connection?: ConnectionState | undefined;
    readonly timeAsPrimary?: TimeAsPrimary;
  },
): Change {
  const times = {
    unixTimeMs: header.unixTimeMs,
    registryTimeMs: state.registryTimeMs,
    ...evidence,
  };
  const usesEvidence = state.level >= EVIDENCE_LEVEL;
  const checked = observed && usesEvidence ? withAddressCheck(before, observed, times) : observed;
  const kept = before.health?.isUnverified ? unverified(checked) : checked;
  const health = withFailure(state, before, kept, times);
  const status = deriveStatus(before.lifecycle, before.maintenance, health);
  const resumed = hasMissedTtl(before) && health?.removeAtMs === undefined;
  const lastHeartbeatMs = resumed ? header.unixTimeMs : before.lastHeartbeatMs;
  const changed = { ...before, health, status, revision: at, lastHeartbeatMs };
  const isReused =
    (usesEvidence && !failureOf(before) && stateOf(changed).kind === 'superseded') ||
    (hasLostAddress(changed) && !hasLostAddress(before));
  const reason = isReused ? 'address_reused' : changeReason(before, changed);
  return updateRecord(state, changed, { reason, actor: header.actor });
}

/**
 * The reason for a change made by the cluster itself; '' if the status is unchanged. `silent` means
 * that the instance missed its TTL, and `heard` that its heartbeats resumed.
 */
function changeReason(before: InstanceRecord, after: InstanceRecord): string {
  if (hasCrashed(after) && !hasCrashed(before)) return 'crashed';
  if (stateOf(after).kind === 'demoted' && stateOf(before).kind !== 'demoted') return 'demoted';
  if (hasMissedTtl(before) !== hasMissedTtl(after)) return hasMissedTtl(after) ? 'silent' : 'heard';
  if (ownStatus(before) === after.status) return '';
  return after.health?.failingSinceMs === undefined ? 'checks_passed' : 'checks_failed';
}

/** Stores a modified record. `record.encoded` still holds the bytes from before the change. */
export function updateRecord(state: RegistryState, record: InstanceRecord, cause: Cause): Change {
  const { encoded, bodyLength, namespace, instanceId } = record;
  const entry = findInstance(state.catalog, namespace, instanceId);
  return putRecord(state, entry, record, { body: encoded.subarray(0, bodyLength) }, cause);
}
