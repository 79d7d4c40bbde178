// Checks lease expiry. No instance expires within a TTL of sending an acknowledged heartbeat (G7).
// A stable leader detects missed heartbeats in time (G8). An instance that keeps sending heartbeats
// never expires, whatever happens to the registry (G9). Only a killed one is marked as crashed (G30).
import type {
  HeartbeatRecord,
  ChangeRecord,
  History,
  KeepAliveRecord,
  KillRecord,
  LeaseHistory,
  Violation,
} from './history.ts';
import { isSilentAfter } from './instance-text.ts';
import { missedUntil, reconnectedMs } from './lease-extensions.ts';
import type { RevisionOrder } from './revision-order.ts';

/** One registration, from its put to its end. */
interface Registration {
  readonly instanceId: string;
  readonly generation: number;
  readonly ttlMs: number;
  readonly from: TimeBounds;
  /** Infinity if the instance is still registered. */
  end: TimeBounds;
  expired: boolean;
  /** Whether the last change left it out of rotation for missed heartbeats. */
  silent: boolean;
  /** When it first left rotation for missed heartbeats without being removed. */
  silentMs?: number;
  /** Each time that it was marked as having missed its TTL, instead of being removed. */
  readonly marks: TimeBounds[];
  /** Each time that it was marked as crashed. */
  readonly crashes: TimeBounds[];
  /** No heartbeat has followed the last of them. */
  isCrashed: boolean;
}

/** Bounds on when a change was first applied. They are equal if the exact time is known. */
interface TimeBounds {
  readonly earliestMs: number;
  readonly latestMs: number;
}

const NEVER: TimeBounds = {
  earliestMs: Number.POSITIVE_INFINITY,
  latestMs: Number.POSITIVE_INFINITY,
};

/** The allowed time between heartbeat rounds, including the call's latency. */
const KEEP_SLACK_MS = 250;
/** G8: expiry happens within TTL + 1 s + 1 %, plus a margin for delivery to watchers. */
const GRACE_MS = 1000;
const GRACE_RATIO = 0.01;
const APPLY_MS = 100;

export function checkLeases(history: History, order: RevisionOrder): readonly Violation[] {
  const { leases } = history;
  if (leases === undefined) return [];
  const found: Violation[] = [];
  const beatsOf = Map.groupBy(leases.beats, (record) => record.instanceId);
  const keepsOf = Map.groupBy(leases.keeps, (record) => record.instanceId);
  for (const registration of registrations(leases, order)) {
    const { instanceId, ttlMs, expired, end } = registration;
    found.push(...checkRemoved(registration, beatsOf.get(instanceId) ?? []));
    const known = beatsOf.get(instanceId) ?? [];
    const beats = known.filter((beat) => appliesTo(beat, registration));
    const keeps = keepsOf.get(instanceId) ?? [];
    found.push(
      ...checkMarks(registration, beats, keeps, leases),
      ...checkCrashes(registration, leases),
    );
    if (ttlMs === 0 || (!expired && end !== NEVER)) continue;
    found.push(...checkExtension(registration, beats, leases));
    if (expired) {
      found.push(
        ...checkEarly(registration, beats, leases),
        ...checkKeptAlive(registration, keeps),
      );
    } else if (leases.disruptions === undefined) {
      found.push(...checkLate(registration, beats, leases));
    }
  }
  return found;
}

/** Derives all registrations from the revision order. A generation is its first put's revision. */
function registrations(leases: LeaseHistory, order: RevisionOrder): readonly Registration[] {
  const all: Registration[] = [];
  const current = new Map<string, Registration>();
  for (let revision = 1; revision <= order.size; revision++) {
    const bounds = boundsOf(leases, revision);
    for (const change of order.get(revision) ?? []) {
      const before = current.get(change.instanceId);
      if (before !== undefined && continues(before, change)) {
        noteChange(before, change, bounds);
        continue;
      }
      if (before !== undefined) {
        before.end = bounds;
        before.expired = change.expired === true;
        current.delete(change.instanceId);
      }
      if (change.kind === 'remove') continue;
      const { instanceId, generation = 0, ttlMs = 0 } = change;
      // The generation gives the first put's revision, even if that put was not observed.
      const from = boundsOf(leases, generation === 0 ? revision : Math.min(generation, revision));
      const silent = isSilentAfter(change, false);
      const next = {
        instanceId,
        generation,
        ttlMs,
        from,
        end: NEVER,
        expired: false,
        silent,
        marks: [],
        crashes: [],
        isCrashed: false,
      };
      current.set(instanceId, next);
      all.push(next);
    }
  }
  return all;
}

