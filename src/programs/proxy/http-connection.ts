// One client connection in HTTP mode. Serves its requests one at a time, in order.
import type { Socket } from 'node:net';
import { clientAddress } from './affinity.ts';
import type { Downstream } from './http-downstream.ts';
import { Exchange } from './http-exchange.ts';
import { type Message, MessageParser } from './http-parser.ts';
import { closeConnections, type OwnConnections } from './http-pool.ts';
import { parseRejection, type Rejection, requestHead } from './http-request.ts';
import { CLIENT_IDLE_MS, errorResponse } from './http-response.ts';
import type { HttpRouter } from './http-router.ts';
import { reset, resetAfterWrites } from './splice.ts';

/**
 * How long unread input is discarded before a close, so that a TCP reset does not make the client
 * lose the response.
 */
const LINGER_MS = 30_000;
/** At shutdown, how long an idle connection stays open in case a request is already on its way. */
const DRAINING_IDLE_MS = 1000;

export class HttpConnection implements Downstream {
  readonly socket: Socket;
  readonly address: string;
  readonly parser = new MessageParser('request');
  readonly upstreams: OwnConnections = new Map();
  isDraining = false;
  readonly #router: HttpRouter;
  #exchange: Exchange | undefined;
  /** No further request is served: the connection is closing, or has become a tunnel. */
  #isDone = false;
  /** Limits the wait for the head of the next request, or the lingering close. */
  #timer: NodeJS.Timeout;

  constructor(socket: Socket, router: HttpRouter) {
    this.socket = socket;
    this.#router = router;
    this.address = clientAddress(socket);
    this.#timer = setTimeout(() => this.#closeIfIdle(), CLIENT_IDLE_MS);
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
      this.#exchange ??= this.#nextExchange();
      if (this.#isDone) return;
      const progress = this.#exchange?.advance() ?? 'pending';
      if (progress === 'pending') break;
      if (progress === 'tunnel') return;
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
    if (hasBacklog || this.#exchange?.isBackpressured === true) socket.pause();
    else if (socket.isPaused()) socket.resume();
  }

  #nextExchange(): Exchange | undefined {
    const { messages, error } = this.parser;
    const request = messages[0];
    if (error !== undefined && request?.isComplete !== true) {
      this.#reject(parseRejection(error), request);
    } else if (request !== undefined) {
      const head = requestHead(request, this.address);
      const target = head.kind === 'request' ? this.#router.find(head.host, request.fields) : head;
      if ('kind' in target) this.#reject(target, request);
      else if (head.kind === 'request') return new Exchange(this, request, head, target);
    } else if (this.socket.readableEnded) this.#close();
    return undefined;
  }

  #reject({ status, reason }: Rejection, request: Message | undefined): void {
    this.socket.write(errorResponse(status, reason, request, false), 'latin1');
    this.#close();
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
