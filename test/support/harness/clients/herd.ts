// A thundering herd: many watchers resume at once with the same token, as after a network outage.
// Each first response, applied to the state at that token, is recorded as a full read.
import { defined } from '../../../../src/shared/lib/assert.ts';
import type { WatchResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/WatchResponse.ts';
import { registryClient } from '../../grpc-client.ts';
import { recordMessage } from '../../grpc-records.ts';
import { monotonicMs } from '../../monotonic-clock.ts';
import type { ClientContext } from './client-context.ts';
import { applyMessage, type WatchState } from './watcher.ts';

/** Until this timeout, a watcher that is rejected or loses its node tries the next node. */
const TIMEOUT_MS = 30_000;
const ATTEMPT_MS = 6000;
const RETRY_MS = 50;
/** The other watchers get the same response and are only counted. */
const RECORDED = 10;

let herds = 0;

/** Resolves once every watcher has a response; false if one gave up. */
export async function startWatcherHerd(
  ctx: ClientContext,
  state: WatchState | undefined,
  count: number,
): Promise<boolean> {
  const herd = `${ctx.settings.name}.herd${herds++}`;
  const { endpoints } = ctx.nodes;
  const watchers = Array.from({ length: count }, async (_, number): Promise<boolean> => {
    const deadlineMs = monotonicMs() + TIMEOUT_MS;
    for (let position = number; monotonicMs() < deadlineMs; position++) {
      const endpoint = defined(endpoints[position % endpoints.length], 'there is a node');
      const recorded = number < RECORDED ? `${herd}.${number}` : undefined;
      if (await readFirst(ctx, endpoint, state, recorded)) return true;
      await ctx.work.backoff(RETRY_MS);
    }
    const atMs = monotonicMs();
    ctx.record({ kind: 'readFailed', client: `${herd}.${number}`, atMs, code: 'herd gave up' });
    return false;
  });
  return (await Promise.all(watchers)).every((ok) => ok);
}

/** Reads one stream up to its first complete message. Returns false if it ended earlier. */
function readFirst(
  ctx: ClientContext,
  endpoint: string,
  state: WatchState | undefined,
  recordedAs: string | undefined,
): Promise<boolean> {
  const invokedAtMs = monotonicMs();
  const client = registryClient(endpoint);
  const stream = client.watch();
  const instances = new Map(state?.instances);
  return new Promise((resolve) => {
    const finish = (ok: boolean): void => {
      clearTimeout(timer);
      stream.removeAllListeners('data');
      stream.cancel();
      client.close();
      resolve(ok);
    };
    const timer = setTimeout(() => finish(false), ATTEMPT_MS);
    // A cancelled stream also emits an error; the second `finish` has no effect.
    stream.on('error', () => finish(false));
    stream.on('end', () => finish(false));
    stream.on('data', (response: WatchResponse__Output) => {
      const message = recordMessage(response, monotonicMs());
      applyMessage(instances, message);
      if (message.more) return;
      ctx.counters.messages++;
      if (state !== undefined) ctx.counters.resumes++;
      if (recordedAs !== undefined) {
        const { atMs: returnedAtMs, revision } = message;
        const minRevision = state?.revision ?? 0;
        const entries = [...instances];
        ctx.record({
          kind: 'read',
          read: {
            client: recordedAs,
            consistency: 'stale',
            invokedAtMs,
            returnedAtMs,
            minRevision,
            revision,
            instances: entries,
            values: [],
          },
        });
      }
      finish(true);
    });
    stream.write({
      selector: {},
      resume_token: state?.token ?? '',
      read: { consistency: 'STALE' },
    });
  });
}
