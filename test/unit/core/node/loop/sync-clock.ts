// A clock whose time and iterations are advanced manually and synchronously, for tests with
// thousands of steps.
import type { Clock } from '../../../../../src/core/ports/ports.ts';

const UNIX_OFFSET_MS = 1_800_000_000_000;

export class SyncClock implements Clock {
  #nowMs = 1_000;
  #deferred: (() => void)[] = [];
  #timers: { readonly dueMs: number; readonly callback: () => void }[] = [];

  now(): number {
    return this.#nowMs;
  }

  unixNow(): number {
    return UNIX_OFFSET_MS + Math.floor(this.#nowMs);
  }

  after(delayMs: number, callback: () => void): () => void {
    const timer = { dueMs: this.#nowMs + delayMs, callback };
    this.#timers.push(timer);
    return () => {
      this.#timers = this.#timers.filter((other) => other !== timer);
    };
  }

  defer(callback: () => void): void {
    this.#deferred.push(callback);
  }

  soon(callback: () => void): void {
    this.#deferred.unshift(callback);
  }

  /** The number of callbacks deferred to the next iteration. */
  get deferredCount(): number {
    return this.#deferred.length;
  }

  /** Runs what was deferred before this call, and no more. */
  step(): void {
    const ready = this.#deferred;
    this.#deferred = [];
    for (const callback of ready) callback();
  }

  /** Runs iterations until nothing is deferred. */
  flush(): void {
    for (let steps = 0; this.#deferred.length > 0; steps++) {
      if (steps > 100_000) throw new Error('the code under test never becomes idle');
      this.step();
    }
  }

  advance(byMs: number): void {
    this.#nowMs += byMs;
    const due = this.#timers.filter((timer) => timer.dueMs <= this.#nowMs);
    this.#timers = this.#timers.filter((timer) => timer.dueMs > this.#nowMs);
    for (const timer of due) timer.callback();
  }
}
