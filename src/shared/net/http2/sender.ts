// The send side of a connection: applies flow control (RFC 9113, 5.2) and batches the frames of one
// tick into one write.
import type { Writable } from 'node:stream';
import {
  ERROR_CODE,
  type Http2ErrorCode,
  ConnectionError,
  INITIAL_WINDOW_SIZE,
  FLAG,
  FRAME_TYPE,
  DEFAULT_MAX_FRAME_SIZE,
  MAX_WINDOW_SIZE,
} from './codes.ts';
import { HpackEncoder } from './hpack-encoder.ts';
import type { HeaderField } from './header-field.ts';
import { FrameWriter } from './frame-writer.ts';
import type { Stream } from './stream.ts';

/**
 * Backpressure threshold for the socket. Beyond it, body data stays queued on its stream, where it
 * is counted per stream.
 */
const MAX_UNSENT_BYTES = 256 * 1024;
/**
 * Field block fragments must be small enough for the writer to copy: the encoder reuses its buffer.
 */
const FRAGMENT_BYTES = 8192;
const BANDWIDTH_PROBE = Buffer.from([2, 4, 16, 16, 9, 14, 7, 7]);

export class Sender {
  readonly #socket: Writable;
  readonly #onLocalEnd: (stream: Stream) => void;
  readonly #writer = new FrameWriter();
  readonly #encoder = new HpackEncoder();
  /** The connection's send window. */
  #window = INITIAL_WINDOW_SIZE;
  /** The peer's SETTINGS_INITIAL_WINDOW_SIZE. */
  streamWindow = INITIAL_WINDOW_SIZE;
  /** Streams blocked only by the connection window or by socket backpressure. */
  readonly #blocked = new Set<Stream>();
  #flushed: Stream[] = [];
  #isScheduled = false;
  /** DATA bytes sent since the peer's last PING. */
  bytesSincePing = 0;
  #owesProbeAck = false;

