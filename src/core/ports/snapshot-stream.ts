// The snapshot wire format (docs/design/formats.md, "Snapshots"): a header, the records in key
// order, and the record count. Records never span chunks, so each chunk is verified and decoded
// independently.
import { crc32 } from 'node:zlib';
import { assert } from '../../shared/lib/assert.ts';
import { type LogIndex, logIndex, revision, term } from '../../shared/lib/ids.ts';
import { UnknownFormatError } from '../../shared/lib/unknown-format.ts';
import { requireKnownLevel, type StoredRecord } from '../registry/index.ts';
import type { SnapshotHeader } from './ports.ts';

/** Format 1 is used at command level 1. Format 2 adds the level to the header. */
const FIRST_FORMAT = 1;
const LEVELLED_FORMAT = 2;

/** The header at the start of chunk 0, which identifies the cluster and its state. */
export interface StreamHeader extends SnapshotHeader {
  readonly clusterId: string;
  readonly clusterUuid: string;
}

/** The bytes are not a valid snapshot for this version. The message says what was expected. */
export class SnapshotFormatError extends Error {
  override readonly name = 'SnapshotFormatError';
}

export interface ChunkContent {
  /** Present iff the chunk is the first one. */
  readonly header: StreamHeader | undefined;
  /** The record values share memory with the chunk. */
  readonly records: readonly StoredRecord[];
  /** Number of records in the whole snapshot; present iff the chunk is the last one. */
  readonly total: number | undefined;
}

const MAGIC = 'rollcall snapshot';
const PREFIX_BYTES = MAGIC.length + 8;
const RECORD = 1;
const END = 0;
const RECORD_HEAD_BYTES = 9;
const END_BYTES = 9;
const WORD = 2 ** 32;

export const checksumOf = (data: Uint8Array): number => crc32(data);

/**
 * Encodes one chunk. Set `header` on the first and `total` on the last; a single chunk has both.
 */
export function encodeChunk(content: ChunkContent): Uint8Array {
  const { header, records, total } = content;
  const head = header === undefined ? undefined : Buffer.from(headerText(header));
  const keys = records.map(({ key }) => Buffer.byteLength(key));
  let size = head === undefined ? 0 : PREFIX_BYTES + head.length;
  for (const [at, { value }] of records.entries()) {
    size += RECORD_HEAD_BYTES + (keys[at] ?? 0) + (value?.length ?? 0);
  }
  const bytes = Buffer.allocUnsafe(size + (total === undefined ? 0 : END_BYTES));
  let offset = 0;
  if (head !== undefined) {
    bytes.write(MAGIC, 'latin1');
    const format = header?.meta.level === undefined ? FIRST_FORMAT : LEVELLED_FORMAT;
    bytes.writeUInt32BE(format, MAGIC.length);
    bytes.writeUInt32BE(head.length, MAGIC.length + 4);
    head.copy(bytes, PREFIX_BYTES);
    offset = PREFIX_BYTES + head.length;
  }
  for (const [at, { key, value }] of records.entries()) {
    assert(value !== undefined, 'a snapshot holds no deletions');
    const keyBytes = keys[at] ?? 0;
    bytes[offset] = RECORD;
    bytes.writeUInt32BE(keyBytes, offset + 1);
    bytes.writeUInt32BE(value.length, offset + 5);
    bytes.write(key, offset + RECORD_HEAD_BYTES);
    bytes.set(value, offset + RECORD_HEAD_BYTES + keyBytes);
    offset += RECORD_HEAD_BYTES + keyBytes + value.length;
  }
  if (total !== undefined) {
    bytes[offset] = END;
    bytes.writeUInt32BE(Math.floor(total / WORD), offset + 1);
    bytes.writeUInt32BE(total % WORD, offset + 5);
  }
  return bytes;
}

/**
 * Throws SnapshotFormatError for an invalid or misplaced chunk, and UnknownFormatError for a
 * snapshot from a later version.
 */
