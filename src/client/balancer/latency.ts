// The response times of one instance as measured by this client.

/** The number of recent responses from which `fastestMs` is taken. */
const WINDOW = 8;
/** The weight of a new sample in the moving average, once there are enough samples. */
const SMOOTHING = 1 / 16;
/** Shorter times are measurement noise. */
const MIN_MS = 0.1;

export class Latency {
  readonly #recentMs: number[] = [];
  #samples = 0;
  /** The moving average; undefined before the first response. */
  averageMs: number | undefined;
  /** The fastest recent response. One slow request or GC pause does not raise it. */
  fastestMs = 0;

  record(tookMs: number): void {
    const sampleMs = Math.max(tookMs, MIN_MS);
    this.#recentMs[this.#samples % WINDOW] = sampleMs;
    this.#samples += 1;
    this.fastestMs = Math.min(...this.#recentMs);
    const averageMs = this.averageMs ?? sampleMs;
    this.averageMs = averageMs + (sampleMs - averageMs) * Math.max(SMOOTHING, 1 / this.#samples);
  }
}
