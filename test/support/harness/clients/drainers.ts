// Graceful shutdown workload: each service drains, then deregisters once no client uses it.
import { type Random, seededRandom } from '../../../../src/shared/lib/random.ts';
import { monotonicMs } from '../../monotonic-clock.ts';
import type { WriteAction } from '../../write-action.ts';
import type { ClientContext } from './client-context.ts';
import { runOpenLoop } from './pace.ts';
import { pick } from './pick.ts';
import { LONG_TTL_MS, DNS_SERVICE, SERVICES } from './targets.ts';
import { write } from './write.ts';

const PAUSE_MS = 250;
/** Per client. */
const MAX_OPEN = 8;
const MAX_LIFE_MS = 1500;
const DRAIN_MS = 3000;
/** Longer than the TTL of a DNS response. */
const DNS_DRAIN_MS = 9000;

/** Starts all such clients of this process. */
export function startDrainers(ctx: ClientContext): void {
  const { name, leavers, seed } = ctx.settings;
  for (let position = 0; position < leavers; position++) {
    const random = seededRandom(seed + 49_979_687 * (position + 1));
    const client = `${name}.leaver${position}`;
    const pace = { pauseMs: PAUSE_MS, maxOpen: MAX_OPEN, random };
    let count = 0;
    const run = () => runInstance(ctx, client, random, `d.${client}.${count++}`);
    const start = async (): Promise<void> => {
      if (await registerResidents(ctx, client, random)) await runOpenLoop(ctx.work, pace, run);
    };
    ctx.work.start(start());
  }
}

/** G19 does not cover a last instance, so each service gets one that stays. False if stopped. */
async function registerResidents(
  ctx: ClientContext,
  client: string,
  random: Random,
): Promise<boolean> {
  for (const service of SERVICES) {
    const ids = [`d.${client}.${service}`];
    const action = { kind: 'register', ids, service, ttlMs: LONG_TTL_MS } as const;
    for (let isRegistered = false; !isRegistered;) {
      if (ctx.work.stopping) return false;
      const job = { client, random, mark: ctx.nextMark(), searched: false, patient: true };
      const response = await write(ctx, job, { ...action, generation: 'any', retries: true });
      isRegistered = response?.rejected === false;
    }
  }
  return true;
}

async function runInstance(
  ctx: ClientContext,
  client: string,
  random: Random,
  id: string,
): Promise<void> {
  const service = pick(random, SERVICES);
  const drainMs = service === DNS_SERVICE ? DNS_DRAIN_MS : DRAIN_MS;
  const job = () => ({ client, random, mark: ctx.nextMark(), searched: false });
  const common = { generation: 'any', retries: true } as const;
  await write(ctx, job(), { kind: 'register', ids: [id], service, ttlMs: LONG_TTL_MS, ...common });
  await ctx.work.pause(random.next() * MAX_LIFE_MS);
  const removal: WriteAction = { kind: 'deregister', id, ...common };
  if (random.next() < 0.5) return drain(ctx, { ...job(), drainMs }, id, removal);
  const draining = { kind: 'setStatus', lifecycle: 'draining', maintenance: undefined } as const;
  await drain(ctx, { ...job(), drainMs }, id, { ...draining, id, ...common });
  await write(ctx, job(), removal);
}

/** Only drains with a response are checked; without one, the service would not know it may stop. */
async function drain(
  ctx: ClientContext,
  job: Parameters<typeof write>[1],
  instanceId: string,
  action: WriteAction,
): Promise<void> {
  const invokedAtMs = monotonicMs();
  const response = await write(ctx, job, action);
  if (response === undefined || response.rejected) return;
  const { pending } = response;
  ctx.record({
    kind: 'drain',
    drain: { instanceId, invokedAtMs, returnedAtMs: monotonicMs(), pending },
  });
}
