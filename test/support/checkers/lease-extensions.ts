// A model of lease rule 4 that shares no code with the nodes: until when the registry may have missed
// an instance's heartbeat.
import type { Disruptions, HeartbeatRecord } from './history.ts';

interface Lease {
  readonly ttlMs: number;
  readonly registeredMs: number;
  /** Its acknowledged heartbeats, in the order of their responses. */
  readonly beats: readonly HeartbeatRecord[];
}

/** When the fleet has reconnected to the leader. All of its instances must have this TTL. */
export function reconnectedMs(
  { electedMs }: Disruptions,
  beats: readonly HeartbeatRecord[],
  ttlMs: number,
): number {
  const late = [...Map.groupBy(beats, ({ instanceId }) => instanceId).values()]
    .map((own) => own.find(({ endedAtMs }) => endedAtMs > electedMs)?.endedAtMs ?? Infinity)
    .filter((firstMs) => firstMs > electedMs + ttlMs / 2);
  if (late.length < 100) return 0;
  return Math.min(Math.max(...late.filter(Number.isFinite)) + 15_000, electedMs + 300_000);
}

export function missedUntil(
  { ttlMs, registeredMs, beats }: Lease,
  { electedMs, leader, overload }: Disruptions,
  fleetReconnectedMs: number,
): { readonly untilMs: number; readonly reason: string } {
  const renewedMs = beats.at(-1)?.endedAtMs ?? registeredMs;
  let last = { untilMs: renewedMs + ttlMs, reason: 'its TTL' };
  const extend = (untilMs: number, reason: string): void => {
    if (untilMs > last.untilMs) last = { untilMs, reason };
  };
  if (renewedMs < electedMs) {
    extend(electedMs + ttlMs, 'the election');
    extend(fleetReconnectedMs, 'the reconnection');
  }
  if (overload === undefined || last.untilMs < overload.fromMs) return last;
  const recent = beats.filter(({ endedAtMs }) => endedAtMs > electedMs).slice(-9);
  const members = new Set(recent.map(({ member }) => member));
  if (members.size !== 1 || members.has(overload.member) || overload.member === leader)
    extend(last.untilMs + Math.min(4 * overload.waitMs, 120_000), 'the overload');
  return last;
}
