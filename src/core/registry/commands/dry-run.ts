// Read-only checks that commands share to decide on rejections and no-ops.
import { type Revision, revision } from '../../../shared/lib/ids.ts';
import { sameBytes } from '../instance/body-scan.ts';
import { findInstance } from '../catalog/catalog.ts';
import type { ApplyResult, RegisterItem } from '../model/command.ts';
import type { RegistryState } from '../state/registry-state.ts';
import type { InstanceRecord } from '../instance/types.ts';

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

export function staleGeneration(
  state: RegistryState,
  record: InstanceRecord | undefined,
): ApplyResult {
  const generation = record?.generation ?? revision(0);
  return { kind: 'generationNotCurrent', revision: state.revision, current: generation };
}

/** Whether the command names a stale generation (guarantee G10). 0 matches any. */
export function isFenced(record: InstanceRecord, generation: Revision): boolean {
  return generation !== 0 && record.generation !== generation;
}
