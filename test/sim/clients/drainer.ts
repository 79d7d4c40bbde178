// A graceful shutdown. The instance first re-registers with other attributes, which can remove its
// copies while slow watchers still hold them.
import { revision } from '../../../src/shared/lib/ids.ts';
import type { WriteAction } from '../../support/write-action.ts';
import { clockOf } from '../machines/boot.ts';
import { anyMachine, type ClientContext } from './session.ts';
import { write, type WriteJob } from './writer.ts';

const LONG_TTL_MS = 3_600_000;
const MAX_LIFE_MS = 600;
const DRAIN_MS = 1500;
const CALL_MS = 2500;

export async function drain(env: ClientContext, job: WriteJob, service: string): Promise<void> {
  const { random, mark } = job;
  const id = `d${mark.slice(1)}`;
  const common = { generation: 'any', retries: true } as const;
  const register = { kind: 'register', ids: [id], service, ttlMs: LONG_TTL_MS, ...common } as const;
  const removal = { kind: 'deregister', id, ...common } as const;
  const draining = { lifecycle: 'draining', maintenance: undefined } as const;
  let steps = 0;
  /** Resolves with the revision, or with undefined unless the write was acknowledged. */
  const step = async (action: WriteAction): Promise<number | undefined> => {
    if (env.stopping()) return undefined;
    const own = `${mark}900${steps++}`;
    await write(env, { ...job, mark: own }, action);
    const record = env.records.writes.findLast((one) => one.mark === own);
    return record?.outcome === 'acknowledged' ? record.revision : undefined;
  };
  // A registration with unknown outcome could take effect after the drain.
  if ((await step(register)) === undefined) return;
  await env.timeline.sleep(MAX_LIFE_MS * random.next(), undefined, 'instance serves');
  if (random.next() < 0.5 && (await step(register)) === undefined) return;
  const stays = random.next() < 0.5;
  const at = await step(stays ? { kind: 'setStatus', id, ...draining, ...common } : removal);
  if (at !== undefined) await awaitWatchers(env, job, id, at);
  if (stays) await step(removal);
}

async function awaitWatchers(
  env: ClientContext,
  { random }: WriteJob,
  instanceId: string,
  at: number,
): Promise<void> {
  const { api, timeline, records, coverage } = env;
  const invokedAtMs = timeline.nowMs;
  const target = { namespace: 'default', instanceId, revision: revision(at), view: undefined };
  const reply = await api.call(anyMachine(env, random), CALL_MS, async (node) => {
    await node.read({ consistency: 'stale', minRevision: target.revision, maxStalenessMs: 0 });
    return node.drains.wait(target, { untilMs: clockOf(node).now() + DRAIN_MS });
  });
  if (reply.kind !== 'value') return;
  const pending = reply.value;
  env.trace('drainer', `${instanceId} at revision ${at}: ${pending} watchers pending`);
  if (pending === 0) coverage.count('drains');
  records.drains.push({
    instanceId,
    invokedAtMs,
    returnedAtMs: timeline.nowMs,
    pending,
    revision: at,
  });
}
