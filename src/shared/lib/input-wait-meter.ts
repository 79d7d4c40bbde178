// Measures how long input from clients waits before a node reads it (ARCHITECTURE.md, lease rule 8).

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
   * Call after each turn of a queue of new connections. A client that times out in it connects again,
   * so the wait counts from when the queue was last empty.
   */
  recordQueue(queue: object, hasBacklog: boolean): void {
    if (!hasBacklog) return void this.#backlogs.delete(queue);
    const atMs = this.#now();
    const last = this.#backlogs.get(queue) ?? { atMs, waitMs: 0 };
    const waitMs = last.waitMs + Math.min(MAX_ITERATION_MS, atMs - last.atMs);
    this.#backlogs.set(queue, { atMs, waitMs });
    this.record(waitMs);
  }

  /** The longest wait since the last call. */
  takeLongestMs(): number {
    const waitMs = this.#longestMs;
    this.#longestMs = 0;
    return waitMs;
  }
}
