// Tracks the clients' operations in flight. After `stop`, no new work starts and pauses end.
import { setTimeout as delay } from 'node:timers/promises';

export class TaskGroup {
  readonly #inFlight = new Set<Promise<unknown>>();
  readonly #sleepers = new Set<() => void>();
  #stopping = false;

  get stopping(): boolean {
    return this.#stopping;
  }

  /** Runs `work` in the background; `settled` awaits it. An error crashes the process. */
  start(work: Promise<unknown>): void {
    const ended = work.finally(() => this.#inFlight.delete(ended));
    this.#inFlight.add(ended);
  }

  /** Waits for `forMs` or until `stop` is called. */
  pause(forMs: number): Promise<void> {
    if (this.#stopping) return Promise.resolve();
    return new Promise((resolve) => {
      const wake = (): void => {
        clearTimeout(timer);
        this.#sleepers.delete(wake);
        resolve();
      };
      const timer = setTimeout(wake, Math.max(0, forMs));
      this.#sleepers.add(wake);
    });
  }

  /** Waits for `forMs` even after `stop`; used between retries. */
  backoff(forMs: number): Promise<void> {
    return delay(forMs);
  }

  stop(): void {
    this.#stopping = true;
    for (const wake of this.#sleepers) wake();
  }

  /** Calls `stop` and resolves once nothing is in flight. */
  async settled(): Promise<void> {
    this.stop();
    while (this.#inFlight.size > 0) await Promise.all(this.#inFlight);
  }
}
