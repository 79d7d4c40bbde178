// Lease rule 7: after a restart, a large fleet can need more than a TTL to connect again. While its
// first heartbeats keep arriving late, the instances that are still missing do not expire (G9).
import type { Revision } from '../../lib/ids.ts';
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
  #lateInstances = 0;
  #untilMs = Number.NEGATIVE_INFINITY;

  /** All times are lease times. */
  constructor(slots: LeaseSlots, electedMs: number, electedAt: Revision) {
    this.#slots = slots;
    this.#electedMs = electedMs;
    this.#electedAt = electedAt;
  }

  /** Call before the lease is renewed. A connected client needs at most a third of its TTL. */
  onHeartbeat(slot: number, nowMs: number): void {
    const { ttlMs } = this.#slots.record(slot);
    const isLate = ttlMs > 0 && nowMs - this.#electedMs > ttlMs / 2 && this.#isAwaited(slot);
    if (!isLate || ++this.#lateInstances < MIN_LATE_INSTANCES) return;
    this.#untilMs = Math.min(nowMs + QUIET_MS, this.#electedMs + MAX_GRACE_MS);
  }

  /** When to look at the lease again: at its deadline, unless the grace period covers it. */
  deadline(slot: number, nowMs: number): number {
    const deadlineMs = this.#slots.deadline(slot);
    if (this.#untilMs <= deadlineMs || !this.#isAwaited(slot)) return deadlineMs;
    // A heartbeat does not move the lease on the wheel, and may set an earlier deadline.
    return Math.min(this.#untilMs, nowMs + this.#slots.record(slot).ttlMs);
  }

  /** Whether the instance had a valid lease at the election, and has sent no heartbeat since. */
  #isAwaited(slot: number): boolean {
    const record = this.#slots.record(slot);
    const isInherited = record.generation <= this.#electedAt && !hasMissedTtl(record);
    return isInherited && this.#slots.lastHeartbeat(slot) === record.lastHeartbeatMs;
  }
}
