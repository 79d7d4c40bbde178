// A lightweight gRPC client call, for call rates at which the overhead of grpc-js would dominate.
import type { ClientConnection } from '../http2/client-connection.ts';
import { ERROR_CODE } from '../http2/codes.ts';
import { type IndexableField, indexableField } from '../http2/hpack-encoder.ts';
import type { HeaderField } from '../http2/header-field.ts';
import type { Stream, StreamEvents } from '../http2/stream.ts';
import {
  frameMessage,
  MESSAGE_PREFIX_BYTES,
  MessageError,
  MessageReader,
} from './message-reader.ts';
import { status } from './status.ts';

export interface CallEvents {
  onMessage(message: Buffer): void;
  /**
   * Called once with the server's status, or a locally generated status if none arrived. Not called
   * after `cancel`.
   */
  onEnd(code: number, details: string): void;
}

const POST = [indexableField(':method', 'POST'), indexableField(':scheme', 'http')];
const GRPC_HEADERS = [
  indexableField('content-type', 'application/grpc'),
  indexableField('te', 'trailers'),
];

/** Builds the request headers of a method, to be reused across calls. */
export const requestHeaders = (
  path: string,
  authority: string,
  extraFields: readonly IndexableField[] = [],
): readonly HeaderField[] => [
  ...POST,
  indexableField(':path', path),
  indexableField(':authority', authority),
  ...GRPC_HEADERS,
  ...extraFields,
];

export class OutgoingCall implements StreamEvents {
  readonly #events: CallEvents;
  readonly #reader: MessageReader;
  readonly #stream: Stream;
  #fields: readonly HeaderField[] = [];
  #hasEnded = false;

  constructor(
    connection: ClientConnection,
    fields: readonly HeaderField[],
    byteLimit: number,
    events: CallEvents,
  ) {
    this.#events = events;
    this.#reader = new MessageReader(byteLimit, this);
    this.#stream = connection.begin(fields, this);
  }

  write(message: Uint8Array): void {
    this.writeFramed(frameMessage(message));
  }

  writeFramed(message: Uint8Array): void {
    this.#stream.write(message);
  }

  /** Writes the last message and half-closes. */
  writeLast(message: Uint8Array): void {
    this.#stream.writeLast(frameMessage(message));
  }

  /** Half-closes the call. */
  end(): void {
    this.#stream.end([]);
  }

  /** Bytes written and not yet sent. */
  get pendingBytes(): number {
    return this.#stream.pendingBytes;
  }

  whenFlushed(callback: () => void): void {
    this.#stream.whenFlushed(callback);
  }

  /** Cancels the call with RST_STREAM. */
  cancel(): void {
    this.#hasEnded = true;
    this.#stream.reset(ERROR_CODE.cancel);
  }

  // StreamEvents implementation.

  onHeaders(fields: readonly HeaderField[]): void {
    this.#fields = fields;
  }

  onData(chunk: Buffer): void {
    try {
      this.#reader.read(chunk);
    } catch (error) {
      if (!(error instanceof MessageError)) throw error;
      this.#end(error.code, error.message);
      this.cancel();
    }
  }

  onEnd(): void {
    const code = headerValue(this.#fields, 'grpc-status');
    const details = percentDecode(headerValue(this.#fields, 'grpc-message') ?? '');
    if (code !== undefined) this.#end(Number(code), details);
    else this.#end(status.UNKNOWN, `no status, HTTP ${headerValue(this.#fields, ':status') ?? ''}`);
  }

  onAbort(): void {
    this.#end(status.UNAVAILABLE, 'the connection or the stream was closed');
  }

  /** Responses are never compressed, because the request does not send grpc-accept-encoding. */
  consumeMessage(message: Buffer): boolean {
    if (!this.#hasEnded) this.#events.onMessage(message.subarray(MESSAGE_PREFIX_BYTES));
    return true;
  }

  #end(code: number, details: string): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#events.onEnd(code, details);
  }
}

const headerValue = (fields: readonly HeaderField[], name: string): string | undefined =>
  fields.find((field) => field.name === name)?.value;

function percentDecode(message: string): string {
  try {
    return decodeURIComponent(message);
  } catch {
    return message;
  }
}
