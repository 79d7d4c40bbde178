// The HTTP/2 connection logic shared by client and server (RFC 9113). A call costs a tenth of what
// it does on node:http2 (docs/design/overload.md), because there are no event emitters, promises or
// Node streams: frames are dispatched by direct calls, and output is batched into one write.
import type { ReadSlice } from './read-slice.ts';
import type { Duplex } from 'node:stream';
import {
  ERROR_CODE,
  type Http2ErrorCode,
  ConnectionError,
  assertProtocol,
  INITIAL_WINDOW_SIZE,
  FLAG,
  FRAME_TYPE,
  FRAME_HEADER_BYTES,
  MAX_WINDOW_SIZE,
  SETTING,
} from './codes.ts';
import { FrameReader } from './frame-reader.ts';
import {
  type HeaderBlock,
  HeaderBlockReader,
  streamDependencyOf,
  withoutPadding,
} from './header-blocks.ts';
import type { HeaderField } from './header-field.ts';
import { TokenBucket, type TokenBucketLimits } from './token-bucket.ts';
import { Sender } from './sender.ts';
import { encodeSettings, readSetting, type Setting, SETTING_BYTES } from './settings.ts';
import type { Stream, StreamTransport } from './stream.ts';

export interface ConnectionLimits {
  /** SETTINGS_MAX_HEADER_LIST_SIZE. */
  readonly headerBytes: number;
  /** The receive window of each stream and of the connection. */
  readonly windowBytes: number;
  /** Token bucket for resets, pings and empty frames (flood protection). */
  readonly floodLimits: TokenBucketLimits;
}

export interface ConnectionOptions {
  readonly limits: ConnectionLimits;
  /** Monotonic milliseconds. */
  readonly now: () => number;
  /** Without it, reading never yields to the event loop. */
  readonly slice?: ReadSlice | undefined;
}

/**
 * Limit on unsent output, such as PING and SETTINGS acknowledgments that the peer does not read.
 */
const MAX_UNREAD_BYTES = 1 << 20;
/**
 * Changing the initial window size updates every open stream, so it costs the peer one extra
 * flood-protection token per this many streams.
 */
const STREAMS_PER_TOKEN = 10;

export abstract class Connection implements StreamTransport {
  protected readonly sender: Sender;
  protected readonly openStreams = new Map<number, Stream>();
  /** The highest stream identifier that the peer has opened. */
  protected lastPeerId = 0;
  /**
   * The highest stream that was reset or ignored. Late frames for streams up to it are tolerated,
   * because they may already have been in flight.
   */
  protected highestResetOrIgnoredId = 0;
  readonly #socket: Duplex;
  readonly #limits: ConnectionLimits;
  readonly #reader: FrameReader;
  readonly #headers: HeaderBlockReader;
  readonly #floodBucket: TokenBucket;
  #hasPeerSettings = false;
  #hasSentPreface = false;
  /** DATA bytes received since the last connection-level WINDOW_UPDATE. */
  #unackedBytes = 0;
  /** No more frames are sent, though the socket may still have buffered output. */
  isClosed = false;
  /** Data has arrived since this flag was last cleared. */
  hasReceived = true;

