// One client connection in HTTP mode. Serves its requests one at a time, in order.
import type { Socket } from 'node:net';
import { clientAddress } from '../affinity.ts';
import { BODY_IDLE_MS, ClientTimers } from './client-timers.ts';
import type { Downstream, Progress } from './downstream.ts';
import { Exchange } from './exchange.ts';
import { type Message, MessageParser } from './parser.ts';
import { closeConnections, type OwnConnections } from './pool.ts';
import { parseRejection, type Rejection, rejection, validate } from './rejection.ts';
import { requestHead } from './request.ts';
import { CLIENT_IDLE_MS, errorResponse } from './response.ts';
import type { HttpRouter } from './router.ts';
import { requestTarget } from './target.ts';
import { loopRejection } from './loop.ts';
import { reset, resetAfterWrites } from '../splice.ts';

/**
 * How long unread input is discarded before a close, so that a TCP reset does not make the client
 * lose the response.
 */
const LINGER_MS = 30_000;
/** At shutdown, how long an idle connection stays open in case a request is already on its way. */
const DRAINING_IDLE_MS = 1000;
const CONNECTED = 'HTTP/1.1 200 Connection established\r\n\r\n';
const NESTED_CONNECT = rejection(400, 'this connection is already a tunnel: open another one');

export class HttpConnection implements Downstream {
  readonly socket: Socket;
  readonly address: string;
  readonly parser = new MessageParser('request');
  readonly upstreams: OwnConnections = new Map();
  isDraining = false;
  readonly #router: HttpRouter;
  readonly #clientTimers: ClientTimers;
  #exchange: Exchange | undefined;
  /** The target of a CONNECT that the proxy has answered. It replaces the Host header in routing. */
  #connectedHost: string | undefined;
  /** No further request is served: the connection is closing, or has become a tunnel. */
  #isDone = false;
  /** Limits the wait for the head of the next request, or the lingering close. */
  #timer: NodeJS.Timeout;

  constructor(socket: Socket, router: HttpRouter) {
    this.socket = socket;
    this.#router = router;
    this.address = clientAddress(socket);
    this.#timer = setTimeout(() => this.#closeIfIdle(), CLIENT_IDLE_MS);
    this.#clientTimers = new ClientTimers(socket, () => this.#onStall());
    socket.on('data', this.#onData).on('end', this.advance).on('drain', this.advance);
    socket.on('timeout', () => this.#onInactivity());
    // The `close` event follows every error, and handles it.
    socket.on('error', () => undefined);
    socket.on('close', () => this.#stop());
  }

  /** Closes the connection after the current response. */
  drain(): void {
    this.isDraining = true;
    if (!this.#isDone) this.#setTimer(DRAINING_IDLE_MS, () => this.#closeIfIdle());
    this.advance();
  }

  detach(): void {
    this.#exchange = undefined;
    this.#stop();
    this.socket.off('data', this.#onData);
  }

  /** Handles every event from either side, so that an exception closes only this connection. */
  readonly advance = (): void => {
    if (this.#isDone || this.socket.destroyed) return;
    try {
      this.#serve();
    } catch (error) {
      this.#router.status.recordFailure(error);
      reset(this.socket);
    }
  };

  readonly #onData = (bytes: Buffer): void => {
    this.parser.feed(bytes);
    this.advance();
  };

  #serve(): void {
    const { socket, parser } = this;
    for (;;) {
      const progress = this.#exchange?.advance() ?? this.#beginRequest();
      if (this.#isDone) return;
      if (progress === 'pending') break;
      if (progress === 'reset') {
        this.#stop();
        return resetAfterWrites(socket);
      }
      if (parser.messages[0]?.isComplete === true) parser.messages.shift();
      if (progress === 'close') return this.#close();
      this.#exchange = undefined;
      if (parser.messages.length === 0) parser.resume();
      this.#timer.refresh();
    }
    const hasBacklog = parser.messages.length > 1 || (parser.remainder?.length ?? 0) > 0;
    const isPaused = hasBacklog || this.#exchange?.isBackpressured === true;
    this.#clientTimers.update(this.#exchange?.awaitsBody === true, isPaused);
    if (isPaused) socket.pause();
    else if (socket.isPaused()) socket.resume();
  }

  #beginRequest(): Progress {
    const { messages, error } = this.parser;
    const request = messages[0];
    if (error !== undefined && request?.isComplete !== true) {
      return this.#reject(parseRejection(error), request);
    }
    if (request === undefined) return this.socket.readableEnded ? 'close' : 'pending';
    const target = validate(request) ?? requestTarget(request);
    if (target.kind === 'rejection') return this.#reject(target, request);
    const host = target.authority ?? this.#connectedHost ?? request.fields.get('host') ?? '';
    const parts = this.#router.find(host, request.fields);
    if ('kind' in parts) return this.#reject(parts, request);
    const { route } = parts;
    const excess = route.admit(this.socket);
    if (excess !== undefined) return this.#reject(rejection(503, excess), request);
    if (request.method === 'CONNECT' && this.#router.answersConnect(host)) {
      if (this.#connectedHost !== undefined) return this.#reject(NESTED_CONNECT, request);
      // The tunnel ends here, so that each request in it is balanced.
      this.#connectedHost = host;
      this.socket.write(CONNECTED);
      return 'keep-alive';
    }
    const loop = loopRejection(request, route.name);
    if (loop !== undefined) {
      route.recordFailure(new Error(loop.reason));
      return this.#reject(loop, request);
    }
    const head = requestHead(request, target, route.name, this.address);
    this.#exchange = new Exchange(this, request, head, parts);
    return this.#exchange.advance();
  }

  #reject({ status, reason }: Rejection, request: Message | undefined): Progress {
    this.socket.write(errorResponse(status, reason, request, false), 'latin1');
    this.#close();
    return 'close';
  }

  #onStall(): void {
    if (this.#exchange?.timeOut(`${BODY_IDLE_MS / 1000} s`) === true) this.advance();
    else if (this.#exchange?.hasResponded === true) this.#close();
    else reset(this.socket);
  }

  #onInactivity(): void {
    // Between requests, `#timer` applies instead.
    if (this.#exchange === undefined) return;
    // A held request has not stalled: the restart timeout limits it.
    if (this.#exchange.isHeld) return;
    if (this.#exchange.timeOut()) this.advance();
    else reset(this.socket);
  }

  #closeIfIdle(): void {
    if (this.#exchange !== undefined) return;
    // At shutdown a request whose head has begun counts as in flight.
    if (this.isDraining && !this.parser.isIdle) return;
    this.#close();
  }

  /** Closes in stages if the client may still be sending (RFC 9112, section 9.6). */
  #close(): void {
    const { socket, parser } = this;
    const hasInput = !parser.isIdle || (parser.remainder?.length ?? 0) > 0;
    this.#stop();
    if (!hasInput) return socket.destroySoon();
    socket.end().resume();
    this.#setTimer(LINGER_MS, () => socket.destroy());
  }

  #stop(): void {
    this.#isDone = true;
    clearTimeout(this.#timer);
    this.#clientTimers.stop();
    this.#exchange?.cancel();
    this.#exchange = undefined;
    this.parser.close();
    closeConnections(this.upstreams);
  }

  #setTimer(delayMs: number, action: () => void): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(action, delayMs);
  }
}
