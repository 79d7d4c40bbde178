// A fair limit on the memory of large responses that clients have not read yet. No response waits
// for capacity: at the limit, the connections of stalled responses are closed.
import { type Claim, FairLimit } from '../../shared/scheduling/fair-limit.ts';
import { RegistryError } from '../../shared/model/protocol/registry-error.ts';
import type { Clock } from '../../core/ports/ports.ts';

/** Responses up to this size are not counted. */
export const SMALL_RESPONSE_BYTES = 65_536;
const MAX_BYTES = 256 << 20;
const POLL_MS = 500;
/** How long a response is stalled before one of the same owner, or of any owner, replaces it. */
const OWN_STALL_MS = 2000;
const STALL_MS = 10_000;

interface UnreadResponse extends Claim {
  /** A body that several responses share is counted for only one of them. */
  readonly body: object;
  readonly sizeBytes: number;
  /** Changes while the client reads. Undefined once the response is sent or abandoned. */
  progress(): number | undefined;
}

export class UnreadResponses {
  readonly #clock: Pick<Clock, 'now' | 'after'>;
  readonly #maxBytes: number;
  readonly #limit: FairLimit;
  /** The last progress of each response, and when it was first seen. */
  readonly #open = new Map<UnreadResponse, { progress?: number; sinceMs: number }>();
  readonly #countedFor = new Map<object, UnreadResponse>();
  #isPolling = false;

  constructor(clock: Pick<Clock, 'now' | 'after'>, maxBytes = MAX_BYTES) {
    this.#clock = clock;
    this.#maxBytes = maxBytes;
    this.#limit = new FairLimit(maxBytes);
  }

  /** Call just before the response is written. Throws resourceExhausted, so it is only for reads. */
  add(response: UnreadResponse): void {
    if (!this.#countedFor.has(response.body) && !this.#limit.fits(response.sizeBytes)) {
      this.#poll();
      this.#evictStalled(response);
    }
    if (!this.#count(response)) {
      const problem = `too many unread responses on this node, limit ${this.#maxBytes} bytes: read the earlier ones first`;
      throw new RegistryError('resourceExhausted', problem, { retryAfterMs: OWN_STALL_MS });
    }
    this.#open.set(response, { sinceMs: this.#clock.now() });
    this.#schedule();
  }

  #count(response: UnreadResponse): boolean {
    if (this.#countedFor.has(response.body)) return true;
    if (!this.#limit.acquire(response, Math.min(response.sizeBytes, this.#maxBytes))) return false;
    this.#countedFor.set(response.body, response);
    return true;
  }

  #remove(response: UnreadResponse): void {
    this.#open.delete(response);
    this.#limit.release(response);
    if (this.#countedFor.get(response.body) === response) this.#countedFor.delete(response.body);
  }

  #evictStalled({ owner, sizeBytes }: UnreadResponse): void {
    const nowMs = this.#clock.now();
    for (const [response, { sinceMs }] of this.#open) {
      if (this.#limit.fits(sizeBytes)) return;
      if (nowMs - sinceMs < (response.owner.name === owner.name ? OWN_STALL_MS : STALL_MS))
        continue;
      this.#remove(response);
      response.evict();
    }
  }

  #poll(): void {
    const sinceMs = this.#clock.now();
    for (const [response, last] of this.#open) {
      const progress = response.progress();
      if (progress === undefined) this.#remove(response);
      else if (!this.#count(response)) response.evict();
      else if (progress !== last.progress) this.#open.set(response, { progress, sinceMs });
    }
  }

  #schedule(): void {
    if (this.#isPolling || this.#open.size === 0) return;
    this.#isPolling = true;
    this.#clock.after(POLL_MS, () => {
      this.#isPolling = false;
      this.#poll();
      this.#schedule();
    });
  }
}
