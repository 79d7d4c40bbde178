// The connection that carried the last acknowledged registration or heartbeat. A node takes its
// close as a sign of a crash, so it is kept open, and a close brings the next heartbeat forward.
import type { HoldConnection } from './connection-holds.ts';
import type { ClientRuntime } from '../runtime.ts';

/** Spreads the heartbeats of the clients that have lost the same node or load balancer. */
const JITTER_MS = 250;
const MIN_GAP_MS = 1000;

export class HeartbeatConnection {
  readonly #runtime: ClientRuntime;
  #release: (() => void) | undefined;
  #wake: (() => void) | undefined;
  /** When the extra heartbeat after a close is due. */
  #extraAtMs: number | undefined;
  #lastExtraMs = Number.NEGATIVE_INFINITY;

  constructor(runtime: ClientRuntime) {
    this.#runtime = runtime;
  }

  /** The `onResponse` of a registration or heartbeat. */
  readonly keep = (hold: HoldConnection): void => {
    const releasePrevious = this.#release;
    this.#extraAtMs = undefined;
    this.#release = hold(() => this.#onClose());
    releasePrevious?.();
  };

  release(): void {
    this.#release?.();
    this.#release = undefined;
  }

  /** Resolves at `dueAtMs`, shortly after a close, or once `stop` is aborted. */
  async sleepUntil(dueAtMs: number, stop: AbortSignal): Promise<void> {
    if (this.#extraAtMs === undefined && !stop.aborted) {
      const woken = new AbortController();
      const wake = (): void => woken.abort();
      this.#wake = wake;
      stop.addEventListener('abort', wake);
      await this.#sleepUntil(dueAtMs, woken.signal);
      stop.removeEventListener('abort', wake);
    }
    if (this.#extraAtMs === undefined) return;
    await this.#sleepUntil(Math.min(dueAtMs, this.#extraAtMs), stop);
    if (stop.aborted) return;
    this.#extraAtMs = undefined;
    this.#lastExtraMs = this.#runtime.now();
  }

  async #sleepUntil(atMs: number, signal: AbortSignal): Promise<void> {
    const pauseMs = atMs - this.#runtime.now();
    if (pauseMs > 0) await this.#runtime.sleep(pauseMs, signal);
  }

  #onClose(): void {
    const soonMs = this.#runtime.now() + JITTER_MS * this.#runtime.random();
    this.#extraAtMs = Math.max(soonMs, this.#lastExtraMs + MIN_GAP_MS);
    this.#wake?.();
  }
}
