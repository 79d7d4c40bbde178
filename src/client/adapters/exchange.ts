// A per-call undici dispatcher that routes a fetch to an instance and observes the response. Unsent
// requests are retried here, where even a one-shot body is still unread.
import { formatAddress } from '../../shared/net/address/address.ts';
import type { Picked } from '../balancer/picked.ts';
import { afterConnectLimit } from './connect-limit.ts';
import {
  type Dispatcher,
  type DispatchRequest as Request,
  globalDispatcher,
  honouringNoProxy,
} from './dispatcher.ts';
import { closeWhenIdle } from './idle-connections.ts';
import { isTimeout } from './is-timeout.ts';
import { type FetchHandler, observeHandler } from './fetch-handler.ts';
import { isConnecting, observeConnections } from './pending-connections.ts';

type Headers = Readonly<Record<string, string>>;

const MIN_FAILURE_STATUS = 500;
/** 501 reports a missing feature, not an unhealthy instance. */
const NOT_IMPLEMENTED = 501;

export interface ExchangeParts {
  readonly protocol: 'http' | 'https';
  /** The service name, used as the host name. */
  readonly service: string;
  readonly signal: AbortSignal | undefined;
  /** Default headers, with lower-case names. */
  readonly headers: Headers;
  /** The dispatcher that the application passed to `fetch`, if any. */
  readonly dispatcher: Dispatcher | undefined;
  /** Picks the instance for a redirect within the service. */
  readonly pickForRedirect: (previous: Picked) => Picked | undefined;
  /** Picks another instance for an unsent request; undefined if no retry is possible. */
  readonly pickAnother: () => Picked | undefined;
  /** See `Attempts.hasAlternative`. */
  readonly hasAlternative: () => boolean;
  /** Infinity if only the application's signal limits the call. */
  readonly remainingMs: () => number;
}

/** The dispatcher of one call of the built-in `fetch`, including the redirects that it follows. */
export class Exchange implements Dispatcher {
  readonly #parts: ExchangeParts;
  #picked: Picked;
  /** True once fetch has called `dispatch`. From then on, this object reports the outcome. */
  isDispatched = false;
  /** True if the instance may have started processing the request. */
  wasSent = false;
  /** True once the response headers have been passed to the application. */
  hasResponse = false;

  constructor(picked: Picked, parts: ExchangeParts) {
    this.#picked = picked;
    this.#parts = parts;
  }

  dispatch(request: Request, handler: FetchHandler): boolean {
    const { protocol, service, dispatcher, pickForRedirect } = this.#parts;
    const isRedirect = this.isDispatched;
    this.isDispatched = true;
    if (originOf(request) !== `${protocol}://${service}`) {
      return (dispatcher ?? globalDispatcher(handler)).dispatch(request, handler);
    }
    if (isRedirect) this.#picked = pickForRedirect(this.#picked) ?? this.#picked;
    return this.#send(request, handler);
  }

  #send(request: Request, handler: FetchHandler): boolean {
    const { protocol, service, headers, dispatcher } = this.#parts;
    const { instance } = this.#picked;
    const routed = {
      ...request,
      origin: `${protocol}://${formatAddress(instance)}`,
      // Virtual hosts and certificates use the service name.
      servername: service,
      headers: { ...missingHeaders(request.headers, headers), ...request.headers, host: service },
    };
    const given = dispatcher ?? globalDispatcher(handler);
    const origin = honouringNoProxy(given, `${protocol}://${service}`, routed.origin);
    observeConnections();
    return given.dispatch({ ...routed, origin }, this.#observe(request, handler, routed.origin));
  }

  #observe(request: Request, handler: FetchHandler, origin: string): FetchHandler {
    const picked = this.#picked;
    // undici cannot cancel a request that has no connection, so it is aborted if it gets one.
    let isAbandoned = false;
    const cancelLimit = afterConnectLimit(this.#parts.remainingMs(), () => {
      if (this.wasSent || !isConnecting(origin) || !this.#parts.hasAlternative()) return;
      picked.fail();
      isAbandoned = this.#retry(request, handler);
      if (isAbandoned) picked[Symbol.dispose]();
    });
    return observeHandler(handler, {
      onSend: () => {
        cancelLimit();
        picked.connected();
        if (isAbandoned) return false;
        this.wasSent = true;
        if (this.#parts.dispatcher === undefined) closeWhenIdle();
        return true;
      },
      onStatus: (status) => {
        if (status >= 200) this.#onResponse(picked, status);
      },
      onEnd: () => picked[Symbol.dispose](),
      onFailure: (error) => {
        cancelLimit();
        if (isAbandoned) return true;
        this.#onError(picked, error);
        return !this.wasSent && this.#retry(request, handler);
      },
    });
  }

  #onResponse(picked: Picked, status: number): void {
    this.hasResponse = true;
    if (status >= MIN_FAILURE_STATUS && status !== NOT_IMPLEMENTED) picked.fail();
    else picked.answered();
  }

  #onError(picked: Picked, error: unknown): void {
    const { signal } = this.#parts;
    const isAborted = signal?.aborted === true;
    const isCancelled = isAborted
      ? !isTimeout(signal.reason)
      : this.hasResponse && !isTruncated(error);
    if (isCancelled) picked.cancel();
    else picked.fail(error);
    picked[Symbol.dispose]();
  }

  #retry(request: Request, handler: FetchHandler): boolean {
    const picked = this.#parts.pickAnother();
    if (picked === undefined) return false;
    this.#picked = picked;
    this.#send(request, handler);
    return true;
  }
}

const originOf = ({ origin }: Request): string =>
  typeof origin === 'string' ? origin : origin.origin;

/** The `defaults` that are not in `given`. Names are compared case-insensitively. */
function missingHeaders(given: Headers, defaults: Headers): Headers {
  if (Object.keys(defaults).length === 0) return defaults;
  const names = new Set(Object.keys(given).map((name) => name.toLowerCase()));
  return Object.fromEntries(Object.entries(defaults).filter(([name]) => !names.has(name)));
}

/**
 * True if the instance truncated the response. If the application discards the body, the error has
 * no code, or UND_ERR_ABORTED.
 */
const isTruncated = (error: unknown): boolean =>
  error instanceof Error &&
  'code' in error &&
  typeof error.code === 'string' &&
  error.code !== 'UND_ERR_ABORTED';