function noteChange(registration: Registration, change: ChangeRecord, bounds: TimeBounds): void {
  const { mark } = change;
  registration.silent = isSilentAfter(change, registration.silent);
  if (registration.silent) registration.silentMs ??= bounds.latestMs;
  if (mark === 'silent') registration.marks.push(bounds);
  if (mark === 'crashed') registration.crashes.push(bounds);
  if (mark === 'crashed' || mark === 'heard') registration.isCrashed = mark === 'crashed';
}

function boundsOf(
  { appliedAtMs, notBeforeMs = appliedAtMs }: LeaseHistory,
  revision: number,
): TimeBounds {
  return {
    earliestMs: notBeforeMs[revision - 1] ?? 0,
    latestMs: appliedAtMs[revision - 1] ?? 0,
  };
}

/** A change of status, or the removal from the old service in a move. */
const continues = (before: Registration, change: ChangeRecord): boolean =>
  change.kind === 'put' && change.generation === before.generation;

function appliesTo(event: HeartbeatRecord | KillRecord, { generation }: Registration): boolean {
  return event.generation === 0 || event.generation === generation;
}

const describe = ({ instanceId, generation }: Registration): string =>
  `${instanceId} of generation ${generation}`;

function checkEarly(
  registration: Registration,
  beats: readonly HeartbeatRecord[],
  { clockDrift }: LeaseHistory,
): readonly Violation[] {
  const { ttlMs, from, end } = registration;
  const leaseMs = ttlMs * (1 - 2 * clockDrift) - 1;
  let lastMs = from.earliestMs;
  for (const { outcome, generation, sentAtMs, endedAtMs } of beats) {
    if (outcome !== 'acknowledged') continue;
    // A heartbeat belongs to this registration if it names it or falls within its lifetime.
    const named = generation === registration.generation && sentAtMs <= end.latestMs;
    const within = sentAtMs >= from.latestMs && endedAtMs <= end.earliestMs;
    if (named || within) lastMs = Math.max(lastMs, sentAtMs);
  }
  const endMs = end.latestMs;
  if (endMs >= lastMs + leaseMs) return [];
  const evidence = `${describe(registration)} was expired at ${endMs.toFixed(1)} ms, ${(endMs - lastMs).toFixed(1)} ms after an acknowledged heartbeat, TTL ${ttlMs} ms`;
  return [{ guarantee: 'G7', evidence }];
}

/** A protected instance is removed one TTL after its mark, so the mark must not be early either. */
function checkMarks(
  registration: Registration,
  beats: readonly HeartbeatRecord[],
  keeps: readonly KeepAliveRecord[],
  leases: LeaseHistory,
): readonly Violation[] {
  return registration.marks.flatMap((end) => {
    // A later heartbeat is acknowledged too, and revives the instance.
    const earlier = beats.filter(({ endedAtMs }) => endedAtMs < end.earliestMs);
    const marked = { ...registration, end };
    return [...checkEarly(marked, earlier, leases), ...checkKeptAlive(marked, keeps)];
  });
}

/** Unlike a missed TTL, a crash may be marked at once. The removal still waits for a TTL. */
function checkCrashes(
  registration: Registration,
  { kills = [], clockDrift }: LeaseHistory,
): readonly Violation[] {
  const { instanceId, crashes, ttlMs, end } = registration;
  const [first] = crashes;
  // A copy follows its original, which is checked.
  if (first === undefined || instanceId.includes('@')) return [];
  const own = kills.filter((one) => one.instanceId === instanceId && appliesTo(one, registration));
  const killedMs = Math.min(...own.map(({ atMs }) => atMs));
  if (first.latestMs < killedMs) {
    const evidence = `${describe(registration)} was marked as crashed at ${first.latestMs.toFixed(1)} ms while it ran`;
    return [{ guarantee: 'G30', evidence }];
  }
  const isEarly = end.latestMs < killedMs + ttlMs * (1 - 2 * clockDrift) - 1;
  if (!registration.expired || !registration.isCrashed || !isEarly) return [];
  const evidence = `${describe(registration)} was removed ${(end.latestMs - killedMs).toFixed(1)} ms after its crash, TTL ${ttlMs} ms`;
  return [{ guarantee: 'G30', evidence }];
}

