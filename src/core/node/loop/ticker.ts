// Generates Raft ticks, one per 10 ms of monotonic time. An idle node sleeps for several ticks and
// delivers them together. A gap longer than a heartbeat interval is not replayed tick by tick,
// because only this node was paused: it is reported as a clock gap, which invalidates anything
// inferred from time.
import type { Environment } from '../runtime/environment.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';

interface Context extends Pick<Environment, 'clock' | 'options' | 'counters'> {
  readonly core: RaftHandle;
  readonly loop: { elapsed(ticks: number, gapMs: number, atMs: number, sleptMs: number): void };
}

export const TICK_MS = 10;

export class Ticker {
  readonly #node: Context;
  /** Ticks have been delivered up to this time. */
  #deliveredMs = 0;
  /** When the idle sleep ends at the latest. Work can be due only in the sleep's last tick. */
  #dueMs = 0;
  #firedMs = 0;
  /**
   * True from reading the clock until the ticks are delivered. Delivery is deferred, so that input
   * that has already arrived is handled first.
   */
  #delivering = false;
  #stopped = true;
  #cancel = (): void => undefined;

  constructor(node: Context) {
    this.#node = node;
  }

  start(): void {
    this.#stopped = false;
    this.#deliveredMs = this.#node.clock.now();
    this.#firedMs = this.#deliveredMs;
    this.#arm(1);
  }

  stop(): void {
    this.#stopped = true;
    this.#cancel();
  }

  /**
   * Called at the end of an iteration to arm the timer for `ticks` ticks after the last delivered
   * one. Nothing is due before then. If the timer last fired at least `pollMs` ago, it fires now
   * instead, which saves a separate wakeup.
   */
  sleep(ticks: number, pollMs: number): void {
    if (this.#stopped || this.#delivering) return;
    const isPollDue = this.#node.clock.now() >= this.#firedMs + pollMs;
    if (ticks > 1 && isPollDue) this.#fire();
    else this.#arm(ticks);
  }

  /**
   * Called before an iteration to deliver the idle ticks that have already passed. Nothing was due
   * in them, so they precede the queued input.
   */
  flushIdleTicks(): void {
    const untilMs = Math.min(this.#node.clock.now(), this.#dueMs - TICK_MS);
    const ticks = Math.floor((untilMs - this.#deliveredMs) / TICK_MS);
    if (ticks <= 0) return;
    this.#deliveredMs += ticks * TICK_MS;
    this.#node.core.slept(ticks);
  }

  #arm(ticks: number): void {
    const dueMs = this.#deliveredMs + ticks * TICK_MS;
    if (dueMs === this.#dueMs) return;
    this.#cancel();
    this.#dueMs = dueMs;
    const delayMs = Math.max(1, Math.ceil(dueMs - this.#node.clock.now()));
    this.#cancel = this.#node.clock.after(delayMs, () => {
      this.#node.counters.lateTimers.add(Math.max(0, this.#node.clock.now() - dueMs));
      this.#fire();
    });
  }

  #fire(): void {
    const { clock, core, options, loop } = this.#node;
    const atMs = clock.now();
    const beforeMs = this.#deliveredMs;
    this.flushIdleTicks();
    const sleptMs = this.#deliveredMs - beforeMs;
    this.#cancel();
    this.#dueMs = 0;
    this.#firedMs = atMs;
    this.#delivering = true;
    const elapsedMs = atMs - this.#deliveredMs;
    const ticks = Math.floor(elapsedMs / TICK_MS);
    this.#deliveredMs += ticks * TICK_MS;
    const gapMs = elapsedMs > options.heartbeatMs ? elapsedMs - TICK_MS : 0;
    // Deliver input that arrived while this node was not running before reporting the elapsed time.
    clock.defer(() => {
      if (this.#stopped) return;
      this.#delivering = false;
      loop.elapsed(ticks, gapMs, atMs, sleptMs);
      // Once Raft is running, the next iteration arms the timer instead.
      if (!core.running) this.#arm(1);
    });
  }
}
