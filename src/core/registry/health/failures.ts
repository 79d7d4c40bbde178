// Records when a member of a protected service leaves rotation involuntarily, which makes it a
// candidate for a last resort. These functions do not modify the state. Changing a rule or a
// constant here requires a new command level.
import { LIVENESS_CHECK, TTL_EXPIRED } from '../../../shared/model/health/condition.ts';
import { CONNECTION_LEVEL } from '../../../shared/model/levels/command-levels.ts';
import { EVIDENCE_LEVEL, ROLE_CHECK_LEVEL } from '../../../shared/model/levels/replay-levels.ts';
import { LAST_RESORT_KEY } from '../../../shared/model/mirror/mirror-status.ts';
import { hasMetadataKey } from '../instance/body-scan.ts';
import { decodeChecks } from '../instance/instance-codec.ts';
import type { FailureRef, RegisterItem } from '../model/command.ts';
import { afterClaims, isSameEndpoint, othersAtAddress } from './address-reuse.ts';
import { withConnection } from './evidence.ts';
import { isProtectedMember, limitMsOf } from '../state/protection-state.ts';
import type { TimeAsPrimary } from './roles.ts';
import type { RegistryState } from '../state/registry-state.ts';
import type {
  CheckState,
  Failure,
  Health,
  HealthCheck,
  InstanceRecord,
} from '../instance/types.ts';
import { isFailing } from '../instance/check-list.ts';
import { candidateOf, hasCrashed, hasMissedTtl } from '../instance/instance-state.ts';
import { ownStatus } from '../instance/status.ts';

/** For checks that an agent runs, whose interval the registry does not know. */
const AGENT_CYCLE_MS = 30_000;

