// Limits the services that are watched only because a request has named them: a host name may come
// from untrusted input, as in a gateway.
import type { WatchedService } from './watched-service.ts';

const MAX_REQUESTED = 1024;

export class UsedServices {
  /** The application has a handle to these. */
  readonly #held = new WeakSet<WatchedService>();
  /** The least recently used comes first. */
  readonly #requested = new Set<WatchedService>();

  /** Returns the service whose watch must end, if there is one. */
  use(service: WatchedService, by: 'handle' | 'request'): WatchedService | undefined {
    if (by === 'handle') this.#held.add(service);
    this.#requested.delete(service);
    if (!this.#held.has(service)) this.#requested.add(service);
    if (this.#requested.size <= MAX_REQUESTED) return undefined;
    const [oldest = service] = this.#requested;
    this.#requested.delete(oldest);
    return oldest;
  }
}
