// A per-instance circuit breaker. The registry may take seconds to detect a failure, and cannot
// detect one that affects only some clients.
import { OutcomeWindow } from './outcome-window.ts';
import { DEFAULT_EJECTION_MS } from '../../shared/model/routing/call-policy.ts';

const MAX_FAILURES_IN_A_ROW = 3;
const MIN_SUCCESS_RATE = 0.8;
const MAX_COOLDOWN_MS = 300_000;

export class Breaker {
  /** Undefined while the breaker is closed. */
  #openedAtMs: number | undefined;
  /** The cooldown between opening and the next probe. Doubles each time the breaker reopens. */
  #cooldownMs = 0;
  /** When the half-open probe began. */
  #probedAtMs: number | undefined;
  #failuresInARow = 0;
  /** Allocated on the first failure, since most instances never fail. */
  #outcomes: OutcomeWindow | undefined;

  get isOpen(): boolean {
    return this.#openedAtMs !== undefined;
  }

  allowsRequest(nowMs: number): boolean {
    if (this.#openedAtMs === undefined) return true;
    // One probe at a time, but a probe that never ends must not block the next.
    return nowMs >= (this.#probedAtMs ?? this.#openedAtMs) + this.#cooldownMs;
  }

  /** The time until the next probe. */
  cooldownLeftMs(nowMs: number): number {
    const sinceMs = this.#probedAtMs ?? this.#openedAtMs;
    return sinceMs === undefined ? 0 : Math.max(0, sinceMs + this.#cooldownMs - nowMs);
  }

  /** Records the start of a request. Returns true if it is the half-open probe. */
  begin(nowMs: number): boolean {
    if (this.#openedAtMs === undefined || !this.allowsRequest(nowMs)) return false;
    this.#probedAtMs = nowMs;
    return true;
  }

  /** Ends the half-open probe, so that one without a result does not delay the next. */
  endProbe(): void {
    this.#probedAtMs = undefined;
  }

  /**
   * Any successful request that started after the breaker opened closes it, even a last-resort
   * request that was not a probe.
   */
  recordSuccess(startedAtMs: number, nowMs: number): void {
    this.#failuresInARow = 0;
    this.#outcomes?.add(true, nowMs);
    if (this.#openedAtMs !== undefined && startedAtMs > this.#openedAtMs) this.#close();
  }

  /**
   * Records a failure. Returns true if the threshold for opening is reached: `maxInARow`, or the
   * default thresholds if that is 0.
   */
  recordFailure(nowMs: number, maxInARow: number): boolean {
    this.#failuresInARow += 1;
    if (maxInARow > 0) return this.#failuresInARow >= maxInARow;
    this.#outcomes ??= new OutcomeWindow(nowMs);
    this.#outcomes.add(false, nowMs);
    return (
      this.#failuresInARow >= MAX_FAILURES_IN_A_ROW ||
      this.#outcomes.successRate(nowMs) < MIN_SUCCESS_RATE
    );
  }

  open(nowMs: number, firstCooldownMs: number): void {
    const doubled = Math.min(this.#cooldownMs * 2, MAX_COOLDOWN_MS);
    this.#cooldownMs = Math.max(doubled, firstCooldownMs || DEFAULT_EJECTION_MS);
    this.#openedAtMs = nowMs;
    this.#probedAtMs = undefined;
  }

  #close(): void {
    this.#openedAtMs = undefined;
    this.#cooldownMs = 0;
    this.#probedAtMs = undefined;
    this.#failuresInARow = 0;
    this.#outcomes = undefined;
  }
}
