// Performs and records one client write. It is retried on other nodes with the same request id
// until its outcome is known, and sometimes resent much later to check the response (G4).
import type { Revision } from '../../../../src/shared/lib/ids.ts';
import type { Random } from '../../../../src/shared/lib/random.ts';
import type { Instance } from '../../../../src/shared/schema/gen/rollcall/v1/Instance.ts';
import type { WriteRecord } from '../../checkers/history.ts';
import { monotonicMs } from '../../monotonic-clock.ts';
import { effectOf, idsOf, type WriteAction } from '../../write-action.ts';
import { outcomeOf } from '../../write-outcome.ts';
import type { ClientContext } from './client-context.ts';
import { type WriteResponse, type WriteCall, writeCall } from './write-call.ts';

const ATTEMPT_MS = 1000;
/** A write without retries waits long enough for the node's own timeout. */
const ONLY_ATTEMPT_MS = 2500;
const FIRST_RETRY_MS = 30;
const MAX_RETRY_MS = 500;
/** How long to retry a write with unknown outcome, and one that was always rejected. */
const RETRY_UNKNOWN_MS = 25_000;
const RETRY_REJECTED_MS = 2000;
/** The fraction of eligible completed writes that are resent, and the delay before that. */
const RESEND_RATIO = 0.3;
const RESEND_AFTER_MS = 8000;
const MAX_RESENDS = 200;

export interface WriteJob {
  readonly client: string;
  readonly random: Random;
  readonly mark: string;
  /** Whether the linearizability search tracks these instances. */
  readonly searched: boolean;
  /** Retry rejections for as long as unknown outcomes. Default: only briefly. */
  readonly patient?: boolean;
  /** The maximum wait until no watcher considers the instance healthy. Default: no wait. */
  readonly drainMs?: number;
  /** Additional fields of a registration. */
  readonly fields?: Instance;
}

interface Attempt {
  readonly outcome: WriteRecord['outcome'];
  readonly response: WriteResponse | undefined;
  readonly returnedAtMs: number;
}

let resends = 0;

/** Resolves with the response, or once none can be expected. The record may be written later. */
export async function write(
  ctx: ClientContext,
  job: WriteJob,
  action: WriteAction,
): Promise<WriteResponse | undefined> {
  const { mark, random, drainMs = 0 } = job;
  const ids = idsOf(action);
  const id = ids.length === 1 ? (ids[0] ?? '') : '';
  const generation = ctx.generations.of(id, action.generation);
  const requestId = action.retries ? mark : '';
  const how = { requestId, drainMs, fields: job.fields ?? {} };
  const call = writeCall(action, mark, generation, how);
  const invokedAtMs = monotonicMs();
  const attempted = await attempt(ctx, job, call, action.retries);
  const { response } = attempted;
  count(ctx, attempted);
  for (const [position, instanceId] of ids.entries()) {
    const assigned = response?.generations[position];
    if (assigned !== undefined) ctx.generations.learn(instanceId, assigned);
  }
  remember(ctx, action, mark, response);
  const done = { generation, invokedAtMs, ...attempted };
  if (response === undefined) note(ctx, job, action, done, []);
  else if (!action.retries || random.next() >= RESEND_RATIO || resends >= MAX_RESENDS) {
    note(ctx, job, action, done, [response.text]);
  } else {
    const again = resend(ctx, random, call);
    ctx.work.start(again.then((texts) => note(ctx, job, action, done, [response.text, ...texts])));
  }
  return response;
}

function remember(
  { registered }: ClientContext,
  action: WriteAction,
  mark: string,
  response: WriteResponse | undefined,
): void {
  if (action.kind !== 'register' || response === undefined || response.rejected) return;
  const { ids, service, ttlMs } = action;
  if (ids.length === 1) registered.keep(ids[0] ?? '', { service, ttlMs, mark });
}

function count({ counters }: ClientContext, { outcome, returnedAtMs }: Attempt): void {
  counters[outcome]++;
  if (outcome === 'acknowledged') counters.lastAcknowledgedAtMs = returnedAtMs;
}

interface Done extends Attempt {
  readonly generation: Revision;
  readonly invokedAtMs: number;
}

/** Writes one record per instance. */
function note(
  ctx: ClientContext,
  { client, mark, searched }: WriteJob,
  action: WriteAction,
  { response, outcome, generation, invokedAtMs, returnedAtMs }: Done,
  answers: readonly string[],
): void {
  const acknowledged = outcome === 'acknowledged';
  for (const [position, instanceId] of idsOf(action).entries()) {
    const record: WriteRecord = {
      kind: action.kind,
      instanceId,
      mark,
      invokedAtMs,
      returnedAtMs,
      outcome,
      revision: acknowledged ? (response?.revision ?? 0) : 0,
      changed: acknowledged && changed(response, position),
      generation,
      ...(action.kind === 'register' && { ttlMs: action.ttlMs }),
      ...(searched ? { effect: effectOf(action, mark, response?.existed) } : {}),
      answers,
    };
    ctx.record({ kind: 'write', client, write: record });
  }
}

async function attempt(
  { nodes, work }: ClientContext,
  { random, patient = false, drainMs = 0 }: WriteJob,
  call: WriteCall,
  retries: boolean,
): Promise<Attempt> {
  const beganAtMs = monotonicMs();
  let outcome: 'rejected' | 'unknown' = 'rejected';
  const timeoutMs = (retries ? ATTEMPT_MS : ONLY_ATTEMPT_MS) + drainMs;
  let waitMs = FIRST_RETRY_MS;
  for (let position = random.integer(0, nodes.all.length); ; position++) {
    try {
      const response = await call(nodes.at(position), timeoutMs);
      const decided = response.rejected ? 'rejected' : 'acknowledged';
      return { outcome: decided, response, returnedAtMs: monotonicMs() };
    } catch (error) {
      if (outcomeOf(error) === 'unknown') outcome = 'unknown';
    }
    const returnedAtMs = monotonicMs();
    const limitMs = patient || outcome === 'unknown' ? RETRY_UNKNOWN_MS : RETRY_REJECTED_MS;
    if (!retries || returnedAtMs - beganAtMs > limitMs) {
      return { outcome, response: undefined, returnedAtMs };
    }
    await work.backoff(waitMs * (0.5 + random.next()));
    waitMs = Math.min(2 * waitMs, MAX_RETRY_MS);
  }
}

/** Resends the request later and returns the responses, if any. */
async function resend(
  { nodes, work }: ClientContext,
  random: Random,
  call: WriteCall,
): Promise<readonly string[]> {
  resends++;
  await work.pause(random.next() * RESEND_AFTER_MS);
  try {
    return [(await call(nodes.any(random), ATTEMPT_MS)).text];
  } catch {
    return [];
  } finally {
    resends--;
  }
}

/** The response to a status update does not show whether it changed anything. */
function changed(response: WriteResponse | undefined, position: number): boolean {
  if (response === undefined) return false;
  const generation = response.generations[position];
  return generation === undefined ? response.existed === true : generation === response.revision;
}
