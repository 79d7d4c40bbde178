// Starts and ends the last resort of a protected service: while no member is healthy, those that
// failed in the same incident are listed as healthy. The resolver calls this for every service.
import { isLastResort } from '../catalog.ts';
import type { StoredLastResort } from '../codec/protection-codec.ts';
import type { DefinedService } from '../definitions/defined-services.ts';
import { isServing, type Member, type StatusView } from '../definitions/members.ts';
import type { Membership } from '../definitions/membership.ts';
import type { RegistryState } from '../registry-state.ts';
import type { Failure } from '../types.ts';
import { isOutInvoluntarily } from './failures.ts';
import {
  activeLastResort,
  dropLastResort,
  findLastResort,
  isProtected,
  type LastResort,
  saveLastResort,
} from './protection-state.ts';

/** Shows the members that failed within their window before `sinceMs`, or later, as healthy. */
export const lastResortView =
  (sinceMs: number): StatusView =>
  ({ record }) => {
    const failure = record.health?.failure;
    if (failure === undefined || failure.kind === 'superseded') return undefined;
    const isInIncident = failure.atMs + failure.windowMs >= sinceMs;
    return isInIncident && isOutInvoluntarily(record) ? 'healthy' : undefined;
  };

const failuresInUse = ({ members, shares }: Membership): readonly Failure[] =>
  members.flatMap((member) => (isServing(member, shares) && member.record.health?.failure) || []);

/**
 * Returns the membership to publish, and stores the state of the last resort. `healthy` is the
 * membership without one, and `withView` computes that for the `lastResortView` of a time.
 */
export function decideLastResort(
  state: RegistryState,
  service: DefinedService,
  healthy: Membership,
  withView: (sinceMs: number) => Membership,
): Membership {
  const { definition } = service.stored;
  const active = activeLastResort(state, definition);
  if (active === undefined && (!healthy.isEmpty || state.catalog.failures === 0)) return healthy;
  const isOn = isProtected(state, definition.namespace, definition.name);
  if (active === undefined) return (isOn && start(state, service, withView)) || healthy;
  // An operator may change the limit during the incident.
  const untilMs = active.stored.sinceMs + limitMsOf(state, service);
  if (untilMs !== active.stored.untilMs)
    saveLastResort(state, service, { ...active.stored, untilMs });
  const { stored } = active;
  if (!isOn || state.registryTimeMs >= stored.untilMs) {
    endLastResort(state, active);
    return healthy;
  }
  const isRecovering =
    state.registryTimeMs < (stored.recoveryEndMs ?? 0) &&
    !healthy.members.some(({ role }: Member) => role === 'failover');
  const membership = healthy.isEmpty || isRecovering ? withView(stored.sinceMs) : undefined;
  // During a recovery, failed members must not take the traffic of a fallback that works.
  const displaces = !healthy.isEmpty && String(membership?.shares) !== String(healthy.shares);
  if (membership === undefined || displaces || failuresInUse(membership).length === 0) {
    endLastResort(state, active, 0);
    return healthy;
  }
  if (healthy.isEmpty && stored.recoveryEndMs !== undefined)
    saveLastResort(state, service, { ...stored, recoveryEndMs: undefined });
  return membership;
}

const limitMsOf = ({ protection }: RegistryState, { stored }: DefinedService): number =>
  stored.definition.protection?.lastResortMs || protection.settings.lastResortMs;

function start(
  state: RegistryState,
  service: DefinedService,
  withView: (sinceMs: number) => Membership,
): Membership | undefined {
  const { definition } = service.stored;
  const sinceMs = state.registryTimeMs;
  const membership = withView(sinceMs);
  const failures = failuresInUse(membership);
  const previous = findLastResort(state, definition)?.stored;
  const endedMs = previous && sinceMs < (previous.forgetAtMs ?? 0) ? previous.untilMs : -1;
  if (!failures.some(({ atMs }) => atMs > endedMs)) return undefined;
  saveLastResort(state, service, {
    sinceMs,
    untilMs: sinceMs + limitMsOf(state, service),
    recoveryEndMs: undefined,
    forgetAtMs: undefined,
    windowMs: failures.reduce((max, { windowMs }) => Math.max(max, windowMs), 0),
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
  if (member.record.health?.failure === undefined) return undefined;
  const wasInUse = member.published !== undefined && isLastResort(member.published.record);
  if (wasInUse === (status === 'healthy')) return undefined;
  return wasInUse ? 'last_resort_ended' : 'last_resort';
}
