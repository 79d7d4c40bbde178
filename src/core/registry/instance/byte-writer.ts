// A protobuf writer that writes directly into a buffer. The protobufjs writer first allocates an
// object per operation, which accounts for a third of a node's work under heavy registration load.
// This writer supports only what the canonical encodings need and produces identical bytes,
// except that a lone surrogate always becomes U+FFFD.
import { assert } from '../../../shared/lib/assert.ts';

const MAX_VARINT_BYTES = 5;

const allocateNew = (length: number): Uint8Array => new Uint8Array(length);

export class ByteWriter {
  #bytes = Buffer.allocUnsafe(1024);
  #end = 0;
  /** Start offsets of the open nested messages. */
  readonly #open: number[] = [];

  /** Resets the writer, discarding anything left by a write that threw. */
  begin(): this {
    this.#end = 0;
    this.#open.length = 0;
    return this;
  }

  uint32(value: number): this {
    this.#reserve(MAX_VARINT_BYTES);
    this.#end = writeVarint(this.#bytes, this.#end, value);
    return this;
  }

  string(text: string): this {
    const { length } = text;
    this.#reserve(MAX_VARINT_BYTES + 3 * length);
    const bytes = this.#bytes;
    const start = writeVarint(bytes, this.#end, length);
    for (let at = 0; at < length; at++) {
      const unit = text.charCodeAt(at);
      if (unit >= 0x80) return this.#nonAsciiText(text);
      bytes[start + at] = unit;
    }
    this.#end = start + length;
    return this;
  }

  /** Appends bytes that are already encoded. */
  raw(bytes: Uint8Array): this {
    this.#reserve(bytes.length);
    this.#bytes.set(bytes, this.#end);
    this.#end += bytes.length;
    return this;
  }

  #nonAsciiText(text: string): this {
    const length = Buffer.byteLength(text);
    const start = writeVarint(this.#bytes, this.#end, length);
    this.#bytes.write(text, start);
    this.#end = start + length;
    return this;
  }

  /** Starts a nested message, which `ldelim` ends. */
  fork(): this {
    this.#reserve(1);
    this.#open.push(this.#end);
    this.#end += 1;
    return this;
  }

  ldelim(): this {
    const start = this.#open.pop();
    assert(start !== undefined, 'ldelim requires a matching fork');
    const length = this.#end - start - 1;
    // `fork` reserved one byte for the length, which is enough for most messages.
    let width = 1;
    for (let rest = length >>> 7; rest > 0; rest >>>= 7) width += 1;
    if (width > 1) {
      this.#reserve(width);
      this.#bytes.copyWithin(start + width, start + 1, this.#end);
    }
    writeVarint(this.#bytes, start, length);
    this.#end = start + width + length;
    return this;
  }

  /** Copies everything written since `begin` into an exactly sized buffer allocated by `allocate`. */
  finish(allocate = allocateNew): Uint8Array {
    assert(this.#open.length === 0, 'all nested messages must be closed');
    const result = allocate(this.#end);
    result.set(this.#bytes.subarray(0, this.#end));
    return result;
  }

  /** Everything written since `begin`, valid until the next write. */
  view(): Uint8Array {
    return new Uint8Array(this.#bytes.buffer, this.#bytes.byteOffset, this.#end);
  }

  #reserve(count: number): void {
    if (this.#end + count <= this.#bytes.length) return;
    const larger = Buffer.allocUnsafe(2 * (this.#end + count));
    this.#bytes.copy(larger, 0, 0, this.#end);
    this.#bytes = larger;
  }
}

/** Returns the offset after the varint. */
function writeVarint(bytes: Uint8Array, start: number, value: number): number {
  let at = start;
  let rest = value >>> 0;
  for (; rest > 0x7f; rest >>>= 7) bytes[at++] = (rest & 0x7f) | 0x80;
  bytes[at++] = rest;
  return at;
}
