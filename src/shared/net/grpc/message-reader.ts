// Splits a gRPC body into length-prefixed messages. The 5-byte prefix holds the compressed flag and
// the length.
import { type Status, status } from './status.ts';
import { constants, gunzipSync, inflateSync } from 'node:zlib';

export const MESSAGE_PREFIX_BYTES = 5;
/**
 * At most this many bytes are allocated on the basis of a message's declared length. The buffer
 * then doubles as data arrives.
 */
const PREALLOC_BYTES = 65_536;
const EMPTY_PREFIX = Buffer.alloc(MESSAGE_PREFIX_BYTES);

/** Adds the 5-byte prefix to an uncompressed message. */
export function frameMessage(message: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(MESSAGE_PREFIX_BYTES + message.length);
  bytes[0] = 0;
  bytes.writeUInt32BE(message.length, 1);
  bytes.set(message, MESSAGE_PREFIX_BYTES);
  return bytes;
}

/** Concatenates the parts of one message behind its length prefix. */
export function frameParts(parts: readonly Uint8Array[]): Buffer {
  const framed = Buffer.concat([EMPTY_PREFIX, ...parts]);
  framed.writeUInt32BE(framed.length - MESSAGE_PREFIX_BYTES, 1);
  return framed;
}

/** An invalid message, with the status to return to its sender. */
export class MessageError extends Error {
  override readonly name = 'MessageError';
  readonly code: Status;

  constructor(code: Status, details: string) {
    super(details);
    this.code = code;
  }
}

/** Shortens text from the client for an error message. */
export const excerpt = (text: string): string => text.slice(0, 200);

interface MessageConsumer {
  /** Receives a message with its prefix. Returns false to stop reading after it. */
  consumeMessage(framed: Buffer): boolean;
}

export class MessageReader {
  readonly #byteLimit: number;
  readonly #consumer: MessageConsumer;
  /** The incomplete message, including its prefix. */
  #partial: Buffer | undefined;
  #partialBytes = 0;
  /**
   * The size of the current message with its prefix; only the prefix size until the prefix is read.
   */
  #expected = 0;

  constructor(byteLimit: number, consumer: MessageConsumer) {
    this.#byteLimit = byteLimit;
    this.#consumer = consumer;
  }

  /** Bytes allocated for the incomplete message. */
  get partialCapacity(): number {
    return this.#partial?.length ?? 0;
  }

  /** Discards the incomplete message. */
  discard(): void {
    this.#partial = undefined;
    this.#partialBytes = 0;
  }

  /**
   * Returns how many bytes were used: the whole chunk, unless the consumer returned false. Throws a
   * MessageError. Messages are copies, because a chunk keeps the whole read buffer alive.
   */
  read(chunk: Buffer): number {
    let at = 0;
    while (at < chunk.length) {
      const partial = (this.#partial ??= this.#begin(this.#initialSize(chunk, at)));
      const copied = chunk.copy(partial, this.#partialBytes, at);
      at += copied;
      this.#partialBytes += copied;
      if (this.#partialBytes === this.#expected) {
        if (!this.#continuePartial(partial)) break;
      } else if (this.#partialBytes === partial.length) this.#grow(partial, 2 * partial.length);
    }
    return at;
  }

  #begin(expected: number): Buffer {
    this.#expected = expected;
    return Buffer.allocUnsafe(Math.min(expected, PREALLOC_BYTES));
  }

  #grow(partial: Buffer, bytes: number): void {
    this.#partial = Buffer.allocUnsafe(Math.min(this.#expected, bytes));
    this.#partial.set(partial);
  }

  /**
   * The size to expect for a new message: its full size if the chunk contains the prefix, so that
   * most messages are copied once, and otherwise the prefix size.
   */
  #initialSize(chunk: Buffer, at: number): number {
    return chunk.length - at < MESSAGE_PREFIX_BYTES
      ? MESSAGE_PREFIX_BYTES
      : this.#checkedSize(chunk.readUInt32BE(at + 1));
  }

  #continuePartial(partial: Buffer): boolean {
    const expected = this.#checkedSize(partial.readUInt32BE(1));
    if (this.#expected < expected) {
      this.#expected = expected;
      this.#grow(partial, PREALLOC_BYTES);
      return true;
    }
    this.#partial = undefined;
    this.#partialBytes = 0;
    if (partial.readUInt8(0) > 1) {
      throw new MessageError(status.INTERNAL, 'the compressed flag of a message must be 0 or 1');
    }
    return this.#consumer.consumeMessage(partial);
  }

  #checkedSize(length: number): number {
    if (length <= this.#byteLimit) return MESSAGE_PREFIX_BYTES + length;
    const details = `Received message larger than max (${length} vs ${this.#byteLimit})`;
    throw new MessageError(status.RESOURCE_EXHAUSTED, details);
  }
}

/**
 * Returns the payload of a message, decompressed with the call's `encoding` if its flag is set.
 * Call it as late as possible: a few bytes may expand to megabytes. Throws a MessageError.
 */
export function payloadOf(framed: Buffer, encoding: string, byteLimit: number): Buffer {
  const body = framed.subarray(MESSAGE_PREFIX_BYTES);
  if (framed[0] !== 1) return body;
  if (encoding !== 'identity') return decompress(body, encoding, byteLimit);
  throw new MessageError(status.INTERNAL, 'a compressed message needs a grpc-encoding header');
}

/** Throws a MessageError. */
export function decompress(body: Buffer, encoding: string, byteLimit: number): Buffer {
  if (encoding !== 'gzip' && encoding !== 'deflate') {
    const details = `Received message compressed with unsupported encoding "${excerpt(encoding)}"`;
    throw new MessageError(status.UNIMPLEMENTED, details);
  }
  try {
    // A message keeps its output buffer alive, which has 16 KiB by default.
    const chunkSize = Math.min(constants.Z_DEFAULT_CHUNK, constants.Z_MIN_CHUNK + 8 * body.length);
    const limits = { maxOutputLength: byteLimit, chunkSize };
    return encoding === 'gzip' ? gunzipSync(body, limits) : inflateSync(body, limits);
  } catch (error) {
    if (!(error instanceof RangeError)) {
      throw new MessageError(status.INTERNAL, 'Failed to decompress message');
    }
    const details = `Received message that decompresses to a size larger than ${byteLimit}`;
    throw new MessageError(status.RESOURCE_EXHAUSTED, details);
  }
}