  /** `preface`: the bytes that the peer must send before its first frame. */
  constructor(socket: Duplex, preface: Buffer, { limits, now, slice }: ConnectionOptions) {
    this.#socket = socket;
    this.#limits = limits;
    this.#reader = new FrameReader(preface, (bytes, at, length) =>
      this.#onFrame(bytes, at, length),
    );
    this.#headers = new HeaderBlockReader(limits.headerBytes);
    this.#floodBucket = new TokenBucket(limits.floodLimits, now);
    this.sender = new Sender(socket, (stream) => this.onLocalEnd(stream));
    socket.on('data', slice ? (chunk) => slice.read(socket, chunk, this.#receive) : this.#receive);
    socket.on('error', () => undefined);
    socket.on('end', () => this.destroy());
    socket.on('close', () => this.#end());
  }

  /** Local settings, in addition to those derived from the limits. */
  protected abstract get settings(): readonly Setting[];
  /** Handles a field block. `stream` is undefined if the stream is idle or closed. */
  protected abstract onHeaders(block: HeaderBlock, stream: Stream | undefined): void;
  /** Whether the stream has left the idle state (RFC 9113, 5.1). */
  protected abstract wasOpened(id: number): boolean;
  /** DATA or HEADERS arrived for a stream that is closed. */
  protected abstract onLateFrame(id: number): void;
  /** END_STREAM was sent on the stream. */
  protected abstract onLocalEnd(stream: Stream): void;
  protected abstract onGoAway(lastStreamId: number): void;
  /** A stream has closed. */
  protected abstract onStreamClosed(): void;

  get streams(): number {
    return this.openStreams.size;
  }

  /** Sends a keepalive PING, unless the initial SETTINGS frame has not been sent yet. */
  ping(): void {
    if (!this.isClosed && this.#hasSentPreface)
      this.sender.frame(FRAME_TYPE.ping, 0, 0, Buffer.alloc(8));
  }

  destroy(): void {
    this.#socket.destroy();
  }

  /** Sends the initial SETTINGS frame, once and before any other frame (RFC 9113, 3.4). */
  protected sendPreface(): void {
    if (this.#hasSentPreface) return;
    this.#hasSentPreface = true;
    const { headerBytes, windowBytes } = this.#limits;
    const all = [
      ...this.settings,
      [SETTING.initialWindowSize, windowBytes],
      [SETTING.maxHeaderListSize, headerBytes],
    ] as const;
    this.sender.frame(FRAME_TYPE.settings, 0, 0, encodeSettings(all));
    if (windowBytes > INITIAL_WINDOW_SIZE) {
      this.sender.uint32Frame(FRAME_TYPE.windowUpdate, 0, windowBytes - INITIAL_WINDOW_SIZE);
    }
  }

  /**
   * Flushes and half-closes the socket. The peer completes the close: closing the socket locally
   * while data still arrives could discard the last frames.
   */
  protected flushAndEnd(): void {
    this.sender.flush();
    this.#end();
    this.#socket.end();
  }

  /** Writes the batched frames now instead of at the end of the tick. */
  flush(): void {
    this.sender.flush();
  }

  /** Handles a connection error: sends GOAWAY and closes (RFC 9113, 5.4.1). */
  protected fail({ code, message }: ConnectionError): void {
    this.sendPreface();
    this.sender.goAway(this.lastPeerId, code, message);
    this.flushAndEnd();
  }

  protected onRemoteEnd(stream: Stream): void {
    if ((stream.expectedBytes ?? 0) !== 0) return this.resetOnError(stream, ERROR_CODE.protocol);
    stream.remoteEnded = true;
    stream.events.onEnd();
  }

  /** Closes the stream. With `isAborted`, its owner gets `onAbort`. */
  protected close(stream: Stream, isAborted: boolean): void {
    if (stream.isClosed) return;
    stream.finish();
    this.sender.forget(stream);
    this.openStreams.delete(stream.id);
    if (isAborted) stream.events.onAbort();
    if (!this.isClosed) this.onStreamClosed();
  }

  /** Charges the token bucket for a frame that does no useful work (RFC 9113, 10.5). */
  protected chargeFloodLimit(tokens = 1): void {
    if (this.#floodBucket.spend(tokens)) return;
    throw new ConnectionError(ERROR_CODE.enhanceYourCalm, 'too many resets, pings or empty frames');
  }

  /**
   * Fails the connection if the peer requests more output without reading it. Body data queued on
   * streams does not count.
   */
  protected assertPeerIsReading(): void {
    const isReading = this.sender.unsentBytes <= MAX_UNREAD_BYTES;
    assertProtocol(
      isReading,
      ERROR_CODE.enhanceYourCalm,
      'too many unread PING and SETTINGS acknowledgments',
    );
  }

  /**
   * Handles a stream error (RFC 9113, 5.4.2). It costs the peer a flood-protection token, as if the
   * peer had sent RST_STREAM.
   */
  protected resetOnError(stream: Stream, code: Http2ErrorCode): void {
    this.chargeFloodLimit();
    this.reset(stream, code);
  }

  readonly #receive = (chunk: Buffer, shouldYield = neverYield): number => {
    if (this.isClosed) return chunk.length;
    this.hasReceived = true;
    try {
      return this.#reader.read(chunk, shouldYield);
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error;
      this.fail(error);
      return chunk.length;
    }
  };

  #end(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    for (const stream of this.openStreams.values()) this.close(stream, true);
  }

  #onFrame(bytes: Buffer, at: number, length: number): void {
    if (this.isClosed) return;
    const type = bytes[at + 3] ?? 0;
    const flags = bytes[at + 4] ?? 0;
    const id = bytes.readUInt32BE(at + 5) & MAX_WINDOW_SIZE;
    const from = at + FRAME_HEADER_BYTES;
    const payload = bytes.subarray(from, from + length);
    this.#headers.checkOrder(type, id);
    if (!this.#hasPeerSettings && type !== FRAME_TYPE.settings) {
      throw new ConnectionError(ERROR_CODE.protocol, 'the first frame must be SETTINGS');
    }
    switch (type) {
      case FRAME_TYPE.data:
        return this.#onData(id, flags, payload);
      case FRAME_TYPE.headers:
        return this.#deliverHeaders(this.#headers.begin(id, flags, payload));
      case FRAME_TYPE.continuation:
        this.chargeFloodLimit();
        return this.#deliverHeaders(this.#headers.continuation(flags, payload));
      case FRAME_TYPE.rstStream:
        return this.#onRstStream(id, payload);
      case FRAME_TYPE.settings:
        return this.#onSettings(id, flags, payload);
      case FRAME_TYPE.ping:
        return this.#onPing(id, flags, payload);
      case FRAME_TYPE.windowUpdate:
        return this.#onWindowUpdate(id, payload);
      case FRAME_TYPE.goAway:
        assertProtocol(
          id === 0 && payload.length >= 8,
          ERROR_CODE.protocol,
          'GOAWAY must be on stream 0 and at least 8 bytes long',
        );
        return this.onGoAway(payload.readUInt32BE(0) & MAX_WINDOW_SIZE);
      case FRAME_TYPE.pushPromise:
        throw new ConnectionError(ERROR_CODE.protocol, 'PUSH_PROMISE is not allowed');
      default:
        // PRIORITY is validated and ignored. Unknown frame types are ignored (RFC 9113, 5.5).
        if (type === FRAME_TYPE.priority) {
          assertProtocol(id !== 0, ERROR_CODE.protocol, 'PRIORITY must not be on stream 0');
          assertProtocol(length === 5, ERROR_CODE.frameSize, 'PRIORITY must be 5 bytes long');
          assertProtocol(
            streamDependencyOf(payload) !== id,
            ERROR_CODE.protocol,
            'a stream cannot depend on itself',
          );
        }
        this.chargeFloodLimit();
    }
  }

  #deliverHeaders(block: HeaderBlock | undefined): void {
    if (block !== undefined) this.onHeaders(block, this.openStreams.get(block.stream));
  }

  #onData(id: number, flags: number, payload: Buffer): void {
    const stream = this.openStreams.get(id);
    assertProtocol(
      stream !== undefined || this.wasOpened(id),
      ERROR_CODE.protocol,
      'DATA on an idle stream',
    );
    this.#unackedBytes += payload.length;
    if (this.#unackedBytes * 2 >= this.#limits.windowBytes) {
      this.sender.uint32Frame(FRAME_TYPE.windowUpdate, 0, this.#unackedBytes);
      this.#unackedBytes = 0;
    }
    const endStream = (flags & FLAG.endStream) !== 0;
    if (payload.length === 0 && !endStream) this.chargeFloodLimit();
    const body = (flags & FLAG.padded) === 0 ? payload : withoutPadding(payload);
    if (stream === undefined) return this.onLateFrame(id);
    if (stream.remoteEnded) return this.resetOnError(stream, ERROR_CODE.streamClosed);
    if (stream.expectedBytes !== undefined) {
      stream.expectedBytes -= body.length;
      const isWrong = endStream ? stream.expectedBytes !== 0 : stream.expectedBytes < 0;
      if (isWrong) return this.resetOnError(stream, ERROR_CODE.protocol);
    }
    this.releaseWindow(stream, payload.length);
    if (body.length > 0) stream.events.onData(body);
    if (endStream && !stream.isClosed) this.onRemoteEnd(stream);
  }

  #onRstStream(id: number, payload: Buffer): void {
    assertProtocol(payload.length === 4, ERROR_CODE.frameSize, 'RST_STREAM must be 4 bytes long');
    assertProtocol(this.wasOpened(id), ERROR_CODE.protocol, 'RST_STREAM on an idle stream');
    this.highestResetOrIgnoredId = Math.max(this.highestResetOrIgnoredId, id);
    this.chargeFloodLimit();
    const stream = this.openStreams.get(id);
    if (stream !== undefined) this.close(stream, true);
  }

