// Token bucket for resets, pings and empty frames (flood protection).

export interface TokenBucketLimits {
  readonly burst: number;
  readonly perSecond: number;
}

export class TokenBucket {
  readonly #limits: TokenBucketLimits;
  readonly #now: () => number;
  #tokens: number;
  #refilledAtMs: number;

  /** `now`: monotonic milliseconds. */
  constructor(limits: TokenBucketLimits, now: () => number) {
    this.#limits = limits;
    this.#now = now;
    this.#tokens = limits.burst;
    this.#refilledAtMs = now();
  }

  /** Returns false if the bucket is exhausted. */
  spend(tokens: number): boolean {
    if (this.#tokens < tokens) {
      const nowMs = this.#now();
      const { burst, perSecond } = this.#limits;
      this.#tokens = Math.min(
        burst,
        this.#tokens + ((nowMs - this.#refilledAtMs) * perSecond) / 1000,
      );
      this.#refilledAtMs = nowMs;
    }
    this.#tokens -= tokens;
    return this.#tokens >= 0;
  }
}
