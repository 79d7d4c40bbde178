// A gRPC call on grpc-js, driven through the call interface that server interceptors receive.
import { Metadata, type ServerInterceptingCallInterface } from '@grpc/grpc-js';
import type { FairQueue } from '../../scheduling/fair-queue.ts';
import { type CallFailure, wrongRequestCount } from './response-headers.ts';
import type { Call, Clock, Method } from './call.ts';
import { UNREAD_GRACE_MS, UNREAD_RESPONSE_TIMEOUT_MS } from './deadline.ts';
import type { GrpcJsConnection, OpenCall } from './grpc-js-connection.ts';
import { decompressIfNeeded, ENCODING_HEADER } from './grpc-js-session.ts';
import { MESSAGE_PREFIX_BYTES, MessageError } from './message-reader.ts';
import { type Status, status } from './status.ts';

interface CallParts {
  readonly path: string;
  readonly method: Method;
  readonly inner: ServerInterceptingCallInterface;
  readonly connection: GrpcJsConnection;
  readonly clock: Clock;
  readonly work: FairQueue;
  readonly maxMessageBytes: number;
}

const noop = (): void => undefined;

export class GrpcJsCall implements Call, OpenCall {
  readonly path: string;
  readonly connection: GrpcJsConnection;
  deadlineMs: number | undefined;
  abandonAtMs = Infinity;
  hasEnded = false;
  pendingBytes = 0;
  onMessage: (message: Buffer) => void = noop;
  onHalfClosed: () => void = noop;
  onCancel: () => void = noop;
  readonly #parts: CallParts;
  readonly #startMs: number;
  #metadata: Metadata | undefined;
  /** The message of a single-request call, held until the client half-closes. */
  #request: Buffer | undefined;
  #isPaused = false;
  /** A message or the half-close has been requested from grpc-js and not yet handled. */
  #isReading = false;
  /** Handles a message or half-close that arrived while the call was paused. Runs on resume. */
  #deferred: (() => void) | undefined;
  #onFlushed: (() => void) | undefined;
  #cancelTimer = noop;

  constructor(parts: CallParts) {
    this.#parts = parts;
    this.#startMs = parts.clock.now();
    this.path = parts.path;
    this.connection = parts.connection;
  }

