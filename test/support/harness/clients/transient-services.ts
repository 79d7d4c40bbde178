// Workload of single-instance services that register, leave and return at another address. Their
// DNS names appear and vanish, while their virtual addresses must stay the same.
import { type Random, seededRandom } from '../../../../src/shared/lib/random.ts';
import type { ClientContext } from './client-context.ts';
import { runOpenLoop } from './pace.ts';
import { pick } from './pick.ts';
import { TRANSIENTS, LONG_TTL_MS } from './targets.ts';
import { write } from './write.ts';

const PAUSE_MS = 500;
/** Per client. */
const MAX_OPEN = 8;
const MAX_LIFE_MS = 2000;

/** Starts all such clients of this process. */
export function startTransients(ctx: ClientContext): void {
  const { name, principals, seed } = ctx.settings;
  for (let position = 0; position < principals; position++) {
    const random = seededRandom(seed + 141_650_939 * (position + 1));
    const client = `${name}.guest${position}`;
    const pace = { pauseMs: PAUSE_MS, maxOpen: MAX_OPEN, random };
    let count = 0;
    ctx.work.start(
      runOpenLoop(ctx.work, pace, () => runInstance(ctx, client, random, `g.${client}.${count++}`)),
    );
  }
}

async function runInstance(
  ctx: ClientContext,
  client: string,
  random: Random,
  id: string,
): Promise<void> {
  const job = () => ({ client, random, mark: ctx.nextMark(), searched: false });
  const common = { generation: 'any', retries: true } as const;
  const service = pick(random, TRANSIENTS);
  await write(ctx, job(), { kind: 'register', ids: [id], service, ttlMs: LONG_TTL_MS, ...common });
  await ctx.work.pause(random.next() * MAX_LIFE_MS);
  await write(ctx, job(), { kind: 'deregister', id, ...common });
}
