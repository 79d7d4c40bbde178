// Resolves host names with the system resolver (hosts file, search domains, DNS) and caches the
// results, so that each check does not cost a lookup.
import { lookup as lookUp } from 'node:dns/promises';
import type { Clock } from '../ports/ports.ts';

/** All addresses of a name, in the order to try them. Rejects with the error of `dns.lookup`. */
export type Lookup = (host: string) => Promise<readonly string[]>;

export const systemLookup: Lookup = async (host) =>
  (await lookUp(host, { all: true })).map(({ address }) => address);

interface CacheEntry {
  readonly addresses: Promise<readonly string[]>;
  readonly expiresAtMs: number;
}

const CACHE_TTL_MS = 30_000;
const MAX_CACHED = 10_000;

export class HostAddresses {
  readonly #clock: Clock;
  readonly #lookup: Lookup;
  readonly #cache = new Map<string, CacheEntry>();

  constructor(clock: Clock, lookup: Lookup) {
    this.#clock = clock;
    this.#lookup = lookup;
  }

  /** Concurrent lookups of a name are coalesced. Failures are not cached. */
  find(host: string): Promise<readonly string[]> {
    const nowMs = this.#clock.now();
    const cached = this.#cache.get(host);
    if (cached !== undefined && nowMs < cached.expiresAtMs) return cached.addresses;
    const addresses = this.#lookup(host);
    addresses.catch(() => this.#forget(host, addresses));
    this.#cache.delete(host);
    this.#cache.set(host, { addresses, expiresAtMs: nowMs + CACHE_TTL_MS });
    const [oldest] = this.#cache.keys();
    if (this.#cache.size > MAX_CACHED && oldest !== undefined) this.#cache.delete(oldest);
    return addresses;
  }

  /** Evicts an unreachable host, whose name may resolve differently by now. */
  evict(host: string): void {
    this.#cache.delete(host);
  }

  #forget(host: string, addresses: Promise<readonly string[]>): void {
    if (this.#cache.get(host)?.addresses === addresses) this.#cache.delete(host);
  }
}
