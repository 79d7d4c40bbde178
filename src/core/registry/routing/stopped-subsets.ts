// Finds a running instance at 0% that a new split would let get traffic without naming it. Its
// version may have been rolled back, so such a write needs `force`. Read-only.
import { entriesOf, findService } from '../catalog/catalog.ts';
import { ownStatus } from '../instance/status.ts';
import type { InstanceRecord } from '../instance/types.ts';
import { type Definition, sharesOf, type Subset, subsetOf } from '../model/definition.ts';
import { canonicalSelector } from '../model/selector.ts';
import { findStored } from '../state/defined-services.ts';
import type { RegistryState } from '../state/registry-state.ts';

const isSame = (one: Subset, other: Subset): boolean =>
  canonicalSelector(one.selector) === canonicalSelector(other.selector);

export function findResumed(state: RegistryState, next: Definition): InstanceRecord | undefined {
  const { namespace, name } = next;
  const stored = findStored(state.definitions, namespace, name)?.definition;
  if (stored === undefined) return undefined;
  const before = sharesOf(stored);
  if (!before.includes(0)) return undefined;
  // A change from v2=100 to v2=50 is meant to give the rest to the other instances.
  const isRestResumed =
    sharesOf(next).at(-1) !== 0 &&
    !stored.split.some((one) => one.percent > 0 && next.split.some((other) => isSame(one, other)));
  const names = stored.split.map((one) =>
    next.split.map(
      (other) => other.percent === 0 || other.selector.version !== '' || isSame(one, other),
    ),
  );
  // An instance that is listed as healthy has traffic already, as when a restored split is suspended.
  const service = findService(state.catalog, namespace, name);
  for (const { record } of entriesOf(service, ['starting', 'unhealthy'])) {
    const from = subsetOf(stored, record);
    if (before[from] !== 0) continue;
    const to = subsetOf(next, record);
    // A subset that was stopped by name counts while it fails too, because it may be restarting.
    const isResumed =
      from < stored.split.length
        ? names[from]?.[to] !== true
        : isRestResumed && to === next.split.length && ownStatus(record) === 'healthy';
    if (isResumed) return record;
  }
  return undefined;
}
