// The per-connection watch limit. A connection is identified by its remote address and port.
import { RegistryError } from '../../shared/model/protocol/registry-error.ts';

export class ConnectionWatches {
  readonly #limit: number;
  readonly #byPeer = new Map<string, number>();

  constructor(limit: number) {
    this.#limit = limit;
  }

  /**
   * Counts a new watch and returns an idempotent release function. Throws resourceExhausted at the
   * limit.
   */
  admit(peer: string): () => void {
    const open = this.#byPeer.get(peer) ?? 0;
    if (open >= this.#limit) {
      throw new RegistryError(
        'resourceExhausted',
        `too many watches per connection, limit ${this.#limit}: use another connection`,
        { retryAfterMs: RETRY_MS },
      );
    }
    this.#byPeer.set(peer, open + 1);
    let released = false;
    return () => {
      if (released) return;
      released = true;
      this.#release(peer);
    };
  }

  #release(peer: string): void {
    const remaining = (this.#byPeer.get(peer) ?? 1) - 1;
    if (remaining > 0) this.#byPeer.set(peer, remaining);
    else this.#byPeer.delete(peer);
  }
}

/** A retry can succeed only after another watch on the connection has ended. */
const RETRY_MS = 5000;
