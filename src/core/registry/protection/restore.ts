// The period after a restore, in which the registry trusts running instances more than its data.
// Changing a rule or a constant here requires a new command level.
import { findAllocation } from '../state/virtual-addresses.ts';
import { countByStatus, findService } from '../catalog/catalog.ts';
import { addressKey } from '../codec/record-codec.ts';
import { definedServices, queueAll, saveDefinition } from '../state/defined-services.ts';
import type { RegistryState } from '../state/registry-state.ts';
import { isProtected, saveSettings } from '../state/protection-state.ts';

/** How long a service with instances that have not sent a heartbeat yet is withheld. */
const UNCONFIRMED_MS = 10_000;
/** How long a service without instances is withheld. */
const ABSENT_MS = 120_000;

export function beginRestore(state: RegistryState, isEmpty: boolean): void {
  const restore = { sinceMs: state.registryTimeMs, isEmpty };
  saveSettings(state, { ...state.protection.settings, restore });
  for (const { stored } of definedServices(state.definitions)) {
    const { namespace, name, split } = stored.definition;
    if (split.some(({ percent }) => percent === 0) && isProtected(state, namespace, name))
      saveDefinition(state, { ...stored, restore: 'unconfirmed' });
  }
}

/** Whether the restore needs a log entry at this registry time, to end one of its phases. */
export function isRestoreDue(
  { protection, registryTimeMs }: RegistryState,
  nowMs: number,
): boolean {
  const { restore } = protection.settings;
  if (restore === undefined) return false;
  const isFirstPhase = registryTimeMs < restore.sinceMs + UNCONFIRMED_MS;
  return nowMs >= restore.sinceMs + (isFirstPhase ? UNCONFIRMED_MS : ABSENT_MS);
}

export function endRestoreIfDue(state: RegistryState): void {
  const { settings } = state.protection;
  if (state.registryTimeMs < (settings.restore?.sinceMs ?? Infinity) + ABSENT_MS) return;
  saveSettings(state, { ...settings, restore: undefined });
  // The resolver confirms the splits that work.
  queueAll(state.definitions);
}

/** Whether a cluster that replaces a lost one has yet to record that. */
export const awaitsRestore = ({ protection, registryTimeMs }: RegistryState): boolean =>
  protection.settingsHash === undefined && registryTimeMs < ABSENT_MS;

/** Whether the service's instances are not known yet, so that callers should keep their lists. */
export function isUnknown(state: RegistryState, namespace: string, name: string): boolean {
  const { restore } = state.protection.settings;
  if (restore === undefined || !(restore.isEmpty || isProtected(state, namespace, name)))
    return false;
  const service = findService(state.catalog, namespace, name);
  if (service === undefined) {
    // A virtual address records when its service lost its last instance.
    const emptyMs = findAllocation(state.addresses, addressKey(namespace, name))?.emptyMs ?? 0;
    return emptyMs <= restore.sinceMs;
  }
  const isStarting = countByStatus(service, 'healthy') === 0;
  const hasDoubts = service.lastResorts + countByStatus(service, 'unhealthy') > 0 || isStarting;
  return hasDoubts && state.registryTimeMs < restore.sinceMs + UNCONFIRMED_MS;
}
