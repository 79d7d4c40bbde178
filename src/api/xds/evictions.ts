// Decides when a node that is not current ends an xDS stream. The node cannot know whether another
// is current, so it still serves every client, and keeps one that returns for longer each time.
import type { CallContext } from '../handlers/caller.ts';

export interface Evictable {
  /** The same on each of a client's streams. */
  readonly clientKey: string;
  evict(): void;
}

/** Enough for a new client to receive its listeners, clusters and endpoints. */
const FIRST_STAY_MS = 1000;
/** Below the 10 s in which an xDS client learns of a change (guarantee G24). */
const MAX_STAY_MS = 8000;
/** Spreads the reconnections of a node's streams. */
const SPREAD_MS = 500;
const MAX_CLIENTS = 10_000;

export class Evictions {
  readonly #context: CallContext;
  /** Each stream, with a function that cancels its eviction if one is scheduled. */
  readonly #streams = new Map<Evictable, (() => void) | undefined>();
  /** The next stay of each client that was evicted since this node was last current. */
  readonly #staysMs = new Map<string, number>();

  constructor(context: CallContext) {
    this.#context = context;
    context.node.onHealthChange(() => this.#onHealthChange());
  }

  /** Returns a function to call when the stream ends. */
  add(stream: Evictable): () => void {
    const stayMs = this.#staysMs.get(stream.clientKey) ?? FIRST_STAY_MS;
    const { isCurrent } = this.#context.node;
    this.#streams.set(stream, isCurrent ? undefined : this.#schedule(stream, stayMs));
    return () => {
      this.#streams.get(stream)?.();
      this.#streams.delete(stream);
    };
  }

  #onHealthChange(): void {
    const isStale = !this.#context.node.isCurrent;
    if (!isStale) this.#staysMs.clear();
    let position = 0;
    for (const [stream, cancel] of this.#streams) {
      if (isStale === (cancel !== undefined)) continue;
      cancel?.();
      const delayMs = position++ % SPREAD_MS;
      this.#streams.set(stream, isStale ? this.#schedule(stream, delayMs) : undefined);
    }
  }

  #schedule(stream: Evictable, stayMs: number): () => void {
    return this.#context.clock.after(stayMs, () => {
      if (this.#staysMs.size >= MAX_CLIENTS) this.#staysMs.clear();
      const nextMs = Math.min(MAX_STAY_MS, Math.max(FIRST_STAY_MS, 2 * stayMs));
      this.#staysMs.set(stream.clientKey, nextMs);
      stream.evict();
    });
  }
}
