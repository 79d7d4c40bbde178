// A request or connection that is held until its service has an instance again. The proxy keeps
// reading its input, within limits, because a client's FIN arrives only after that input.
import { setImmediate, setTimeout } from 'node:timers/promises';
import { NoInstanceError, type Picked } from '../../client/index.ts';
import type { Route } from './route.ts';

const MIB = 1 << 20;
/** Input beyond this stays in the kernel. */
const MAX_READ_BYTES = MIB;
/** The same for all holds together. */
export const MAX_TOTAL_READ_BYTES = 32 * MIB;
/** A head and a first read cannot stay in the kernel. Beyond this total, their request fails. */
export const MAX_HELD_BYTES = 128 * MIB;
/** The approximate memory of a Buffer without its content. */
const PART_OVERHEAD_BYTES = 256;
/** Input that was waiting in the client's kernel arrives sooner than this. */
const QUIET_MS = 10;

export class Hold {
  readonly #route: Route;
  readonly #onMayRead: () => void;
  readonly #cancel = new AbortController();
  #phase: 'waiting' | 'reading-rest' | 'ended' = 'waiting';
  #bytes = 0;
  /** The part of `#bytes` that was within the limit for reading. */
  #readBytes = 0;
  #wasPaused = false;

  /** `onMayRead` is called when `mayRead` becomes true again. */
  constructor(route: Route, onMayRead: () => void) {
    this.#route = route;
    this.#onMayRead = onMayRead;
  }

  /** False once the hold has ended, with or without an instance. */
  get isActive(): boolean {
    return this.#phase !== 'ended';
  }

  get mayRead(): boolean {
    const isAllowed = this.#phase === 'waiting' ? !this.#wasPaused : this.isActive;
    return isAllowed && this.#bytes < MAX_READ_BYTES;
  }

  /** Rejects with a NoInstanceError if the wait ends without an instance, or after `cancel`. */
  async pick(key: string | undefined, wasTried: boolean): Promise<Picked> {
    const { balancer } = this.#route;
    const { signal } = this.#cancel;
    try {
      const picked = await (wasTried
        ? balancer.successor(signal, key)
        : balancer.first(signal, key));
      if (this.#wasPaused && this.isActive) await this.#readRest();
      if (signal.aborted) picked.cancel();
      signal.throwIfAborted();
      return picked;
    } finally {
      this.#end();
    }
  }

  /** Records the input that is in memory. Cancels the hold if that exceeds the service's share. */
  setInput(bytes: number, parts: number): void {
    if (!this.isActive) return;
    const { key, resources } = this.#route;
    const growth = bytes + parts * PART_OVERHEAD_BYTES - this.#bytes;
    if (this.#phase === 'waiting' && !resources.heldBytes.fits(key, growth)) {
      this.cancel(`its held requests already use their share of ${MAX_HELD_BYTES / MIB} MiB`);
      return;
    }
    this.#bytes += growth;
    resources.heldBytes.adjust(key, growth);
    this.#wasPaused ||= !resources.readBytes.fits(key, growth);
    if (this.#wasPaused) return;
    this.#readBytes += growth;
    resources.readBytes.adjust(key, growth);
  }

  /** Returns the error with which `pick` rejects. */
  cancel(reason = 'the client closed its connection while it was held'): NoInstanceError {
    const error = new NoInstanceError(this.#route.name.service, reason);
    this.#end();
    this.#cancel.abort(error);
    return error;
  }

  /** Reads what has waited in the kernel, because a FIN may follow it. */
  async #readRest(): Promise<void> {
    this.#phase = 'reading-rest';
    this.#onMayRead();
    for (let before = -1; this.mayRead && this.#bytes > before;) {
      before = this.#bytes;
      await setTimeout(QUIET_MS, undefined, { signal: this.#cancel.signal }).catch(() => undefined);
      // After a pause of this process, timers fire before pending input is read.
      await setImmediate();
    }
  }

  #end(): void {
    const { key, resources } = this.#route;
    if (this.isActive) {
      resources.heldBytes.adjust(key, -this.#bytes);
      resources.readBytes.adjust(key, -this.#readBytes);
    }
    this.#phase = 'ended';
  }
}
