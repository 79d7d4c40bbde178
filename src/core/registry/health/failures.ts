// Records when a member of a protected service leaves rotation involuntarily, which makes it a
// candidate for a last resort. These functions do not modify the state. Changing a rule or a
// constant here requires a new command level.
import { LIVENESS_CHECK, TTL_EXPIRED } from '../../../shared/model/condition.ts';
import { PROTECTION_LEVEL } from '../../../shared/model/command-levels.ts';
import { resourceOf } from '../access/access-rule.ts';
import { entriesAt } from '../address-index.ts';
import { compareBytewise } from '../byte-order.ts';
import { decodeChecks } from '../codec/instance-codec.ts';
import type { CommandHeader, RegisterItem } from '../command.ts';
import { allows } from '../access/grant.ts';
import { ownStatus } from '../health/status.ts';
import { holderOf, hostAndPort } from '../holder.ts';
import type { RegistryState } from '../registry-state.ts';
import type { CheckState, Failure, Health, InstanceRecord } from '../types.ts';
import { isProtectedMember } from './protection-state.ts';

/** An address with more instances than this is that of a shared proxy, and identifies no process. */
const MAX_AT_ADDRESS = 16;
/** For checks that an agent runs, whose interval the registry does not know. */
const AGENT_CYCLE_MS = 30_000;

const isFailing = ({ result }: CheckState): boolean => result?.status === 'unhealthy';

/** Whether a probe or a timer has failed the check, rather than the instance or an operator. */
function failedInvoluntarily({ name, ttlMs, result }: CheckState, { checks }: Health): boolean {
  // The checks that the registry adds for agents and stored nodes have names that are no DNS labels.
  if (ttlMs === undefined) return !name.startsWith('_');
  const isRunByAgent = ttlMs === 0 && checks.some((one) => one.name === LIVENESS_CHECK);
  return isRunByAgent || result?.output === TTL_EXPIRED;
}

/** Whether only missed heartbeats or failed checks keep the instance out of rotation. */
export const isOutInvoluntarily = ({ lifecycle, maintenance, health }: InstanceRecord): boolean =>
  lifecycle === 'serving' &&
  !maintenance &&
  health !== undefined &&
  health.checks.every((check) =>
    isFailing(check) ? failedInvoluntarily(check, health) : check.result !== undefined,
  );

/** Returns the new health of an instance, with the failure that it has from now on, if any. */
export function withFailure(
  state: RegistryState,
  before: InstanceRecord,
  health: Health | undefined,
  unixTimeMs: number,
): Health | undefined {
  if (health === undefined) return undefined;
  const failure = failureOf(state, before, health, unixTimeMs);
  if (failure === health.failure) return health;
  const { failure: _, ...rest } = health;
  return failure === undefined ? rest : { ...rest, failure };
}

function failureOf(
  state: RegistryState,
  before: InstanceRecord,
  health: Health,
  unixTimeMs: number,
): Failure | undefined {
  const { removeAtMs, failingSinceMs } = health;
  if (removeAtMs === undefined && failingSinceMs === undefined) return undefined;
  if (before.health?.failure !== undefined) {
    // A second removal time comes from the expiry brake, which takes over when protection is done.
    const isHeld = (before.health.removeAtMs ?? removeAtMs) !== removeAtMs;
    return isHeld && removeAtMs !== undefined ? undefined : before.health.failure;
  }
  if (ownStatus(before) !== 'healthy' || !isProtectedMember(state, before)) return undefined;
  if (!isOutInvoluntarily({ ...before, health })) return undefined;
  const atMs = state.registryTimeMs;
  const windowMs = removeAtMs === undefined ? checkCycleMs(before, health) : before.ttlMs;
  if (atMs === state.protection.settings.restore?.sinceMs)
    return { kind: 'restored', atMs, windowMs };
  const isSuperseded = othersAtAddress(state, before).some(
    (other) =>
      other.generation > before.generation &&
      other.registeredAtMs > unixTimeMs - windowMs &&
      !other.health?.isUnverified,
  );
  return { kind: isSuperseded ? 'superseded' : 'failed', atMs, windowMs };
}

/** The longest time that one of the failing checks can take to detect a failure. */
function checkCycleMs({ encoded, bodyLength }: InstanceRecord, health: Health): number {
  const failing = new Set(health.checks.filter(isFailing).map(({ name }) => name));
  const cycles = decodeChecks(encoded.subarray(0, bodyLength))
    .checks.filter(({ check }) => failing.has(check.name))
    .map(({ check: { target, intervalMs, timeoutMs, failuresToUnhealthy } }) =>
      target.kind === 'reported'
        ? target.ttlMs || AGENT_CYCLE_MS
        : failuresToUnhealthy * intervalMs + 2 * timeoutMs,
    );
  return Math.max(0, ...cycles);
}

/** Whether the registration needs `Health.isUnverified`. Any tenant can state any address. */
export function isUnverifiedClaim(
  { grants, catalog, level }: RegistryState,
  header: CommandHeader,
  { body }: RegisterItem,
): boolean {
  if (grants.access === undefined || level < PROTECTION_LEVEL) return false;
  const entries = entriesAt(catalog.byAddress, { encoded: body, bodyLength: body.length });
  const grant = header.grant === undefined ? undefined : grants.byNumber.get(header.grant);
  if (entries.size === 0 || grant === undefined) return false;
  const isForeign =
    entries.size > MAX_AT_ADDRESS ||
    [...entries].some(
      ({ record }) => !allows(grant, 'register', record.namespace, resourceOf(record)),
    );
  if (!isForeign) return false;
  const { host, port } = hostAndPort(body);
  return port !== 0 && host !== header.from;
}

const keyOf = ({ namespace, instanceId }: InstanceRecord): string => `${namespace}/${instanceId}`;

/** The instances of other services at the record's host and port, sorted by namespace and id. */
export function othersAtAddress(
  { catalog }: RegistryState,
  record: InstanceRecord,
): readonly InstanceRecord[] {
  const entries = entriesAt(catalog.byAddress, record);
  if (entries.size < 2 || entries.size > MAX_AT_ADDRESS) return [];
  const own = holderOf(record);
  return Array.from(entries, (entry) => entry.record)
    .filter((one) => {
      const { namespace, serviceName, host, port } = holderOf(one);
      const isOther = namespace !== own.namespace || serviceName !== own.serviceName;
      return isOther && host === own.host && port === own.port && port !== 0;
    })
    .toSorted((one, other) => compareBytewise(keyOf(one), keyOf(other)));
}
