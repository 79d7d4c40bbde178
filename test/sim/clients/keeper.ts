// Heartbeats of the simulated clients: single heartbeats, unchanged re-registrations, and keepers,
// which send heartbeats for a while and then stop.
import { type Revision, revision } from '../../../src/shared/lib/ids.ts';
import type { Random } from '../../../src/shared/lib/random.ts';
import type { HeartbeatRecord } from '../../support/checkers/history.ts';
import type { GenerationChoice } from '../../support/known-generations.ts';
import { mayExpire } from '../../support/write-action.ts';
import { mayFail } from './checked.ts';
import { isCertain } from './sim-api.ts';
import type { Machine } from '../machines/machine.ts';
import type { KeepTarget } from '../plan/plan.ts';
import { markOfBody } from './record-text.ts';
import { anyMachine, type ClientContext, type Session } from './session.ts';
import { lastBody, write } from './writer.ts';

const BEAT_TIMEOUT_MS = 2500;
/** Gives more than three heartbeats within the shortest TTL of a plan. */
const KEEP_EVERY_MS = 150;

interface Sender {
  /** Default: one of the clients that share a token. */
  readonly client?: string;
  /** The connection of a self-registered instance. */
  readonly connection?: object;
}

export async function beat(
  env: ClientContext,
  machine: Machine,
  instanceId: string,
  generation: Revision,
  { client = '', connection }: Sender = {},
): Promise<HeartbeatRecord['outcome']> {
  const { timeline, api, records, coverage, guard } = env;
  const sentAtMs = timeline.nowMs;
  const heartbeat = { namespace: 'default', instanceId, generation };
  const reply = await api.call(machine, BEAT_TIMEOUT_MS, async (node) => {
    const result = await (guard?.beat(node, client, heartbeat) ?? node.heartbeat([heartbeat], {}));
    if (connection && result.failures.length === 0) node.registrants.link(connection, heartbeat);
    return result;
  });
  let outcome: HeartbeatRecord['outcome'] = 'failed';
  if (reply.kind === 'value') outcome = reply.value.failures[0]?.reason ?? 'acknowledged';
  if (outcome === 'acknowledged') coverage.count('beatsAcknowledged');
  else if (outcome === 'fenced') coverage.count('beatsFenced');
  else if (outcome === 'unknown') coverage.count('beatsUnknown');
  if (reply.kind === 'refused' && reply.error.message.startsWith('disk_reserve_bytes')) {
    env.fail('G17', `a heartbeat of ${instanceId} was rejected for lack of space`);
  }
  records.beats.push({ instanceId, generation, sentAtMs, endedAtMs: timeline.nowMs, outcome });
  return outcome;
}

export async function beatOnce(
  env: ClientContext,
  random: Random,
  instanceId: string,
  named: GenerationChoice,
): Promise<void> {
  const generation = env.generations.of(instanceId, named);
  await beat(env, anyMachine(env, random), instanceId, generation);
}

interface Keeping {
  readonly instanceId: string;
  readonly forMs: number;
  readonly to: KeepTarget;
}

export async function keep(
  env: ClientContext,
  random: Random,
  { instanceId, forMs, to }: Keeping,
): Promise<void> {
  const { timeline, records, machines } = env;
  const fromMs = timeline.nowMs;
  const beats: Promise<unknown>[] = [];
  const leader = env.leader();
  // A heartbeat that names its generation can detect a response meant for another one.
  const isFenced = random.next() < 0.6;
  while (timeline.nowMs < fromMs + forMs && !env.stopping()) {
    const targets =
      to === 'all' ? machines() : [to === 'leader' ? leader : anyMachine(env, random)];
    const generation = isFenced ? env.generations.of(instanceId, 'current') : revision(0);
    for (const machine of targets) beats.push(beat(env, machine, instanceId, generation));
    await timeline.sleep(KEEP_EVERY_MS, undefined, 'keeper');
  }
  // G9 only protects a keeper that sends to every node and names no generation.
  if (to === 'all' && !isFenced) records.keeps.push({ instanceId, fromMs, toMs: timeline.nowMs });
  await Promise.all(beats);
}

interface Serving extends Keeping {
  readonly service: string;
  readonly ttlMs: number;
  readonly mark: string;
}

/** Registers an instance and keeps it alive, like a real service. */
export async function serve(
  env: ClientContext,
  session: Session,
  random: Random,
  { instanceId, service, ttlMs, mark, ...keeping }: Serving,
): Promise<void> {
  const kept = keep(env, random, { instanceId, ...keeping });
  const job = { session, random, mark };
  await write(env, job, {
    kind: 'register',
    ids: [instanceId],
    service,
    ttlMs,
    generation: 'any',
    retries: true,
  });
  await kept;
}

/** An unchanged registration counts as a heartbeat and changes nothing else. */
export async function registerAgain(
  env: ClientContext,
  session: Session,
  random: Random,
  instanceId: string,
): Promise<void> {
  const { timeline, api, records, coverage, guard } = env;
  const body = lastBody(env, instanceId);
  if (body?.kind !== 'register') return;
  const again = { ...body, ifGeneration: revision(0) };
  const invokedAtMs = timeline.nowMs;
  const reply = await api.call(anyMachine(env, random), BEAT_TIMEOUT_MS, (node) =>
    guard === undefined
      ? node.writes.execute(again, { requestId: '', actor: '', from: '' })
      : guard.write(node, session.name, again, ''),
  );
  // Even without an acknowledgement, the call may have counted as a heartbeat.
  records.beats.push({
    instanceId,
    generation: 0,
    sentAtMs: invokedAtMs,
    endedAtMs: timeline.nowMs,
    outcome: 'failed',
  });
  const result = reply.kind === 'value' ? reply.value : undefined;
  const registered = result?.kind === 'registered' ? result : undefined;
  const generation = registered?.generations[0];
  const certain = result !== undefined || (reply.kind === 'refused' && isCertain(reply.error));
  records.writes.push({
    kind: 'register',
    instanceId,
    mark: markOfBody(body.item.body),
    invokedAtMs,
    returnedAtMs: timeline.nowMs,
    outcome: registered === undefined ? (certain ? 'rejected' : 'unknown') : 'acknowledged',
    revision: registered?.revision ?? 0,
    // If the generation equals the latest revision, the result does not show whether it wrote.
    changed: false,
    effect: {
      kind: 'put',
      mark: markOfBody(body.item.body),
      lifecycle: 'serving',
      mayExpire: mayExpire(body.item.ttlMs) || mayFail(instanceId),
    },
  });
  if (registered === undefined || generation === undefined) return;
  if (generation !== registered.revision) coverage.count('registersUnchanged');
  env.generations.learn(instanceId, generation);
  session.observe(registered.revision);
}
