// One request and its response: relays both between a client and an instance, with backpressure.
import type { Socket } from 'node:net';
import { isUnavailable, NoInstanceError } from '../../../client/index.ts';
import { messageOf } from '../../../shared/lib/errors.ts';
import { type Session, sessionOf } from '../affinity.ts';
import { EventStream } from './event-stream.ts';
import type { Hold } from '../hold.ts';
import { Attempts, type AttemptsParts } from './attempts.ts';
import type { Downstream, Progress } from './downstream.ts';
import { forwardHalfClose } from './half-close.ts';
import type { Message } from './parser.ts';
import { parseRejection } from './rejection.ts';
import type { RequestHead } from './request.ts';
import { errorResponse, responseHead } from './response.ts';
import { MAX_RETAINED_BYTES, mayResend } from './retry-rule.ts';
import { openTunnel } from './tunnel.ts';
import { closedEarly, invalidResponse, type Upstream } from './upstream.ts';
import { LOOP_DETECTED } from './loop.ts';
import { MessageWriter } from './writer.ts';
import { isSubscription } from '../idle-connection.ts';
import { afterWrites } from '../splice.ts';

type Phase = 'awaiting-response' | 'relaying' | 'responded' | 'switching' | 'broken';

export class Exchange {
  readonly #client: Downstream;
  readonly #request: Message;
  readonly #head: RequestHead;
  readonly #parts: AttemptsParts;
  readonly #session: Session;
  readonly #attempts: Attempts;
  readonly #startedAtMs = performance.now();
  #phase: Phase = 'awaiting-response';
  /** The connection that `#requestWriter` writes to. */
  #sentOn: Upstream | undefined;
  #requestWriter: MessageWriter | undefined;
  #responseWriter: MessageWriter | undefined;
  #events: EventStream | undefined;
  #deliveries = 0;
  /** The instance has sent a 1xx response. */
  #hasInterim = false;
  #sentContinue = false;
  #keepAlive = false;
  #allowsReuse = false;
  /** The socket whose pending writes the exchange is waiting for. */
  #flushing: Socket | undefined;
  #halfCloseTimer: NodeJS.Timeout | undefined;
  #callTimer: NodeJS.Timeout | undefined;
  /** The check of a held request for a FIN that directly follows its last bytes. */
  #finCheck: 'due' | 'running' | 'done' = 'due';

  constructor(client: Downstream, request: Message, head: RequestHead, parts: AttemptsParts) {
    this.#client = client;
    this.#request = request;
    this.#head = head;
    this.#parts = parts;
    this.#session = sessionOf(parts.affinity, parts.route.balancer, client.address, request.fields);
    const isRetryable = this.#isRetryable && (request.isComplete || !head.isChunked);
    const { upstreams, advance } = client;
    this.#attempts = new Attempts(parts, upstreams, this.#session.key, isRetryable, advance);
  }

