// The turn of a request that was held. Only a few have one at a time, so that a successor gets its
// requests at the pace at which it takes them, and its accept queue does not overflow.
import type { ClientRuntime } from '../core/runtime.ts';

/** A slow response does not mean that the instance accepts no more, so it delays others this long. */
const RESPONSE_MS = 20;
/** A full accept queue drops a SYN, which the kernel repeats after 1 s. */
const CONNECT_MS = 2000;
/** The pause after a failed connection attempt. */
export const RETRY_MS = 100;

export class Turn {
  readonly #runtime: ClientRuntime;
  readonly #onEnd: (hasFailed: boolean) => void;
  #timer = new AbortController();
  #state: 'connecting' | 'connected' | 'failed' | 'ended' = 'connecting';

  constructor(runtime: ClientRuntime, onEnd: (hasFailed: boolean) => void) {
    this.#runtime = runtime;
    this.#onEnd = onEnd;
    void this.#endAfter(CONNECT_MS);
  }

  connected(): void {
    if (this.#state !== 'connecting') return;
    this.#state = 'connected';
    void this.#endAfter(RESPONSE_MS);
  }

  failed(): void {
    if (this.#state !== 'connecting') return this.end();
    this.#state = 'failed';
    void this.#endAfter(RETRY_MS);
  }

  /** The response has begun, or the request has ended. This does not shorten a pause. */
  end(): void {
    if (this.#state !== 'failed') this.#finish(false);
  }

  async #endAfter(delayMs: number): Promise<void> {
    this.#timer.abort();
    const timer = new AbortController();
    this.#timer = timer;
    await this.#runtime.sleep(delayMs, timer.signal);
    if (!timer.signal.aborted) this.#finish(this.#state !== 'connected');
  }

  #finish(hasFailed: boolean): void {
    if (this.#state === 'ended') return;
    this.#state = 'ended';
    this.#timer.abort();
    this.#onEnd(hasFailed);
  }
}
