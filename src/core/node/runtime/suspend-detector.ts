// Measures how long the machine was suspended: wall time advances during a suspend, but monotonic
// time does not.
import type { Clock } from '../../ports/ports.ts';

interface ClockJump {
  /** Monotonic time at which it was noticed. */
  readonly atMs: number;
  readonly byMs: number;
}

/**
 * The smallest jump that is recorded. It exceeds the clock drift and rounding error between two
 * checks.
 */
const MIN_JUMP_MS = 5;
const MAX_JUMPS = 16;

/** Setting the wall clock forward also counts as a suspend, because callers need an upper bound. */
export class SuspendDetector {
  readonly #clock: Clock;
  /** Wall time minus monotonic time at the last check. */
  #offsetMs: number;
  #jumps: readonly ClockJump[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#offsetMs = clock.unixNow() - clock.now();
  }

  /** Call frequently, so that a clock jump is detected close to when it happened. */
  poll(): void {
    const nowMs = this.#clock.now();
    const offsetMs = this.#clock.unixNow() - nowMs;
    const byMs = offsetMs - this.#offsetMs;
    if (Math.abs(byMs) < MIN_JUMP_MS) return;
    this.#offsetMs = offsetMs;
    if (byMs < 0) return;
    const [first, second, ...others] = this.#jumps;
    // At the limit, merge the two oldest jumps, which keeps the result an upper bound.
    const full = first !== undefined && second !== undefined && this.#jumps.length === MAX_JUMPS;
    const kept = full
      ? [{ atMs: second.atMs, byMs: first.byMs + second.byMs }, ...others]
      : this.#jumps;
    this.#jumps = [...kept, { atMs: nowMs, byMs }];
  }

  /**
   * Returns an upper bound on the time spent suspended since the monotonic time `sinceMs`, which
   * `now() - sinceMs` does not include.
   */
  suspendedMs(sinceMs: number): number {
    this.poll();
    let missingMs = 0;
    for (const jump of this.#jumps) if (jump.atMs >= sinceMs) missingMs += jump.byMs;
    return missingMs;
  }
}
