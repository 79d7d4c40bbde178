// Splits incoming bytes into frames (RFC 9113, 4.1), regardless of chunk boundaries.
import {
  ERROR_CODE,
  ConnectionError,
  InvalidPrefaceError,
  FRAME_HEADER_BYTES,
  DEFAULT_MAX_FRAME_SIZE,
} from './codes.ts';

/** The frame, including its header, starts at `at`. `bytes` is valid only during the call. */
type OnFrame = (bytes: Buffer, at: number, payloadBytes: number) => void;

export class FrameReader {
  readonly #onFrame: OnFrame;
  /** The expected connection preface; undefined once received, or if none is expected. */
  #preface: Buffer | undefined;
  /**
   * An incomplete frame or preface, sized to its known length. `#partialBytes` of it are filled.
   */
  #partial: Buffer | undefined;
  #partialBytes = 0;

  constructor(preface: Buffer, onFrame: OnFrame) {
    if (preface.length > 0) {
      this.#preface = preface;
      this.#partial = Buffer.alloc(preface.length);
    }
    this.#onFrame = onFrame;
  }

  /** Returns how many bytes were used: all, unless `shouldYield` stopped it between frames. */
  read(chunk: Buffer, shouldYield: () => boolean): number {
    let at = this.#partial === undefined ? 0 : this.#continuePartial(this.#partial, chunk, 0);
    while (chunk.length - at >= FRAME_HEADER_BYTES) {
      const payloadBytes = payloadLengthOf(chunk, at);
      const end = at + FRAME_HEADER_BYTES + payloadBytes;
      if (end > chunk.length) break;
      this.#onFrame(chunk, at, payloadBytes);
      at = end;
      if (at < chunk.length && shouldYield()) return at;
    }
    if (at === chunk.length) return at;
    this.#partialBytes = 0;
    this.#continuePartial(Buffer.allocUnsafe(FRAME_HEADER_BYTES), chunk, at);
    return chunk.length;
  }

  /** Continues an incomplete frame or preface. Returns the new offset in `chunk`. */
  #continuePartial(partial: Buffer, chunk: Buffer, from: number): number {
    const copied = chunk.copy(partial, this.#partialBytes, from);
    this.#partialBytes += copied;
    const at = from + copied;
    this.#partial = partial;
    if (this.#preface !== undefined) this.#checkPreface(this.#preface, partial);
    else if (this.#partialBytes === partial.length) {
      const payloadBytes = payloadLengthOf(partial, 0);
      const frameBytes = FRAME_HEADER_BYTES + payloadBytes;
      if (partial.length === frameBytes) {
        this.#partial = undefined;
        this.#onFrame(partial, 0, payloadBytes);
      } else {
        // The frame header is complete: grow the buffer for the payload. This recurses only once.
        const frame = Buffer.allocUnsafe(frameBytes);
        frame.set(partial);
        return this.#continuePartial(frame, chunk, at);
      }
    }
    return at;
  }

  #checkPreface(preface: Buffer, partial: Buffer): void {
    const length = this.#partialBytes;
    if (preface.compare(partial, 0, length, 0, length) !== 0) {
      throw new InvalidPrefaceError(partial.subarray(0, length));
    }
    if (length < preface.length) return;
    this.#preface = undefined;
    this.#partial = undefined;
  }
}

function payloadLengthOf(bytes: Buffer, at: number): number {
  const length = ((bytes[at] ?? 0) << 16) | ((bytes[at + 1] ?? 0) << 8) | (bytes[at + 2] ?? 0);
  if (length <= DEFAULT_MAX_FRAME_SIZE) return length;
  throw new ConnectionError(
    ERROR_CODE.frameSize,
    `frame of ${length} bytes exceeds SETTINGS_MAX_FRAME_SIZE of ${DEFAULT_MAX_FRAME_SIZE}`,
  );
}
