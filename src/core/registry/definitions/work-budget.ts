// Limits the urgent work that one log entry does for one namespace (docs/design/routing.md). The
// unit is the work of writing one record of up to 1 KiB. Changing a number requires a new command
// level.
import { PROTECTION_LEVEL } from '../../../shared/model/levels/replay-levels.ts';
import type { DefinedService } from '../state/defined-services.ts';

/** For the services that would be empty until the next follow-up entry. */
export const URGENT_BUDGET = 7500;
/** For finding the selectors that match instances. */
export const MATCH_BUDGET = 4000;
/** For marking services as incomplete. */
export const MARK_BUDGET = 250;
/** Testing this many conditions in the selector index, or this many matches, is one unit. */
export const CONDITIONS_PER_UNIT = 1024;
export const MATCHES_PER_UNIT = 32;
/** Rules of this size double the work of examining an instance. */
const RULES_BYTES_PER_UNIT = 2048;

export const complexityOf = ({ size }: DefinedService): number =>
  1 + Math.floor(size / RULES_BYTES_PER_UNIT);

/** Each namespace has its own budget, because a batch of expiries can span namespaces. */
export class WorkBudget {
  readonly #units: number;
  readonly #spent = new Map<string, number>();

  constructor(level: number, units: number) {
    this.#units = level < PROTECTION_LEVEL ? Infinity : units;
  }

  has(namespace: string): boolean {
    return (this.#spent.get(namespace) ?? 0) < this.#units;
  }

  spend(namespace: string, units: number): void {
    this.#spent.set(namespace, (this.#spent.get(namespace) ?? 0) + units);
  }
}
