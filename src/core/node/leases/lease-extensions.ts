// Lease rule 4: a TTL does not expire while the registry may have missed its renewal (G9). All times
// are lease times.
import type { NodeId } from '../../../shared/lib/ids.ts';
import type { LeaseSlots, Route } from './lease-slots.ts';

/** Fewer late TTLs are no sign of an overloaded registry. */
const MIN_LATE_TTLS = 100;
/** A reconnection ends this long after the last late renewal. */
const QUIET_MS = 15_000;
const MAX_RECONNECTION_MS = 300_000;

interface Extension {
  readonly untilMs: number;
  readonly reason: 'none' | 'election' | 'reconnection' | 'overload';
}

export class LeaseExtensions {
  /** The current grace period for input that waits at an overloaded member. */
  overloadMs = 0;
  readonly #slots: LeaseSlots;
  readonly #electedMs: number;
  readonly #routes = new Map<NodeId, Route>();
  /** By TTL, the number of awaited slots. */
  readonly #missing = new Map<number, number>();
  #lateArrivals = 0;
  #isReconnecting = false;
  #reconnectedMs = Number.NEGATIVE_INFINITY;

  constructor(slots: LeaseSlots, electedMs: number) {
    this.#slots = slots;
    this.#electedMs = electedMs;
  }

  /** The latest time until which the registry may have missed the slot's renewal, and why. */
  missedUntil(slot: number): Extension {
    const slots = this.#slots;
    const isAwaited = slots.isAwaited(slot) && !slots.awaitsRemoval(slot);
    let last: Extension = { untilMs: slots.deadline(slot), reason: 'none' };
    if (isAwaited) last = { untilMs: last.untilMs + slots.ttl(slot), reason: 'election' };
    if (isAwaited && this.#reconnectedMs > last.untilMs)
      last = { untilMs: this.#reconnectedMs, reason: 'reconnection' };
    if (this.overloadMs > 0 && !slots.hasClearRoute(slot))
      last = { untilMs: last.untilMs + this.overloadMs, reason: 'overload' };
    return last;
  }

  /** When to check the slot again; undefined if it is overdue at `nowMs`. */
  nextCheck(slot: number, nowMs: number): number | undefined {
    const { untilMs, reason } = this.missedUntil(slot);
    if (untilMs <= nowMs) return undefined;
    if (reason === 'none') return untilMs;
    // The grace period for overload may count down meanwhile.
    const atMs = reason === 'overload' ? (nowMs + untilMs) / 2 : untilMs;
    // A renewal does not move the slot on the wheel, and may end the extension.
    return Math.min(atMs, nowMs + this.#slots.ttl(slot));
  }

  /** The number of TTLs that a reconnection extends. */
  reconnecting(nowMs: number): number {
    return nowMs < this.#reconnectedMs ? this.#lateMissing(nowMs) : 0;
  }

  /** Call for a slot whose renewals up to `nowMs` may have gone to an earlier leader. */
  onInherited(slot: number, nowMs: number): void {
    if (this.#slots.ttl(slot) === 0 || this.#slots.awaitsRemoval(slot)) return;
    this.#slots.setDeadline(slot, nowMs);
    this.#setAwaited(slot, true);
  }

  /** Call before the slot is removed, or its registration replaced. */
  onEnded(slot: number): void {
    if (this.#slots.isAwaited(slot)) this.#setAwaited(slot, false);
    this.#slots.setRoute(slot, undefined);
  }

  /** `via` is the member that received the renewal from the client, if that is known. */
  onRenewal(slot: number, nowMs: number, via: NodeId | undefined): void {
    if (via !== undefined) {
      if (this.#routes.get(via)?.isClear !== true)
        this.#routes.set(via, { member: via, isClear: true });
      this.#slots.setRoute(slot, this.#routes.get(via));
    }
    if (!this.#slots.isAwaited(slot)) return;
    this.#setAwaited(slot, false);
    if (!this.#isLate(this.#slots.ttl(slot), nowMs)) return;
    this.#lateArrivals += 1;
    // The missing renewals count too, because a storm lets only a few through at first.
    this.#isReconnecting ||= this.#lateArrivals + this.#lateMissing(nowMs) >= MIN_LATE_TTLS;
    if (this.#isReconnecting)
      this.#reconnectedMs = Math.min(nowMs + QUIET_MS, this.#electedMs + MAX_RECONNECTION_MS);
  }

  /** Ends the route through one member, or all routes. */
  onDisrupted(member?: NodeId): void {
    for (const [via, route] of this.#routes)
      if (member === undefined || via === member) route.isClear = false;
  }

  /** A connected client needs at most a third of its TTL. */
  #isLate(ttlMs: number, nowMs: number): boolean {
    return nowMs - this.#electedMs > ttlMs / 2;
  }

  #lateMissing(nowMs: number): number {
    let late = 0;
    for (const [ttlMs, count] of this.#missing) if (this.#isLate(ttlMs, nowMs)) late += count;
    return late;
  }

  #setAwaited(slot: number, isAwaited: boolean): void {
    const ttlMs = this.#slots.ttl(slot);
    this.#slots.setAwaited(slot, isAwaited);
    this.#missing.set(ttlMs, (this.#missing.get(ttlMs) ?? 0) + (isAwaited ? 1 : -1));
  }
}
