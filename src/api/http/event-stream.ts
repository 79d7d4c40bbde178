// Delivers a watch to one client as server-sent events.
import type { ServerResponse } from 'node:http';
import type { WatchCursor, WatchSink } from '../../core/ports/watch-hub.ts';
import { toHttpFailure } from './status.ts';

const HEADERS = {
  'content-type': 'text/event-stream; charset=utf-8',
  'cache-control': 'no-store',
  // Disables response buffering in nginx.
  'x-accel-buffering': 'no',
};
/** The browser's reconnection delay in milliseconds. */
const RETRY_FIELD = 'retry: 1000\n\n';

export class EventStream implements WatchSink {
  readonly #response: ServerResponse;
  #cursor: WatchCursor | undefined;

  constructor(response: ServerResponse) {
    this.#response = response;
  }

  /** Must be called before the first write. */
  open(cursor: WatchCursor): void {
    const response = this.#response;
    this.#cursor = cursor;
    response.on('close', () => cursor.close());
    // Ignore write errors from a client that has just disconnected.
    response.on('error', () => undefined);
    response.on('drain', () => cursor.drained());
    // Without chunked encoding, closing the connection ends the stream, and the same buffer can be
    // written to every watcher without framing.
    response.removeHeader('transfer-encoding');
    response.writeHead(200, HEADERS);
    response.write(RETRY_FIELD);
  }

  write(message: Uint8Array): boolean {
    return this.#response.write(message);
  }

  /**
   * Ends the stream; the client reconnects to any node with its last event id. `end` is an arrow
   * function because it is passed as a callback.
   */
  readonly end = (error: Error): void => {
    this.#cursor?.close();
    // On shutdown, both the watch hub and the HTTP server end the stream.
    if (this.#response.writableEnded) return;
    this.#response.end(`event: end\ndata: ${toHttpFailure(error).body}\n\n`);
  };
}
