// Sliding-window counters, per name and in total.

interface Slice {
  readonly beganMs: number;
  readonly counts: Map<string, number>;
}

/** The window is divided into this many slices and expires one slice at a time. */
const SLICES = 30;

export class RecentCounts {
  readonly #windowMs: number;
  readonly #slices: Slice[] = [];
  readonly #counts = new Map<string, number>();
  #total = 0;

  constructor(windowMs: number) {
    this.#windowMs = windowMs;
  }

  /** A negative `count` undoes an earlier `add`. `nowMs` must not decrease. */
  add(name: string, count: number, nowMs: number): void {
    this.#evict(nowMs);
    let slice = this.#slices.at(-1);
    if (slice === undefined || nowMs >= slice.beganMs + this.#windowMs / SLICES) {
      slice = { beganMs: nowMs, counts: new Map() };
      this.#slices.push(slice);
    }
    increment(slice.counts, name, count);
    increment(this.#counts, name, count);
    this.#total += count;
  }

  countOf(name: string, nowMs: number): number {
    this.#evict(nowMs);
    return this.#counts.get(name) ?? 0;
  }

  total(nowMs: number): number {
    this.#evict(nowMs);
    return this.#total;
  }

  #evict(nowMs: number): void {
    for (
      let slice = this.#slices[0];
      slice !== undefined && slice.beganMs + this.#windowMs <= nowMs;
      slice = this.#slices[0]
    ) {
      this.#slices.shift();
      for (const [name, count] of slice.counts) {
        increment(this.#counts, name, -count);
        this.#total -= count;
      }
    }
  }
}

function increment(counts: Map<string, number>, name: string, by: number): void {
  const count = (counts.get(name) ?? 0) + by;
  if (count === 0) counts.delete(name);
  else counts.set(name, count);
}
