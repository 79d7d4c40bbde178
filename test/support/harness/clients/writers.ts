// Write workload: registrations, removals, status changes and heartbeats of contended instances.
import { type Random, seededRandom } from '../../../../src/shared/lib/random.ts';
import { monotonicMs } from '../../monotonic-clock.ts';
import type { GenerationChoice } from '../../known-generations.ts';
import { idsOf, type WriteAction } from '../../write-action.ts';
import type { ClientContext } from './client-context.ts';
import { runOpenLoop } from './pace.ts';
import { pick, pickWeighted } from './pick.ts';
import { heartbeatOnce, registerAgain } from './heartbeats.ts';
import { eraAt, LEASE_TTL_MS, LONG_TTL_MS, SERVICES, Targets } from './targets.ts';
import { write } from './write.ts';

const PAUSE_MS = 30;
/** Per writer. */
const MAX_OPEN = 12;
const HEARTBEAT_RATIO = 0.08;
const REREGISTER_RATIO = 0.05;

/** Starts all writers of this process. */
export function startWriters(ctx: ClientContext): void {
  const { name, writers, seed } = ctx.settings;
  const targets = new Targets(name);
  for (let position = 0; position < writers; position++) {
    const random = seededRandom(seed + 7919 * (position + 1));
    const client = `${name}.writer${position}`;
    const pace = { pauseMs: PAUSE_MS, maxOpen: MAX_OPEN, random };
    ctx.work.start(runOpenLoop(ctx.work, pace, () => startOne(ctx, targets, client, random)));
  }
  if (writers > 0) ctx.work.start(cleanUp(ctx, targets, seededRandom(seed ^ 0x5f3759df)));
}

/** Returns undefined if the chosen instance has too many writes in flight. */
function startOne(
  ctx: ClientContext,
  targets: Targets,
  client: string,
  random: Random,
): Promise<unknown> | undefined {
  const roll = random.next();
  const era = eraAt(monotonicMs());
  if (roll < HEARTBEAT_RATIO) return heartbeatOnce(ctx, random, targets.any(random, era));
  const again = roll < HEARTBEAT_RATIO + REREGISTER_RATIO;
  const id = pick(random, [targets.contended, targets.leased])(random, era);
  const action = again ? undefined : randomWrite(random, targets, era);
  const ids = action === undefined ? [id] : idsOf(action);
  if (!targets.claim(ids)) return undefined;
  const done =
    action === undefined
      ? registerAgain(ctx, client, random, id)
      : write(ctx, { client, random, mark: ctx.nextMark(), searched: true }, action);
  return done.then(() => targets.release(ids));
}

function randomWrite(random: Random, targets: Targets, era: number): WriteAction {
  const draw = pickWeighted(random, [
    [5, () => register(random, [targets.contended(random, era)], LONG_TTL_MS)],
    [3, () => register(random, [targets.leased(random, era)], LEASE_TTL_MS)],
    [6, () => register(random, [targets.own(random, era)], LONG_TTL_MS)],
    [2, () => register(random, targets.batch(random, era), LONG_TTL_MS)],
    [4, () => deregister(random, targets.any(random, era))],
    [3, () => setStatus(random, targets.any(random, era))],
  ] as const);
  return draw();
}

const randomRetries = (random: Random): boolean => random.next() < 0.75;
const pickGeneration = (random: Random): GenerationChoice =>
  pick(random, ['any', 'any', 'current', 'stale']);

function register(random: Random, ids: readonly string[], ttlMs: number): WriteAction {
  const service = pick(random, SERVICES);
  const generation = ids.length === 1 && random.next() < 0.2 ? pickGeneration(random) : 'any';
  return { kind: 'register', ids, service, ttlMs, generation, retries: randomRetries(random) };
}

function deregister(random: Random, id: string): WriteAction {
  return {
    kind: 'deregister',
    id,
    generation: pickGeneration(random),
    retries: randomRetries(random),
  };
}

function setStatus(random: Random, id: string): WriteAction {
  const maintains = random.next() < 0.4;
  return {
    kind: 'setStatus',
    id,
    generation: pickGeneration(random),
    lifecycle: maintains ? undefined : pick(random, ['serving', 'starting', 'draining'] as const),
    maintenance: maintains ? random.next() < 0.6 : undefined,
    retries: randomRetries(random),
  };
}

const POLL_MS = 250;

/** Removes an era's leftover instances when the next era begins, and the last era's at the end. */
async function cleanUp(ctx: ClientContext, targets: Targets, random: Random): Promise<void> {
  const { work, settings } = ctx;
  let era = eraAt(monotonicMs());
  while (!work.stopping) {
    await work.pause(POLL_MS);
    const now = eraAt(monotonicMs());
    if (work.stopping || now === era) continue;
    for (const id of targets.leftovers(era)) {
      const job = {
        client: `${settings.name}.tidy`,
        random,
        mark: ctx.nextMark(),
        searched: true,
      };
      await write(ctx, job, { kind: 'deregister', id, generation: 'any', retries: true });
    }
    era = now;
  }
}
