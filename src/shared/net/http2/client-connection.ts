// The client side of an HTTP/2 connection, which opens the streams.
import type { Duplex } from 'node:stream';
import { CONNECTION_PREFACE, SETTING } from './codes.ts';
import { Connection, type ConnectionOptions } from './connection.ts';
import type { HeaderBlock } from './header-blocks.ts';
import type { HeaderField } from './header-field.ts';
import type { Setting } from './settings.ts';
import { Stream, type StreamEvents } from './stream.ts';

export class ClientConnection extends Connection {
  #nextId = 1;
  /** The server has sent GOAWAY and accepts no new streams. */
  receivedGoAway = false;

  constructor(socket: Duplex, options: ConnectionOptions) {
    super(socket, EMPTY_BUFFER, options);
    this.sender.raw(CONNECTION_PREFACE);
    this.sendPreface();
  }

  protected override get settings(): readonly Setting[] {
    return [[SETTING.enablePush, 0]];
  }

  /** Opens a stream. Its frames are buffered until the socket is connected. */
  begin(fields: readonly HeaderField[], events: StreamEvents): Stream {
    const stream = new Stream(this.#nextId, this.sender.streamWindow, this);
    stream.events = events;
    this.#nextId += 2;
    this.openStreams.set(stream.id, stream);
    stream.writeHeaders(fields);
    return stream;
  }

  protected override onHeaders(
    { fields, endStream }: HeaderBlock,
    stream: Stream | undefined,
  ): void {
    if (stream === undefined) return this.chargeFloodLimit();
    stream.events.onHeaders(fields ?? []);
    if (endStream && !stream.isClosed) this.onRemoteEnd(stream);
  }

  protected override onRemoteEnd(stream: Stream): void {
    super.onRemoteEnd(stream);
    // The response is complete, so the server does not need the rest of the request.
    this.close(stream, false);
  }

  protected override wasOpened(id: number): boolean {
    return id % 2 === 1 && id < this.#nextId;
  }

  protected override onLateFrame(): void {}

  /** The stream stays half-closed (local) until the response ends. */
  protected override onLocalEnd(): void {}

  protected override onGoAway(lastStreamId: number): void {
    this.receivedGoAway = true;
    for (const stream of this.openStreams.values()) {
      if (stream.id > lastStreamId) this.close(stream, true);
    }
  }

  protected override onStreamClosed(): void {}
}

const EMPTY_BUFFER = Buffer.alloc(0);
