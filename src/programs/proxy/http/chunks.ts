// Reads the lines between the data of a chunked body (RFC 9112, section 7.1). llhttp has no mode
// that accepts the whitespace which is valid around chunk extensions.

/** Limit for what follows a chunk size on its line. The same as in Node. */
const MAX_EXTENSION_BYTES = 16_384;
/** Allows for leading zeros. */
const MAX_DIGITS = 64;
const LF = 0x0a;

const TOKEN = /[!#$%&'*+.^`|~\w-]+/.source;
const QUOTED = /"(?:[\t !#-[\]-~\x80-\xff]|\\[\t -~\x80-\xff])*"/.source;
const EXTENSION = `[ \\t]*;[ \\t]*${TOKEN}(?:[ \\t]*=[ \\t]*(?:${TOKEN}|${QUOTED}))?`;
/** What may precede the LF. Clients tolerate a bare LF, padding and any extension in a response. */
const LINE_ENDS = {
  request: { size: new RegExp(`^(?:${EXTENSION})*\\r$`), data: /^\r$/ },
  response: { size: /^[ \t]*(?:;[^\r]*)?\r?$/, data: /^\r?$/ },
} as const;

function hexValue(byte: number): number {
  if (byte >= 0x30 && byte <= 0x39) return byte - 0x30;
  const letter = byte | 0x20;
  return letter >= 0x61 && letter <= 0x66 ? letter - 0x57 : -1;
}

export class ChunkReader {
  /** After `last`, the trailer section follows. */
  state: 'size' | 'extensions' | 'data' | 'data-end' | 'last' = 'size';
  /** The reason if the input is invalid. */
  error: string | undefined;
  readonly #lineEnds: (typeof LINE_ENDS)[keyof typeof LINE_ENDS];
  readonly #onData: (bytes: Buffer) => void;
  /** The size of the chunk, and then the number of its bytes that are still missing. */
  #size = 0;
  #digits = 0;
  #lineEnd = '';

  constructor(kind: keyof typeof LINE_ENDS, onData: (bytes: Buffer) => void) {
    this.#lineEnds = LINE_ENDS[kind];
    this.#onData = onData;
  }

  /** Returns the number of bytes consumed: all, unless the last chunk or an error comes first. */
  read(bytes: Buffer): number {
    let at = 0;
    while (at < bytes.length && this.error === undefined && this.state !== 'last') {
      if (this.state === 'data') at = this.#readData(bytes, at);
      else if (this.state !== 'size') this.#readLineEnd(bytes[at++] ?? 0);
      else if (this.#readDigit(bytes[at] ?? 0)) at += 1;
    }
    return at;
  }

  /** Returns false if the byte follows the size. */
  #readDigit(byte: number): boolean {
    const value = hexValue(byte);
    if (value < 0) {
      if (this.#digits === 0) this.error = 'Invalid character in chunk size';
      this.state = 'extensions';
      return false;
    }
    this.#size = this.#size * 16 + value;
    this.#digits += 1;
    if (this.#size > Number.MAX_SAFE_INTEGER || this.#digits > MAX_DIGITS) {
      this.error = 'Chunk size overflow';
    }
    return true;
  }

  #readData(bytes: Buffer, at: number): number {
    const end = Math.min(bytes.length, at + this.#size);
    this.#onData(bytes.subarray(at, end));
    this.#size -= end - at;
    if (this.#size === 0) this.state = 'data-end';
    return end;
  }

  #readLineEnd(byte: number): void {
    const isSize = this.state === 'extensions';
    if (byte !== LF && this.#lineEnd.length < (isSize ? MAX_EXTENSION_BYTES : 1)) {
      this.#lineEnd += String.fromCodePoint(byte);
      return;
    }
    if (byte !== LF || !this.#lineEnds[isSize ? 'size' : 'data'].test(this.#lineEnd)) {
      this.error = isSize ? 'Invalid chunk size or extension' : 'Missing CRLF after chunk data';
    }
    this.#lineEnd = '';
    this.#digits = 0;
    if (isSize) this.state = this.#size === 0 ? 'last' : 'data';
    else this.state = 'size';
  }
}
