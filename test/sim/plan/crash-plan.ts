// The lives of self-registered instances: closed connections, moves, firewalls, hangs and kills.
// Drawn from a separate random generator, so the rest of the plan stays the same.
import { type Random, seededRandom } from '../../../src/shared/lib/random.ts';

export const SELF_REGISTERED = ['p21', 'p22', 'p23', 'p24'];

export type LifeEvent =
  /** With `isFiltered`, a firewall rejects every node from the start. */
  | { readonly kind: 'start'; readonly ttlMs: number; readonly isFiltered: boolean }
  /** A load balancer closes the connection. With `rejectsNode`, a firewall rejects its node from then on. */
  | { readonly kind: 'close'; readonly downMs: number; readonly rejectsNode: boolean }
  /** Connects again, and then closes the old connection while a firewall rejects every node for a time. */
  | { readonly kind: 'move'; readonly rejectsForMs: number }
  /** Sends no heartbeats for a time, and keeps its connection. */
  | { readonly kind: 'hang'; readonly forMs: number; readonly isReachable: boolean }
  /** Another program opens the port after `takenAfterMs`, if that is set. */
  | { readonly kind: 'kill'; readonly takenAfterMs?: number };

export interface LifeAction {
  readonly kind: 'life';
  readonly id: string;
  readonly event: LifeEvent;
}

type Drawn = readonly [atMs: number, client: string, action: LifeAction];

const EVENT_EVERY_MS = 1100;

const pick = <T>(random: Random, choices: readonly T[]): T =>
  choices[random.integer(0, choices.length)] as T;

function drawEvent(random: Random): LifeEvent {
  const downMs = pick(random, [0, 0, 100, 600, 2500]);
  return pick<LifeEvent>(random, [
    { kind: 'close', downMs, rejectsNode: false },
    { kind: 'close', downMs, rejectsNode: true },
    { kind: 'move', rejectsForMs: 0 },
    { kind: 'move', rejectsForMs: 500 },
    { kind: 'kill' },
    { kind: 'kill', takenAfterMs: pick(random, [0, 10, 100, 1000]) },
  ]);
}

/** In half of the runs, the instances also hang together. */
export function drawLives(seed: number, chaosMs: number, ttlMs: number): readonly Drawn[] {
  const random = seededRandom(seed ^ 0x3956c25b);
  const drawn: Drawn[] = [];
  const hangMs = random.next() < 0.5 ? random.integer(1500, chaosMs) : undefined;
  for (const id of SELF_REGISTERED.slice(random.integer(0, SELF_REGISTERED.length))) {
    const add = (atMs: number, event: LifeEvent): void =>
      void drawn.push([atMs, id, { kind: 'life', id, event }]);
    let isRunning = false;
    for (let atMs = random.integer(300, 1500); atMs < chaosMs;) {
      const start = { kind: 'start', ttlMs, isFiltered: random.next() < 0.2 } as const;
      const event: LifeEvent = isRunning ? drawEvent(random) : start;
      add(atMs, event);
      isRunning = event.kind !== 'kill';
      atMs += 2 * EVENT_EVERY_MS * random.next();
    }
    const hang = { forMs: random.integer(ttlMs, 4 * ttlMs), isReachable: random.next() < 0.5 };
    if (hangMs !== undefined) add(hangMs, { kind: 'hang', ...hang });
  }
  return drawn;
}
