// Workload of well-behaved services. Each registers its own instance and sends heartbeats to every
// node, starting before the registration. Later it stops them or deregisters. While it sends
// heartbeats, the instance must not expire, whatever happens to the registry (G9).
import { type Random, seededRandom } from '../../../../src/shared/lib/random.ts';
import { monotonicMs } from '../../monotonic-clock.ts';
import { sendHeartbeats } from './beats.ts';
import type { ClientContext } from './client-context.ts';
import { pick } from './pick.ts';
import { LEASE_TTL_MS, SERVICES } from './targets.ts';
import { write } from './write.ts';

/** More than ten rounds per TTL; the checker allows 250 ms between rounds. */
const ROUND_MS = 160;
/** After a gap this long, the client no longer counts as sending continuously. */
const MAX_GAP_MS = LEASE_TTL_MS / 4;
const MIN_LIFE_MS = 3000;
const MAX_LIFE_MS = 20_000;
const POLL_MS = 100;
/** The pause between two registrations of one keeper. */
const ABSENCE_MS = 1000;

/** An instance that is being kept alive. */
interface KeepAlive {
  readonly instanceId: string;
  /** Whether heartbeats include the generation once it is known, so that they can be fenced. */
  readonly fenced: boolean;
  /** The times of the first and last rounds; undefined before the first. */
  sent: { readonly fromMs: number; toMs: number } | undefined;
  interrupted: boolean;
}

/** Starts all keepers of this process. */
export function startKeepers(ctx: ClientContext): void {
  const { name, keepers, seed } = ctx.settings;
  const kept = new Set<KeepAlive>();
  for (let position = 0; position < keepers; position++) {
    const random = seededRandom(seed + 15_485_863 * (position + 1));
    ctx.work.start(runKeeper(ctx, kept, `${name}.keeper${position}`, random));
  }
  if (keepers > 0) ctx.work.start(sendRounds(ctx, kept));
}

/** Repeatedly sends each node one heartbeat call for all kept instances. */
async function sendRounds(ctx: ClientContext, kept: ReadonlySet<KeepAlive>): Promise<void> {
  const { nodes, work, generations } = ctx;
  let dueMs = monotonicMs();
  while (!work.stopping) {
    const nowMs = monotonicMs();
    for (const lease of kept) {
      if (lease.sent !== undefined && nowMs - lease.sent.toMs > MAX_GAP_MS) {
        lease.interrupted = true;
      }
    }
    const sending = [...kept].filter(({ interrupted }) => !interrupted);
    const beats = sending.map(({ instanceId, fenced }) => ({
      instanceId,
      generation: generations.of(instanceId, fenced ? 'current' : 'any'),
    }));
    if (beats.length > 0) {
      for (const client of nodes.all) work.start(sendHeartbeats(ctx, client, beats));
      for (const lease of sending) {
        if (lease.sent === undefined) lease.sent = { fromMs: nowMs, toMs: nowMs };
        else lease.sent.toMs = nowMs;
      }
    }
    dueMs = Math.max(dueMs + ROUND_MS, nowMs + ROUND_MS / 4);
    await work.pause(dueMs - monotonicMs());
  }
}

async function runKeeper(
  ctx: ClientContext,
  kept: Set<KeepAlive>,
  client: string,
  random: Random,
): Promise<void> {
  const { work, record } = ctx;
  for (let round = 0; !work.stopping; round++) {
    const instanceId = `k.${client}.${round}`;
    const lease: KeepAlive = {
      instanceId,
      fenced: random.next() < 0.5,
      sent: undefined,
      interrupted: false,
    };
    kept.add(lease);
    await keepAlive(ctx, lease, client, random);
    kept.delete(lease);
    if (lease.sent !== undefined) record({ kind: 'keep', keep: { instanceId, ...lease.sent } });
    if (random.next() < 0.3 && !work.stopping) {
      const job = { client, random, mark: ctx.nextMark(), searched: false };
      await write(ctx, job, {
        kind: 'deregister',
        id: instanceId,
        generation: 'current',
        retries: true,
      });
    }
    await work.pause(ABSENCE_MS * random.next());
  }
}

/** Resolves when the instance leaves or its heartbeats were interrupted. */
async function keepAlive(
  ctx: ClientContext,
  lease: KeepAlive,
  client: string,
  random: Random,
): Promise<void> {
  const { work } = ctx;
  const untilMs = monotonicMs() + random.integer(MIN_LIFE_MS, MAX_LIFE_MS);
  const job = { client, random, mark: ctx.nextMark(), searched: false };
  const registered = write(ctx, job, {
    kind: 'register',
    ids: [lease.instanceId],
    service: pick(random, SERVICES),
    ttlMs: LEASE_TTL_MS,
    generation: 'any',
    retries: true,
  });
  while (monotonicMs() < untilMs && !lease.interrupted && !work.stopping) await work.pause(POLL_MS);
  // The registration may still be in flight; its heartbeats have stopped.
  await registered;
}
