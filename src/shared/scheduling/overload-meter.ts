// A node's overload signal: a leaky bucket that fills if the node is busy for over half of the time.

/** Reached after one busy second. */
const THRESHOLD_MS = 1000;
/** Overload ends at most ten seconds after its cause. */
const CAPACITY_MS = THRESHOLD_MS + 10_000;
/** The rest of a longer interval is a process pause. */
const MAX_BUSY_MS = 250;

export class OverloadMeter {
  #emptyAtMs = Number.NEGATIVE_INFINITY;

  /** Each millisecond of the interval counts `weight` times. */
  recordBusy(sinceMs: number, nowMs: number, weight = 1): void {
    const addedMs = 2 * weight * Math.min(MAX_BUSY_MS, nowMs - sinceMs);
    this.#emptyAtMs = Math.min(nowMs + CAPACITY_MS, Math.max(this.#emptyAtMs, sinceMs) + addedMs);
  }

  fill(nowMs: number): void {
    this.#emptyAtMs = nowMs + CAPACITY_MS;
  }

  isOverloaded(nowMs: number): boolean {
    return this.#emptyAtMs - nowMs > THRESHOLD_MS;
  }
}