export function decodeChunk(
  data: Uint8Array,
  position: { readonly first: boolean; readonly last: boolean },
): ChunkContent {
  const bytes = Buffer.from(data.buffer, data.byteOffset, data.length);
  const first = position.first ? headerAt(bytes) : undefined;
  const records: StoredRecord[] = [];
  let offset = first?.end ?? 0;
  while (offset < bytes.length && bytes[offset] === RECORD) {
    const keyEnd = offset + RECORD_HEAD_BYTES + uint32At(bytes, offset + 1);
    const end = keyEnd + uint32At(bytes, offset + 5);
    if (end > bytes.length) throw new SnapshotFormatError('a record is truncated');
    const key = bytes.toString('utf8', offset + RECORD_HEAD_BYTES, keyEnd);
    // Not a Buffer, whose slice() does not copy: a retained slice must not pin the whole chunk.
    const value = new Uint8Array(data.buffer, data.byteOffset + keyEnd, end - keyEnd);
    records.push({ key, value });
    offset = end;
  }
  const total = position.last ? endAt(bytes, offset) : undefined;
  if (offset + (position.last ? END_BYTES : 0) !== bytes.length) {
    throw new SnapshotFormatError('a chunk has trailing bytes');
  }
  return { header: first?.header, records, total };
}

function endAt(bytes: Buffer, offset: number): number {
  if (bytes[offset] !== END) throw new SnapshotFormatError('the last chunk has no end marker');
  return uint32At(bytes, offset + 1) * WORD + uint32At(bytes, offset + 5);
}

function uint32At(bytes: Buffer, offset: number): number {
  if (offset + 4 > bytes.length) throw new SnapshotFormatError('a chunk is truncated');
  return bytes.readUInt32BE(offset);
}

function headerText({ configuration, meta, ...rest }: StreamHeader): string {
  const { clusterId, clusterUuid, index, term: at } = rest;
  return JSON.stringify({
    clusterId,
    clusterUuid,
    index,
    term: at,
    configurationIndex: configuration.index,
    configuration: Buffer.from(configuration.payload).toString('base64'),
    revision: meta.revision,
    registryTimeMs: meta.registryTimeMs,
    hash: meta.hash,
    level: meta.level,
  });
}

function headerAt(bytes: Buffer): { readonly header: StreamHeader; readonly end: number } {
  if (bytes.toString('latin1', 0, MAGIC.length) !== MAGIC) {
    throw new SnapshotFormatError('the first chunk has no snapshot header');
  }
  const format = uint32At(bytes, MAGIC.length);
  if (format !== FIRST_FORMAT && format !== LEVELLED_FORMAT) {
    const known = `formats ${FIRST_FORMAT} and ${LEVELLED_FORMAT}`;
    throw new UnknownFormatError('the snapshot', `format ${format}`, known);
  }
  const end = PREFIX_BYTES + uint32At(bytes, MAGIC.length + 4);
  if (end > bytes.length) throw new SnapshotFormatError('the header is truncated');
  const levelled = format === LEVELLED_FORMAT;
  return { header: headerFrom(bytes.toString('utf8', PREFIX_BYTES, end), levelled), end };
}

function headerFrom(text: string, levelled: boolean): StreamHeader {
  const fields = parseHeaderJson(text);
  const textOf = (name: string): string => {
    const value = fields[name];
    if (typeof value !== 'string') throw new SnapshotFormatError(`header.${name} is not a string`);
    return value;
  };
  const countOf = (name: string): number => {
    const value = fields[name];
    if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0) return value;
    throw new SnapshotFormatError(`header.${name} is not a safe non-negative integer`);
  };
  const timeOf = (name: string): number => {
    const value = fields[name];
    if (typeof value === 'number' && Number.isFinite(value) && value >= 0) return value;
    throw new SnapshotFormatError(`header.${name} is not a valid time`);
  };
  const index: LogIndex = logIndex(countOf('index'));
  const configurationIndex = logIndex(countOf('configurationIndex'));
  if (index === 0 || configurationIndex === 0 || configurationIndex > index) {
    throw new SnapshotFormatError(
      'header: configurationIndex must be between 1 and the snapshot index',
    );
  }
  const payload = new Uint8Array(Buffer.from(textOf('configuration'), 'base64'));
  return {
    clusterId: textOf('clusterId'),
    clusterUuid: textOf('clusterUuid'),
    index,
    term: term(countOf('term')),
    configuration: { index: configurationIndex, payload },
    meta: {
      revision: revision(countOf('revision')),
      registryTimeMs: timeOf('registryTimeMs'),
      hash: textOf('hash'),
      ...(levelled ? { level: requireKnownLevel(countOf('level'), 'the snapshot') } : {}),
    },
  };
}

/** Parses the JSON of a snapshot header or backup fileInfo. Throws SnapshotFormatError. */
export function parseHeaderJson(text: string): Readonly<Record<string, unknown>> {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (cause) {
    throw new SnapshotFormatError('the header is not JSON', { cause });
  }
  if (typeof value !== 'object' || value === null) {
    throw new SnapshotFormatError('the header is not an object');
  }
  return value as Readonly<Record<string, unknown>>;
}
