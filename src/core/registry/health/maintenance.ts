// For an instance with a generated id, maintenance mode is tracked by address, because a restart
// gives the program a new id. The address is the `maintenanceKey`: namespace, service, host and
// port. Instances with a fixed id are tracked by id alone (overrides.ts).
import { BY_ADDRESS_LEVEL } from '../../../shared/model/levels/replay-levels.ts';
import { compareBytewise } from '../instance/byte-order.ts';
import { findInstance } from '../catalog/catalog.ts';
import type { RegisterItem, SetStatus } from '../model/command.ts';
import { maintenanceKey } from '../model/holder.ts';
import { addressOfOverride, hasOverrideAt } from '../state/overrides.ts';
import type { RegistryState } from '../state/registry-state.ts';
import type { InstanceRecord } from '../instance/types.ts';

/**
 * Maximum number of other instances that one command takes out of maintenance mode. Changing it
 * requires a new command level.
 */
const MAX_RESTORED = 100;

/** The address under which the maintenance of this instance is tracked; '' if only by id. */
export const trackedAddress = ({ level }: RegistryState, record: InstanceRecord): string =>
  level < BY_ADDRESS_LEVEL ? '' : maintenanceKey(record, record.encoded);

/** Whether a new instance replaces one that is in maintenance, or was when it was removed. */
export function inheritsMaintenance(state: RegistryState, item: RegisterItem): boolean {
  const { inMaintenance } = state.catalog;
  // Fast path: this runs for every registration, and most clusters have nothing in maintenance.
  if (inMaintenance.size + state.overrides.byAddress.size === 0) return false;
  if (state.level < BY_ADDRESS_LEVEL) return false;
  const address = maintenanceKey(item, item.body);
  return inMaintenance.has(address) || hasOverrideAt(state, address);
}

/** The address for which the command turns maintenance mode off; '' if there is none. */
export function addressToRestore(state: RegistryState, body: SetStatus): string {
  if (body.maintenance !== false) return '';
  const record = findInstance(state.catalog, body.namespace, body.instanceId)?.record;
  if (record === undefined) return addressOfOverride(state, body.namespace, body.instanceId);
  return record.maintenance ? trackedAddress(state, record) : '';
}

/**
 * The other registered instances at that address, which leave maintenance mode too, ordered by id.
 */
export function siblingsToRestore(
  state: RegistryState,
  body: SetStatus,
): readonly InstanceRecord[] {
  const entries = state.catalog.inMaintenance.get(addressToRestore(state, body)) ?? [];
  return Array.from(entries, ({ record }) => record)
    .filter(({ instanceId }) => instanceId !== body.instanceId)
    .toSorted((one, other) => compareBytewise(one.instanceId, other.instanceId))
    .slice(0, MAX_RESTORED);
}
