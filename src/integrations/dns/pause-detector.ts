// Detects that the DNS thread has not run for a while, as when the process was frozen. The queries
// that have queued up arrive before the node can know that it is outdated
// (docs/design/watches-and-drains.md).
import type { Clock } from '../../core/ports/ports.ts';
import { STALE_AFTER_MS } from '../../shared/model/protocol/freshness.ts';

/** Without a timer, a pause would look like a time without queries. */
const POLL_MS = 1000;
/** The time for the node to catch up, or to learn from another member that it is outdated. */
const RECOVERY_MS = 3000;

export class PauseDetector {
  readonly #clock: Clock;
  #polledMs: number;
  #resumedMs = Number.NEGATIVE_INFINITY;
  #cancel = (): void => undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#polledMs = clock.now();
    this.#tick();
  }

  /** Whether a pause has just ended, so that the cached services may be of any age. */
  get isRecovering(): boolean {
    return this.#poll() < this.#resumedMs + RECOVERY_MS;
  }

  stop(): void {
    this.#cancel();
  }

  #tick(): void {
    this.#poll();
    this.#cancel = this.#clock.after(POLL_MS, () => this.#tick());
  }

  #poll(): number {
    const nowMs = this.#clock.now();
    if (nowMs - this.#polledMs > STALE_AFTER_MS) this.#resumedMs = nowMs;
    this.#polledMs = nowMs;
    return nowMs;
  }
}
