// A gRPC call on a stream of the built-in HTTP/2 stack.
import type { FairQueue } from '../../scheduling/fair-queue.ts';
import { ERROR_CODE } from '../http2/codes.ts';
import type { HeaderField } from '../http2/header-field.ts';
import type { Stream, StreamEvents } from '../http2/stream.ts';
import {
  ACCEPT_ENCODING,
  type CallFailure,
  OK_TRAILERS,
  failureFields,
  RESPONSE_HEADERS,
  wrongRequestCount,
} from './response-headers.ts';
import { ByteQueue } from './byte-queue.ts';
import type { Call, CallLimits, Clock, Connection, Method } from './call.ts';
import {
  MAX_TIMEOUT_MS,
  timeoutMs,
  UNREAD_GRACE_MS,
  UNREAD_RESPONSE_TIMEOUT_MS,
} from './deadline.ts';
import {
  frameMessage,
  payloadOf,
  excerpt,
  MESSAGE_PREFIX_BYTES,
  MessageError,
  MessageReader,
} from './message-reader.ts';
import { type Status, status } from './status.ts';
import { type BufferOwner, bufferLimitFailure, type RequestBuffers } from './unread-requests.ts';

/** Smaller parts of a message are cheaper to copy than to queue. */
const MIN_SHARED_BYTES = 16 * 1024;

interface CallParts {
  readonly path: string;
  readonly method: Method;
  readonly stream: Stream;
  readonly fields: readonly HeaderField[];
  readonly connection: Connection;
  readonly clock: Clock;
  readonly limits: CallLimits;
  readonly buffers: RequestBuffers;
  readonly work: FairQueue;
}

/** How many bytes of `#backlog` one job of the work queue parses. */
const BACKLOG_SLICE_BYTES = 16_384;

const noop = (): void => undefined;

export class BuiltinCall implements Call, StreamEvents, BufferOwner {
  readonly path: string;
  readonly connection: Connection;
  deadlineMs: number | undefined;
  hasEnded = false;
  onMessage: (message: Buffer) => void = noop;
  onHalfClosed: () => void = noop;
  onCancel: () => void = noop;
  readonly #parts: CallParts;
  readonly #startMs: number;
  readonly #reader: MessageReader;
  #hasSentHeaders = false;
  #isPaused = false;
  /** A job of this call is in the work queue. */
  #isQueued = false;
  /**
   * Bytes received while the call is paused or queued. They stay unparsed: an object per tiny
   * message would cost far more.
   */
  #backlog: ByteQueue | undefined;
  /** A framed message that waits for the half-close, or to be decompressed. */
  #pendingMessage: Buffer | undefined;
  /** The bytes that this call has reported to the server-wide limit (`parts.buffers`). */
  #countedBytes = 0;
  /** The client has half-closed, and the handler has not been notified yet. */
  #isEndPending = false;

  constructor(parts: CallParts) {
    const { path, connection, limits } = parts;
    this.#parts = parts;
    this.#startMs = parts.clock.now();
    this.path = path;
    this.connection = connection;
    this.#reader = new MessageReader(limits.messageIn, this);
  }

