// Workload of instances without heartbeats, which must expire neither early nor late (G7, G8).
import { type Random, seededRandom } from '../../../../src/shared/lib/random.ts';
import type { ClientContext } from './client-context.ts';
import { runOpenLoop } from './pace.ts';
import { pick } from './pick.ts';
import { LEASE_TTL_MS, SERVICES } from './targets.ts';
import { write } from './write.ts';

const PAUSE_MS = 300;
/** Per client. */
const MAX_OPEN = 8;

/** Starts all such clients of this process. */
export function startSilent(ctx: ClientContext): void {
  const { name, silent, seed } = ctx.settings;
  for (let position = 0; position < silent; position++) {
    const random = seededRandom(seed + 32_452_843 * (position + 1));
    const client = `${name}.silent${position}`;
    const pace = { pauseMs: PAUSE_MS, maxOpen: MAX_OPEN, random };
    let count = 0;
    ctx.work.start(
      runOpenLoop(ctx.work, pace, () => register(ctx, client, random, `s.${client}.${count++}`)),
    );
  }
}

function register(
  ctx: ClientContext,
  client: string,
  random: Random,
  id: string,
): Promise<unknown> {
  const job = { client, random, mark: ctx.nextMark(), searched: false };
  return write(ctx, job, {
    kind: 'register',
    ids: [id],
    service: pick(random, SERVICES),
    ttlMs: LEASE_TTL_MS,
    generation: 'any',
    retries: random.next() < 0.5,
  });
}
