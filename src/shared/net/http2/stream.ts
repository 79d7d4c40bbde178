// An HTTP/2 stream (RFC 9113, 5.1): its state, and the body data that waits for flow control.
import type { Http2ErrorCode } from './codes.ts';
import type { HeaderField } from './header-field.ts';

/** Callbacks to the owner of a stream. */
export interface StreamEvents {
  /** Response headers or trailers. */
  onHeaders(fields: readonly HeaderField[]): void;
  /** A chunk of the body. It is valid only during the call: copy it to keep it. */
  onData(chunk: Buffer): void;
  /** The peer sent END_STREAM. */
  onEnd(): void;
  /** The stream was reset or its connection was lost. Not called after a normal close. */
  onAbort(): void;
}

/** The connection, as seen by its streams. */
export interface StreamTransport {
  sendHeaders(stream: Stream, fields: readonly HeaderField[], endStream: boolean): void;
  sendBody(stream: Stream): void;
  /** Schedules the `whenFlushed` callback of a stream that has nothing left to send. */
  notifyFlushed(stream: Stream): void;
  reset(stream: Stream, code: Http2ErrorCode): void;
  /** Reports consumed body bytes, to replenish the receive window. */
  releaseWindow(stream: Stream, bytes: number): void;
}

export class Stream {
  readonly id: number;
  readonly #transport: StreamTransport;
  events: StreamEvents = NO_EVENTS;
  /** The send window. */
  window: number;
  /** DATA bytes received since the last WINDOW_UPDATE. */
  unackedBytes = 0;
  /** END_STREAM was sent. */
  hasSentEndStream = false;
  /** The stream is closed, normally or by a reset. */
  isClosed = false;
  /** END_STREAM was received. */
  remoteEnded = false;
  /** Body bytes still expected according to content-length; undefined without that header. */
  expectedBytes: number | undefined;
  /** Body bytes queued and not yet sent. */
  pendingBytes = 0;
  readonly #pending: Uint8Array[] = [];
  /**
   * The trailers; undefined until the owner ends the stream. An empty list means that the last DATA
   * frame ends the stream.
   */
  trailers: readonly HeaderField[] | undefined;
  /** Called when the stream closes, for any reason. */
  onClose: (() => void) | undefined;
  #isPaused = false;
  #onFlushed: (() => void) | undefined;

  constructor(id: number, window: number, transport: StreamTransport) {
    this.id = id;
    this.window = window;
    this.#transport = transport;
  }

  /** Must precede the body. `endStream` sets END_STREAM. */
  writeHeaders(fields: readonly HeaderField[], endStream = false): void {
    if (!this.isClosed) this.#transport.sendHeaders(this, fields, endStream);
  }

  /** `bytes` must not change until they have been sent. */
  write(bytes: Uint8Array): void {
    if (this.isClosed || bytes.length === 0) return;
    this.#pending.push(bytes);
    this.pendingBytes += bytes.length;
    this.#transport.sendBody(this);
  }

  /**
   * Calls back once, asynchronously, when the queued body has been sent; never if the stream closes
   * first.
   */
  whenFlushed(callback: () => void): void {
    this.#onFlushed = callback;
    if (this.pendingBytes === 0) this.#transport.notifyFlushed(this);
  }

  /**
   * Called by the connection after a write. Runs the `whenFlushed` callback if nothing is queued.
   */
  flushed(): void {
    const callback = this.#onFlushed;
    if (callback === undefined || this.isClosed || this.pendingBytes > 0) return;
    this.#onFlushed = undefined;
    callback();
  }

  get hasFlushListener(): boolean {
    return this.#onFlushed !== undefined;
  }

  /** Writes the last bytes of the body and ends the stream. */
  writeLast(bytes: Uint8Array): void {
    if (this.trailers === undefined) this.trailers = NO_FIELDS;
    this.write(bytes);
  }

  /** Ends the stream with these trailers, or without trailers if the list is empty. */
  end(fields: readonly HeaderField[]): void {
    if (this.isClosed || this.trailers !== undefined) return;
    this.trailers = fields;
    this.#transport.sendBody(this);
  }

  reset(code: Http2ErrorCode): void {
    if (!this.isClosed) this.#transport.reset(this, code);
  }

  /** Withholds WINDOW_UPDATE until `resume`. The peer can still use up its current window. */
  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.#transport.releaseWindow(this, 0);
  }

  /** The stream ends with the queued body, without trailers. */
  get endsWithData(): boolean {
    return this.trailers?.length === 0;
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  /** Dequeues at most `maxBytes` bytes of the body. */
  dequeue(maxBytes: number): Uint8Array | undefined {
    const [first] = this.#pending;
    if (first === undefined) return undefined;
    if (first.length <= maxBytes) this.#pending.shift();
    else this.#pending[0] = first.subarray(maxBytes);
    const part = first.length <= maxBytes ? first : first.subarray(0, maxBytes);
    this.pendingBytes -= part.length;
    return part;
  }

  /** Marks the stream as closed and discards the queued body. */
  finish(): void {
    this.isClosed = true;
    this.#pending.length = 0;
    this.pendingBytes = 0;
    this.onClose?.();
  }
}

const NO_FIELDS: readonly HeaderField[] = [];
const noop = (): void => undefined;
const NO_EVENTS: StreamEvents = {
  onHeaders: noop,
  onData: noop,
  onEnd: noop,
  onAbort: noop,
};
