// Workload of services that send heartbeats to one fixed node. An instance may expire while that
// node is unavailable, but not within a TTL of a heartbeat that the node acknowledged (G7). No
// heartbeat to another node can mask a violation.
import { type Random, seededRandom } from '../../../../src/shared/lib/random.ts';
import { monotonicMs } from '../../monotonic-clock.ts';
import { sendHeartbeats } from './beats.ts';
import type { ClientContext } from './client-context.ts';
import { pick } from './pick.ts';
import { LEASE_TTL_MS, SERVICES } from './targets.ts';
import { write } from './write.ts';

const BEAT_EVERY_MS = 200;
const MIN_LIFE_MS = 5000;
const MAX_LIFE_MS = 15_000;

/** Starts as many of these clients as there are keepers. */
export function startPinned(ctx: ClientContext): void {
  const { name, keepers, seed } = ctx.settings;
  for (let position = 0; position < keepers; position++) {
    const random = seededRandom(seed + 86_028_121 * (position + 1));
    ctx.work.start(runPinned(ctx, `${name}.loyal${position}`, random, position));
  }
}

async function runPinned(
  ctx: ClientContext,
  client: string,
  random: Random,
  first: number,
): Promise<void> {
  const { work, nodes, generations } = ctx;
  for (let round = 0; !work.stopping; round++) {
    const instanceId = `f.${client}.${round}`;
    const job = { client, random, mark: ctx.nextMark(), searched: false };
    await write(ctx, job, {
      kind: 'register',
      ids: [instanceId],
      service: pick(random, SERVICES),
      ttlMs: LEASE_TTL_MS,
      generation: 'any',
      retries: true,
    });
    const node = nodes.at(first + round);
    const untilMs = monotonicMs() + random.integer(MIN_LIFE_MS, MAX_LIFE_MS);
    while (monotonicMs() < untilMs && !work.stopping) {
      const generation = generations.of(instanceId, 'current');
      // Do not wait for responses: the ones from a node that has just recovered matter most.
      work.start(sendHeartbeats(ctx, node, [{ instanceId, generation }]));
      await work.pause(BEAT_EVERY_MS);
    }
  }
}
