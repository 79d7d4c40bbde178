// Read-only evaluation of commands: the results of rejections and no-ops, and the records that
// other commands would affect.
import { type Revision, revision } from '../lib/ids.ts';
import { checkAgentMaintenance } from './agents.ts';
import { sameBytes } from './codec/body-scan.ts';
import { findInstance } from './catalog.ts';
import type {
  ApplyResult,
  CommandBody,
  Deregister,
  Expire,
  Register,
  RegisterBatch,
  RegisterItem,
  RegistryLimits,
  ReportCheck,
  SetStatus,
  MarkMissedTtl,
  RecordChecks,
} from './command.ts';
import {
  type HealthChanges,
  findReportedCheck,
  hasMissedTtl,
  isRemovable,
  checkResultChanges,
  resolveRef,
  missedTtlChanges,
} from './health.ts';
import { holderOf } from './holder.ts';
import { hasRetainedMaintenance } from './overrides.ts';
import type { RegistryState } from './registry-state.ts';
import type { InstanceRecord } from './types.ts';
import { needsAllocationCommand } from './virtual-addresses.ts';

/**
 * Returns the result of a command that is rejected or changes nothing, or undefined if it would
 * write.
 */
export function noopResult(
  state: RegistryState,
  body: CommandBody,
  limits: RegistryLimits,
): ApplyResult | undefined {
  switch (body.kind) {
    case 'register':
      return checkRegister(state, body, limits);
    case 'registerBatch':
      return checkBatch(state, body, limits);
    case 'deregister':
      return checkDeregister(state, body);
    case 'setStatus':
      return checkSetStatus(state, body);
    case 'reportCheck':
      return checkReport(state, body);
    case 'setAgentMaintenance':
      return checkAgentMaintenance(state, body);
    case 'expire':
      return recordsToExpire(state, body).length > 0
        ? undefined
        : { kind: 'expired', revision: state.revision, count: 0 };
    case 'recordChecks':
    case 'markMissedTtl':
      return healthChanges(state, body).size > 0
        ? undefined
        : { kind: 'updated', revision: state.revision, count: 0 };
    case 'allocateVirtualAddresses':
      return needsAllocationCommand(state, body.range, state.registryTimeMs)
        ? undefined
        : { kind: 'updated', revision: state.revision, count: 0 };
    case 'makeGrant':
    case 'changeGrant':
    case 'revokeGrant':
    case 'putDefinition':
    case 'deleteDefinition':
      // Handled in apply-access.ts and apply-definition.ts.
      return undefined;
  }
}

export function findRecord(
  state: RegistryState,
  namespace: string,
  instanceId: string,
): InstanceRecord | undefined {
  return findInstance(state.catalog, namespace, instanceId)?.record;
}

/** Whether a registration is a no-op: same canonical bytes and same lifecycle. */
export function isUnchanged(record: InstanceRecord, item: RegisterItem): boolean {
  if (record.lifecycle !== item.lifecycle) return false;
  return sameBytes(record.encoded, 0, record.bodyLength, item.body);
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
    if (hasMissedTtl(record)) return undefined;
    return { kind: 'registered', revision: state.revision, generations: [record.generation] };
  }
  if (body.ifAbsent === true && record !== undefined) {
    return { kind: 'taken', revision: state.revision, holder: holderOf(record) };
  }
  return checkCapacity(state, record === undefined ? 1 : 0, limits);
}

function checkBatch(
  state: RegistryState,
  body: RegisterBatch,
  limits: RegistryLimits,
): ApplyResult | undefined {
  const hasCapacity = state.catalog.instanceCount + body.items.length <= limits.maxInstances;
  const generations: Revision[] = [];
  let added = 0;
  for (const item of body.items) {
    const record = findRecord(state, item.namespace, item.instanceId);
    if (record !== undefined && isUnchanged(record, item) && !hasMissedTtl(record)) {
      generations.push(record.generation);
      continue;
    }
    // The batch is not a no-op. Keep counting new instances only if it could exceed the limit.
    if (hasCapacity) return undefined;
    if (record === undefined) added += 1;
  }
  if (generations.length === body.items.length) {
    return { kind: 'registered', revision: state.revision, generations };
  }
  return checkCapacity(state, added, limits);
}

function checkCapacity(
  state: RegistryState,
  added: number,
  { maxInstances: limit }: RegistryLimits,
): ApplyResult | undefined {
  if (added === 0 || state.catalog.instanceCount + added <= limit) return undefined;
  return { kind: 'tooManyInstances', revision: state.revision, limit };
}

function staleGeneration(state: RegistryState, record: InstanceRecord | undefined): ApplyResult {
  const generation = record?.generation ?? revision(0);
  return { kind: 'generationNotCurrent', revision: state.revision, current: generation };
}

function checkDeregister(state: RegistryState, body: Deregister): ApplyResult | undefined {
  const record = findRecord(state, body.namespace, body.instanceId);
  if (record === undefined) {
    return { kind: 'deregistered', revision: state.revision, existed: false };
  }
  return isFenced(record, body.generation) ? staleGeneration(state, record) : undefined;
}

/** Whether the command names a stale generation (guarantee G10). 0 matches any. */
function isFenced(record: InstanceRecord, generation: Revision): boolean {
  return generation !== 0 && record.generation !== generation;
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
  return same ? { kind: 'statusSet', revision: state.revision } : undefined;
}

function checkReport(state: RegistryState, body: ReportCheck): ApplyResult | undefined {
  const record = findRecord(state, body.namespace, body.instanceId);
  if (record && isFenced(record, body.generation)) return staleGeneration(state, record);
  const check = record && findReportedCheck(record, body.check);
  if (check === undefined) return { kind: 'notFound', revision: state.revision };
  const same = check.result?.status === body.status;
  return same ? { kind: 'statusSet', revision: state.revision } : undefined;
}

/**
 * Whether the command changes only the maintenance mode of an instance that was removed while in
 * maintenance (overrides.ts).
 */
export function targetsRetainedMaintenance(state: RegistryState, body: SetStatus): boolean {
  const { namespace, instanceId, generation, lifecycle, maintenance } = body;
  if (maintenance === undefined || lifecycle !== undefined || generation !== 0) return false;
  const absent = findRecord(state, namespace, instanceId) === undefined;
  return absent && hasRetainedMaintenance(state, namespace, instanceId);
}

/**
 * The records that an expiry removes, deduplicated because the command may list an instance twice.
 */
export function recordsToExpire(
  state: RegistryState,
  { items, reason }: Expire,
): readonly InstanceRecord[] {
  const records = new Set<InstanceRecord>();
  for (const item of items) {
    const record = resolveRef(state, item);
    if (record === undefined) continue;
    // Since the expiry was proposed, the checks may have recovered or maintenance may have begun.
    if (reason !== 'checks_failed' || isRemovable(record)) records.add(record);
  }
  return [...records];
}

export function healthChanges(
  state: RegistryState,
  body: RecordChecks | MarkMissedTtl,
): HealthChanges {
  return body.kind === 'recordChecks'
    ? checkResultChanges(state, body)
    : missedTtlChanges(state, body);
}
