// An instance picked for one request. The outcome feeds load balancing and the circuit breaker.
import { formatAddress } from '../../shared/net/address/address.ts';
import { errorCode } from '../../shared/lib/errors.ts';
import type { Instance } from '../discovery/instance.ts';
import type { Turn } from '../discovery/turn.ts';
import type { Breaker } from './breaker.ts';
import type { Endpoint } from './endpoint.ts';

export interface Failure {
  /** The error code, if the connection was refused or the host is unreachable. */
  readonly connectError: string | undefined;
  /** The request was the circuit breaker's half-open probe. */
  readonly wasProbe: boolean;
}

/** Receives request outcomes, which may open the endpoint's circuit breaker. */
export interface Listener {
  failed(endpoint: Endpoint, failure: Failure): void;
  /** A request has a connection or a response. */
  reached(pickedAtMs: number): void;
  /** The endpoint may have gone into or out of use. */
  useChanged(endpoint: Endpoint): void;
  now(): number;
}

const MAX_INTERRUPTIONS = 3;

/** An instance picked for one request. Dispose of it when the request ends. */
export class Picked implements Disposable {
  /** Set if the request was held. @internal */
  turn: Turn | undefined;
  readonly #endpoint: Endpoint;
  readonly #listener: Listener;
  readonly #startedAtMs: number;
  /** The circuit breaker at pick time. The endpoint replaces it when the generation changes. */
  readonly #breaker: Breaker;
  readonly #isProbe: boolean;
  #isInFlight = true;
  #isWaiting = true;
  #hasFailed = false;
  #isIdle = false;

  constructor(endpoint: Endpoint, listener: Listener, nowMs: number) {
    this.#endpoint = endpoint;
    this.#listener = listener;
    this.#startedAtMs = nowMs;
    this.#breaker = endpoint.breaker;
    this.#isProbe = this.#breaker.begin(nowMs);
    endpoint.inFlight += 1;
    endpoint.beginWait(nowMs);
  }

  get instance(): Instance {
    return this.#endpoint.instance;
  }

  /** @internal */
  get key(): string {
    return this.#endpoint.key;
  }

  get host(): string {
    return this.instance.host;
  }

  get port(): number {
    return this.instance.port;
  }

  /** Returns the URL of `path` on this instance, such as `http://10.0.0.1:8080/path`. */
  url(path = '/', protocol = 'http'): string {
    return new URL(path, `${protocol}://${formatAddress(this.instance)}`).href;
  }

  /** Reports that the request has a connection to the instance. @internal */
  connected(): void {
    this.#endpoint.hasRefused = false;
    this.turn?.connected();
    this.#listener.reached(this.#startedAtMs);
  }

  /** Like `answered`, for a TCP connection, whose instance may never send anything. @internal */
  accepted(): void {
    if (!this.#isWaiting) return;
    const nowMs = this.#listener.now();
    this.#endpoint.latency.record(nowMs - this.#startedAtMs);
    this.#succeed(nowMs);
  }

  /**
   * Reports that the response has started, and records the time since the pick as latency. Call it
   * early for long or streamed responses.
   */
  answered(): void {
    this.accepted();
    this.turn?.end();
    this.#listener.reached(this.#startedAtMs);
  }

  /**
   * Reports a connection failure, a server error or a truncated response. For a request that the
   * application cancelled, use `cancel`.
   */
  fail(error?: unknown): void {
    if (!this.#isInFlight || this.#hasFailed) return;
    this.#hasFailed = true;
    this.turn?.failed();
    this.#stopWaiting();
    if (this.#breaker !== this.#endpoint.breaker) return;
    const connectError = connectErrorOf(error);
    this.#listener.failed(this.#endpoint, { connectError, wasProbe: this.#isProbe });
  }

  /**
   * Marks a long-lived connection as idle, so that it delays no drain, or as in use again.
   * @internal
   */
  setIdle(isIdle: boolean): void {
    if (!this.#isInFlight || isIdle === this.#isIdle) return;
    this.#isIdle = isIdle;
    this.#endpoint.idle += isIdle ? 1 : -1;
    this.#listener.useChanged(this.#endpoint);
  }

  /** Ends the request without counting it as a success or a failure. */
  cancel(): void {
    this.#stopWaiting();
    this.#end();
  }

  /**
   * Like `cancel`, where the cause may be the application's timeout. From the third in a row without a
   * response, it counts as a failure.
   */
  interrupt(): void {
    if (this.#isWaiting && ++this.#endpoint.interruptions >= MAX_INTERRUPTIONS) this.fail();
    this.cancel();
  }

  /** Ends the request. It counts as a success unless `fail` or `cancel` was called. */
  [Symbol.dispose](): void {
    if (this.#isWaiting) this.#succeed(this.#listener.now());
    this.#end();
  }

  #succeed(nowMs: number): void {
    this.#stopWaiting(nowMs);
    this.#endpoint.interruptions = 0;
    this.#breaker.recordSuccess(this.#startedAtMs, nowMs);
  }

  #stopWaiting(respondedAtMs?: number): void {
    if (!this.#isWaiting) return;
    this.#isWaiting = false;
    this.#endpoint.endWait(respondedAtMs);
  }

  #end(): void {
    if (!this.#isInFlight) return;
    this.#isInFlight = false;
    this.turn?.end();
    this.#endpoint.inFlight -= 1;
    if (this.#isIdle) this.#endpoint.idle -= 1;
    if (this.#isProbe) this.#breaker.endProbe();
    if (this.#endpoint.inFlight === this.#endpoint.idle) this.#listener.useChanged(this.#endpoint);
  }
}

const CONNECT_ERRORS = ['ECONNREFUSED', 'EHOSTUNREACH', 'ENETUNREACH', 'ENOTFOUND'];

/** Follows the `cause` chain, because fetch wraps errors. */
function connectErrorOf(error: unknown): string | undefined {
  if (!(error instanceof Error)) return undefined;
  // Both IPv4 and IPv6 were tried.
  if (error instanceof AggregateError) {
    const codes = new Set(error.errors.map(connectErrorOf));
    return CONNECT_ERRORS.find((code) => codes.has(code));
  }
  // A port that closes resets the connections in its accept queue.
  const isReset = errorCode(error) === 'ECONNRESET' && Reflect.get(error, 'syscall') === 'connect';
  if (isReset) return 'ECONNREFUSED';
  return CONNECT_ERRORS.includes(errorCode(error)) ? errorCode(error) : connectErrorOf(error.cause);
}
