// Lease time: monotonic milliseconds minus this node's long pauses, so that no lease expires
// because the registry was unavailable (docs/design/health.md#ttls, rule 5).
import type { Environment } from '../runtime/environment.ts';

type Context = Pick<Environment, 'clock'>;

/**
 * Pauses up to this length do not move deadlines. A heartbeat sent during such a pause is read
 * before the timing wheel advances, so no lease is lost. If short pauses moved deadlines, nothing
 * would expire on a host that pauses repeatedly. The value is twice the default election timeout: a
 * node paused for longer loses its leadership, unless the others were paused too.
 */
const SHORT_PAUSE_MS = 600;
/**
 * The part of a long gap between two clock readings that counts as running time, because the
 * process may have resumed this long before the second reading.
 */
const AWAKE_MS = 200;
/**
 * If two clock readings are further apart than this, the process has resumed from a long pause that
 * the loop has not reported through `pause` yet.
 */
export const PAUSE_THRESHOLD_MS = SHORT_PAUSE_MS + AWAKE_MS;

export class LeaseTime {
  readonly #node: Context;
  #pausedMs = 0;
  /** The last time at which this node is known to have been running. */
  #awakeMs: number;
  /** The total of long pauses that have ended but are not yet reported. */
  #unreportedMs = 0;
  /** The end of the planned idle sleep. */
  #sleepUntilMs = Number.NEGATIVE_INFINITY;

  constructor(node: Context) {
    this.#node = node;
    this.#awakeMs = node.clock.now();
  }

  /** Records an idle sleep until `untilMs`, so that it is not mistaken for a pause. */
  sleepUntil(untilMs: number): void {
    // The new sleep must not hide a pause that has ended and is not reported yet.
    this.now();
    this.#sleepUntilMs = untilMs;
  }

  /** Converts monotonic time to lease time, assuming no unreported pause. */
  at(nowMs: number): number {
    return nowMs - this.#pausedMs;
  }

  /**
   * Returns the lease time at `nowMs`, a monotonic time up to which all pauses have been reported.
   */
  reportedUpTo(nowMs: number): number {
    this.#awakeMs = nowMs;
    this.#unreportedMs = 0;
    return nowMs - this.#pausedMs;
  }

  /**
   * Records a process pause. A long pause may have begun at any point of the preceding idle sleep,
   * so that sleep is excluded too.
   */
  pause(lengthMs: number, sleptMs: number): void {
    if (lengthMs > SHORT_PAUSE_MS) this.#pausedMs += lengthMs + sleptMs;
    this.reportedUpTo(this.#node.clock.now());
  }

  /**
   * Returns the current lease time. When a paused process resumes, input is handled before the
   * pause is reported. This method therefore excludes a long pause itself; otherwise new deadlines
   * would be too late by the pause's length (guarantee G8). Time spent reading the backlog is not a
   * pause: the last heartbeat read gets as long a lease as the first (guarantee G7).
   */
  now(): number {
    const nowMs = this.#node.clock.now();
    const gapMs = nowMs - Math.max(this.#awakeMs, Math.min(this.#sleepUntilMs, nowMs));
    if (gapMs > PAUSE_THRESHOLD_MS) this.#unreportedMs += gapMs - AWAKE_MS;
    this.#awakeMs = nowMs;
    return nowMs - this.#unreportedMs - this.#pausedMs;
  }
}