/**
 * Detects a heartbeat acknowledged after a client had observed the registration's removal, which
 * means that the responding node did not confirm its authority with a quorum.
 */
function checkRemoved(
  registration: Registration,
  beats: readonly HeartbeatRecord[],
): readonly Violation[] {
  if (registration.generation === 0) return [];
  const removedMs = registration.end.latestMs;
  const late = beats.find(
    ({ outcome, generation, sentAtMs }) =>
      outcome === 'acknowledged' && generation === registration.generation && sentAtMs > removedMs,
  );
  if (late === undefined) return [];
  const evidence = `a heartbeat for ${describe(registration)} was acknowledged, sent at ${late.sentAtMs.toFixed(1)} ms, although it had ended by ${removedMs.toFixed(1)} ms`;
  return [{ guarantee: 'G7', evidence }];
}

/**
 * Detects an expiry while a client was sending heartbeats, provided that it started within the
 * first half of the first lease.
 */
function checkKeptAlive(
  registration: Registration,
  keeps: readonly KeepAliveRecord[],
): readonly Violation[] {
  const { ttlMs, from, end } = registration;
  const kept = keeps.find(
    (keep) =>
      keep.fromMs <= from.earliestMs + ttlMs / 2 - KEEP_SLACK_MS &&
      end.latestMs < keep.toMs + ttlMs - KEEP_SLACK_MS,
  );
  if (kept === undefined) return [];
  const evidence = `${describe(registration)} was expired at ${end.latestMs.toFixed(1)} ms while heartbeats were sent from ${kept.fromMs.toFixed(1)} to ${kept.toMs.toFixed(1)} ms`;
  return [{ guarantee: 'G9', evidence }];
}

/** An instance leaves rotation when its extension ends: not before (G9), and not after (G8). */
function checkExtension(
  registration: Registration,
  own: readonly HeartbeatRecord[],
  { disruptions, stable, beats: all }: LeaseHistory,
): readonly Violation[] {
  if (disruptions === undefined || stable === undefined) return [];
  const { ttlMs, from, end, silentMs: leftMs = end.latestMs } = registration;
  const beats = own.filter((beat) => beat.outcome === 'acknowledged' && beat.endedAtMs < leftMs);
  const lease = { ttlMs, registeredMs: from.latestMs, beats };
  const fleetMs = reconnectedMs(disruptions, all, ttlMs);
  const { untilMs, reason } = missedUntil(lease, disruptions, fleetMs);
  const healthyMs = Math.min(leftMs, stable.toMs);
  const evidence = `${describe(registration)} was healthy until ${healthyMs.toFixed(1)} ms, but ${reason} gives it until ${untilMs.toFixed(1)} ms`;
  if (leftMs < untilMs - GRACE_MS) return [{ guarantee: 'G9', evidence }];
  return healthyMs > untilMs + GRACE_MS ? [{ guarantee: 'G8', evidence }] : [];
}

function checkLate(
  registration: Registration,
  beats: readonly HeartbeatRecord[],
  { stable, clockDrift }: LeaseHistory,
): readonly Violation[] {
  const { ttlMs, from, silent } = registration;
  // When many instances miss heartbeats at once, some are retained for a while (lease rule 6).
  if (stable === undefined || silent) return [];
  let lastMs = Math.max(from.latestMs, stable.fromMs);
  for (const { endedAtMs } of beats) lastMs = Math.max(lastMs, endedAtMs);
  const dueMs = lastMs + ttlMs * (1 + GRACE_RATIO + clockDrift) + GRACE_MS + APPLY_MS;
  if (stable.toMs <= dueMs) return [];
  const evidence = `${describe(registration)} has had no heartbeat since ${lastMs.toFixed(1)} ms and is still registered at ${stable.toMs.toFixed(1)} ms, TTL ${ttlMs} ms`;
  return [{ guarantee: 'G8', evidence }];
}
