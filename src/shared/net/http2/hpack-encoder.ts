// The HPACK encoder (RFC 7541). Indexable fields are sent once per connection and then by index;
// all others are literals without indexing.
import { FIELD_OVERHEAD_BYTES, type HeaderField, STATIC_TABLE } from './header-field.ts';

/**
 * A field that is identical in most responses. All indexable fields together fit in the dynamic
 * table.
 */
export interface IndexableField extends HeaderField {
  /** Its index in the static table, if any. */
  readonly staticIndex: number | undefined;
}

export function indexableField(name: string, value: string): IndexableField {
  const at = STATIC_TABLE.findIndex((known) => known.name === name && known.value === value);
  return { name, value, staticIndex: at < 0 ? undefined : at + 1 };
}

/** The size of the peer's dynamic table, unless SETTINGS_HEADER_TABLE_SIZE lowers it. */
const DYNAMIC_TABLE_BYTES = 4096;
const TABLE_SIZE_UPDATE_ZERO = 0x20;

/** The first static table index of each name. */
const staticIndexByName = new Map(
  STATIC_TABLE.map(({ name }, at) => [name, at + 1] as const).toReversed(),
);

/**
 * The output buffer, shared by all connections: each block is copied before the next one is
 * encoded.
 */
let bytes = Buffer.allocUnsafeSlow(1024);
let length = 0;

export class HpackEncoder {
  /** The dynamic table: field -> insertion order. */
  readonly #dynamicTable = new Map<HeaderField, number>();
  #dynamicTableBytes = 0;
  #usesDynamicTable = true;
  /** The next block must start with a dynamic table size update (RFC 7541, 4.2 and 6.3). */
  #needsSizeUpdate = false;

  /** Applies the peer's SETTINGS_HEADER_TABLE_SIZE. A size below the default disables the table. */
  setMaxTableSize(tableBytes: number): void {
    if (tableBytes >= DYNAMIC_TABLE_BYTES || !this.#usesDynamicTable) return;
    this.#usesDynamicTable = false;
    this.#needsSizeUpdate = true;
    this.#dynamicTable.clear();
  }

  /** The result is valid until the next call on any encoder. */
  encode(fields: readonly (HeaderField | IndexableField)[]): Buffer {
    length = 0;
    if (this.#needsSizeUpdate) bytes[length++] = TABLE_SIZE_UPDATE_ZERO;
    this.#needsSizeUpdate = false;
    for (const field of fields) this.#write(field);
    return bytes.subarray(0, length);
  }

  #write(field: HeaderField | IndexableField): void {
    const isIndexable = 'staticIndex' in field;
    const index = isIndexable ? (field.staticIndex ?? this.#tableIndexOf(field)) : undefined;
    if (index !== undefined) {
      ensureCapacity(FIELD_OVERHEAD_BYTES);
      writeInteger(index, 0x80, 0x7f);
      return;
    }
    const { name, value } = field;
    ensureCapacity(name.length + value.length + FIELD_OVERHEAD_BYTES);
    const nameIndex = staticIndexByName.get(name) ?? 0;
    if (isIndexable && this.#addEntry(field)) writeInteger(nameIndex, 0x40, 0x3f);
    else writeInteger(nameIndex, 0, 0x0f);
    if (nameIndex === 0) writeStringLiteral(name);
    writeStringLiteral(value);
  }

  #tableIndexOf(field: HeaderField): number | undefined {
    const position = this.#dynamicTable.get(field);
    return position === undefined
      ? undefined
      : STATIC_TABLE.length + this.#dynamicTable.size - position;
  }

  /** Adds the field to the dynamic table if it fits. Entries are never evicted to make space. */
  #addEntry(field: HeaderField): boolean {
    const { name, value } = field;
    const dynamicTableBytes =
      this.#dynamicTableBytes + name.length + value.length + FIELD_OVERHEAD_BYTES;
    if (!this.#usesDynamicTable || dynamicTableBytes > DYNAMIC_TABLE_BYTES) return false;
    this.#dynamicTableBytes = dynamicTableBytes;
    this.#dynamicTable.set(field, this.#dynamicTable.size);
    return true;
  }
}

function writeInteger(number: number, flags: number, mask: number): void {
  if (number < mask) {
    bytes[length++] = flags | number;
    return;
  }
  bytes[length++] = flags | mask;
  let rest = number - mask;
  for (; rest >= 0x80; rest >>>= 7) bytes[length++] = (rest & 0x7f) | 0x80;
  bytes[length++] = rest;
}

function writeStringLiteral(text: string): void {
  writeInteger(text.length, 0, 0x7f);
  length += bytes.write(text, length, 'latin1');
}

function ensureCapacity(needed: number): void {
  if (bytes.length - length >= needed) return;
  const larger = Buffer.allocUnsafeSlow(2 * (length + needed));
  larger.set(bytes.subarray(0, length));
  bytes = larger;
}
