// The built-in fetch with load balancing, and with retries where they are safe.
import type { Picked } from '../balancer/picked.ts';
import type { Dispatcher } from './dispatcher.ts';
import { Exchange } from './exchange.ts';
import { isIdempotent, isUnavailable, type Attempts } from './attempts.ts';
import { type CallProgress, instrumentCall } from './instrumentation.ts';

export interface FetchParts {
  readonly name: string;
  readonly protocol: 'http' | 'https';
  readonly attempts: Attempts;
  readonly now: () => number;
  /** 0 for none. Known once the list has loaded. */
  readonly timeoutMs: () => number;
  /** Picks the first attempt's instance once the list has loaded. Throws if none is available. */
  pickFirst(signal: AbortSignal | undefined): Promise<Picked>;
  /** See `ServiceCaller.isWaiting`. */
  isWaiting(): boolean;
  /** See `ServiceCaller.successor`. */
  pickSuccessor(signal: AbortSignal | undefined): Promise<Picked>;
}

export async function serviceFetch(
  parts: FetchParts,
  input: string | URL | Request,
  init: RequestInit = {},
): Promise<Response> {
  const { name: service, now } = parts;
  const origin = `${parts.protocol}://${service}`;
  const target = resolveTarget(input, origin);
  const method = methodOf(input, init);
  const isReplayable = hasReplayableBody(input, init);
  return instrumentCall({ service, method, now }, (progress) => {
    const mayRetry =
      isReplayable && isIdempotent(method, headersOf(input, init).has('idempotency-key'));
    return send(parts, { target, init, isReplayable, mayRetry }, progress);
  });
}

interface FetchRequest {
  readonly target: string | URL | Request;
  readonly init: RequestInit;
  readonly isReplayable: boolean;
  readonly mayRetry: boolean;
}

async function send(
  parts: FetchParts,
  request: FetchRequest,
  progress: CallProgress,
): Promise<Response> {
  const { name: service, protocol } = parts;
  const { target, init, isReplayable, mayRetry } = request;
  let signal = init.signal ?? (target instanceof Request ? target.signal : undefined);
  const record = (picked: Picked): Picked => {
    progress.tried.push(picked.instance);
    return picked;
  };
  const pickNext = (wasSent: boolean): Picked | undefined => {
    const next = signal?.aborted === true ? undefined : parts.attempts.another(wasSent);
    return next && record(next);
  };
  const pickAnother = (): Picked | undefined => pickNext(false);
  const pickForRedirect = (previous: Picked): Picked | undefined =>
    parts.attempts.pickForRedirect(previous);
  const given = init.dispatcher as Dispatcher | undefined;
  // The time limit includes the wait for a successor, but not that for the first list.
  const first = parts.isWaiting() ? undefined : await parts.pickFirst(signal);
  signal = withTimeout(signal, parts.timeoutMs());
  const deadlineMs = performance.now() + (parts.timeoutMs() || Infinity);
  let picked = record(parts.attempts.recordAttempt(first ?? (await parts.pickFirst(signal))));
  for (;;) {
    const { headers } = progress;
    const exchange = new Exchange(picked, {
      protocol,
      service,
      signal,
      headers,
      dispatcher: given,
      pickForRedirect,
      pickAnother,
      hasAlternative: () => parts.attempts.hasAlternative,
      remainingMs: () => deadlineMs - performance.now(),
    });
    // The cast is safe because fetch calls only the dispatcher's `dispatch` method.
    const dispatcher = exchange as object as NonNullable<RequestInit['dispatcher']>;
    try {
      const response = await fetch(target, {
        ...init,
        ...(parts.timeoutMs() > 0 && { signal: signal ?? null }),
        dispatcher,
      });
      const next = mayRetry && isUnavailable(response.status) ? pickNext(true) : undefined;
      if (next === undefined) return response;
      await response.body?.cancel();
      picked = next;
    } catch (error) {
      // fetch rejects some requests before dispatching them.
      if (!exchange.isDispatched) picked.cancel();
      const next =
        mayRetry && exchange.wasSent && !exchange.hasResponse ? pickNext(true) : undefined;
      const isUnsent = exchange.isDispatched && !exchange.wasSent && isReplayable;
      if (next === undefined && !(isUnsent && parts.isWaiting())) throw error;
      picked = next ?? record(parts.attempts.recordAttempt(await parts.pickSuccessor(signal)));
    }
  }
}

function withTimeout(signal: AbortSignal | undefined, timeoutMs: number): AbortSignal | undefined {
  if (timeoutMs === 0) return signal;
  const timeout = AbortSignal.timeout(timeoutMs);
  return signal === undefined ? timeout : AbortSignal.any([signal, timeout]);
}

/** Matches a plain absolute path. It cannot change the origin, so it need not be parsed here. */
const PATH = /^\/(?![/\\\s])/;

function resolveTarget(input: string | URL | Request, origin: string): string | URL | Request {
  if (typeof input === 'string' && PATH.test(input)) return origin + input;
  const target = input instanceof Request ? input : new URL(input, origin);
  const url = target instanceof URL ? target : new URL(target.url);
  if (url.origin === origin) return target;
  throw new TypeError(`${url.origin} is not this service: use a relative path, or ${origin}/…`);
}

const methodOf = (input: string | URL | Request, init: RequestInit): string =>
  (init.method ?? (input instanceof Request ? input.method : 'GET')).toUpperCase();

/** The headers that `fetch(input, init)` sends. */
export const headersOf = (input: string | URL | Request, init?: RequestInit): Headers =>
  new Headers(init?.headers ?? (input instanceof Request ? input.headers : undefined));

function hasReplayableBody(input: string | URL | Request, init: RequestInit): boolean {
  const from = input instanceof Request ? input : undefined;
  const body = init.body ?? from?.body ?? undefined;
  return body === undefined || isBufferedBody(body);
}

const isBufferedBody = (body: unknown): boolean =>
  typeof body === 'string' ||
  ArrayBuffer.isView(body) ||
  [ArrayBuffer, Blob, FormData, URLSearchParams].some((kind) => body instanceof kind);
