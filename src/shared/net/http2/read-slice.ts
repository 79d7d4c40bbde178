// Limits the time that one connection spends on its input in one event loop iteration.

/** Short reads add up to this fraction of a slice before a callback is scheduled to end it. */
const SHORT_FRACTION = 0.2;

export class ReadSlice {
  readonly #lengthMs: number;
  readonly #now: () => number;
  readonly #onEnd: () => void;
  /** When the slice would have begun if its reads had followed each other without a gap. */
  #startMs = 0;
  #spentMs = 0;
  #isEndScheduled = false;

  constructor(lengthMs: number, now: () => number, onEnd: () => void) {
    this.#lengthMs = lengthMs;
    this.#now = now;
    this.#onEnd = onEnd;
  }

  beginRead(): void {
    // Within one iteration the gaps count too, because they hold the work that the reads caused.
    if (!this.#isEndScheduled) this.#startMs = this.#now() - this.#spentMs;
  }

  readonly isOver = (): boolean => this.#now() - this.#startMs >= this.#lengthMs;

  /** Returns false if the connection must not read again before `onEnd`. */
  endRead(): boolean {
    this.#spentMs = this.#now() - this.#startMs;
    if (!this.#isEndScheduled && this.#spentMs >= SHORT_FRACTION * this.#lengthMs) {
      this.#isEndScheduled = true;
      setImmediate(() => {
        this.#isEndScheduled = false;
        this.#spentMs = 0;
        this.#onEnd();
      });
    }
    return this.#spentMs < this.#lengthMs;
  }
}
