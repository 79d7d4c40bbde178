// A histogram of durations with fixed buckets.

const BOUNDS_MS = [0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1000, 2500] as const;

export class Histogram {
  readonly boundsMs = BOUNDS_MS;
  readonly counts: number[] = [...BOUNDS_MS.map(() => 0), 0];
  sumMs = 0;
  count = 0;
  #slowestMs = 0;

  add(tookMs: number): void {
    let bucket = 0;
    while (tookMs > (BOUNDS_MS[bucket] ?? Number.POSITIVE_INFINITY)) bucket++;
    this.counts[bucket] = (this.counts[bucket] ?? 0) + 1;
    this.sumMs += tookMs;
    this.count++;
    this.#slowestMs = Math.max(this.#slowestMs, tookMs);
  }

  /** Returns the maximum since the previous call and resets it. */
  takeSlowest(): number {
    const slowestMs = this.#slowestMs;
    this.#slowestMs = 0;
    return slowestMs;
  }
}