  start(): void {
    const { inner, method, connection, work } = this.#parts;
    connection.onCallOpened(this);
    inner.start({
      onReceiveMetadata: (metadata) => {
        this.#metadata = metadata;
      },
      onReceiveMessage: (message: Buffer) => {
        connection.countReceived(message.length);
        const handle = (): void => this.#handle(() => this.#receive(message));
        if (method.requests === 'many') work.add(handle);
        else handle();
      },
      onReceiveHalfClose: () => {
        const handle = (): void => this.#handle(() => this.#endRequest());
        // Node also reports a half-close for a stream that was reset or lost its connection, so
        // wait to find out which it is.
        if (method.requests === 'many') afterTeardown(() => connection.isOpen && handle());
        else if (this.header(ENCODING_HEADER) !== undefined) work.add(handle);
        else handle();
      },
      onCancel: () => this.#onClosed(),
    });
    // grpc-js reports nothing about a stream that was reset before `start`.
    if (this.#metadata === undefined) return this.#onClosed();
    this.#setDeadline();
    if (method.requests === 'many') method.begin(this);
    this.#read();
  }

  header(name: string): string | undefined {
    if (name === ':authority') return this.#parts.inner.getHost();
    const values = this.#metadata?.get(name) ?? [];
    return values.length === 0 ? undefined : values.join(', ');
  }

  respond(message: Buffer): void {
    this.write(message);
    this.finish();
  }

  write(message: Buffer): void {
    if (this.hasEnded) return;
    const bytes = MESSAGE_PREFIX_BYTES + message.length;
    this.pendingBytes += bytes;
    this.#parts.inner.sendMessage(message, () => {
      this.pendingBytes -= bytes;
      this.connection.countSent(bytes);
      this.#notifyFlushed();
    });
  }

  writeParts(parts: readonly Uint8Array[]): void {
    this.write(Buffer.concat(parts));
  }

  writeFramed(framed: Uint8Array): void {
    const bytes = Buffer.from(framed.buffer, framed.byteOffset, framed.length);
    for (let at = 0; at < bytes.length;) {
      const from = at + MESSAGE_PREFIX_BYTES;
      at = from + bytes.readUInt32BE(at + 1);
      this.write(bytes.subarray(from, at));
    }
  }

  sendHeaders(): void {
    if (!this.hasEnded) this.#parts.inner.sendMetadata(new Metadata());
  }

  finish(): void {
    this.fail({ code: status.OK, details: 'OK' });
  }

  fail({ code, details, fields = [] }: CallFailure): void {
    if (this.hasEnded) return;
    this.#end(code);
    const { inner, clock } = this.#parts;
    this.abandonAtMs =
      this.deadlineMs === undefined
        ? clock.now() + UNREAD_RESPONSE_TIMEOUT_MS
        : this.deadlineMs + UNREAD_GRACE_MS;
    const metadata = new Metadata();
    for (const { name, value } of fields) {
      metadata.add(name, name.endsWith('-bin') ? Buffer.from(value, 'base64') : value);
    }
    // grpc-js throws on a lone surrogate, which the round trip through UTF-8 replaces.
    inner.sendStatus({
      // oxlint-disable-next-line typescript/no-unsafe-enum-assignment -- the same numbers
      code,
      details: Buffer.from(details).toString(),
      metadata,
    });
  }

  /** Fails the call, and notifies the handler as if the client had cancelled. */
  abort(failure: CallFailure): void {
    if (this.hasEnded) return;
    this.fail(failure);
    this.onCancel();
  }

  whenFlushed(callback: () => void): void {
    this.#onFlushed = callback;
    if (this.pendingBytes === 0) process.nextTick(() => this.#notifyFlushed());
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    const deferred = this.#deferred;
    this.#deferred = undefined;
    if (deferred === undefined) this.#read();
    else this.#parts.work.add(() => this.#handle(deferred));
  }

  #read(): void {
    if (this.hasEnded || this.#isPaused || this.#isReading) return;
    this.#isReading = true;
    this.#parts.inner.startRead();
  }

  #handle(event: () => void): void {
    if (this.hasEnded) return;
    if (this.#isPaused) this.#deferred = event;
    else event();
  }

  #receive(message: Buffer): void {
    if (this.#parts.method.requests === 'many') this.#deliver(message);
    else if (this.#request === undefined) this.#request = message;
    else this.abort(wrongRequestCount('a second', this.path));
    this.#isReading = false;
    this.#read();
  }

  #endRequest(): void {
    const { method } = this.#parts;
    const request = this.#request;
    this.#request = undefined;
    if (method.requests === 'many') this.onHalfClosed();
    else if (request === undefined) this.abort(wrongRequestCount('no', this.path));
    else this.#deliver(request);
  }

  #deliver(received: Buffer): void {
    const { method, maxMessageBytes } = this.#parts;
    const encoding = this.header(ENCODING_HEADER);
    let message = received;
    try {
      if (encoding !== undefined) message = decompressIfNeeded(received, encoding, maxMessageBytes);
    } catch (error) {
      if (!(error instanceof MessageError)) throw error;
      this.abort({ code: error.code, details: error.message });
      return;
    }
    if (method.requests === 'one') method.begin(this, message);
    else this.onMessage(message);
  }

  #notifyFlushed(): void {
    const callback = this.#onFlushed;
    if (callback === undefined || this.hasEnded || this.pendingBytes > 0) return;
    this.#onFlushed = undefined;
    callback();
  }

  /**
   * grpc-js reports an expired deadline only once the client has read everything, so use a timer.
   */
  #setDeadline(): void {
    const { inner, clock } = this.#parts;
    const leftMs = Number(inner.getDeadline()) - Date.now();
    if (leftMs === Infinity) return;
    this.deadlineMs = clock.now() + leftMs;
    this.#cancelTimer = clock.after(Math.max(0, leftMs), () =>
      this.abort({ code: status.DEADLINE_EXCEEDED, details: 'Deadline exceeded' }),
    );
  }

  /** grpc-js reports every end of a stream as a cancel, including the end after a status. */
  #onClosed(): void {
    const isCancel = !this.hasEnded;
    this.#end(status.CANCELLED);
    this.connection.onCallClosed(this, isCancel);
    if (isCancel) afterTeardown(() => this.onCancel());
  }

  #end(code: Status): void {
    const { method, clock } = this.#parts;
    if (!this.hasEnded) method.onEnd?.(code, clock.now() - this.#startMs);
    this.hasEnded = true;
    this.#request = undefined;
    this.#deferred = undefined;
    this.#cancelTimer();
  }
}

/**
 * Calls back two loop iterations later. When a session fails, Node closes its streams first and its
 * socket in a later loop iteration. The delay keeps a broken connection from looking like a cancel
 * or a half-close.
 */
function afterTeardown(callback: () => unknown): void {
  setImmediate(() => setImmediate(callback));
}
