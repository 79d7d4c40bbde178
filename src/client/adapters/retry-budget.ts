// A retry budget of 20% of requests, so that retries do not double the load on a failing service.

const RETRY_RATIO = 0.2;
/** The burst capacity. One token pays for one retry. */
const MAX_TOKENS = 100;
/**
 * A minimum refill rate for low-traffic clients. Also the initial balance, and the highest balance
 * that this refill alone can reach.
 */
const REFILL_PER_SECOND = 10;
const SECOND_MS = 1000;

export class RetryBudget {
  #tokens = REFILL_PER_SECOND;
  #refilledAtMs: number;

  constructor(nowMs: number) {
    this.#refilledAtMs = nowMs;
  }

  recordRequest(): void {
    this.#tokens = Math.min(MAX_TOKENS, this.#tokens + RETRY_RATIO);
  }

  /** Consumes one retry. Returns false if the budget is exhausted. */
  take(nowMs: number): boolean {
    const refill = ((nowMs - this.#refilledAtMs) * REFILL_PER_SECOND) / SECOND_MS;
    this.#tokens = Math.max(this.#tokens, Math.min(REFILL_PER_SECOND, this.#tokens + refill));
    this.#refilledAtMs = nowMs;
    if (this.#tokens < 1) return false;
    this.#tokens -= 1;
    return true;
  }
}
