// Groups the periodic heartbeats of many connections. Each group then costs the cluster one relay
// and one quorum round, which a heartbeat that arrives alone would need for itself.
import type { Clock } from '../../core/ports/ports.ts';

/** The longest wait. It is at most a twentieth of the client's own interval. */
const WINDOW_MS = 100;
/** A client that sends more often may be waiting for each response, and is never delayed. */
const MIN_INTERVAL_MS = 2000;

export class HeartbeatBatches {
  readonly #clock: Clock;
  readonly #lastMs = new WeakMap<object, number>();
  #releasedMs = Number.NEGATIVE_INFINITY;
  #next: Promise<void> | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves when the connection's heartbeat may proceed. Undefined if it need not wait. */
  join(connection: object): Promise<void> | undefined {
    const nowMs = this.#clock.now();
    const intervalMs = nowMs - (this.#lastMs.get(connection) ?? nowMs);
    this.#lastMs.set(connection, nowMs);
    if (intervalMs < MIN_INTERVAL_MS) return undefined;
    const delayMs = this.#releasedMs + WINDOW_MS - nowMs;
    if (delayMs <= 0) this.#releasedMs = nowMs;
    else this.#next ??= this.#releaseAfter(delayMs);
    return this.#next;
  }

  #releaseAfter(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      this.#clock.after(delayMs, () => {
        this.#next = undefined;
        this.#releasedMs = this.#clock.now();
        resolve();
      });
    });
  }
}
