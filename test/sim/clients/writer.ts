// Writes of the simulated clients. A write is retried on other nodes with the same request id until
// its outcome is known, and then once more.
import type { Revision } from '../../../src/shared/lib/ids.ts';
import { type Random, seededRandom } from '../../../src/shared/lib/random.ts';
import type { ApplyResult, CommandBody } from '../../../src/core/registry/index.ts';
import type { WriteEffect, WriteRecord } from '../../support/checkers/history.ts';
import { drawAttributes } from '../../support/definition-draws.ts';
import { type ItemFields, itemOf } from '../../unit/core/registry/fixtures.ts';
import { effectOf, idsOf, type WriteAction } from '../../support/write-action.ts';
import { EXCLUSIVE } from '../plan/agent-plan.ts';
import { checkedPart, mayFail } from './checked.ts';
import { isCertain } from './sim-api.ts';
import { anyMachine, type ClientContext, type Session } from './session.ts';

export interface WriteJob {
  readonly session: Session;
  readonly random: Random;
  /** Unique. Also the request id, if the write is retried. */
  readonly mark: string;
}

/** A write without retries instead waits for the node's response, however late. */
const ATTEMPT_MS = 1500;
const ONLY_ATTEMPT_MS = 4000;
const RETRY_MS = 40;
/** How long a write is retried. Shorter than the deduplication window. */
const RETRY_FOR_MS = 3000;

interface Attempts {
  readonly outcome: WriteRecord['outcome'];
  readonly result: ApplyResult | undefined;
  readonly answers: readonly string[];
}

/** The last acknowledged registration of each instance, for unchanged re-registrations. */
const bodies = new WeakMap<ClientContext, Map<string, CommandBody>>();

export function lastBody(env: ClientContext, instanceId: string): CommandBody | undefined {
  return bodies.get(env)?.get(instanceId);
}

export async function write(env: ClientContext, job: WriteJob, action: WriteAction): Promise<void> {
  const { timeline, records, coverage } = env;
  coverage.count('writes');
  if (action.kind === 'register' && action.ids.length > 1) coverage.count('batches');
  const generation =
    action.kind === 'register' && action.ids.length > 1
      ? env.generations.of('', 'any')
      : env.generations.of(idsOf(action)[0] ?? '', action.generation);
  const body = bodyOf(env, action, job.mark, generation);
  const invokedAtMs = timeline.nowMs;
  const attempts = await attempt(env, job, body, action.retries);
  const { outcome, result } = attempts;
  const detail = result === undefined ? '' : JSON.stringify(result);
  env.trace(job.session.name, `${job.mark} ${outcome} ${detail}`);
  if (outcome === 'unknown') coverage.count('unknownOutcomes');
  if (outcome === 'rejected') coverage.count('rejections');
  if (result?.kind === 'generationNotCurrent') coverage.count('fencedWrites');
  if (result?.kind === 'registered') remember(env, body);
  for (const [position, instanceId] of idsOf(action).entries()) {
    records.writes.push({
      kind: action.kind,
      instanceId,
      mark: job.mark,
      invokedAtMs,
      returnedAtMs: timeline.nowMs,
      outcome,
      revision: outcome === 'acknowledged' ? (result?.revision ?? 0) : 0,
      changed: outcome === 'acknowledged' && changed(result, position),
      generation,
      effect: effectIn(effectOf(action, job.mark, existedIn(result)), instanceId),
      answers: attempts.answers,
    });
    if (result?.kind === 'registered') {
      const assigned = result.generations[position];
      if (assigned !== undefined) env.generations.learn(instanceId, assigned);
    }
  }
  if (result !== undefined) job.session.observe(result.revision);
}