/** Whether a probe or a timer has failed the check, rather than the instance or an operator. */
function failedInvoluntarily({ name, ttlMs, result }: CheckState, { checks }: Health): boolean {
  // The checks that the registry adds have names that are no DNS labels.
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

/** What the command states about an instance. */
interface Evidence extends Pick<FailureRef, 'aliveAtMs' | 'connection'> {
  readonly unixTimeMs: number;
  /** Needed only for the results of checks. */
  readonly timeAsPrimary?: TimeAsPrimary | undefined;
}

/** Returns the new health of an instance, with the failure that it has from now on, if any. */
export function withFailure(
  state: RegistryState,
  before: InstanceRecord,
  health: Health | undefined,
  evidence: Evidence,
): Health | undefined {
  if (health === undefined) return undefined;
  const next = afterRestore(state, health, nextFailure(state, before, health, evidence));
  const failure: Failure | undefined =
    next && isDemotion(state, before, { ...health, failure: next }, evidence)
      ? { kind: 'demoted', atMs: next.atMs, windowMs: next.windowMs }
      : next;
  if (failure === health.failure) return health;
  const { failure: _, ...rest } = health;
  return failure === undefined ? rest : { ...rest, failure };
}

/** A restored instance that has been heard from, and still fails, has failed like any other. */
function afterRestore(
  { level }: RegistryState,
  { removeAtMs, checks }: Health,
  failure: Failure | undefined,
): Failure | undefined {
  if (failure?.kind !== 'restored' || level < CONNECTION_LEVEL) return failure;
  const isSilent =
    removeAtMs !== undefined || checks.some(({ result }) => result?.output === TTL_EXPIRED);
  return isSilent ? failure : { ...failure, kind: 'failed' };
}

/** Instances that fail within one cycle of each other fail together, so that shows no role. */
function isDemotion(
  state: RegistryState,
  before: InstanceRecord,
  health: Health,
  { timeAsPrimary }: Evidence,
): boolean {
  if (state.level < ROLE_CHECK_LEVEL || candidateOf({ health }) === undefined) return false;
  const timeMs = timeAsPrimary?.(before, health) ?? 0;
  return timeMs > 0 && timeMs > checkCycleMs(state, before, health);
}

/** The same for a new registration, which replaces `before` if the id was in use. */
export function withRegisteredFailure(
  state: RegistryState,
  before: InstanceRecord | undefined,
  { namespace, serviceName, instanceId, ttlMs, body }: RegisterItem,
  health: Health | undefined,
): Health | undefined {
  const isUpdate = before?.serviceName === serviceName && !hasCrashed(before);
  const known = isUpdate ? before.health?.failure : undefined;
  // Hot path: only the id of a mirrored record needs a colon.
  if (known === undefined && !instanceId.includes(':')) return health;
  const after = { serviceName, encoded: body, bodyLength: body.length };
  const isSame = before !== undefined && isSameEndpoint(state, before, after);
  const kept = known && (isSame ? known : withoutFindings(known));
  if (state.level >= EVIDENCE_LEVEL && hasMetadataKey(after, LAST_RESORT_KEY)) {
    const atMs = state.registryTimeMs;
    const extendedMs = limitMsOf(state, { namespace, name: serviceName });
    const failure: Failure =
      kept?.extendedMs !== undefined && kept.kind !== 'failed'
        ? kept
        : { kind: 'mirrored', atMs, windowMs: ttlMs, extendedMs };
    return { removeAtMs: undefined, checks: [], ...health, failingSinceMs: atMs, failure };
  }
  // An update keeps the results of its checks, and so stays a candidate.
  return kept && health?.failingSinceMs !== undefined ? { ...health, failure: kept } : health;
}

/** What the probes found is outdated by a heartbeat, or by another address. */
function withoutFindings(failure: Failure): Failure {
  const { kind, finding: _, wasReached: __, isProvisional: ___, ...rest } = failure;
  return { ...rest, kind: kind === 'stopped' ? 'failed' : kind };
}

function nextFailure(
  state: RegistryState,
  before: InstanceRecord,
  health: Health,
  { unixTimeMs, aliveAtMs, connection }: Evidence,
): Failure | undefined {
  const { removeAtMs, failingSinceMs, failure: known = before.health?.failure } = health;
  if (removeAtMs === undefined && failingSinceMs === undefined) return undefined;
  if (connection === 'crashed') return { kind: 'crashed', atMs: state.registryTimeMs, windowMs: 0 };
  if (known?.kind === 'crashed' && removeAtMs === undefined) return undefined;
  if (known !== undefined) {
    if (!hasMissedTtl(before)) return known;
    if (removeAtMs === undefined) return withoutFindings(known);
    // A second removal time comes from the expiry brake, which takes over when protection is done.
    return removeAtMs === before.health?.removeAtMs ? known : undefined;
  }
  if (ownStatus(before) !== 'healthy' || !isProtectedMember(state, before)) return undefined;
  if (!isOutInvoluntarily({ ...before, health })) return undefined;
  const atMs = state.registryTimeMs;
  const windowMs = removeAtMs === undefined ? checkCycleMs(state, before, health) : before.ttlMs;
  if (atMs === state.protection.settings.restore?.sinceMs)
    return { kind: 'restored', atMs, windowMs };
  const sinceMs = aliveAtMs ?? unixTimeMs - windowMs;
  const claims = othersAtAddress(
    state,
    before,
    (other) => other.generation > before.generation && other.registeredAtMs > sinceMs,
  );
  const wasReached = state.level >= EVIDENCE_LEVEL && passesAtOwnAddress(before);
  const failure: Failure = { kind: 'failed', atMs, windowMs, ...(wasReached && { wasReached }) };
  return afterClaims(state, withConnection(failure, connection), claims);
}

const checksOf = ({ encoded, bodyLength }: InstanceRecord): ReturnType<typeof decodeChecks> =>
  decodeChecks(encoded.subarray(0, bodyLength));

/** Whether the nodes run the check against the instance's host and main port, as they do a probe. */
const isAtOwnAddress = (
  { target, address }: HealthCheck,
  { host, port }: { readonly host: string; readonly port: number },
): boolean =>
  target.kind !== 'reported' && (target.port || port) === port && (address ?? host) === host;

/** Whether a node has run a check of this healthy instance against its host and main port. */
function passesAtOwnAddress(record: InstanceRecord): boolean {
  const probed = record.health?.checks.filter(({ result }) => result?.nodeId) ?? [];
  if (probed.length === 0) return false;
  const { checks, ...endpoint } = checksOf(record);
  return checks.some(
    ({ check }) =>
      isAtOwnAddress(check, endpoint) && probed.some(({ name }) => name === check.name),
  );
}

/** The longest time that one of the failing checks can take to detect this failure. */
function checkCycleMs({ level }: RegistryState, record: InstanceRecord, health: Health): number {
  const outputs = new Map(
    health.checks.filter(isFailing).map((one) => [one.name, one.result?.output]),
  );
  const cycles = checksOf(record)
    .checks.filter(({ check }) => outputs.has(check.name))
    .map(({ check: { name, target, intervalMs, timeoutMs, failuresToUnhealthy } }) => {
      if (target.kind === 'reported') return target.ttlMs || AGENT_CYCLE_MS;
      // Consul's default timeout of 10 s would otherwise merge consecutive incidents.
      const hasWaited = level < EVIDENCE_LEVEL || outputs.get(name)?.includes('timed out');
      const probeMs = hasWaited ? timeoutMs : Math.min(timeoutMs, intervalMs);
      return failuresToUnhealthy * intervalMs + 2 * probeMs;
    });
  return Math.max(0, ...cycles);
}
