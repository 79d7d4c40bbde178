// The server side of an HTTP/2 connection, which accepts the streams that the client opens.
import type { Duplex } from 'node:stream';
import {
  ERROR_CODE,
  ConnectionError,
  InvalidPrefaceError,
  FRAME_TYPE,
  CONNECTION_PREFACE,
  SETTING,
  startsLikeHttp1,
} from './codes.ts';
import { Connection, type ConnectionLimits, type ConnectionOptions } from './connection.ts';
import type { HeaderBlock } from './header-blocks.ts';
import type { HeaderField } from './header-field.ts';
import { areValidTrailers, contentLength, isValidRequest } from './request-headers.ts';
import type { Setting } from './settings.ts';
import { Stream } from './stream.ts';

export interface ServerLimits extends ConnectionLimits {
  /** SETTINGS_MAX_CONCURRENT_STREAMS. */
  readonly streams: number;
  /** The length of the server's ReadSlice. Undefined: it has none. */
  readonly sliceMs?: number | undefined;
}

export interface ServerConnectionOptions extends ConnectionOptions {
  readonly limits: ServerLimits;
  /**
   * Called for each new stream; must set its events or end it. `fields` is undefined if the headers
   * exceed the size limit.
   */
  readonly onStream: (stream: Stream, fields: readonly HeaderField[] | undefined) => void;
  /** The whole response to an HTTP/1 client. If undefined, it gets GOAWAY with PROTOCOL_ERROR. */
  readonly http1Response?: string | undefined;
}

export class ServerConnection extends Connection {
  readonly #options: ServerConnectionOptions;
  #isClosing = false;
  /** A stream has been opened since this flag was last cleared. */
  wasUsed = false;

  constructor(socket: Duplex, options: ServerConnectionOptions) {
    super(socket, CONNECTION_PREFACE, options);
    this.#options = options;
  }

  /**
   * The server sends its settings only after the client's preface, because a non-HTTP/2 client
   * could not parse SETTINGS.
   */
  protected override get settings(): readonly Setting[] {
    return [[SETTING.maxConcurrentStreams, this.#options.limits.streams]];
  }

  /** Graceful shutdown: sends GOAWAY, and closes after the open streams end (RFC 9113, 6.8). */
  shutdown(): void {
    if (this.#isClosing || this.isClosed) return;
    this.#isClosing = true;
    this.sendPreface();
    this.sender.goAway(this.lastPeerId, ERROR_CODE.noError, '');
    this.onStreamClosed();
  }

  protected override onHeaders(block: HeaderBlock, existing: Stream | undefined): void {
    const { stream: id, fields, endStream } = block;
    if (existing !== undefined) {
      // HEADERS on an open stream are trailers, which are validated and dropped.
      const isValid =
        endStream && !block.isSelfDependent && fields !== undefined && areValidTrailers(fields);
      if (existing.remoteEnded) this.resetOnError(existing, ERROR_CODE.streamClosed);
      else if (!isValid) this.resetOnError(existing, ERROR_CODE.protocol);
      else this.onRemoteEnd(existing);
      return;
    }
    if (id % 2 === 0)
      throw new ConnectionError(
        ERROR_CODE.protocol,
        'client-initiated stream identifiers must be odd',
      );
    if (this.wasOpened(id)) {
      this.onLateFrame(id);
      return this.chargeFloodLimit();
    }
    this.assertPeerIsReading();
    this.lastPeerId = id;
    // GOAWAY already tells the client that this stream was not processed and can be retried.
    if (this.#isClosing) {
      this.highestResetOrIgnoredId = id;
      return;
    }
    const { limits, onStream } = this.#options;
    const stream = new Stream(id, this.sender.streamWindow, this);
    if (this.streams >= limits.streams) return this.resetOnError(stream, ERROR_CODE.refusedStream);
    const length = contentLength(fields ?? []);
    const isLengthWrong = Number.isNaN(length) || (endStream && (length ?? 0) > 0);
    if (
      isLengthWrong ||
      block.isSelfDependent ||
      (fields !== undefined && !isValidRequest(fields))
    ) {
      return this.resetOnError(stream, ERROR_CODE.protocol);
    }
    stream.expectedBytes = length;
    this.wasUsed = true;
    this.openStreams.set(id, stream);
    // Set before `onStream`, which may respond synchronously.
    stream.remoteEnded = endStream;
    onStream(stream, fields);
    if (endStream && !stream.isClosed) stream.events.onEnd();
  }

  protected override fail(error: ConnectionError): void {
    const { http1Response } = this.#options;
    const isHttp1 = error instanceof InvalidPrefaceError && startsLikeHttp1(error.received);
    if (!isHttp1 || http1Response === undefined) return super.fail(error);
    this.sender.raw(Buffer.from(http1Response));
    this.flushAndEnd();
  }

  protected override wasOpened(id: number): boolean {
    return id % 2 === 1 && id <= this.lastPeerId;
  }

  protected override onLateFrame(id: number): void {
    if (id <= this.highestResetOrIgnoredId) return;
    throw new ConnectionError(ERROR_CODE.streamClosed, `frame on closed stream ${id}`);
  }

  /** If the request is still open after the response, resets it with NO_ERROR (RFC 9113, 8.1). */
  protected override onLocalEnd(stream: Stream): void {
    if (!stream.remoteEnded) {
      this.highestResetOrIgnoredId = Math.max(this.highestResetOrIgnoredId, stream.id);
      this.sender.uint32Frame(FRAME_TYPE.rstStream, stream.id, ERROR_CODE.noError);
    }
    this.close(stream, false);
  }

  /** Needs no action: a client that sends GOAWAY also closes the connection. */
  protected override onGoAway(): void {
    this.chargeFloodLimit();
  }

  protected override onStreamClosed(): void {
    if (this.#isClosing && this.streams === 0) this.flushAndEnd();
  }
}