  /** True while the client must not send more of the body. */
  get isBackpressured(): boolean {
    const { upstream, hold } = this.#attempts;
    if (hold !== undefined && this.#isUnsent && this.#request.isComplete) return false;
    if (upstream !== undefined) return upstream.socket.writableNeedDrain;
    if (hold?.isActive === true) return !hold.mayRead;
    return this.#phase === 'awaiting-response' && this.#request.bodyBytes > MAX_RETAINED_BYTES;
  }

  /** True while only the client can advance the request. */
  get awaitsBody(): boolean {
    if (this.#request.isComplete || this.isHeld || this.isBackpressured) return false;
    return this.#phase !== 'awaiting-response' || !this.#isBodyWithheld;
  }

  get hasResponded(): boolean {
    return this.#phase === 'responded';
  }

  /**
   * Advances the state machine as far as possible. Called after each event on either connection.
   */
  advance(): Progress {
    const attempts = this.#attempts;
    const { parser } = this.#client;
    if (!this.#request.isComplete && parser.error !== undefined) {
      const { status, reason } = parseRejection(parser.error);
      this.cancel();
      if (this.#phase === 'awaiting-response') this.#respond(status, reason);
      return this.#phase === 'responded' ? 'close' : 'reset';
    }
    if (attempts.upstream !== undefined && attempts.upstream === this.#sentOn) {
      this.#receive(attempts.upstream);
    }
    const maySend = attempts.hold === undefined || this.#advanceHold(attempts.hold);
    if (attempts.upstream !== undefined && maySend) this.#send(attempts.upstream);
    if (attempts.failure !== undefined && this.#phase === 'awaiting-response') {
      this.#respondWithFailure(attempts.failure.error);
    }
    this.#updateCallTimer();
    switch (this.#phase) {
      case 'awaiting-response':
      case 'relaying':
        return 'pending';
      case 'responded':
        return this.#finish();
      case 'switching':
        return this.#switchProtocols();
      case 'broken':
        return 'reset';
    }
  }

  /** Releases everything that the exchange still holds. */
  cancel(): void {
    clearTimeout(this.#callTimer);
    clearTimeout(this.#halfCloseTimer);
    this.#attempts.cancel();
  }

  /** True until a held request has a connection to an instance. */
  get isHeld(): boolean {
    const { hold, upstream } = this.#attempts;
    return hold !== undefined && upstream === undefined && this.#isUnsent;
  }

  /**
   * Handles the inactivity timeout. Returns false if the response has begun, so that no error
   * response is possible.
   */
  timeOut(limit = '--inactivity-ms'): boolean {
    if (this.#phase !== 'awaiting-response') return false;
    if (!this.awaitsBody) {
      const cause = this.isHeld ? 'no instance became available' : 'the instance did not respond';
      const error = new Error(`${cause} within ${limit}`);
      this.#attempts.picked?.fail(error);
      this.#attempts.finish();
      this.#parts.route.recordFailure(error);
      this.#respond(504, error.message);
    } else this.#respond(408, `the request body stalled for longer than ${limit}`);
    this.cancel();
    return true;
  }

  /**
   * For a request that is or was held. A FIN may be a half-close, but a request that may have been
   * cancelled must not be sent. Returns false while nothing more may be sent.
   */
  #advanceHold(hold: Hold): boolean {
    if (!this.#isUnsent) return true;
    const { socket, advance } = this.#client;
    const { body, bodyBytes, isComplete } = this.#request;
    hold.setInput(this.#head.text.length + bodyBytes, body.length);
    if (socket.readableEnded) {
      this.#respondWithFailure(hold.cancel());
      this.cancel();
      return false;
    }
    if (this.#attempts.upstream === undefined) return false;
    // Restarts the inactivity timeout, which has not applied so far.
    if (this.#attempts.upstream !== this.#sentOn) socket.setTimeout(socket.timeout ?? 0);
    if (isComplete && this.#finCheck === 'due') {
      // A large body has kept a FIN in the kernel, so poll for I/O once before sending its end.
      this.#finCheck = 'running';
      setImmediate(setImmediate, () => {
        this.#finCheck = 'done';
        advance();
      });
    }
    return this.#finCheck !== 'running';
  }

  /** The current attempt has not passed the whole request to an instance. */
  get #isUnsent(): boolean {
    const isSent = this.#attempts.upstream === this.#sentOn && this.#requestWriter?.isComplete;
    return this.#phase === 'awaiting-response' && isSent !== true;
  }

  /** The call's timeout runs until the response is complete or the connection becomes a tunnel. */
  #updateCallTimer(): void {
    if (this.#phase !== 'awaiting-response' && this.#phase !== 'relaying')
      return clearTimeout(this.#callTimer);
    const { timeoutMs } = this.#parts.route.balancer;
    if (timeoutMs === 0) return;
    this.#callTimer ??= setTimeout(() => {
      if (!this.timeOut(`the call timeout of ${timeoutMs} ms`)) this.#phase = 'broken';
      this.#client.advance();
    }, timeoutMs);
  }

  get #isRetryable(): boolean {
    const { balancer } = this.#parts.route;
    return !this.#hasInterim && mayResend(this.#request, this.#head, this.#deliveries, balancer);
  }

  /** The client is still waiting for 100 (Continue), so it may never send the body. */
  get #isBodyWithheld(): boolean {
    const { isComplete, bodyBytes } = this.#request;
    return this.#head.expectsContinue && !isComplete && !this.#sentContinue && bodyBytes === 0;
  }

  get #mayKeepAlive(): boolean {
    const { isDraining, parser } = this.#client;
    // Bytes that were sent before an upgrade was declined may belong to the other protocol.
    const isSwitched =
      this.#head.mayTunnel &&
      (this.#request.method === 'CONNECT' || (parser.remainder?.length ?? 0) > 0);
    const mustClose = isDraining || isSwitched || this.#isBodyWithheld;
    return this.#request.keepAlive && !mustClose;
  }

  #send(upstream: Upstream): void {
    const request = this.#request;
    if (upstream !== this.#sentOn) {
      const { text, isChunked } = this.#head;
      this.#sentOn = upstream;
      this.#deliveries += 1;
      this.#requestWriter = new MessageWriter(upstream.socket, request, text, isChunked);
      upstream.parser.requestMethod = request.method;
      clearTimeout(this.#halfCloseTimer);
      this.#halfCloseTimer = undefined;
    }
    if (upstream.socket.writable) {
      this.#requestWriter?.write(this.#phase === 'awaiting-response' && this.#isRetryable);
    }
    const { socket, parser } = this.#client;
    if (!socket.readableEnded) return;
    this.#halfCloseTimer ??= forwardHalfClose(upstream.socket, this.#startedAtMs, parser.messages);
  }

  #receive(upstream: Upstream): void {
    const { messages, error } = upstream.parser;
    while (this.#phase === 'awaiting-response' && upstream === this.#attempts.upstream) {
      const response = messages.shift();
      if (response === undefined) break;
      // Nothing has been sent to the client yet, so an error in the first read can still be a 502.
      if (error !== undefined && !response.isComplete) break;
      this.#receiveHead(upstream, response);
    }
    if (upstream !== this.#attempts.upstream) return;
    if (this.#phase === 'relaying') {
      this.#events?.prepare(this.#client.isDraining);
      this.#responseWriter?.write(false);
      if (this.#responseWriter?.isComplete === true) this.#phase = 'responded';
    }
    if (this.#phase === 'awaiting-response' || this.#phase === 'relaying') {
      if (error !== undefined) return this.#fail(upstream, invalidResponse(error.reason));
      if (upstream.isClosed) return this.#fail(upstream, closedEarly(upstream));
    }
    const isBlocked =
      this.#phase === 'switching'
        ? (upstream.parser.remainder?.length ?? 0) > MAX_RETAINED_BYTES
        : this.#phase !== 'responded' && this.#client.socket.writableNeedDrain;
    if (isBlocked) upstream.socket.pause();
    else if (upstream.socket.isPaused()) upstream.socket.resume();
  }

  #receiveHead(upstream: Upstream, response: Message): void {
    const { status, isUpgrade } = response;
    const request = this.#request;
    const attempts = this.#attempts;
    if (isUpgrade && !this.#head.mayTunnel) {
      return this.#fail(upstream, invalidResponse('101 without an upgrade request'));
    }
    // If the instance responds with `Connection: close` during an upload, close the client
    // connection too, so that the client stops sending.
    const keepAlive = this.#mayKeepAlive && (request.isComplete || response.keepAlive);
    const head = responseHead(response, request, keepAlive, this.#session.responseLines);
    if (head.kind === 'invalid') return this.#fail(upstream, invalidResponse(head.reason));
    const { socket } = this.#client;
    if (status < 200 && !isUpgrade) {
      this.#hasInterim = true;
      this.#sentContinue ||= status === 100;
      if (request.version === '1.1') socket.write(head.text, 'latin1');
      return;
    }
    // Some servers send 408 when they close an idle connection, so on a pooled connection it is not
    // a response to this request.
    if (status === 408 && this.#isRetryable && this.#parts.pool.wasJustReused(upstream)) {
      return attempts.reconnect();
    }
    upstream.mayClose = status >= 500;
    // A loop passes through several requests, whose failures would open the circuit breaker.
    if (status >= 500 && status !== LOOP_DETECTED) attempts.picked?.fail();
    else attempts.picked?.answered();
    if (isUnavailable(status) && this.#isRetryable && attempts.retry()) return;
    this.#parts.route.requests += 1;
    this.#parts.route.recordSuccess();
    this.#keepAlive = head.keepAlive;
    // After an early response, the instance may not have read the rest of the body.
    const isSent = this.#requestWriter?.isComplete === true;
    // NTLM and Negotiate authenticate the connection. The client may be a proxy for many users, and
    // the next one would get this one's identity.
    const isAuthenticated = this.#head.authenticatesConnection && status !== 401;
    const isConnect = request.method === 'CONNECT';
    this.#allowsReuse = head.allowsReuse && isSent && !isAuthenticated && !isConnect;
    if (attempts.picked !== undefined && isSubscription(request, response)) {
      const { balancer } = this.#parts.route;
      const { advance } = this.#client;
      this.#allowsReuse = false;
      this.#events = new EventStream(response, balancer, attempts.picked, upstream.socket, advance);
    }
    this.#responseWriter = new MessageWriter(socket, response, head.text, head.isChunked);
    this.#phase = isUpgrade ? 'switching' : 'relaying';
    if (isUpgrade) this.#responseWriter.write(false);
  }

  /** Handles a connection that failed before the response was complete. */
  #fail(upstream: Upstream, error: Error): void {
    const attempts = this.#attempts;
    if (upstream.socket.writableEnded) {
      // The instance treated the client's FIN as a cancellation.
      this.#phase = this.#phase === 'relaying' ? 'broken' : 'responded';
      this.#keepAlive = false;
      return this.cancel();
    }
    const mayRetry = this.#phase === 'awaiting-response' && this.#isRetryable;
    // The instance may have closed a pooled connection as idle just as the request was sent.
    const isStale =
      upstream.parser.isIdle && upstream.isClosed && this.#parts.pool.wasJustReused(upstream);
    if (mayRetry && isStale) return attempts.reconnect();
    attempts.picked?.fail(error);
    if (mayRetry && attempts.retry()) return;
    attempts.release(false);
    if (this.#phase === 'awaiting-response') this.#respondWithFailure(error);
    else this.#phase = 'broken';
  }

  #respondWithFailure(error: unknown): void {
    this.#parts.route.recordFailure(error);
    const reason = messageOf(error);
    this.#keepAlive = this.#mayKeepAlive && this.#request.isComplete;
    this.#respond(error instanceof NoInstanceError ? 503 : 502, reason);
  }

  #respond(status: number, reason: string): void {
    const text = errorResponse(status, reason, this.#request, this.#keepAlive);
    this.#client.socket.write(text, 'latin1');
    this.#phase = 'responded';
  }

  /**
   * After the response: waits for the rest of the request, and for the client's socket to flush.
   */
  #finish(): Progress {
    const { socket } = this.#client;
    const { upstream } = this.#attempts;
    const request = this.#request;
    if (upstream !== undefined) {
      const isAbandoned = !request.isComplete && (socket.readableEnded || this.#isBodyWithheld);
      const isUploading = !request.isComplete || upstream.socket.writableLength > 0;
      const isIntact = !upstream.isClosed && upstream.parser.isIdle;
      if (isUploading && !isAbandoned && isIntact) {
        // The instance responded early and may still want the body.
        if (!request.isComplete && !this.#keepAlive) socket.end();
        if (request.isComplete) this.#awaitFlush(upstream.socket);
        return 'pending';
      }
      clearTimeout(this.#halfCloseTimer);
      // `forwardHalfClose` may have set a timeout, which must not reach the next request.
      const isInSync = isIntact && !upstream.parser.hasIrregularFraming && !upstream.socket.timeout;
      this.#attempts.release(this.#allowsReuse && isInSync && upstream.socket.writable);
    }
    if (request.body.length > 0) request.body.length = 0;
    if (socket.writableLength > 0) {
      this.#awaitFlush(socket);
      return 'pending';
    }
    this.#attempts.finish();
    if (!this.#keepAlive) return 'close';
    if (request.isComplete) return 'keep-alive';
    return socket.readableEnded || this.#client.isDraining ? 'close' : 'pending';
  }

  #awaitFlush(socket: Socket): void {
    if (this.#flushing === socket) return;
    this.#flushing = socket;
    afterWrites(socket, this.#client.advance);
  }

  #switchProtocols(): Progress {
    const { upstream, picked } = this.#attempts;
    if (upstream === undefined || picked === undefined || upstream.socket.destroyed) return 'reset';
    const { socket } = this.#client;
    // The new protocol starts after the body of the request.
    if (!this.#request.isComplete) {
      return socket.readableEnded || upstream.isClosed ? 'reset' : 'pending';
    }
    clearTimeout(this.#halfCloseTimer);
    openTunnel(this.#client, upstream, picked, this.#parts.route.balancer);
    return 'tunnel';
  }
}
