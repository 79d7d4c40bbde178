// Starts and ends the last resort of a protected service: while no member is healthy, those that
// failed in the same incident are listed as healthy. The resolver calls this for every service.
import { CONNECTION_LEVEL } from '../../../shared/model/levels/command-levels.ts';
import { EVIDENCE_LEVEL } from '../../../shared/model/levels/replay-levels.ts';
import { isLastResort } from '../catalog/catalog.ts';
import type { StoredLastResort } from '../codec/protection-codec.ts';
import type { DefinedService } from '../state/defined-services.ts';
import { isServing, type Member, type StatusView } from '../routing/members.ts';
import type { Membership } from '../routing/membership.ts';
import { isOutInvoluntarily } from '../health/failures.ts';
import {
  candidateOf,
  candidateUntilMs,
  failureOf,
  hasMissedTtl,
} from '../instance/instance-state.ts';
import { addressResultOf } from '../instance/address-check.ts';
import { mainPortOf } from '../instance/body-scan.ts';
import type { RegistryState } from '../state/registry-state.ts';
import type { Failure, Finding, InstanceRecord } from '../instance/types.ts';
import {
  activeLastResort,
  dropLastResort,
  findLastResort,
  hasEndedFor,
  isProtected,
  type LastResort,
  limitMsOf,
  saveLastResort,
} from '../state/protection-state.ts';

/** Selects the candidates that a last resort may use. */
export interface Candidates {
  /** The start of the last resort. */
  readonly sinceMs: number;
  /** A candidate without a finding always counts, so that the first probe does not get all traffic. */
  readonly without?: readonly Finding[];
  /** An unprotected service uses only the last resorts that a running mirror has copied. */
  readonly isUnprotected?: boolean;
}

/** Whether only probes can show that the candidate's own process still has its port. */
function needsProbe({ level }: RegistryState, record: InstanceRecord): boolean {
  const failure = failureOf(record);
  if (level < CONNECTION_LEVEL || failure?.kind !== 'failed' || failure.isConnected) return false;
  // The engine's DNS identifies a container as well as a connection does.
  return addressResultOf(record.health)?.status !== 'healthy';
}

/** Shows the candidates as healthy. */
export const lastResortView =
  (
    state: RegistryState,
    { sinceMs, without = [], isUnprotected = false }: Candidates,
  ): StatusView =>
  ({ record }) => {
    const failure = candidateOf(record);
    if (failure === undefined || candidateUntilMs(failure) < sinceMs) return undefined;
    const { finding = 'accepts' } = failure;
    if (without.includes(finding)) return undefined;
    if (needsProbe(state, record) && (finding !== 'accepts' || mainPortOf(record) === 0))
      return undefined;
    if (isUnprotected && (failure.kind !== 'mirrored' || hasMissedTtl(record))) return undefined;
    return isOutInvoluntarily(record) ? 'healthy' : undefined;
  };

const failuresInUse = ({ members, shares }: Membership): readonly Failure[] =>
  members.flatMap((member) => (isServing(member, shares) && failureOf(member.record)) || []);

type WithView = (candidates: Candidates) => Membership;

/** If a candidate accepts connections, those that do not are left out, unless it needs them. */
function withBest(state: RegistryState, withView: WithView, candidates: Candidates): Membership {
  const all = withView(candidates);
  if (failuresInUse(all).every(({ finding = 'accepts' }) => finding === 'accepts')) return all;
  const best = withView({ ...candidates, without: ['refuses', 'unknown'] });
  const accepts = failuresInUse(best).some(({ finding }) => finding === 'accepts');
  return accepts && !isLoneFailure(state, best) ? best : all;
}

/** One accepted probe may be another program's. An extension records that a second was accepted. */
export function isLoneFailure(state: RegistryState, { members, shares }: Membership): boolean {
  const [first, second] = members
    .values()
    .filter((member) => isServing(member, shares) && failureOf(member.record) !== undefined);
  if (first === undefined || second !== undefined) return false;
  return needsProbe(state, first.record) && failureOf(first.record)?.extendedMs === undefined;
}

/**
 * Returns the membership to publish, and stores the state of the last resort. `healthy` is the
 * membership without one, and `withView` computes that for a `lastResortView`.
 */
