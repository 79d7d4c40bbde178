// Reassembles field blocks from HEADERS and CONTINUATION frames (RFC 9113, 4.3).
import { ERROR_CODE, ConnectionError, FLAG, FRAME_TYPE } from './codes.ts';
import { HpackDecoder } from './hpack-decoder.ts';
import type { HeaderField } from './header-field.ts';

export interface HeaderBlock {
  readonly stream: number;
  /** Undefined if the fields exceed the size limit. */
  readonly fields: readonly HeaderField[] | undefined;
  /** END_STREAM was set. */
  readonly endStream: boolean;
  /** The priority fields make the stream depend on itself. */
  readonly isSelfDependent: boolean;
}

interface PartialBlock {
  readonly stream: number;
  readonly flags: number;
  readonly isSelfDependent: boolean;
  readonly parts: Buffer[];
  bytes: number;
}

/**
 * A block is read up to this multiple of the size limit, so that an oversized one fails only its
 * own stream and not the whole connection.
 */
const HARD_LIMIT_FACTOR = 4;

export class HeaderBlockReader {
  readonly #byteLimit: number;
  readonly #decoder: HpackDecoder;
  #partial: PartialBlock | undefined;

  constructor(byteLimit: number) {
    this.#byteLimit = byteLimit;
    this.#decoder = new HpackDecoder(byteLimit);
  }

  /**
   * A field block must be contiguous: no other frame may interleave, on any stream (RFC 9113, 4.3).
   */
  checkOrder(type: number, stream: number): void {
    const isNext = type === FRAME_TYPE.continuation && stream === this.#partial?.stream;
    if (this.#partial === undefined ? type === FRAME_TYPE.continuation : !isNext) {
      throw new ConnectionError(ERROR_CODE.protocol, 'missing or unexpected CONTINUATION frame');
    }
  }

  /** Handles HEADERS. Returns undefined if CONTINUATION frames follow. */
  begin(stream: number, flags: number, payload: Buffer): HeaderBlock | undefined {
    let block = (flags & FLAG.padded) === 0 ? payload : withoutPadding(payload);
    let isSelfDependent = false;
    if ((flags & FLAG.priority) !== 0) {
      if (block.length < 5)
        throw new ConnectionError(
          ERROR_CODE.frameSize,
          'HEADERS is too short for its priority fields',
        );
      isSelfDependent = streamDependencyOf(block) === stream;
      block = block.subarray(5);
    }
    if ((flags & FLAG.endHeaders) !== 0)
      return this.#read({ stream, flags, isSelfDependent }, block);
    this.#partial = {
      stream,
      flags,
      isSelfDependent,
      parts: [Buffer.from(block)],
      bytes: block.length,
    };
    return undefined;
  }

  continuation(flags: number, payload: Buffer): HeaderBlock | undefined {
    const partial = this.#partial;
    if (partial === undefined) return undefined;
    partial.parts.push(Buffer.from(payload));
    partial.bytes += payload.length;
    const hardLimit = HARD_LIMIT_FACTOR * this.#byteLimit;
    if (partial.bytes > hardLimit) {
      throw new ConnectionError(
        ERROR_CODE.enhanceYourCalm,
        `field block exceeds ${hardLimit} bytes (header limit ${this.#byteLimit})`,
      );
    }
    if ((flags & FLAG.endHeaders) === 0) return undefined;
    this.#partial = undefined;
    return this.#read(partial, Buffer.concat(partial.parts));
  }

  /**
   * Every block is decoded, even one to be discarded, because it updates the HPACK dynamic table.
   */
  #read(
    { stream, flags, isSelfDependent }: Omit<PartialBlock, 'parts' | 'bytes'>,
    block: Buffer,
  ): HeaderBlock {
    const endStream = (flags & FLAG.endStream) !== 0;
    return { stream, fields: this.#decoder.decode(block), endStream, isSelfDependent };
  }
}

/** Reads the stream dependency from the priority fields (RFC 9113, 6.3). */
export const streamDependencyOf = (priority: Buffer): number =>
  priority.readUInt32BE(0) & 0x7f_ff_ff_ff;

export function withoutPadding(payload: Buffer): Buffer {
  const padding = payload[0] ?? payload.length;
  if (padding >= payload.length) {
    throw new ConnectionError(ERROR_CODE.protocol, 'padding exceeds the frame payload');
  }
  return payload.subarray(1, payload.length - padding);
}
