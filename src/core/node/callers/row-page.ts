// Merges the rows of equal keys, and keeps only the first `limit` of them in key order.
import type { CallerRow } from '../../ports/callers.ts';

export const MAX_IN_USE_SHOWN = 5;

export class RowPage {
  readonly #after: string;
  readonly #limit: number;
  #rows = new Map<string, CallerRow>();
  /** No later key can be on the page. */
  #last: string | undefined;

  constructor({ after, limit }: { readonly after: string; readonly limit: number }) {
    this.#after = after;
    this.#limit = limit;
  }

  accepts(key: string): boolean {
    return key > this.#after && (this.#last === undefined || key <= this.#last);
  }

  add(key: string, row: CallerRow): void {
    const known = this.#rows.get(key);
    this.#rows.set(key, known === undefined ? row : merged(known, row));
    if (this.#rows.size < 2 * this.#limit) return;
    const first = this.#sorted();
    this.#rows = new Map(first);
    this.#last = first.at(-1)?.[0];
  }

  rows(): readonly CallerRow[] {
    return this.#sorted().map(([, row]) => row);
  }

  #sorted(): readonly (readonly [string, CallerRow])[] {
    return [...this.#rows].toSorted((a, b) => (a[0] < b[0] ? -1 : 1)).slice(0, this.#limit);
  }
}

const merged = (one: CallerRow, other: CallerRow): CallerRow => ({
  ...one,
  streams: one.streams + other.streams,
  drainsWait: one.drainsWait || other.drainsWait,
  behindMs: Math.max(one.behindMs, other.behindMs),
  inUse: [...new Set([...one.inUse, ...other.inUse])].toSorted().slice(0, MAX_IN_USE_SHOWN),
  idleMs: Math.min(one.idleMs, other.idleMs),
});
