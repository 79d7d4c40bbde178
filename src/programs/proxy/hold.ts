// A request or connection that is held until its service has an instance again. The proxy keeps
// reading its input, within limits, because a client's FIN arrives only after that input.
import { NoInstanceError, type Picked } from '../../client/index.ts';
import type { Route } from './route.ts';

const MIB = 1 << 20;
/** Input beyond this stays in the kernel. */
const MAX_READ_BYTES = MIB;
/** The same for all holds together. */
const MAX_TOTAL_READ_BYTES = 32 * MIB;
/** A head and a first read cannot stay in the kernel. Beyond this total, their request fails. */
const MAX_TOTAL_BYTES = 128 * MIB;
/** The approximate memory of a Buffer without its content. */
const PART_OVERHEAD_BYTES = 256;

let totalBytes = 0;

export class Hold {
  /** False once the hold has ended, with or without an instance. */
  isActive = true;
  readonly #route: Route;
  readonly #cancel = new AbortController();
  #bytes = 0;

  constructor(route: Route) {
    this.#route = route;
  }

  get mayRead(): boolean {
    return this.isActive && this.#bytes < MAX_READ_BYTES && totalBytes < MAX_TOTAL_READ_BYTES;
  }

  /** Rejects with a NoInstanceError if the wait ends without an instance, or after `cancel`. */
  async pick(key: string | undefined): Promise<Picked> {
    try {
      return await this.#route.balancer.successor(this.#cancel.signal, key);
    } finally {
      this.#end();
    }
  }

  /** Records the input that is in memory. Cancels the hold if that exceeds the limit. */
  setInput(bytes: number, parts: number): void {
    if (!this.isActive) return;
    const growth = bytes + parts * PART_OVERHEAD_BYTES - this.#bytes;
    this.#bytes += growth;
    totalBytes += growth;
    if (totalBytes <= MAX_TOTAL_BYTES) return;
    this.cancel(`held requests already use ${MAX_TOTAL_BYTES / MIB} MiB: retry later`);
  }

  /** Returns the error with which `pick` rejects. */
  cancel(reason = 'the client closed its connection while it was held'): NoInstanceError {
    const error = new NoInstanceError(this.#route.name.service, reason);
    this.#end();
    this.#cancel.abort(error);
    return error;
  }

  #end(): void {
    if (this.isActive) totalBytes -= this.#bytes;
    this.isActive = false;
  }
}
