// HTTP/1.1 pipelining: the requests of a connection are handled one at a time, with backpressure.
// Node would start them all at once, and never emits `close` for a response that is still queued.
import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import {
  anonymousOwner,
  type Claim,
  FairLimit,
  type Owner,
} from '../../shared/scheduling/fair-limit.ts';

/** The queued requests of a listener. */
const MAX_QUEUED = 32_768;
/** A paused socket does not report a disconnect, so it is read again if a request waits this long. */
const WAIT_MS = 500;
/** A connection with more requests behind a waiting one is closed instead. */
const MAX_BEHIND_WAITING = 1000;

export class Pipelines {
  readonly #handle: RequestListener;
  readonly #limit = new FairLimit(MAX_QUEUED);
  readonly #bySocket = new WeakMap<Socket, Pipeline>();

  constructor(handle: RequestListener) {
    this.#handle = handle;
  }

  readonly onRequest = (request: IncomingMessage, response: ServerResponse): void => {
    if (response.socket !== null) return this.#handle(request, response);
    const { socket } = request;
    if (socket.destroyed) return;
    const pipeline = this.#bySocket.getOrInsertComputed(
      socket,
      () => new Pipeline(socket, this.#limit),
    );
    pipeline.add(response, () => this.#handle(request, response));
  };

  isPaused(socket: Socket): boolean {
    return this.#bySocket.get(socket)?.isPaused === true;
  }
}

class Pipeline implements Claim {
  readonly owner: Owner;
  readonly #socket: Socket;
  readonly #limit: FairLimit;
  #queued = 0;
  #isStarting = false;
  /** Set while the socket is paused. */
  #timer: NodeJS.Timeout | undefined;

  constructor(socket: Socket, limit: FairLimit) {
    this.owner = anonymousOwner(socket.remoteAddress);
    this.#socket = socket;
    this.#limit = limit;
    // Node resumes the socket after each request that it has parsed.
    socket.on('resume', () => this.isPaused && socket.pause());
    socket.once('close', () => {
      clearTimeout(this.#timer);
      limit.release(this);
    });
  }

  get isPaused(): boolean {
    return this.#timer !== undefined;
  }

  /** Calls `handle` in a loop iteration of its own, once the earlier responses are complete. */
  add(response: ServerResponse, handle: () => void): void {
    if (!this.#limit.acquire(this)) return this.evict();
    this.#queued++;
    response.once('socket', () => {
      this.#isStarting = true;
      setImmediate(() => this.#start(handle));
    });
    if (this.isPaused) return;
    this.#timer = setTimeout(() => this.#onWaiting(), WAIT_MS);
    this.#socket.pause();
  }

  evict(): void {
    this.#socket.destroy();
  }

  #start(handle: () => void): void {
    if (!this.#socket.writable) return;
    this.#isStarting = false;
    this.#limit.adjust(this, -1);
    if (--this.#queued === 0) this.#resume();
    else this.#timer?.refresh();
    handle();
  }

  #onWaiting(): void {
    // A pending write fails if the client disconnects.
    if (this.#isStarting || this.#socket.writableLength > 0) this.#timer?.refresh();
    else if (this.#queued > MAX_BEHIND_WAITING) this.evict();
    else this.#resume();
  }

  #resume(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#socket.resume();
  }
}
