// Lease rule 7: after a restart, a large fleet can need more than a TTL to connect again. While its
// first heartbeats keep arriving late, the instances that are still missing do not expire (G9).
import type { Revision } from '../../../shared/lib/ids.ts';
import { hasMissedTtl } from '../../registry/index.ts';
import type { LeaseSlots } from './lease-slots.ts';

/** Fewer late instances are no sign of an overloaded registry. */
const MIN_LATE_INSTANCES = 100;
/** The grace period ends this long after the last late heartbeat. */
const QUIET_MS = 15_000;
const MAX_GRACE_MS = 300_000;

export class ReconnectGrace {
  readonly #slots: LeaseSlots;
  readonly #electedMs: number;
  readonly #electedAt: Revision;
  /** By TTL, the number of awaited instances. */
  readonly #missing = new Map<number, number>();
  #lateArrivals = 0;
  #isReconnecting = false;
  #untilMs = Number.NEGATIVE_INFINITY;

  /** All times are lease times. */
  constructor(slots: LeaseSlots, electedMs: number, electedAt: Revision) {
    this.#slots = slots;
    this.#electedMs = electedMs;
    this.#electedAt = electedAt;
  }

  /** Call once the new leader has granted the lease of an existing instance. */
  onInherited(slot: number): void {
    const record = this.#slots.record(slot);
    if (record.generation <= this.#electedAt && !hasMissedTtl(record)) this.#setAwaited(slot, true);
  }

  /** Call before the registration is removed or replaced. */
  onEnded(slot: number): void {
    if (this.#slots.isAwaited(slot)) this.#setAwaited(slot, false);
  }

  /** Call before the lease is renewed. */
  onHeartbeat(slot: number, nowMs: number): void {
    if (!this.#slots.isAwaited(slot)) return;
    this.#setAwaited(slot, false);
    if (!this.#isLate(this.#slots.record(slot).ttlMs, nowMs)) return;
    this.#lateArrivals += 1;
    // The missing instances count too, because a storm lets only a few through at first.
    this.#isReconnecting ||= this.#lateArrivals + this.#lateMissing(nowMs) >= MIN_LATE_INSTANCES;
    if (this.#isReconnecting)
      this.#untilMs = Math.min(nowMs + QUIET_MS, this.#electedMs + MAX_GRACE_MS);
  }

  /** When to look at the lease again: at its deadline, unless the grace period covers it. */
  deadline(slot: number, nowMs: number): number {
    const deadlineMs = this.#slots.deadline(slot);
    if (this.#untilMs <= deadlineMs || !this.#isCovered(slot)) return deadlineMs;
    // A heartbeat does not move the lease on the wheel, and may set an earlier deadline.
    return Math.min(this.#untilMs, nowMs + this.#slots.record(slot).ttlMs);
  }

  /** A connected client needs at most a third of its TTL. */
  #isLate(ttlMs: number, nowMs: number): boolean {
    return ttlMs > 0 && nowMs - this.#electedMs > ttlMs / 2;
  }

  #lateMissing(nowMs: number): number {
    let late = 0;
    for (const [ttlMs, count] of this.#missing) if (this.#isLate(ttlMs, nowMs)) late += count;
    return late;
  }

  #setAwaited(slot: number, isAwaited: boolean): void {
    const { ttlMs } = this.#slots.record(slot);
    this.#slots.setAwaited(slot, isAwaited);
    this.#missing.set(ttlMs, (this.#missing.get(ttlMs) ?? 0) + (isAwaited ? 1 : -1));
  }

  /** An instance that has missed its TTL keeps the removal time of the expiry brake. */
  #isCovered(slot: number): boolean {
    return this.#slots.isAwaited(slot) && !hasMissedTtl(this.#slots.record(slot));
  }
}
