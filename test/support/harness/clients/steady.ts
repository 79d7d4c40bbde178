// Sequential writers that never give up, for testing operations that must not fail any write.
import { type Random, seededRandom } from '../../../../src/shared/lib/random.ts';
import type { ClientContext } from './client-context.ts';
import { pick } from './pick.ts';
import { LONG_TTL_MS, SERVICES } from './targets.ts';
import { write } from './write.ts';

/** Instances per writer. */
const MIN_LIVE = 3;
const MAX_LIVE = 20;

/** Starts all such writers of this process. */
export function startSteady(ctx: ClientContext): void {
  const { name, steady, seed } = ctx.settings;
  for (let position = 0; position < steady; position++) {
    const random = seededRandom(seed + 122_949_823 * (position + 1));
    ctx.work.start(runWriter(ctx, `${name}.steady${position}`, random));
  }
}

async function runWriter(ctx: ClientContext, client: string, random: Random): Promise<void> {
  const live: string[] = [];
  const common = { generation: 'any', retries: true } as const;
  for (let count = 0; !ctx.work.stopping; count++) {
    const job = { client, random, mark: ctx.nextMark(), searched: true, patient: true } as const;
    if (live.length > MAX_LIVE || (live.length > MIN_LIVE && random.next() < 0.25)) {
      const [id = ''] = live.splice(random.integer(0, live.length), 1);
      await write(ctx, job, { kind: 'deregister', id, ...common });
    } else {
      const id = `w.${client}.${count}`;
      const service = pick(random, SERVICES);
      await write(ctx, job, {
        kind: 'register',
        ids: [id],
        service,
        ttlMs: LONG_TTL_MS,
        ...common,
      });
      live.push(id);
    }
  }
}
