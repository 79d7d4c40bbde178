// Verifies the block checksums of a LevelDB table (LevelDB's doc/table_format.md). LevelDB does not
// check them on reads, so a flipped bit outside the records, for example in the filter block, would
// silently hide records from lookups.
import { assert } from '../../../shared/lib/assert.ts';

const POLYNOMIAL = 0x82f63b78;
const CRC_TABLE = Uint32Array.from({ length: 256 }, (_, byte) => {
  let value = byte;
  for (let bit = 0; bit < 8; bit++) value = value & 1 ? (value >>> 1) ^ POLYNOMIAL : value >>> 1;
  return value;
});

const crcStep = (crc: number, byte: number): number =>
  (crc >>> 8) ^ (CRC_TABLE[(crc ^ byte) & 0xff] ?? 0);

/**
 * LevelDB's CRC masking (rotate and add), which keeps a CRC effective over data that contains CRCs.
 */
function maskCrc(crc: number): number {
  const finalized = ~crc >>> 0;
  return (((finalized >>> 15) | (finalized << 17)) + 0xa282ead8) >>> 0;
}

/** Masked CRC-32C, as LevelDB stores it. zlib provides only CRC-32. */
export const storedChecksum = (bytes: Uint8Array): number => maskCrc(bytes.reduce(crcStep, -1));

/** True if `checksum` matches some prefix of `bytes`. */
export function matchesPrefix(bytes: Uint8Array, checksum: number): boolean {
  let crc = -1;
  return bytes.some((byte) => {
    crc = crcStep(crc, byte);
    return maskCrc(crc) === checksum;
  });
}

interface BlockHandle {
  readonly offset: number;
  readonly size: number;
}

const FOOTER_BYTES = 48;
const MAGIC = Buffer.from('57fb808b247547db', 'hex');
/** The block trailer: compression type and checksum. */
const TRAILER_BYTES = 5;
const SNAPPY = 1;
/** Larger than any block that LevelDB writes. */
const MAX_BLOCK_BYTES = 1 << 30;

/** LevelDB writes the footer last. */
export const hasFooter = (table: Buffer): boolean =>
  table.length >= FOOTER_BYTES && table.subarray(-MAGIC.length).equals(MAGIC);

/** Describes the table's corruption for an error message, or returns undefined if it is intact. */
export function tableCorruption(table: Buffer): string | undefined {
  try {
    const footerAt = table.length - FOOTER_BYTES;
    if (!hasFooter(table)) return 'corrupt footer';
    const footer = new Cursor(table.subarray(footerAt, -MAGIC.length));
    const [metaindex, index] = [footer.handle(), footer.handle()];
    if (footer.rest().some((byte) => byte !== 0)) return 'corrupt footer';
    const handles = [metaindex, index];
    for (const block of [metaindex, index]) handles.push(...handlesIn(blockAt(table, block)));
    for (const handle of handles) blockAt(table, handle);
    const covered = handles.reduce((sum, { size }) => sum + size + TRAILER_BYTES, 0);
    return covered === footerAt ? undefined : 'block sizes do not add up to the file size';
  } catch (error) {
    if (error instanceof BlockError || error instanceof RangeError) return error.message;
    throw error;
  }
}

export class BlockError extends Error {}

/** Verifies a block and returns its uncompressed contents. */
function blockAt(table: Buffer, { offset, size }: BlockHandle): Buffer {
  const end = offset + size;
  if (end + TRAILER_BYTES > table.length) throw new BlockError('a block extends past end of file');
  if (storedChecksum(table.subarray(offset, end + 1)) !== table.readUInt32LE(end + 1)) {
    throw new BlockError(`the block at byte ${offset} does not match its checksum`);
  }
  const content = table.subarray(offset, end);
  return table[end] === SNAPPY ? decompress(content) : content;
}

/** The values in an index block are block handles. */
function handlesIn(block: Buffer): readonly BlockHandle[] {
  const restarts = block.readUInt32LE(block.length - 4);
  const entries = new Cursor(block.subarray(0, block.length - 4 * (restarts + 1)));
  const handles: BlockHandle[] = [];
  while (!entries.done) {
    entries.varint();
    const keyBytes = entries.varint();
    const valueBytes = entries.varint();
    entries.take(keyBytes);
    handles.push(new Cursor(entries.take(valueBytes)).handle());
  }
  return handles;
}

/** Snappy decompression (format_description.txt in google/snappy). */
function decompress(packed: Buffer): Buffer {
  const from = new Cursor(packed);
  const size = from.varint();
  if (size > MAX_BLOCK_BYTES) throw new BlockError('a block exceeds the size limit');
  const target = Buffer.alloc(size);
  let end = 0;
  while (!from.done) {
    const tag = from.uintLE(1);
    const kind = tag & 3;
    if (kind === 0) {
      const lengthTag = tag >>> 2;
      const length = (lengthTag < 60 ? lengthTag : from.uintLE(lengthTag - 59)) + 1;
      end += from.take(length).copy(target, end);
      continue;
    }
    const length = kind === 1 ? ((tag >>> 2) & 7) + 4 : (tag >>> 2) + 1;
    const distance =
      kind === 1 ? ((tag >>> 5) << 8) | from.uintLE(1) : from.uintLE(kind === 2 ? 2 : 4);
    // Copy byte by byte, because source and target may overlap.
    for (let copied = 0; copied < length; copied++, end++)
      target[end] = target[end - distance] ?? 0;
  }
  assert(end === size, 'a valid block has its declared size');
  return target;
}

/** A sequential reader. Throws RangeError or BlockError past the end. */
export class Cursor {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  get done(): boolean {
    return this.#at >= this.#bytes.length;
  }

  take(length: number): Buffer {
    const end = this.#at + length;
    if (end > this.#bytes.length) throw new BlockError('a block is truncated');
    const taken = this.#bytes.subarray(this.#at, end);
    this.#at = end;
    return taken;
  }

  uintLE(length: number): number {
    return this.take(length).readUIntLE(0, length);
  }

  /** Reads a varint. LevelDB writes the shortest form, so a trailing zero byte is corruption. */
  varint(): number {
    for (let value = 0, scale = 1; ; scale *= 128) {
      const byte = this.uintLE(1);
      if (byte === 0 && scale > 1) throw new BlockError('malformed varint');
      value += (byte & 127) * scale;
      if (byte < 128) return value;
    }
  }

  handle(): BlockHandle {
    return { offset: this.varint(), size: this.varint() };
  }

  rest(): Buffer {
    return this.#bytes.subarray(this.#at);
  }
}
