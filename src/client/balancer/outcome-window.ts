// The success rate over a sliding window of ten one-second buckets.

const SECONDS = 10;
const SECOND_MS = 1000;
/** The minimum sample size. */
const MIN_SAMPLES = 10;

export class OutcomeWindow {
  readonly #successes = new Uint32Array(SECONDS);
  readonly #failures = new Uint32Array(SECONDS);
  #second: number;

  constructor(nowMs: number) {
    this.#second = Math.floor(nowMs / SECOND_MS);
  }

  add(isSuccess: boolean, nowMs: number): void {
    this.#advance(nowMs);
    const at = this.#second % SECONDS;
    const counts = isSuccess ? this.#successes : this.#failures;
    counts[at] = (counts[at] ?? 0) + 1;
  }

  /** The success rate from 0 to 1; 1 if there are too few samples. */
  successRate(nowMs: number): number {
    this.#advance(nowMs);
    const successes = sum(this.#successes);
    const all = successes + sum(this.#failures);
    return all < MIN_SAMPLES ? 1 : successes / all;
  }

  #advance(nowMs: number): void {
    const second = Math.floor(nowMs / SECOND_MS);
    const elapsed = Math.min(second - this.#second, SECONDS);
    for (let back = 0; back < elapsed; back += 1) {
      const at = (second - back) % SECONDS;
      this.#successes[at] = 0;
      this.#failures[at] = 0;
    }
    this.#second = second;
  }
}

const sum = (counts: Uint32Array): number => counts.reduce((total, count) => total + count, 0);
