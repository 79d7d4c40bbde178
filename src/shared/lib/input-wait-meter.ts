// Measures how long input from clients waits before a node reads it (ARCHITECTURE.md, lease rule 8).

/** Fewer connections soon get their turns, so a long wait among them is a process pause. */
export const MIN_OVERLOAD_CONNECTIONS = 32;

interface BusyPeriod {
  readonly startMs: number;
  isOverload: boolean;
}

export class InputWaitMeter {
  readonly #now: () => number;
  readonly #busyQueues = new Map<object, BusyPeriod>();
  #longestMs = 0;

  constructor(now: () => number) {
    this.#now = now;
  }

  record(waitMs: number): void {
    this.#longestMs = Math.max(this.#longestMs, waitMs);
  }

  /**
   * For a queue of new connections. A client that times out in it connects again, so its wait counts
   * from when the queue was last empty.
   */
  recordQueue(queue: object, connections: number): void {
    if (connections === 0) return void this.#busyQueues.delete(queue);
    const period = this.#busyQueues.get(queue) ?? { startMs: this.#now(), isOverload: false };
    period.isOverload ||= connections >= MIN_OVERLOAD_CONNECTIONS;
    this.#busyQueues.set(queue, period);
  }

  /** The longest wait that was recorded since the last call, or that continues in a queue. */
  takeLongestMs(): number {
    for (const { startMs, isOverload } of this.#busyQueues.values())
      if (isOverload) this.record(this.#now() - startMs);
    const waitMs = this.#longestMs;
    this.#longestMs = 0;
    return waitMs;
  }
}