  /** `onLocalEnd` is called when END_STREAM has been sent on a stream. */
  constructor(socket: Writable, onLocalEnd: (stream: Stream) => void) {
    this.#socket = socket;
    this.#onLocalEnd = onLocalEnd;
    socket.on('drain', () => this.#resumeBlocked());
  }

  /** Sends unframed bytes. */
  raw(bytes: Buffer): void {
    this.#writer.raw(bytes);
    this.#schedule();
  }

  frame(type: number, flags: number, stream: number, payload: Uint8Array): void {
    this.#writer.frame(type, flags, stream, payload);
    this.#schedule();
  }

  /**
   * grpc-go follows each response with a PING that estimates the bandwidth, and has no timeout for
   * it. After a small response, its acknowledgment waits for the next write, which halves the writes.
   */
  acknowledgePing(payload: Buffer): void {
    const isSmall = this.bytesSincePing > 0 && this.bytesSincePing < DEFAULT_MAX_FRAME_SIZE;
    this.bytesSincePing = 0;
    if (isSmall && !this.#owesProbeAck && payload.equals(BANDWIDTH_PROBE))
      this.#owesProbeAck = true;
    else this.frame(FRAME_TYPE.ping, FLAG.ack, 0, payload);
  }

  /** Sends a frame whose payload is one 32-bit integer. */
  uint32Frame(type: number, stream: number, number: number): void {
    const payload = Buffer.allocUnsafe(4);
    payload.writeUInt32BE(number);
    this.frame(type, 0, stream, payload);
  }

  goAway(lastStreamId: number, code: Http2ErrorCode, message: string): void {
    const payload = Buffer.alloc(8 + message.length);
    payload.writeUInt32BE(lastStreamId);
    payload.writeUInt32BE(code, 4);
    payload.write(message, 8, 'latin1');
    this.frame(FRAME_TYPE.goAway, 0, 0, payload);
  }

  headers(stream: Stream, fields: readonly HeaderField[], endStream: boolean): void {
    const block = this.#encoder.encode(fields);
    let type: number = FRAME_TYPE.headers;
    let flags = endStream ? FLAG.endStream : 0;
    let at = 0;
    for (; block.length - at > FRAGMENT_BYTES; at += FRAGMENT_BYTES) {
      this.frame(type, flags, stream.id, block.subarray(at, at + FRAGMENT_BYTES));
      type = FRAME_TYPE.continuation;
      flags = 0;
    }
    const rest = at === 0 ? block : block.subarray(at);
    this.frame(type, flags | FLAG.endHeaders, stream.id, rest);
    if (endStream) this.#endLocal(stream);
  }

  /** Sends as much of the queued body as flow control allows. The rest follows automatically. */
  body(stream: Stream): void {
    while (this.#sendPart(stream));
    this.#finishBody(stream);
  }

  notifyFlushed(stream: Stream): void {
    this.#flushed.push(stream);
    this.#schedule();
  }

  forget(stream: Stream): void {
    this.#blocked.delete(stream);
  }

  /** Adjusts the send window of a stream, or of the connection if `stream` is undefined. */
  adjustWindow(stream: Stream | undefined, bytes: number): void {
    if (stream === undefined) {
      this.#window = increasedWindow(this.#window, bytes);
      this.#resumeBlocked();
    } else {
      stream.window = increasedWindow(stream.window, bytes);
      this.body(stream);
    }
  }

  /** Applies the peer's SETTINGS_HEADER_TABLE_SIZE. */
  setHeaderTableSize(tableBytes: number): void {
    this.#encoder.setMaxTableSize(tableBytes);
  }

  /** Writes the batched frames now instead of at the end of the tick. */
  flush(): void {
    this.#isScheduled = false;
    if (this.#owesProbeAck) this.#writer.frame(FRAME_TYPE.ping, FLAG.ack, 0, BANDWIDTH_PROBE);
    this.#owesProbeAck = false;
    this.#writer.flush(this.#socket);
    this.#resumeBlocked();
    const flushed = this.#flushed;
    if (flushed.length === 0) return;
    this.#flushed = [];
    for (const stream of flushed) stream.flushed();
  }

  /** Bytes that the socket has not sent. */
  get unsentBytes(): number {
    return this.#socket.writableLength + this.#writer.bytes;
  }

  #sendPart(stream: Stream): boolean {
    if (stream.pendingBytes === 0 || stream.window <= 0) return false;
    const available = Math.min(stream.window, this.#window, DEFAULT_MAX_FRAME_SIZE);
    if (available <= 0 || this.unsentBytes >= MAX_UNSENT_BYTES) {
      this.#blocked.add(stream);
      return false;
    }
    const part = stream.dequeue(available);
    if (part === undefined) return false;
    this.bytesSincePing += part.length;
    stream.window -= part.length;
    this.#window -= part.length;
    const endStream = stream.pendingBytes === 0 && stream.endsWithData;
    this.frame(FRAME_TYPE.data, endStream ? FLAG.endStream : 0, stream.id, part);
    if (endStream) this.#endLocal(stream);
    return !endStream;
  }

  #endLocal(stream: Stream): void {
    stream.hasSentEndStream = true;
    this.#onLocalEnd(stream);
  }

  #finishBody(stream: Stream): void {
    if (stream.pendingBytes > 0) return;
    if (stream.hasFlushListener) this.notifyFlushed(stream);
    const { trailers } = stream;
    if (trailers === undefined || stream.hasSentEndStream) return;
    if (!stream.endsWithData) return this.headers(stream, trailers, true);
    this.frame(FRAME_TYPE.data, FLAG.endStream, stream.id, EMPTY_BUFFER);
    this.#endLocal(stream);
  }

  /** Sends one DATA frame per waiting stream, round-robin, until the connection blocks again. */
  #resumeBlocked(): void {
    for (const stream of this.#blocked) {
      this.#blocked.delete(stream);
      if (!this.#sendPart(stream)) {
        if (this.#blocked.has(stream)) return;
        continue;
      }
      if (stream.pendingBytes > 0) this.#blocked.add(stream);
      else this.#finishBody(stream);
    }
  }

  /** Schedules a flush for the end of the current tick. */
  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    process.nextTick(flush, this);
  }
}

const flush = (sender: Sender): void => sender.flush();
const EMPTY_BUFFER = Buffer.alloc(0);

function increasedWindow(window: number, bytes: number): number {
  if (window + bytes <= MAX_WINDOW_SIZE) return window + bytes;
  throw new ConnectionError(ERROR_CODE.flowControl, 'flow-control window exceeds 2^31-1');
}
