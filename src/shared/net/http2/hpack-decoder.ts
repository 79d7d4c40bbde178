// The HPACK decoder (RFC 7541). Each connection has one, which must see every field block in order,
// including those of rejected streams.
import { ERROR_CODE, ConnectionError } from './codes.ts';
import { FIELD_OVERHEAD_BYTES, type HeaderField, STATIC_TABLE } from './header-field.ts';
import { decodeHuffman } from './huffman.ts';

/** Maximum size of the dynamic table: the initial SETTINGS_HEADER_TABLE_SIZE. */
const DYNAMIC_TABLE_BYTES = 4096;
/** Bounds the length of an encoded integer. No valid length or index comes close. */
const MAX_SHIFT = 21;

export class HpackDecoder {
  readonly #byteLimit: number;
  /**
   * The dynamic table (RFC 7541, 2.3.2), newest entry last. Entries before `#first` are evicted.
   */
  #table: HeaderField[] = [];
  #first = 0;
  #tableBytes = 0;
  #maxTableBytes = DYNAMIC_TABLE_BYTES;
  #block: Buffer = EMPTY_BUFFER;
  #at = 0;

  /** `byteLimit`: the maximum decoded size of one field block. */
  constructor(byteLimit: number) {
    this.#byteLimit = byteLimit;
  }

  /**
   * Returns undefined if the fields exceed the limit. Throws COMPRESSION_ERROR for an invalid
   * block.
   */
  decode(block: Buffer): readonly HeaderField[] | undefined {
    this.#block = block;
    this.#at = 0;
    const fields: HeaderField[] = [];
    let bytes = 0;
    while (this.#at < block.length) {
      const first = block[this.#at] ?? 0;
      if (first >= 0x20 && first < 0x40) {
        if (fields.length > 0) throw compressionError();
        this.#resize(this.#integer(0x1f));
        continue;
      }
      const field = first >= 0x80 ? this.#field(this.#integer(0x7f)) : this.#literal(first);
      bytes += sizeOf(field);
      if (bytes <= this.#byteLimit) fields.push(field);
    }
    this.#block = EMPTY_BUFFER;
    return bytes <= this.#byteLimit ? fields : undefined;
  }

  #literal(first: number): HeaderField {
    const addsEntry = first >= 0x40;
    const index = this.#integer(addsEntry ? 0x3f : 0x0f);
    const name = index === 0 ? this.#stringLiteral() : this.#field(index).name;
    const field = { name, value: this.#stringLiteral() };
    if (addsEntry) this.#addEntry(field);
    return field;
  }

  #field(index: number): HeaderField {
    const found =
      index <= STATIC_TABLE.length
        ? STATIC_TABLE[index - 1]
        : this.#dynamicEntry(index - STATIC_TABLE.length);
    if (found === undefined) throw compressionError();
    return found;
  }

  /** Looks up a dynamic table entry. The newest has age 1 (RFC 7541, 2.3.3). */
  #dynamicEntry(age: number): HeaderField | undefined {
    const at = this.#table.length - age;
    return at < this.#first ? undefined : this.#table[at];
  }

  #addEntry(field: HeaderField): void {
    this.#table.push(field);
    this.#tableBytes += sizeOf(field);
    this.#evict();
  }

  #resize(bytes: number): void {
    if (bytes > DYNAMIC_TABLE_BYTES) throw compressionError();
    this.#maxTableBytes = bytes;
    this.#evict();
  }

  #evict(): void {
    while (this.#tableBytes > this.#maxTableBytes) {
      const oldest = this.#table[this.#first] ?? EVICTED_FIELD;
      // Release the evicted entry's strings, which may be long.
      this.#table[this.#first++] = EVICTED_FIELD;
      this.#tableBytes -= sizeOf(oldest);
    }
    if (this.#first < DYNAMIC_TABLE_BYTES / FIELD_OVERHEAD_BYTES) return;
    this.#table = this.#table.slice(this.#first);
    this.#first = 0;
  }

  /** Decodes an integer (RFC 7541, 5.1). `mask` selects the prefix bits of the first byte. */
  #integer(mask: number): number {
    let value = this.#byte() & mask;
    if (value < mask) return value;
    for (let shift = 0; shift <= MAX_SHIFT; shift += 7) {
      const byte = this.#byte();
      value += (byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    throw compressionError();
  }

  #stringLiteral(): string {
    const isHuffman = (this.#block[this.#at] ?? 0) >= 0x80;
    const length = this.#integer(0x7f);
    const from = this.#at;
    const to = from + length;
    if (to > this.#block.length) throw compressionError();
    this.#at = to;
    return isHuffman
      ? decodeHuffman(this.#block, from, to)
      : this.#block.toString('latin1', from, to);
  }

  #byte(): number {
    const byte = this.#block[this.#at++];
    if (byte === undefined) throw compressionError();
    return byte;
  }
}

const EMPTY_BUFFER = Buffer.alloc(0);
const EVICTED_FIELD: HeaderField = { name: '', value: '' };

const sizeOf = ({ name, value }: HeaderField): number =>
  name.length + value.length + FIELD_OVERHEAD_BYTES;

const compressionError = (): ConnectionError =>
  new ConnectionError(ERROR_CODE.compression, 'invalid HPACK field block');
