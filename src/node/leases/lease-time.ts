// Lease time: monotonic milliseconds minus this node's long pauses, so that no lease expires
// because the registry was unavailable (lease rule 5).
import type { Environment } from '../runtime/environment.ts';

type Context = Pick<Environment, 'clock'>;

/**
 * Pauses up to this length do not move deadlines. A heartbeat sent during one is read before the
 * wheel advances, so no lease is lost, and on a host that pauses repeatedly deadlines would
 * otherwise move forever. Twice the default election timeout: a node paused for longer loses its
 * leadership, unless the others were paused too.
 */
const SHORT_PAUSE_MS = 600;
/** How much of the time since the node was last seen running may have elapsed after the pause. */
const AWAKE_MS = 200;
/**
 * A node not seen running for longer than this is resuming from a long pause that is about to be
 * reported.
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
   * A long pause may have begun at any point of the preceding idle sleep, so that sleep is excluded
   * too.
   */
  pause(lengthMs: number, sleptMs: number): void {
    if (lengthMs > SHORT_PAUSE_MS) this.#pausedMs += lengthMs + sleptMs;
    this.reportedUpTo(this.#node.clock.now());
  }

  /**
   * When a paused process resumes, input is handled before the pause is reported. A long pause is
   * excluded here already, or deadlines would end up too late by its length (guarantee G8). Time
   * spent reading the backlog is not a pause: the last heartbeat read gets as long a lease as the
   * first (guarantee G7).
   */
  now(): number {
    const nowMs = this.#node.clock.now();
    const gapMs = nowMs - Math.max(this.#awakeMs, Math.min(this.#sleepUntilMs, nowMs));
    if (gapMs > PAUSE_THRESHOLD_MS) this.#unreportedMs += gapMs - AWAKE_MS;
    this.#awakeMs = nowMs;
    return nowMs - this.#unreportedMs - this.#pausedMs;
  }
}