export function decideLastResort(
  state: RegistryState,
  service: DefinedService,
  healthy: Membership,
  withView: WithView,
): Membership {
  const { definition } = service.stored;
  const active = activeLastResort(state, definition);
  if (active === undefined && (!healthy.isEmpty || state.catalog.failures === 0)) return healthy;
  const isUnprotected = !isProtected(state, definition.namespace, definition.name);
  const isOff = isUnprotected && state.level < EVIDENCE_LEVEL;
  const sinceMs = active?.stored.sinceMs ?? state.registryTimeMs;
  const withCandidates = (): Membership => {
    const without = healthy.isEmpty ? [] : (['refuses'] as const);
    const best = withBest(state, withView, { sinceMs, isUnprotected, without });
    return isLoneFailure(state, best) ? healthy : best;
  };
  if (active === undefined) return (!isOff && start(state, service, withCandidates())) || healthy;
  const update = (fields: Partial<StoredLastResort>): void =>
    saveLastResort(state, service, { ...active.stored, ...fields });
  // An operator may change the limit during the incident.
  const untilMs = sinceMs + limitMsOf(state, definition);
  if (untilMs !== active.stored.untilMs) update({ untilMs });
  if (isOff || state.registryTimeMs >= untilMs) {
    endLastResort(state, active);
    return healthy;
  }
  const { recoveryEndMs, windowMs } = active.stored;
  const isRecovering =
    state.registryTimeMs < (recoveryEndMs ?? 0) &&
    !healthy.members.some(({ role }: Member) => role === 'failover');
  const membership = healthy.isEmpty || isRecovering ? withCandidates() : healthy;
  const failures = failuresInUse(membership);
  // During a recovery, failed members must not take the traffic of a fallback that works.
  const displaces = !healthy.isEmpty && String(membership.shares) !== String(healthy.shares);
  if (displaces || failures.length === 0) {
    endLastResort(state, active, 0);
    return healthy;
  }
  if (healthy.isEmpty && recoveryEndMs !== undefined) update({ recoveryEndMs: undefined });
  const longestMs = longestWindowMs(failures);
  if (longestMs > windowMs && state.level >= EVIDENCE_LEVEL) update({ windowMs: longestMs });
  return membership;
}

const longestWindowMs = (failures: readonly Failure[]): number =>
  failures.reduce((max, one) => Math.max(max, candidateUntilMs(one) - one.atMs), 0);

function start(
  state: RegistryState,
  service: DefinedService,
  membership: Membership,
): Membership | undefined {
  const { definition } = service.stored;
  const sinceMs = state.registryTimeMs;
  const failures = failuresInUse(membership);
  if (failures.every((failure) => hasEndedFor(state, definition, failure))) return undefined;
  saveLastResort(state, service, {
    sinceMs,
    untilMs: sinceMs + limitMsOf(state, definition),
    recoveryEndMs: undefined,
    forgetAtMs: undefined,
    windowMs: longestWindowMs(failures),
  });
  return membership;
}

/** The same failures cannot start another last resort for `pauseMs`. The resolver must follow. */
export function endLastResort(
  state: RegistryState,
  { stored, standIn }: LastResort,
  pauseMs = stored.windowMs + 1,
): void {
  const untilMs = state.registryTimeMs;
  saveLastResort(state, standIn, { ...stored, untilMs, forgetAtMs: untilMs + pauseMs });
}

/** Called once the service's records are as they should be. */
export function forgetLastResort(state: RegistryState, service: DefinedService): void {
  const found = findLastResort(state, service.stored.definition);
  if (found !== undefined && state.registryTimeMs >= (found.stored.forgetAtMs ?? Infinity))
    dropLastResort(state, found);
}

/** The registry time at which the service must be resolved again. */
export const dueMs = ({ untilMs, recoveryEndMs, forgetAtMs }: StoredLastResort): number =>
  forgetAtMs ?? Math.min(untilMs, recoveryEndMs ?? Infinity);

/** The reason for listing a member with this status, if that starts or ends its last resort. */
export function lastResortReason(member: Member, status: string | undefined): string | undefined {
  if (failureOf(member.record) === undefined) return undefined;
  const wasInUse = member.published !== undefined && isLastResort(member.published.record);
  if (wasInUse === (status === 'healthy')) return undefined;
  return wasInUse ? 'last_resort_ended' : 'last_resort';
}
