// The incidents of protected services: instances that fail together, recover, or lose their address
// to another service. Drawn from a separate random generator, so the rest of the plan stays the same.
import { type Random, seededRandom } from '../../../src/shared/lib/random.ts';
import type { Condition } from '../../support/instance-fixture.ts';
import type { ClientAction } from './plan.ts';

/** The TTL of every short lease in a protected run, and one cycle of a simulated check. */
export const WINDOW_MS = 1400;
export const LAST_RESORT_MS = 2500;
/** The instances of `web`, which send heartbeats. */
export const WEB = ['f11', 'f12', 'f13', 'f14'];
/** The instances of `db` whose check has a port of its own, and all of them. */
export const MANAGED = ['k8', 'k9'];
export const DB = ['k6', 'k7', ...MANAGED];
/** Each has the address of the instance with its number. */
export const SUCCESSORS = [...WEB, ...DB].map((id) => `u${id.slice(1)}`);

type Drawn = readonly [atMs: number, client: string, action: ClientAction];

const FAILURES = ['gone', 'gone', 'hangs', 503] as const satisfies Condition[];

const pick = <T>(random: Random, choices: readonly T[]): T =>
  choices[random.integer(0, choices.length)] as T;

const fare = (id: string, condition: Condition): ClientAction => ({ kind: 'fare', id, condition });

const register = (id: string, service: string, ttlMs: number): ClientAction => ({
  kind: 'register',
  ids: [id],
  service,
  ttlMs,
  generation: 'any',
  retries: true,
});

/** A quarter of the runs keep the default time limit, which no run reaches. */
function drawTimeLimit(random: Random, fromMs: number): readonly Drawn[] {
  if (random.next() < 0.25) return [];
  const body = { kind: 'setProtection', isOn: undefined, lastResortMs: LAST_RESORT_MS } as const;
  return [600, 900, 1200].map((atMs) => [fromMs + atMs, 'fleet', { kind: 'send', body }]);
}

/** One incident for each service. After a restore, the instances do not register again. */
function drawIncidents(random: Random, fromMs: number, isRestored: boolean): readonly Drawn[] {
  const drawn: Drawn[] = [];
  const add = (atMs: number, action: ClientAction): void =>
    void drawn.push([fromMs + atMs, 'fleet', action]);
  for (const ids of [WEB, DB]) {
    const incidentMs = random.integer(1200, 2500);
    const spreadMs = pick(random, [100, WINDOW_MS, 2 * WINDOW_MS]);
    for (const id of ids.filter(() => random.next() < 0.8)) {
      const startMs = random.integer(300, isRestored ? 2000 : 700);
      const failsMs = Math.max(startMs, incidentMs + random.integer(0, spreadMs));
      const laterMs = failsMs + random.integer(500, 4000);
      const beats = { id, to: pick(random, ['any', 'all'] as const), forMs: failsMs - startMs };
      add(0, fare(id, 200));
      if (ids === WEB && isRestored) add(startMs, { kind: 'keep', ...beats });
      else if (ids === WEB)
        add(startMs, { kind: 'serve', service: 'web', ttlMs: WINDOW_MS, ...beats });
      else if (!isRestored) add(startMs, register(id, 'db', 0));
      add(failsMs, fare(id, pick(random, ids === WEB ? [200, 200, 200, ...FAILURES] : FAILURES)));
      const outcome = pick(random, ['recovers', 'is replaced', 'changes', 'stays'] as const);
      if (outcome === 'stays') continue;
      add(laterMs, fare(id, outcome === 'changes' ? pick(random, FAILURES) : 200));
      if (outcome === 'is replaced') add(laterMs, register(`u${id.slice(1)}`, 'batch', WINDOW_MS));
      else if (outcome === 'recovers' && ids === WEB) add(laterMs, { kind: 'keep', ...beats });
    }
  }
  return drawn;
}

/** `fromMs` is the time from which the cluster can have the command level for protection. */
export function drawProtection(seed: number, fromMs: number): readonly Drawn[] {
  const random = seededRandom(seed ^ 0x428a2f98);
  return [...drawTimeLimit(random, fromMs), ...drawIncidents(random, fromMs, false)];
}

export const drawRestoredIncidents = (random: Random): readonly Drawn[] =>
  drawIncidents(random, 0, true);
