// Limits the memory that a server's calls use for incomplete or unread requests. At the limit,
// stalled calls are evicted, so that a hung client cannot lock out the others.
import type { CallFailure } from './response-headers.ts';
import { MESSAGE_PREFIX_BYTES } from './message-reader.ts';
import { status } from './status.ts';

/** Requests up to this size are always accepted. */
export const SMALL_REQUEST_BYTES = 65_536 + MESSAGE_PREFIX_BYTES;
/** A call that has buffered nothing new for this long may be evicted. */
const STALL_MS = 10_000;

export const bufferLimitFailure = (maxBytes: number): CallFailure => ({
  code: status.RESOURCE_EXHAUSTED,
  details: `incomplete requests already use ${maxBytes} bytes on this node`,
});

export interface BufferOwner {
  /** Aborts the call and frees its buffers. */
  evict(): void;
}

export class RequestBuffers {
  readonly byteLimit: number;
  readonly #now: () => number;
  #bytes = 0;
  /** Calls above SMALL_REQUEST_BYTES with their last activity time, least recent first. */
  readonly #largeOwners = new Map<BufferOwner, number>();

  /** `now`: monotonic milliseconds. */
  constructor(byteLimit: number, now: () => number) {
    this.byteLimit = byteLimit;
    this.#now = now;
  }

  /** Updates a call's usage from `before` to `bytes`. Returns false if there is no capacity. */
  update(owner: BufferOwner, bytes: number, before: number): boolean {
    this.#bytes += bytes - before;
    if (before > SMALL_REQUEST_BYTES) this.#largeOwners.delete(owner);
    if (bytes <= SMALL_REQUEST_BYTES) return true;
    this.#largeOwners.set(owner, this.#now());
    return this.#bytes <= this.byteLimit || this.#freeCapacity();
  }

  #freeCapacity(): boolean {
    const cutoffMs = this.#now() - STALL_MS;
    for (const [owner, activeAtMs] of this.#largeOwners) {
      if (activeAtMs > cutoffMs) break;
      owner.evict();
      if (this.#bytes <= this.byteLimit) return true;
    }
    return false;
  }
}
