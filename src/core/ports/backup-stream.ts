// The backup file format (docs/design/formats.md, "Backups"): a magic line followed by blocks.
// The first block records when and on which node the backup was made; the others hold snapshot
// chunks. Chained checksums detect corrupt, missing and duplicate blocks, and blocks from another
// backup.
import { crc32 } from 'node:zlib';
import { UnknownFormatError } from '../../shared/lib/unknown-format.ts';
import type { StoredRecord } from '../registry/index.ts';
import { LevelMarker } from './backup-level.ts';
import {
  type ChunkContent,
  decodeChunk,
  encodeChunk,
  parseHeaderJson,
  SnapshotFormatError,
  type StreamHeader,
} from './snapshot-stream.ts';

/** Incremented for every change that older versions cannot read. */
const BACKUP_FORMAT = 1;
const MAGIC = Buffer.from('rollcall backup\n');
const HEAD_BYTES = 9;
/** Larger than any valid block: a chunk is at most 1 MiB plus one size-limited record. */
const MAX_BLOCK_BYTES = 8 << 20;

type BlockKind = 'fileInfo' | 'part' | 'last';
const KINDS: readonly BlockKind[] = ['fileInfo', 'part', 'last'];

export interface BackupFileInfo {
  /** Unix milliseconds, from the clock of the node that made the backup. */
  readonly savedAtMs: number;
  readonly nodeId: string;
  readonly softwareVersion: string;
}

export type BackupPart =
  | { readonly kind: 'fileInfo'; readonly fileInfo: BackupFileInfo }
  | { readonly kind: 'header'; readonly header: StreamHeader }
  | { readonly kind: 'records'; readonly records: readonly StoredRecord[] }
  /** `total` is the expected number of records. */
  | { readonly kind: 'end'; readonly total: number };

/** Encodes one backup, block by block. */
export class BackupEncoder {
  readonly #marker = new LevelMarker();
  #crc = 0;

  fileInfo({ savedAtMs, nodeId, softwareVersion }: BackupFileInfo): Uint8Array {
    const text = JSON.stringify({ format: BACKUP_FORMAT, savedAtMs, nodeId, softwareVersion });
    return Buffer.concat([MAGIC, this.#block('fileInfo', Buffer.from(text))]);
  }

  /** Encodes the next snapshot chunk. */
  content(content: ChunkContent): Uint8Array {
    return this.chunk(encodeChunk(this.#marker.add(content)), content.total !== undefined);
  }

  /** Wraps a chunk already encoded by `encodeChunk`. */
  chunk(chunk: Uint8Array, last: boolean): Uint8Array {
    return this.#block(last ? 'last' : 'part', chunk);
  }

  #block(kind: BlockKind, payload: Uint8Array): Uint8Array {
    const bytes = Buffer.allocUnsafe(HEAD_BYTES + payload.length);
    bytes.writeUInt32BE(payload.length, 0);
    bytes[8] = KINDS.indexOf(kind);
    bytes.set(payload, HEAD_BYTES);
    this.#crc = checksumOf(bytes, this.#crc);
    bytes.writeUInt32BE(this.#crc, 4);
    return bytes;
  }
}

/** CRC of a block except for its checksum field, chained to the previous block. */
const checksumOf = (block: Buffer, previous: number): number =>
  crc32(block.subarray(8), crc32(block.subarray(0, 4), previous));

/**
 * Decodes a backup. `read` resolves with the next `count` bytes, or fewer at the end. Holds one
 * block in memory at a time; records are views into it. Throws SnapshotFormatError for invalid
 * input and UnknownFormatError for a backup from a later version.
 */
export async function* decodeBackup(
  read: (count: number) => Promise<Buffer>,
): AsyncGenerator<BackupPart, void, undefined> {
  const magic = await read(MAGIC.length);
  if (!magic.equals(MAGIC)) throw new SnapshotFormatError('the file has no backup header');
  const marker = new LevelMarker();
  let previous = 0;
  for (let at = 0; ; at++) {
    const { kind, payload, crc } = await readBlock(read, previous);
    previous = crc;
    if ((kind === 'fileInfo') !== (at === 0)) {
      throw new SnapshotFormatError('the blocks are out of order');
    }
    if (kind === 'fileInfo') {
      yield { kind, fileInfo: fileInfoFrom(payload) };
      continue;
    }
    const last = kind === 'last';
    const { header, records, total } = marker.remove(
      decodeChunk(payload, { first: at === 1, last }),
    );
    if (header !== undefined) yield { kind: 'header', header };
    yield { kind: 'records', records };
    if (total === undefined) continue;
    if ((await read(1)).length > 0) throw new SnapshotFormatError('data after the last block');
    yield { kind: 'end', total };
    return;
  }
}

async function readBlock(
  read: (count: number) => Promise<Buffer>,
  previous: number,
): Promise<{ readonly kind: BlockKind; readonly payload: Buffer; readonly crc: number }> {
  const head = await read(HEAD_BYTES);
  if (head.length < HEAD_BYTES) throw new SnapshotFormatError('the file is truncated');
  const length = head.readUInt32BE(0);
  const crc = head.readUInt32BE(4);
  const kind = KINDS[head[8] ?? KINDS.length];
  if (length > MAX_BLOCK_BYTES) {
    throw new SnapshotFormatError(`a block of ${length} bytes, limit ${MAX_BLOCK_BYTES}`);
  }
  const payload = await read(length);
  if (payload.length < length) throw new SnapshotFormatError('the file is truncated');
  if (checksumOf(Buffer.concat([head, payload]), previous) !== crc) {
    throw new SnapshotFormatError('a block does not match its checksum');
  }
  if (kind === undefined) throw new SnapshotFormatError('a block has an unknown type');
  return { kind, payload, crc };
}

function fileInfoFrom(payload: Buffer): BackupFileInfo {
  const { format, savedAtMs, nodeId, softwareVersion } = parseHeaderJson(payload.toString('utf8'));
  if (typeof format !== 'number') {
    throw new SnapshotFormatError('the first block has no format version');
  }
  if (format !== BACKUP_FORMAT) {
    throw new UnknownFormatError(
      'the backup',
      `format ${String(format)}`,
      `format ${BACKUP_FORMAT}`,
    );
  }
  const wellFormed =
    typeof savedAtMs === 'number' &&
    Number.isFinite(savedAtMs) &&
    typeof nodeId === 'string' &&
    typeof softwareVersion === 'string';
  if (!wellFormed) throw new SnapshotFormatError('the first block has invalid metadata');
  return { savedAtMs, nodeId, softwareVersion };
}
