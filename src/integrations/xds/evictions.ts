// Decides when a node that is not current ends an xDS stream. A client that keeps returning has no
// better node, and each stream that ends early lengthens its backoff, so the node then keeps it.
import type { Clock } from '../../core/ports/ports.ts';
import type { NodeHealth } from '../../api/grpc/redirects.ts';

export interface Evictable {
  /** The same on each of a client's streams. */
  readonly clientKey: string;
  evict(): void;
}

/** Enough for a new client to receive its listeners, clusters and endpoints. */
const SHORT_STAY_MS = 1000;
/** Longer than gRPC's longest backoff, so that the client reconnects at once. */
const LONG_STAY_MS = 150_000;
/** The short stays of a client while another member is known to be current, and while none is. */
const SHORT_STAYS = { outdated: 5, notCurrent: 2 };
/** Spreads the reconnections of a node's streams. */
const SPREAD_MS = 500;
const MAX_CLIENTS = 10_000;

export class Evictions {
  readonly #node: NodeHealth;
  readonly #clock: Clock;
  /** Each stream, with a function that cancels its eviction if one is scheduled. */
  readonly #streams = new Map<Evictable, (() => void) | undefined>();
  /** How often each client was evicted since this node was last current. */
  readonly #counts = new Map<string, number>();
  #scheduledFor: keyof typeof SHORT_STAYS | 'current';

  constructor(node: NodeHealth, clock: Clock) {
    this.#node = node;
    this.#clock = clock;
    this.#scheduledFor = this.#health;
    node.onHealthChange(() => this.#reschedule());
  }

  /** Returns a function to call when the stream ends. */
  add(stream: Evictable): () => void {
    this.#reschedule();
    this.#schedule(stream, SHORT_STAY_MS);
    return () => {
      this.#streams.get(stream)?.();
      this.#streams.delete(stream);
    };
  }

  get #health(): keyof typeof SHORT_STAYS | 'current' {
    if (this.#node.isCurrent) return 'current';
    return this.#node.isOutdated ? 'outdated' : 'notCurrent';
  }

  #reschedule(): void {
    const [before, health] = [this.#scheduledFor, this.#health];
    if (health === before) return;
    this.#scheduledFor = health;
    if (health === 'current') this.#counts.clear();
    // The streams of a node that was current have had their resources.
    const stayMs = before === 'current' ? 0 : SHORT_STAY_MS;
    let position = 0;
    for (const [stream, cancel] of this.#streams) {
      cancel?.();
      this.#schedule(stream, stayMs + (position++ % SPREAD_MS));
    }
  }

  #schedule(stream: Evictable, shortStayMs: number): void {
    const health = this.#scheduledFor;
    if (health === 'current') return void this.#streams.set(stream, undefined);
    const count = this.#counts.get(stream.clientKey) ?? 0;
    const stayMs = count < SHORT_STAYS[health] ? shortStayMs : LONG_STAY_MS;
    const cancel = this.#clock.after(stayMs, () => {
      if (this.#counts.size >= MAX_CLIENTS) this.#counts.clear();
      this.#counts.set(stream.clientKey, count + 1);
      stream.evict();
    });
    this.#streams.set(stream, cancel);
  }
}
