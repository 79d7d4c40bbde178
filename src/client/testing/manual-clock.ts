// A manual clock for tests. Advancing it runs due timers in order.
import { seededRandom } from '../../shared/lib/random.ts';
import type { ClientRuntime } from '../core/runtime.ts';

interface Sleeper {
  readonly dueAtMs: number;
  readonly wake: () => void;
}

const START_UNIX_MS = Date.UTC(2030, 0, 1);

/** Waits one macrotask, which flushes all pending microtasks. */
const settle = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

export class ManualClock implements ClientRuntime {
  /** On this clock, a held request would block a test that does not expect it for ever. */
  readonly defaultRestartTimeoutMs = 0;
  readonly #random = seededRandom(1);
  readonly #sleepers = new Set<Sleeper>();
  #nowMs = 0;

  now(): number {
    return this.#nowMs;
  }

  unixNow(): number {
    return START_UNIX_MS + this.#nowMs;
  }

  random(): number {
    return this.#random.next();
  }

  sleep(delayMs: number, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        this.#sleepers.delete(sleeper);
        signal?.removeEventListener('abort', wake);
        resolve();
      };
      const sleeper: Sleeper = { dueAtMs: this.#nowMs + delayMs, wake };
      if (signal?.aborted === true) return resolve();
      this.#sleepers.add(sleeper);
      signal?.addEventListener('abort', wake, { once: true });
    });
  }

  async advance(byMs: number): Promise<void> {
    const untilMs = this.#nowMs + byMs;
    await settle();
    for (;;) {
      const dueAtMs = Math.min(...[...this.#sleepers].map((sleeper) => sleeper.dueAtMs));
      if (dueAtMs > untilMs) break;
      this.#nowMs = Math.max(this.#nowMs, dueAtMs);
      for (const sleeper of this.#sleepers) {
        if (sleeper.dueAtMs <= this.#nowMs) sleeper.wake();
      }
      await settle();
    }
    this.#nowMs = untilMs;
  }
}
