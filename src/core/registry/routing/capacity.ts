// The limits on definitions and their copies (docs/design/routing.md). All nodes must apply the
// same limits, so changing any requires a new command level.
import { FOLLOW_UP_LEVEL, PROTECTION_LEVEL } from '../../../shared/model/levels/replay-levels.ts';
import { copiesOf, recordCost } from '../catalog/catalog.ts';
import type { StoredDefinition } from '../codec/definition-codec.ts';
import type { RegistryState } from '../state/registry-state.ts';
import type { InstanceRecord } from '../instance/types.ts';
import type { Definition } from '../model/definition.ts';
import { thresholdOf } from '../../../shared/scheduling/dynamic-threshold.ts';

type State = Pick<RegistryState, 'catalog' | 'definitions' | 'level'>;

export const maxDefinitions = (level: number): number => (level < FOLLOW_UP_LEVEL ? 1000 : 10_000);
/** For the total `rulesSize` of a namespace's definitions. */
export const MAX_RULES_BYTES = 32 * 2 ** 20;
/** The shares of a namespace's services end at this multiple of `max_definition_members`. */
const SHARES_FACTOR = 2;
/** The further cost that a namespace may have for the copies that `min_healthy` exempts. */
const NAMESPACE_RESERVE = 50_000;
/** The cost that a service may have for them in any case. */
const SERVICE_RESERVE = 4;
/** The fan-out limits: the number and the total cost of one instance's copies. */
const MAX_FAN_OUT = 2500;
const MAX_FAN_OUT_COST = 7500;
/** The rest of the fan-out is left to services that have no other copy. */
const COMMON_FAN_OUT = 0.8;

/** How much of a limit a namespace uses. */
export interface Usage {
  readonly used: number;
  readonly limit: number;
}

const usage = (limit: number, total: number, used = 0): Usage => ({
  used,
  limit: Math.ceil(thresholdOf(limit, used, total)),
});

export function usageOf(
  { definitions, level }: State,
  name: string,
): Record<'definitions' | 'size', Usage> {
  const { count, size } = definitions;
  if (level < PROTECTION_LEVEL) {
    return {
      definitions: { used: count, limit: maxDefinitions(level) },
      size: { used: size, limit: Infinity },
    };
  }
  const namespace = definitions.namespaces.get(name);
  return {
    definitions: usage(maxDefinitions(level), count, namespace?.services.size),
    size: usage(MAX_RULES_BYTES, size, namespace?.size),
  };
}

/** The cost that further copies in a service may have. */
interface Capacity {
  /** For any copy. */
  readonly free: number;
  /** For the copies that `min_healthy` exempts, and for copies that grow. At least `free`. */
  readonly reserve: number;
  /** The same without the service's own reserve. */
  readonly namespaceReserve: number;
}

/**
 * Whatever others use, each namespace keeps an equal share of the limit, and each of its defined
 * services an equal share of that.
 */
export function capacityOf(
  { catalog, definitions: { namespaces }, level }: State,
  { namespace, name }: Definition,
  limit: number,
): Capacity {
  const share = limit / Math.max(1, namespaces.size);
  const entry = catalog.namespaces.get(namespace);
  const used = entry?.copyCost ?? 0;
  const usedByService = entry?.services.get(name)?.copyCost ?? 0;
  const common = Math.max(limit - catalog.copyCost, share - used);
  const own = share / (namespaces.get(namespace)?.services.size ?? 1) - usedByService;
  if (level < PROTECTION_LEVEL)
    return { free: Math.max(common, own), reserve: Infinity, namespaceReserve: Infinity };
  const shares = SHARES_FACTOR * limit;
  const ceiling = thresholdOf(shares + NAMESPACE_RESERVE, used, catalog.copyCost);
  const namespaceReserve = Math.max(common, ceiling - used);
  return {
    free: Math.max(common, Math.min(own, shares - used, namespaceReserve)),
    reserve: Math.max(namespaceReserve, SERVICE_RESERVE - usedByService),
    namespaceReserve,
  };
}

/** Whether the limit that has kept an instance out of the service now admits a copy. */
export function hasCapacity(state: State, stored: StoredDefinition, limit: number): boolean {
  const { definition, waitsFor } = stored;
  return waitsFor !== 'instance' && capacityOf(state, definition, limit)[waitsFor ?? 'free'] > 0;
}

/** The number of further copies that the instance may have. Negative if it has too many. */
export function freeFanOut(
  { catalog, level }: State,
  record: InstanceRecord,
  isFirstCopy: boolean,
): number {
  if (level < PROTECTION_LEVEL) return Infinity;
  const max = Math.min(MAX_FAN_OUT, MAX_FAN_OUT_COST / recordCost(record));
  const { size } = copiesOf(catalog, record.namespace, record.instanceId);
  return Math.floor(isFirstCopy ? max : COMMON_FAN_OUT * max) - size;
}