async function attempt(
  env: ClientContext,
  { session, random, mark }: WriteJob,
  body: CommandBody,
  retries: boolean,
): Promise<Attempts> {
  const { timeline, api, coverage, guard } = env;
  const giveUpMs = timeline.nowMs + RETRY_FOR_MS;
  const requestId = retries ? mark : '';
  const answers: string[] = [];
  let outcome: 'rejected' | 'unknown' = 'rejected';
  let result: ApplyResult | undefined;
  const duplicate = retries && random.next() < 0.3;
  while (timeline.nowMs < giveUpMs) {
    const diskFullSinceMs = env.diskFullSinceMs() ?? Number.POSITIVE_INFINITY;
    const first = outcome === 'rejected' && answers.length === 0;
    const isFull = first && body.kind !== 'deregister' && diskFullSinceMs <= timeline.nowMs;
    if (isFull) coverage.count('writesOnFullDisks');
    const timeoutMs = retries ? ATTEMPT_MS : ONLY_ATTEMPT_MS;
    const reply = await api.call(anyMachine(env, random), timeoutMs, (node) =>
      guard === undefined
        ? node.writes.execute(body, { requestId, actor: mark, from: mark })
        : guard.write(node, session.name, body, requestId),
    );
    if (reply.kind === 'value' && isDenied(reply.value)) {
      // A denial says nothing about an earlier attempt, which another grant may have allowed.
      if (outcome === 'rejected') result ??= reply.value;
      break;
    }
    if (reply.kind === 'value') {
      answers.push(JSON.stringify(reply.value));
      if (answers.length > 1) coverage.count('deduplicated');
      if (isFull && env.diskFullSinceMs() === diskFullSinceMs && changed(reply.value, 0)) {
        const since = diskFullSinceMs.toFixed(0);
        env.fail('G17', `${mark} was written, although since ${since} ms disks were full`);
      }
      result ??= reply.value;
      if (answers.length > 1 || !duplicate) break;
    } else if (result === undefined) {
      if (reply.kind === 'lost' || !isCertain(reply.error)) outcome = 'unknown';
      else coverage.count('refusals');
      if (reply.kind === 'refused' && reply.error.message.startsWith('disk_reserve_bytes')) {
        coverage.count('shortages');
        if (body.kind === 'deregister') {
          env.fail('G17', `${mark} is a removal, but was rejected for lack of space`);
        }
      }
      if (!retries) break;
    } else break;
    await timeline.sleep(RETRY_MS, undefined, 'client retry');
  }
  if (result === undefined) return { outcome, result, answers };
  // A hidden instance is reported as nonexistent.
  const isHiding = guard?.isRestricted(session.name) === true && existedIn(result) === false;
  return {
    outcome: isHiding || isRejection(result) ? 'rejected' : 'acknowledged',
    result,
    answers,
  };
}

const isDenied = ({ kind }: ApplyResult): boolean => kind === 'unknownCaller' || kind === 'denied';

const isRejection = ({ kind }: ApplyResult): boolean =>
  kind === 'unknownCaller' ||
  kind === 'denied' ||
  kind === 'notFound' ||
  kind === 'taken' ||
  kind === 'wouldEmpty' ||
  kind === 'generationNotCurrent' ||
  kind === 'requestIdReused' ||
  kind === 'tooManyInstances';

function changed(result: ApplyResult | undefined, position: number): boolean {
  if (result?.kind === 'registered') return result.generations[position] === result.revision;
  return result?.kind === 'deregistered' && result.existed;
}

const effectIn = (effect: WriteEffect, instanceId: string): WriteEffect =>
  effect.kind === 'put' && mayFail(instanceId) ? { ...effect, mayExpire: true } : effect;

const existedIn = (result: ApplyResult | undefined): boolean | undefined =>
  result?.kind === 'deregistered' ? result.existed : undefined;

function remember(env: ClientContext, body: CommandBody): void {
  if (body.kind !== 'register') return;
  const known = bodies.get(env) ?? new Map<string, CommandBody>();
  known.set(body.item.instanceId, body);
  bodies.set(env, known);
}

function bodyOf(
  { hasDefinitions }: ClientContext,
  action: WriteAction,
  mark: string,
  generation: Revision,
): CommandBody {
  const namespace = 'default';
  switch (action.kind) {
    case 'register': {
      const { service, ttlMs } = action;
      const items = action.ids.map((instanceId) => {
        const fields = fieldsOf(instanceId, service, ttlMs, mark);
        return itemOf(hasDefinitions ? withAttributes(fields, mark) : fields);
      });
      const [first] = items;
      if (items.length !== 1 || first === undefined) return { kind: 'registerBatch', items };
      return {
        kind: 'register',
        item: first,
        ifGeneration: generation,
        ...(first.instanceId === EXCLUSIVE && { ifAbsent: true }),
      };
    }
    case 'deregister':
      return { kind: 'deregister', namespace, instanceId: action.id, generation, reason: mark };
    case 'setStatus': {
      const { lifecycle, maintenance, id: instanceId } = action;
      return {
        kind: 'setStatus',
        namespace,
        instanceId,
        generation,
        lifecycle,
        maintenance,
        reason: mark,
      };
    }
  }
}

/** Varies the body size, so that some log entries span one sector and some several. */
function padding(mark: string): string {
  const number = Number(mark.slice(1));
  return '.'.repeat(number % 2 === 0 ? (number * 197) % 1200 : 0);
}

function fieldsOf(
  instanceId: string,
  serviceName: string,
  ttlMs: number,
  mark: string,
): ItemFields {
  const metadata = new Map([
    ['mark', mark],
    ['padding', padding(mark)],
  ]);
  const number = Number(mark.slice(1)) % 5;
  const ports = new Map([[`p${number % 2}`, 9000 + number]]);
  return { serviceName, instanceId, ttlMs, metadata, ports, ...checkedPart(instanceId) };
}

/** Copies multiply the data in snapshots, so the padding shrinks to keep their transfer time. */
function withAttributes(fields: ItemFields, mark: string): ItemFields {
  const { metadata, ...attributes } = drawAttributes(seededRandom(Number(mark.slice(1))));
  const all = { mark, padding: '.'.repeat(padding(mark).length / 4), ...metadata };
  return { ...fields, ...attributes, metadata: new Map(Object.entries(all)) };
}
