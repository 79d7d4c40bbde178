// Chooses the instances that clients write to. All processes contend for a few of them, derived
// from the shared clock. The set changes over time, so that each instance's linearizability search
// stays short in a long run.
import type { Random } from '../../../../src/shared/lib/random.ts';
import { pick } from './pick.ts';

/** The service that is also queried over DNS, so its drains last as long as the DNS TTL. */
export const DNS_SERVICE = 'stock';
export const SERVICES = ['orders', 'payments', DNS_SERVICE] as const;
/** Services that appear and disappear entirely. */
export const TRANSIENTS = Array.from({ length: 60 }, (_, number) => `guest-${number}`);
/** Starts the ids of the instances that definitions copy or reweight, and those of their copies. */
export const ROUTED_PREFIX = 'r.';
/** Starts the ids in the services that fail entirely. The failure of one changes the others. */
export const INCIDENT_PREFIX = `${ROUTED_PREFIX}incident.`;
/** Long enough never to expire during a run. */
export const LONG_TTL_MS = 3_600_000;
/** The shortest TTL that a server accepts by default. */
export const LEASE_TTL_MS = 2000;

const ERA_MS = 10_000;
const CONTENDED = ['c1', 'c2', 'c3'];
const LEASED = ['l1', 'l2', 'l3'];
const BATCHED = ['b1', 'b2', 'b3', 'b4', 'b5', 'b6'];
const OWN = Array.from({ length: 12 }, (_, number) => `p${number}`);
/** Concurrent writes per instance and process. More would make the search too expensive. */
const MAX_OPEN = 2;

export const eraAt = (atMs: number): number => Math.floor(atMs / ERA_MS);

export class Targets {
  readonly #own: string;
  readonly #open = new Map<string, number>();

  /** `own` is the process name, used for the instances that only this process writes to. */
  constructor(own: string) {
    this.#own = own;
  }

  contended = (random: Random, era: number): string => `${pick(random, CONTENDED)}.${era}`;
  leased = (random: Random, era: number): string => `${pick(random, LEASED)}.${era}`;
  own = (random: Random, era: number): string => `${pick(random, OWN)}.${this.#own}.${era}`;

  batch(random: Random, era: number): readonly string[] {
    const left = [...BATCHED];
    return Array.from({ length: random.integer(2, 5) }, () =>
      left.splice(random.integer(0, left.length), 1),
    ).flatMap((ids) => ids.map((id) => `${id}.${era}`));
  }

  any(random: Random, era: number): string {
    const draw = pick(random, [this.contended, this.leased, this.own]);
    return random.next() < 0.25 ? `${pick(random, BATCHED)}.${era}` : draw(random, era);
  }

  /** The non-expiring instances of an era that this process must remove. */
  leftovers(era: number): readonly string[] {
    const shared = [...CONTENDED, ...BATCHED].map((id) => `${id}.${era}`);
    return [...shared, ...OWN.map((id) => `${id}.${this.#own}.${era}`)];
  }

  /** Returns false if one of the instances has too many writes in flight. */
  claim(ids: readonly string[]): boolean {
    if (ids.some((id) => (this.#open.get(id) ?? 0) >= MAX_OPEN)) return false;
    for (const id of ids) this.#open.set(id, (this.#open.get(id) ?? 0) + 1);
    return true;
  }

  release(ids: readonly string[]): void {
    for (const id of ids) {
      const left = (this.#open.get(id) ?? 0) - 1;
      if (left > 0) this.#open.set(id, left);
      else this.#open.delete(id);
    }
  }
}
