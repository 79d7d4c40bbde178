// Detects sustained overload with a leaky bucket, which fills while work waits.

/** The bucket drains at this rate, so it fills only if work waits for more than half of the time. */
const DRAIN_RATE = 0.5;
/** Reached after one second of backlog. */
const THRESHOLD_MS = 500;
/** Overload ends at most ten seconds after the backlog. */
const CAPACITY_MS = 5500;
/** One longer wait is a process pause. */
const MAX_WAIT_MS = 250;

export class BacklogMeter {
  readonly #weight: number;
  #levelMs = 0;
  #updatedMs = 0;
  #hasBacklog = false;

  /** Each millisecond of backlog counts `weight` times. */
  constructor(weight = 1) {
    this.#weight = weight;
  }

  /** `hasBacklog` applies until the next call. */
  record(nowMs: number, hasBacklog: boolean): void {
    const waitedMs = this.#hasBacklog ? Math.min(MAX_WAIT_MS, nowMs - this.#updatedMs) : 0;
    const levelMs = this.#levelAt(nowMs) + this.#weight * waitedMs;
    this.#levelMs = Math.max(0, Math.min(CAPACITY_MS, levelMs));
    this.#updatedMs = nowMs;
    this.#hasBacklog = hasBacklog;
  }

  isOverloaded(nowMs: number): boolean {
    return this.#levelAt(nowMs) > THRESHOLD_MS;
  }

  #levelAt(nowMs: number): number {
    return this.#levelMs - DRAIN_RATE * (nowMs - this.#updatedMs);
  }
}
