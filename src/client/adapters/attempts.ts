// Tracks the attempts of one request and decides whether it may be retried.
import type { Picked } from '../balancer/picked.ts';
import type { Picker } from '../balancer/picker.ts';
import type { RetryBudget } from './retry-budget.ts';
import { IDEMPOTENT_METHODS } from '../../shared/model/routing/call-policy.ts';

export interface AttemptsParts {
  readonly picker: Picker;
  readonly budget: RetryBudget;
  readonly now: () => number;
  /** The limit for a request that was sent; 0 for the default. */
  readonly maxAttempts: () => number;
  /** The maximum number of retries of a request that was never sent. Default: 2. */
  readonly maxUnsent?: number | undefined;
  /** The affinity key of the request. */
  readonly key?: string | undefined;
}

const MAX_RETRIES = 2;
/** The instance is shutting down, or a gateway cannot reach it. */
const UNAVAILABLE_STATUSES = new Set([502, 503, 504]);

/** True if the status suggests retrying on another instance. */
export const isUnavailable = (status: number): boolean => UNAVAILABLE_STATUSES.has(status);

/** True if the method is idempotent or the request has an Idempotency-Key header. */
export const isIdempotent = (method: string, hasIdempotencyKey: boolean): boolean =>
  IDEMPOTENT_METHODS.has(method) || hasIdempotencyKey;

/** The attempts of one request, within the retry limits and the retry budget. */
export class Attempts {
  readonly #parts: AttemptsParts;
  readonly #tried = new Set<string>();

  constructor(parts: AttemptsParts) {
    this.#parts = parts;
    parts.budget.recordRequest();
  }

  /** Records an attempt and returns `picked`. */
  recordAttempt(picked: Picked): Picked {
    this.#tried.add(picked.key);
    return picked;
  }

  /**
   * Picks the instance for a redirect: the same as for `previous`, or another if that instance is
   * no longer listed. Does not count as a retry.
   */
  pickForRedirect(previous: Picked): Picked | undefined {
    return this.#parts.picker.pickAgain(previous);
  }

  /**
   * Picks another instance for a retry; undefined if there is none or no retry is allowed.
   * Retrying a request that was never sent does not use the retry budget.
   */
  another(wasSent: boolean): Picked | undefined {
    const { picker, budget, now, key } = this.#parts;
    if (!this.#isBelowLimit(wasSent)) return undefined;
    const picked = picker.pick(this.#tried, key);
    if (picked === undefined) return undefined;
    if (!wasSent || budget.take(now())) return this.recordAttempt(picked);
    picked.cancel();
    return undefined;
  }

  /** Whether an unsent request could move to an instance that is not known to fail. */
  get hasAlternative(): boolean {
    return this.#isBelowLimit(false) && this.#parts.picker.hasUsable(this.#tried);
  }

  #isBelowLimit(wasSent: boolean): boolean {
    const { maxAttempts, maxUnsent = MAX_RETRIES } = this.#parts;
    const maxRetries = (maxAttempts() || MAX_RETRIES + 1) - 1;
    return this.#tried.size <= (wasSent ? maxRetries : Math.max(maxRetries, maxUnsent));
  }
}
