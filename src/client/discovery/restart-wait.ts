// Holds requests between the departure or crash of a service's last instance and its successor.
import type { ClientRuntime } from '../core/runtime.ts';

/** Further requests fail at once. */
const MAX_HELD = 10_000;

export class RestartWait {
  /** Increases whenever an address that has refused connections is worth another attempt. */
  epoch = 0;
  readonly #runtime: ClientRuntime;
  readonly #closed: AbortSignal;
  /** For each held request, in the order of arrival, the function that releases it. */
  readonly #held = new Set<() => void>();
  #deadlineMs = Number.NEGATIVE_INFINITY;
  /** Runs only while requests are held. */
  #timer: AbortController | undefined;

  constructor(runtime: ClientRuntime, closed: AbortSignal) {
    this.#runtime = runtime;
    this.#closed = closed;
  }

  get isOn(): boolean {
    return this.#runtime.now() < this.#deadlineMs && !this.#closed.aborted;
  }

  get held(): number {
    return this.#held.size;
  }

  /** Replaces the deadline of a wait that is on. */
  start(timeoutMs: number): void {
    this.#deadlineMs = this.#runtime.now() + timeoutMs;
    if (this.#held.size === 0) return;
    if (timeoutMs === 0) return this.end();
    this.#timer?.abort();
    void this.#endAtDeadline();
  }

  end(): void {
    this.epoch++;
    this.#deadlineMs = Number.NEGATIVE_INFINITY;
    for (const release of this.#held) release();
  }

  /**
   * Resolves with true when the wait ends, or at once with false if it is off or full. Rejects with
   * the signal's reason.
   */
  async hold(signal?: AbortSignal): Promise<boolean> {
    signal?.throwIfAborted();
    if (!this.isOn || this.#held.size >= MAX_HELD) return false;
    // Many requests may share one signal, and Node warns above 10 listeners.
    const cancelled = signal && AbortSignal.any([signal]);
    await new Promise<void>((resolve) => {
      const release = (): void => {
        cancelled?.removeEventListener('abort', release);
        this.#held.delete(release);
        if (this.#held.size === 0) this.#timer?.abort();
        resolve();
      };
      cancelled?.addEventListener('abort', release);
      if (this.#held.add(release).size === 1) void this.#endAtDeadline();
    });
    signal?.throwIfAborted();
    return true;
  }

  async #endAtDeadline(): Promise<void> {
    const timer = new AbortController();
    this.#timer = timer;
    const allowExit = this.#runtime.keepAlive?.();
    const signal = AbortSignal.any([timer.signal, this.#closed]);
    await this.#runtime.sleep(this.#deadlineMs - this.#runtime.now(), signal);
    allowExit?.();
    if (!timer.signal.aborted) this.end();
  }
}
