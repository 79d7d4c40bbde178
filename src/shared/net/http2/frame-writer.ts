// Batches the frames of a connection into one write. Small payloads are copied into a reused
// buffer; large ones are passed by reference.
import type { Writable } from 'node:stream';
import { FRAME_HEADER_BYTES } from './codes.ts';

const INITIAL_BUFFER_BYTES = 1024;
/** The largest buffer that a connection keeps between writes. */
const MAX_RETAINED_BYTES = 16_384;
/** Up to this size, copying a payload is cheaper than adding a chunk to the write. */
const COPY_THRESHOLD_BYTES = 8192;

export class FrameWriter {
  #buffer: Buffer = EMPTY_BUFFER;
  /** The bytes of `#buffer` from `#partStart` to `#at` are written but not yet in `#parts`. */
  #partStart = 0;
  #at = 0;
  #parts: Uint8Array[] = [];
  /** The next buffer starts at the size that the last flush needed, instead of growing in steps. */
  #initialBytes = INITIAL_BUFFER_BYTES;
  /** Bytes written since the last flush. */
  bytes = 0;

  /** A large `payload` is not copied and must not change until it has been sent. */
  frame(type: number, flags: number, stream: number, payload: Uint8Array): void {
    const { length } = payload;
    this.bytes += FRAME_HEADER_BYTES + length;
    const isCopied = length <= COPY_THRESHOLD_BYTES;
    this.#ensureCapacity(FRAME_HEADER_BYTES + (isCopied ? length : 0));
    const buffer = this.#buffer;
    let at = this.#at;
    buffer[at++] = length >>> 16;
    buffer[at++] = length >>> 8;
    buffer[at++] = length;
    buffer[at++] = type;
    buffer[at++] = flags;
    buffer[at++] = stream >>> 24;
    buffer[at++] = stream >>> 16;
    buffer[at++] = stream >>> 8;
    buffer[at++] = stream;
    this.#at = at;
    if (isCopied) {
      buffer.set(payload, at);
      this.#at += length;
    } else {
      this.#endPart();
      this.#parts.push(payload);
    }
  }

  raw(bytes: Uint8Array): void {
    this.#endPart();
    this.#parts.push(bytes);
    this.bytes += bytes.length;
  }

  /**
   * Writes all frames at once. The buffer is reused if `to` has nothing queued afterwards, so `to`
   * must not keep a reference to data that it has finished writing. Sockets do not.
   */
  flush(to: Writable): void {
    if (this.bytes === 0) return;
    this.#endPart();
    const parts = this.#parts;
    this.#parts = [];
    this.#initialBytes = Math.max(INITIAL_BUFFER_BYTES, this.#at);
    this.bytes = 0;
    this.#partStart = 0;
    this.#at = 0;
    if (parts.length > 1) to.cork();
    for (const part of parts) to.write(part);
    if (parts.length > 1) to.uncork();
    if (to.writableLength > 0 || this.#buffer.length > MAX_RETAINED_BYTES)
      this.#buffer = EMPTY_BUFFER;
  }

  #ensureCapacity(bytes: number): void {
    if (this.#buffer.length - this.#at >= bytes) return;
    const pending = this.#buffer.subarray(this.#partStart, this.#at);
    const size = Math.max(this.#initialBytes, 2 * (pending.length + bytes));
    // Existing parts still reference the old buffer.
    this.#buffer = Buffer.allocUnsafeSlow(size);
    this.#buffer.set(pending);
    this.#partStart = 0;
    this.#at = pending.length;
  }

  #endPart(): void {
    if (this.#partStart === this.#at) return;
    this.#parts.push(this.#buffer.subarray(this.#partStart, this.#at));
    this.#partStart = this.#at;
  }
}

const EMPTY_BUFFER = Buffer.alloc(0);
