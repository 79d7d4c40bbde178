// Lease renewals for contended instances: single heartbeats and unchanged re-registrations.
import { revision } from '../../../../src/shared/lib/ids.ts';
import type { Random } from '../../../../src/shared/lib/random.ts';
import type { WriteRecord } from '../../checkers/history.ts';
import { monotonicMs } from '../../monotonic-clock.ts';
import { mayExpire } from '../../write-action.ts';
import { outcomeOf } from '../../write-outcome.ts';
import { sendHeartbeats } from './beats.ts';
import type { ClientContext } from './client-context.ts';
import { instanceOf, registerCall, type WriteResponse } from './write-call.ts';

const TIMEOUT_MS = 2500;

/**
 * For an expiring instance, a heartbeat without a generation could match the wrong registration.
 */
export async function heartbeatOnce(ctx: ClientContext, random: Random, id: string): Promise<void> {
  const which = random.next() < 0.7 ? 'current' : 'stale';
  const generation = ctx.generations.of(id, which);
  if (generation === 0) return;
  await sendHeartbeats(ctx, ctx.nodes.any(random), [{ instanceId: id, generation }]);
}

/**
 * Resends this process's last registration. It renews the lease and, if the instance is unchanged,
 * writes nothing.
 */
export async function registerAgain(
  ctx: ClientContext,
  client: string,
  random: Random,
  instanceId: string,
): Promise<void> {
  const last = ctx.registered.get(instanceId);
  if (last === undefined) return;
  const { service, ttlMs, mark } = last;
  const invokedAtMs = monotonicMs();
  let response: WriteResponse | undefined;
  let outcome: WriteRecord['outcome'] = 'acknowledged';
  try {
    const call = registerCall(instanceOf(instanceId, service, ttlMs, mark), revision(0), '');
    response = await call(ctx.nodes.any(random), TIMEOUT_MS);
    if (response.rejected) outcome = 'rejected';
  } catch (error) {
    outcome = outcomeOf(error);
  }
  const returnedAtMs = monotonicMs();
  ctx.counters[outcome]++;
  // Whatever the outcome, the call may have renewed the lease at any time until now.
  const ended = { sentAtMs: invokedAtMs, endedAtMs: returnedAtMs, outcome: 'failed' } as const;
  ctx.record({ kind: 'beat', beat: { instanceId, generation: 0, ...ended } });
  const acknowledged = outcome === 'acknowledged';
  const [generation] = response?.generations ?? [];
  if (acknowledged && generation !== undefined) ctx.generations.learn(instanceId, generation);
  const effect = { kind: 'put', mark, lifecycle: 'serving', mayExpire: mayExpire(ttlMs) } as const;
  const write: WriteRecord = {
    kind: 'register',
    instanceId,
    mark,
    invokedAtMs,
    returnedAtMs,
    outcome,
    revision: acknowledged ? (response?.revision ?? 0) : 0,
    // If its generation is the newest revision, it is unknown whether the call wrote anything.
    changed: false,
    effect,
  };
  ctx.record({ kind: 'write', client, write });
}
