// Measures how long input from clients waits before a node reads it
// (docs/design/health.md#ttls, rule 4).

/** The rest of a longer event loop iteration is a process pause. */
const MAX_ITERATION_MS = 400;

export class InputWaitMeter {
  readonly #now: () => number;
  readonly #backlogs = new WeakMap<object, { readonly atMs: number; readonly waitMs: number }>();
  #longestMs = 0;

  constructor(now: () => number) {
    this.#now = now;
  }

  record(waitMs: number): void {
    this.#longestMs = Math.max(this.#longestMs, waitMs);
  }

  /**
   * Call after each turn of a queue of new connections. Returns the wait, which counts from when the
   * queue last had no backlog.
   */
  recordQueue(queue: object, hasBacklog: boolean): number {
    if (!hasBacklog) {
      this.#backlogs.delete(queue);
      return 0;
    }
    const atMs = this.#now();
    const last = this.#backlogs.get(queue) ?? { atMs, waitMs: 0 };
    const waitMs = last.waitMs + Math.min(MAX_ITERATION_MS, atMs - last.atMs);
    this.#backlogs.set(queue, { atMs, waitMs });
    this.record(waitMs);
    return waitMs;
  }

  /** The longest wait since the last call. */
  takeLongestMs(): number {
    const waitMs = this.#longestMs;
    this.#longestMs = 0;
    return waitMs;
  }
}
