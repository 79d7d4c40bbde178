// A timing wheel over numbered slots. Arming, moving and disarming are O(1), with no timer, object
// or allocation per lease. Times are lease time: monotonic milliseconds minus the node's pauses.

export interface LeaseWheelOptions {
  readonly startMs: number;
  /** Slots are numbered from 0 to capacity - 1. */
  readonly capacity: number;
  /**
   * Bucket width: how late a due slot may be visited, in addition to the caller's tick interval.
   * Default 50.
   */
  readonly bucketMs?: number;
  /**
   * The horizon is bucketMs x buckets. Default 2048 (102 s), so a 24 h lease is visited only every
   * 102 s.
   */
  readonly buckets?: number;
}

const NONE = -1;

/** Visits slots when they are due. The lease table gives the slot numbers their meaning. */
export class LeaseWheel {
  readonly #bucketMs: number;
  readonly #buckets: number;
  // Each bucket is an intrusive doubly linked list of slot numbers.
  readonly #heads: Int32Array;
  #next: Int32Array;
  #previous: Int32Array;
  #bucketOf: Int32Array;
  // All buckets up to and including this one, counted since time 0, have been visited.
  #cursor: number;

  constructor(options: LeaseWheelOptions) {
    this.#bucketMs = options.bucketMs ?? 50;
    this.#buckets = options.buckets ?? 2048;
    this.#heads = new Int32Array(this.#buckets).fill(NONE);
    this.#next = new Int32Array(options.capacity).fill(NONE);
    this.#previous = new Int32Array(options.capacity).fill(NONE);
    this.#bucketOf = new Int32Array(options.capacity).fill(NONE);
    this.#cursor = Math.floor(options.startMs / this.#bucketMs);
  }

  /**
   * Schedules a visit of `slot` at the first `advance` at or after `atMs`. Beyond the horizon the
   * visit comes early, and the `visit` callback must re-arm the slot. Moves a slot that is already
   * armed.
   */
  arm(slot: number, atMs: number): void {
    this.disarm(slot);
    // Round up, so that a visit within the horizon is never early.
    const wanted = Math.max(Math.ceil(atMs / this.#bucketMs), this.#cursor + 1);
    const bucket = Math.min(wanted, this.#cursor + this.#buckets - 1) % this.#buckets;
    const first = this.#heads[bucket] ?? NONE;
    this.#next[slot] = first;
    this.#previous[slot] = NONE;
    if (first !== NONE) this.#previous[first] = slot;
    this.#heads[bucket] = slot;
    this.#bucketOf[slot] = bucket;
  }

  /** Does nothing for a slot that is not armed. */
  disarm(slot: number): void {
    const bucket = this.#bucketOf[slot] ?? NONE;
    if (bucket === NONE) return;
    const after = this.#next[slot] ?? NONE;
    const before = this.#previous[slot] ?? NONE;
    if (before === NONE) this.#heads[bucket] = after;
    else this.#next[before] = after;
    if (after !== NONE) this.#previous[after] = before;
    this.#bucketOf[slot] = NONE;
  }

  /**
   * Disarms and then visits every slot whose bucket has passed; `visit` may arm any slot again.
   * An earlier time than before visits nothing.
   */
  advance(nowMs: number, visit: (slot: number) => void): void {
    const target = Math.floor(nowMs / this.#bucketMs);
    // After a long gap, one revolution visits every slot.
    this.#cursor = Math.max(this.#cursor, target - this.#buckets);
    while (this.#cursor < target) {
      this.#cursor++;
      const bucket = this.#cursor % this.#buckets;
      // `visit` can only arm slots in other buckets, so this loop terminates.
      for (
        let slot = this.#heads[bucket] ?? NONE;
        slot !== NONE;
        slot = this.#heads[bucket] ?? NONE
      ) {
        this.disarm(slot);
        visit(slot);
      }
    }
  }

  /** How long `advance` will have nothing to visit, in milliseconds, up to `maxMs`. */
  idleMs(nowMs: number, maxMs: number): number {
    const last = Math.min(
      Math.floor((nowMs + maxMs) / this.#bucketMs),
      this.#cursor + this.#buckets,
    );
    for (let next = this.#cursor + 1; next <= last; next++) {
      const isEmpty = this.#heads[next % this.#buckets] === NONE;
      if (!isEmpty) return Math.max(0, next * this.#bucketMs - nowMs);
    }
    return maxMs;
  }

  grow(capacity: number): void {
    this.#next = growArray(this.#next, capacity);
    this.#previous = growArray(this.#previous, capacity);
    this.#bucketOf = growArray(this.#bucketOf, capacity);
  }
}

function growArray(array: Int32Array, capacity: number): Int32Array {
  const copy = new Int32Array(capacity).fill(NONE);
  copy.set(array);
  return copy;
}
