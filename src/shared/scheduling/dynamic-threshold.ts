// Shares a limit between namespaces or teams without fixed quotas (docs/design/routing.md).
import { addCount } from './owner-counts.ts';

/**
 * What an owner that uses `own` of `total` may use. The owners share twice the limit, and
 * none may use more than stays free. One alone gets the whole limit.
 */
export const thresholdOf = (limit: number, own: number, total: number): number =>
  limit - (total - own) / 2;

/** The same for a `max` that the total must not exceed. One owner alone gets half of it. */
export const shareOf = (max: number, own: number, total: number): number =>
  Math.max(0, Math.ceil(thresholdOf(max / 2, own, total)));

/** Applies `thresholdOf` to work in flight, which cannot be reclaimed as FairLimit would. */
export class ThresholdLimit {
  readonly limit: number;
  readonly #used = new Map<string, number>();
  #total = 0;

  constructor(limit: number) {
    this.limit = limit;
  }

  get total(): number {
    return this.#total;
  }

  fits(team: string, amount = 1): boolean {
    const own = this.#used.get(team) ?? 0;
    return amount === 0 || own + amount <= thresholdOf(this.limit, own, this.#total);
  }

  adjust(team: string, change: number): void {
    addCount(this.#used, team, change);
    this.#total += change;
  }
}
