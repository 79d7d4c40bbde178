// Makes a gRPC client try its next address. Such a client returns to the first address that
// completes the HTTP/2 handshake, whatever happens to its streams afterwards (docs/adr/0057).
import type { Clock } from '../../ports/ports.ts';

/** A client that has not reconnected by then went elsewhere. */
const EXPIRY_MS = 10_000;
/** Covers the backoff of a client that has lost a few streams. */
const CLOSE_ALL_MS = 5000;

interface Due {
  /** The number of connections to close. */
  count: number;
  readonly closesAllUntilMs: number;
  readonly cancel: () => void;
}

export class Redirects {
  readonly #clock: Clock;
  /** By client address. */
  readonly #due = new Map<string, Due>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Closes one later connection from this address. If that has not kept a client away, another
   * program made the connection, such as a load balancer's health check, so all are closed.
   */
  add(address: string): void {
    const before = this.#due.get(address);
    before?.cancel();
    this.#due.set(address, {
      count: (before?.count ?? 0) + 1,
      closesAllUntilMs:
        before?.count === 0 ? this.#clock.now() + CLOSE_ALL_MS : (before?.closesAllUntilMs ?? 0),
      cancel: this.#clock.after(EXPIRY_MS, () => this.#due.delete(address)),
    });
  }

  /** Whether to close a new connection. Only an outdated node closes all: it may be the last one. */
  take(address: string, isOutdated: boolean): boolean {
    const due = this.#due.get(address);
    if (due === undefined) return false;
    if (due.count === 0) return isOutdated && this.#clock.now() < due.closesAllUntilMs;
    due.count--;
    return true;
  }
}
