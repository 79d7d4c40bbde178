// LRU cache of encoded lists. An entry subscribes to its services and is dropped when one changes.
// A change outside the client's visible scope does not drop the entry, because the slower response
// after a cache miss would reveal that change.
import type { Revision } from '../../shared/lib/ids.ts';
import type { ServiceScope, Subscription, WatchHub } from '../../core/ports/watch-hub.ts';
import type { Change } from '../../core/registry/index.ts';

/** A complete list that fits in one page. */
interface CachedPage {
  /** The encoded items. Only their length in bytes matters to the cache. */
  readonly items: { readonly length: number };
}

interface Entry<Page> {
  readonly page: Page;
  /** The page is valid from this revision up to the current one. */
  readonly builtAt: Revision;
  readonly subscription: Subscription;
  readonly bytes: number;
}

/**
 * Call it with the built page or with undefined if there is none. The page is stored unless a
 * service that it covers has changed meanwhile. Only the first call counts.
 */
export type FinishBuild<Page> = (page: Page | undefined) => void;

/** Estimated memory for an entry's bookkeeping: its subscription and response metadata. */
const ENTRY_OVERHEAD_BYTES = 1024;
/** One list may use up to this fraction of the cache. */
const MAX_ENTRY_SHARE = 1 / 8;

export class ListCache<Page extends CachedPage> {
  readonly #hub: Pick<WatchHub, 'subscribe'>;
  readonly #maxBytes: number;
  /** Least recently used first. */
  readonly #entries = new Map<string, Entry<Page>>();
  #bytes = 0;

  /** A `maxBytes` of 0 disables the cache. */
  constructor(hub: Pick<WatchHub, 'subscribe'>, maxBytes: number) {
    this.#hub = hub;
    this.#maxBytes = maxBytes;
  }

  get size(): number {
    return this.#entries.size;
  }

  /** Returns the page at revision `at`, or undefined on a miss. */
  get(key: string, at: Revision): Page | undefined {
    const entry = this.#entries.get(key);
    if (entry === undefined || entry.builtAt > at) return undefined;
    this.#entries.delete(key);
    this.#entries.set(key, entry);
    return entry.page;
  }

  /** Starts tracking changes for a page that is built at the current revision, `builtAt`. */
  beginBuild(
    key: string,
    builtAt: Revision,
    scope: ServiceScope,
    isOutdatedBy: (change: Change) => boolean = () => true,
  ): FinishBuild<Page> {
    let isStale = false;
    let isFinished = false;
    const invalidate = (): void => {
      isStale = true;
      subscription.close();
      if (this.#entries.get(key)?.subscription === subscription) this.#drop(key);
    };
    const subscription = this.#hub.subscribe(scope, {
      changed: (_, change) => (isOutdatedBy(change) ? invalidate() : undefined),
      reset: invalidate,
    });
    return (page) => {
      if (isFinished) return;
      isFinished = true;
      if (page === undefined || isStale) return subscription.close();
      // The items count twice, because the cached response holds a copy.
      const bytes = 2 * page.items.length + key.length + ENTRY_OVERHEAD_BYTES;
      if (bytes > this.#maxBytes * MAX_ENTRY_SHARE) return subscription.close();
      this.#drop(key);
      this.#entries.set(key, { page, builtAt, subscription, bytes });
      this.#bytes += bytes;
      for (const oldest of this.#entries.keys()) {
        if (this.#bytes <= this.#maxBytes) break;
        this.#drop(oldest);
      }
    };
  }

  #drop(key: string): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    this.#entries.delete(key);
    this.#bytes -= entry.bytes;
    entry.subscription.close();
  }
}
