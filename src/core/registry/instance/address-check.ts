// The check that the registry adds to a container whose address an engine has assigned
// (docs/design/health.md). These functions do not modify the state. Changing a rule here requires a
// new command level.
import {
  ADDRESS_CHECK,
  AGENT_MAINTENANCE,
  LIVENESS_CHECK,
} from '../../../shared/model/health/condition.ts';
import { addressOwnerOf } from './address-owner.ts';
import type { Health, InstanceRecord, RecordedResult } from './types.ts';
import { withChecks } from './check-list.ts';

const UNCONFIRMED = "neither its agent nor the engine's DNS confirms the address";

const resultOf = (health: Health | undefined, check: string): RecordedResult | undefined =>
  health?.checks.find(({ name }) => name === check)?.result;

/** Undefined if only the agent confirms the address. */
export const addressResultOf = (health: Health | undefined): RecordedResult | undefined =>
  resultOf(health, ADDRESS_CHECK);

export const hasLostAddress = ({ health }: InstanceRecord): boolean =>
  addressResultOf(health)?.status === 'unhealthy';

export const hasAgent = (health: Health | undefined): boolean =>
  resultOf(health, LIVENESS_CHECK)?.status !== 'unhealthy';

/**
 * Records a lookup in the engine's DNS. `warning` means that the leader cannot look the container up,
 * and withdraws the result. Returns the same object if nothing changes.
 */
export function afterLookup(health: Health, item: RecordedResult, registryTimeMs: number): Health {
  const { status, output, sinceMs, checkedAtMs, nodeId } = item;
  if (status === (addressResultOf(health)?.status ?? 'warning')) return health;
  const result = { status, output, sinceMs, checkedAtMs, nodeId };
  return withResult(health, status === 'warning' ? undefined : result, registryTimeMs);
}

/** Without a result from the engine's DNS, the check fails for as long as the agent is away. */
export function withAddressCheck(
  record: InstanceRecord,
  health: Health,
  { unixTimeMs, registryTimeMs }: { readonly unixTimeMs: number; readonly registryTimeMs: number },
): Health {
  const known = addressResultOf(health);
  if (hasAgent(health))
    return known?.output === UNCONFIRMED ? withResult(health, undefined, registryTimeMs) : health;
  if (known !== undefined || addressOwnerOf(record) === undefined) return health;
  const times = { sinceMs: unixTimeMs, checkedAtMs: unixTimeMs };
  const result = { status: 'unhealthy', output: UNCONFIRMED, nodeId: '', ...times } as const;
  return withResult(health, result, registryTimeMs);
}

function withResult(health: Health, result: RecordedResult | undefined, nowMs: number): Health {
  const checks = health.checks.filter(({ name }) => name !== ADDRESS_CHECK);
  const position = checks.at(-1)?.name === AGENT_MAINTENANCE ? -1 : checks.length;
  if (result !== undefined) checks.splice(position, 0, { name: ADDRESS_CHECK, result });
  return withChecks(health, checks, nowMs) ?? health;
}