  begin(): void {
    const { method } = this.#parts;
    const timeout = this.header('grpc-timeout');
    if (timeout !== undefined && !this.#setDeadline(timeout)) return;
    if (method.requests === 'many') method.begin(this);
  }

  header(name: string): string | undefined {
    let found: string | undefined;
    for (const field of this.#parts.fields) {
      if (field.name !== name) continue;
      found = found === undefined ? field.value : `${found}, ${field.value}`;
    }
    return found;
  }

  respond(message: Buffer): void {
    this.write(message);
    this.finish();
  }

  write(message: Buffer): void {
    const { messageOut } = this.#parts.limits;
    if (message.length > messageOut) {
      const details = `Sent message larger than max (${MESSAGE_PREFIX_BYTES + message.length} vs. ${messageOut})`;
      this.#abort({ code: status.RESOURCE_EXHAUSTED, details });
      return;
    }
    this.writeFramed(frameMessage(message));
  }

  writeParts(parts: readonly Uint8Array[]): void {
    const prefix = Buffer.alloc(MESSAGE_PREFIX_BYTES);
    prefix.writeUInt32BE(
      parts.reduce((sum, { length }) => sum + length, 0),
      1,
    );
    let small: Uint8Array[] = [prefix];
    for (const part of parts) {
      if (part.length < MIN_SHARED_BYTES) small.push(part);
      else {
        this.writeFramed(Buffer.concat(small));
        this.writeFramed(part);
        small = [];
      }
    }
    this.writeFramed(Buffer.concat(small));
  }

  writeFramed(framed: Uint8Array): void {
    if (this.hasEnded) return;
    this.sendHeaders();
    this.#parts.stream.write(framed);
  }

  sendHeaders(): void {
    if (this.#hasSentHeaders || this.hasEnded) return;
    this.#hasSentHeaders = true;
    this.#parts.stream.writeHeaders(RESPONSE_HEADERS);
  }

  finish(): void {
    if (this.hasEnded) return;
    this.sendHeaders();
    this.#end(status.OK);
    this.#sendTrailers(OK_TRAILERS);
  }

  fail(failure: CallFailure): void {
    if (this.hasEnded) return;
    this.#end(failure.code);
    const fields = failureFields(failure, this.#hasSentHeaders);
    if (this.#hasSentHeaders) this.#sendTrailers(fields);
    else this.#parts.stream.writeHeaders(fields, true);
  }

  get pendingBytes(): number {
    return this.#parts.stream.pendingBytes;
  }

  whenFlushed(callback: () => void): void {
    this.#parts.stream.whenFlushed(callback);
  }

  pause(): void {
    this.#isPaused = true;
    this.#parts.stream.pause();
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.#advance();
  }

  // Events of the stream, the message reader and the limit on unread requests.

  onHeaders(): void {}

  onData(chunk: Buffer): void {
    if (this.hasEnded) return;
    const used = this.#isBlocked || this.#backlog !== undefined ? 0 : this.#parse(chunk);
    if (used < chunk.length && !this.hasEnded) {
      (this.#backlog ??= new ByteQueue()).push(chunk.subarray(used));
      this.#advance();
    }
    if (!this.#trackMemory()) this.evict();
  }

  evict(): void {
    this.#abort(bufferLimitFailure(this.#parts.buffers.byteLimit));
  }

  onEnd(): void {
    this.#isEndPending = true;
    this.#advance();
  }

  onAbort(): void {
    if (this.hasEnded) return;
    this.#end(status.CANCELLED);
    this.onCancel();
  }

  consumeMessage(framed: Buffer): boolean {
    if (this.#parts.method.requests === 'one') {
      if (this.#pendingMessage === undefined) this.#pendingMessage = framed;
      else this.#abort(wrongRequestCount('a second', this.path));
    } else if (isCompressed(framed)) {
      this.#pendingMessage = framed;
      this.#enqueue(() => this.#deliverPending());
    } else {
      this.onMessage(framed.subarray(MESSAGE_PREFIX_BYTES));
    }
    return !this.hasEnded && !this.#isBlocked;
  }

  get #isBlocked(): boolean {
    return this.#isPaused || this.#isQueued;
  }

  /** Processes the next piece of received input, unless the call is blocked. */
  #advance(): void {
    if (this.hasEnded || this.#isBlocked) return;
    if (this.#pendingMessage !== undefined && this.#parts.method.requests === 'many') {
      this.#enqueue(() => this.#deliverPending());
    } else if (this.#backlog !== undefined) {
      this.#enqueue(() => this.#parseBacklog());
    } else if (this.#isEndPending) {
      this.#isEndPending = false;
      this.#endRequest();
    } else {
      this.#parts.stream.resume();
    }
  }

  #enqueue(job: () => void): void {
    this.#isQueued = true;
    this.#parts.stream.pause();
    this.#parts.work.add(() => {
      this.#isQueued = false;
      if (this.hasEnded || this.#isPaused) return;
      job();
      this.#trackMemory();
      this.#advance();
    });
  }

  /** Returns how many bytes were used. */
  #parse(chunk: Buffer): number {
    try {
      return this.#reader.read(chunk);
    } catch (error) {
      this.#abortFor(error);
      return chunk.length;
    }
  }

  #parseBacklog(): void {
    const backlog = this.#backlog;
    backlog?.drop(this.#parse(backlog.peek(BACKLOG_SLICE_BYTES)));
    if (backlog?.length === 0) this.#backlog = undefined;
  }

  #endRequest(): void {
    if (this.#reader.partialCapacity > 0) {
      this.#abort({ code: status.INTERNAL, details: 'the request stream ended inside a message' });
    } else if (this.#parts.method.requests === 'many') this.onHalfClosed();
    else if (this.#pendingMessage === undefined) this.#abort(wrongRequestCount('no', this.path));
    else if (isCompressed(this.#pendingMessage)) this.#enqueue(() => this.#deliverPending());
    else this.#deliverPending();
  }

  #deliverPending(): void {
    const framed = this.#pendingMessage;
    if (framed === undefined) return;
    this.#pendingMessage = undefined;
    this.#trackMemory();
    const { method, limits } = this.#parts;
    let message: Buffer;
    try {
      const encoding = isCompressed(framed) ? this.header('grpc-encoding') : undefined;
      message = payloadOf(framed, encoding ?? 'identity', limits.messageIn);
    } catch (error) {
      this.#abortFor(error);
      return;
    }
    if (method.requests === 'one') method.begin(this, message);
    else this.onMessage(message);
  }

  /**
   * Reports this call's buffered bytes to the server-wide limit. Returns false if they do not fit.
   */
  #trackMemory(): boolean {
    const before = this.#countedBytes;
    const waiting = (this.#pendingMessage?.length ?? 0) + (this.#backlog?.length ?? 0);
    this.#countedBytes = this.#reader.partialCapacity + waiting;
    return this.#parts.buffers.update(this, this.#countedBytes, before);
  }

  /** Returns false if the header is invalid and the call was rejected. */
  #setDeadline(timeout: string): boolean {
    const leftMs = timeoutMs(timeout);
    if (Number.isNaN(leftMs)) {
      const details = `Invalid grpc-timeout value "${excerpt(timeout)}"`;
      this.#abort({ code: status.INTERNAL, details });
      return false;
    }
    if (leftMs > MAX_TIMEOUT_MS) return true;
    const { clock, stream } = this.#parts;
    this.deadlineMs = clock.now() + Math.trunc(leftMs);
    stream.onClose = clock.after(leftMs, () => {
      this.#abort({ code: status.DEADLINE_EXCEEDED, details: 'Deadline exceeded' });
      if (!stream.isClosed) {
        stream.onClose = clock.after(UNREAD_GRACE_MS, () => stream.reset(ERROR_CODE.cancel));
      }
    });
    return true;
  }

  /**
   * Trailers are queued behind the messages that the client has not read yet, so a timer limits how
   * long the stream stays open.
   */
  #sendTrailers(fields: readonly HeaderField[]): void {
    const { stream } = this.#parts;
    stream.end(fields);
    if (this.deadlineMs === undefined && !stream.hasSentEndStream)
      this.#resetWhenStalled(stream.pendingBytes);
  }

  /** Resets the stream once the client has read nothing for UNREAD_RESPONSE_TIMEOUT_MS. */
  #resetWhenStalled(unreadBytes: number): void {
    const { clock, stream } = this.#parts;
    stream.onClose = clock.after(UNREAD_RESPONSE_TIMEOUT_MS, () => {
      if (stream.hasSentEndStream) return;
      if (stream.pendingBytes < unreadBytes) this.#resetWhenStalled(stream.pendingBytes);
      else stream.reset(ERROR_CODE.cancel);
    });
  }

  #abortFor(error: unknown): void {
    if (!(error instanceof MessageError)) throw error;
    // An unsupported encoding. The client learns the supported ones.
    const fields = error.code === status.UNIMPLEMENTED ? [ACCEPT_ENCODING] : [];
    this.#abort({ code: error.code, details: error.message, fields });
  }

  /** Fails the call, and notifies the handler as if the client had cancelled. */
  #abort(failure: CallFailure): void {
    if (this.hasEnded) return;
    this.fail(failure);
    this.onCancel();
  }

  #end(code: Status): void {
    const { method, clock } = this.#parts;
    method.onEnd?.(code, clock.now() - this.#startMs);
    this.hasEnded = true;
    // Free the request buffers now, because the stream may stay open until the client has read the
    // response.
    this.#pendingMessage = undefined;
    this.#backlog = undefined;
    this.#reader.discard();
    this.#trackMemory();
  }
}

const isCompressed = (framed: Buffer): boolean => framed[0] === 1;