  #onSettings(id: number, flags: number, payload: Buffer): void {
    assertProtocol(id === 0, ERROR_CODE.protocol, 'SETTINGS must be on stream 0');
    const isAck = (flags & FLAG.ack) !== 0;
    const isValid = isAck ? payload.length === 0 : payload.length % SETTING_BYTES === 0;
    assertProtocol(isValid, ERROR_CODE.frameSize, 'invalid SETTINGS frame length');
    if (isAck) return;
    this.#hasPeerSettings = true;
    this.sendPreface();
    let window = this.sender.streamWindow;
    for (let at = 0; at < payload.length; at += SETTING_BYTES) {
      const [setting, value] = readSetting(payload, at);
      if (setting === SETTING.headerTableSize) this.sender.setHeaderTableSize(value);
      if (setting === SETTING.initialWindowSize) window = value;
    }
    // Acknowledge first: some clients accept DATA for a larger window only after the ACK.
    this.chargeFloodLimit();
    this.assertPeerIsReading();
    this.sender.frame(FRAME_TYPE.settings, FLAG.ack, 0, EMPTY_BUFFER);
    const increment = window - this.sender.streamWindow;
    this.sender.streamWindow = window;
    if (increment === 0) return;
    this.chargeFloodLimit(Math.floor(this.openStreams.size / STREAMS_PER_TOKEN));
    for (const stream of this.openStreams.values()) this.sender.adjustWindow(stream, increment);
  }

  #onPing(id: number, flags: number, payload: Buffer): void {
    assertProtocol(id === 0, ERROR_CODE.protocol, 'PING must be on stream 0');
    assertProtocol(payload.length === 8, ERROR_CODE.frameSize, 'PING must be 8 bytes long');
    if ((flags & FLAG.ack) !== 0) return;
    // grpc-go estimates the bandwidth with a ping after each response, so the first PING after this
    // side has sent DATA costs no token.
    if (this.sender.bytesSincePing === 0) this.chargeFloodLimit();
    this.assertPeerIsReading();
    this.sender.acknowledgePing(payload);
  }

  #onWindowUpdate(id: number, payload: Buffer): void {
    assertProtocol(
      payload.length === 4,
      ERROR_CODE.frameSize,
      'WINDOW_UPDATE must be 4 bytes long',
    );
    const increment = payload.readUInt32BE(0) & MAX_WINDOW_SIZE;
    if (id === 0) {
      assertProtocol(increment > 0, ERROR_CODE.protocol, 'WINDOW_UPDATE increment must not be 0');
      return this.sender.adjustWindow(undefined, increment);
    }
    const stream = this.openStreams.get(id);
    assertProtocol(
      stream !== undefined || this.wasOpened(id),
      ERROR_CODE.protocol,
      'WINDOW_UPDATE on an idle stream',
    );
    if (stream === undefined) return;
    if (increment === 0) this.resetOnError(stream, ERROR_CODE.protocol);
    else if (stream.window + increment > MAX_WINDOW_SIZE)
      this.resetOnError(stream, ERROR_CODE.flowControl);
    else this.sender.adjustWindow(stream, increment);
  }

  // StreamTransport implementation.

  sendHeaders(stream: Stream, fields: readonly HeaderField[], endStream: boolean): void {
    this.sender.headers(stream, fields, endStream);
  }

  sendBody(stream: Stream): void {
    this.sender.body(stream);
  }

  notifyFlushed(stream: Stream): void {
    this.sender.notifyFlushed(stream);
  }

  reset(stream: Stream, code: Http2ErrorCode): void {
    this.highestResetOrIgnoredId = Math.max(this.highestResetOrIgnoredId, stream.id);
    this.sender.uint32Frame(FRAME_TYPE.rstStream, stream.id, code);
    this.close(stream, true);
  }

  /**
   * Counts received bytes, and sends WINDOW_UPDATE at half the window unless the stream is paused.
   */
  releaseWindow(stream: Stream, bytes: number): void {
    stream.unackedBytes += bytes;
    const { windowBytes } = this.#limits;
    // The peer may have started sending before it received our SETTINGS (RFC 9113, 6.9.3).
    const isAllowed = stream.unackedBytes <= Math.max(windowBytes, INITIAL_WINDOW_SIZE);
    assertProtocol(isAllowed, ERROR_CODE.flowControl, 'DATA exceeds the flow-control window');
    if (stream.isPaused || stream.remoteEnded || stream.unackedBytes * 2 < windowBytes) return;
    this.sender.uint32Frame(FRAME_TYPE.windowUpdate, stream.id, stream.unackedBytes);
    stream.unackedBytes = 0;
  }
}

const EMPTY_BUFFER = Buffer.alloc(0);
const neverYield = (): boolean => false;
