// Readers for protobuf wire values. They reject invalid UTF-8, which would otherwise be stored and
// sent to every client that lists the instance. Lone surrogates become U+FFFD, as in JSON.
import { isUtf8 } from 'node:buffer';
import protobuf from 'protobufjs/minimal.js';
import { type Revision, revision } from '../../shared/lib/ids.ts';
import { replaceSurrogates } from '../../shared/text/surrogates.ts';

export type Reader = protobuf.Reader;

export const VARINT = 0;
export const BYTES = 2;
export const fieldTag = (field: number, wireType: number): number => (field << 3) | wireType;
/** Tag of a number, boolean or enum field. */
export const varintTag = (field: number): number => fieldTag(field, VARINT);
/** Tag of a length-delimited field: string, bytes, message, map entry or packed numbers. */
export const bytesTag = (field: number): number => fieldTag(field, BYTES);

/** The bytes are not a valid message of the expected type. */
export class MalformedMessageError extends Error {
  override readonly name = 'MalformedMessageError';
}

/** An invalid field. Each enclosing message prepends its name to `path`. */
export class FieldError extends Error {
  override readonly name = 'FieldError';
  readonly path: string[];
  readonly limit: number | undefined;

  /** With an empty `protoName`, the enclosing message supplies the name. */
  constructor(protoName: string, problem: string, limit?: number) {
    super(problem);
    this.path = protoName === '' ? [] : [protoName];
    this.limit = limit;
  }
}

/** Reads a length prefix and returns the end offset of the value. */
export function endOfValue(reader: Reader): number {
  const length = reader.uint32();
  const end = reader.pos + length;
  if (end > reader.len)
    throw new MalformedMessageError('a value extends past the end of the buffer');
  return end;
}

const REPLACEMENT_CHARACTER = '\ufffd';

/** The reader must be backed by a Buffer. */
export function readText(reader: Reader, protoName: string): string {
  const end = endOfValue(reader);
  const from = reader.pos;
  const bytes = reader.buf as Buffer;
  const text = bytes.toString('utf8', from, end);
  reader.pos = end;
  if (!text.includes(REPLACEMENT_CHARACTER)) return text;
  const repaired = Buffer.from(bytes.subarray(from, end));
  replaceSurrogates(repaired);
  if (!isUtf8(repaired)) throw new FieldError(protoName, 'is not valid UTF-8');
  return repaired.toString();
}

/**
 * Reads a uint64 revision. Larger values are clamped to 2^53 - 1, which no real revision reaches.
 */
export const readRevision = (reader: Reader): Revision =>
  revision(Math.min(readVarint(reader), Number.MAX_SAFE_INTEGER));

const FIRST_NEGATIVE = 2 ** 63;

/** Reads an int64 Unix time. Negative values are clamped to 0. */
export function readTime(reader: Reader): number {
  const value = readVarint(reader);
  return value >= FIRST_NEGATIVE ? 0 : Math.min(value, Number.MAX_SAFE_INTEGER);
}

/** Exact below 2^53. */
function readVarint(reader: Reader): number {
  let value = 0;
  let factor = 1;
  for (let count = 0; count < 10; count += 1) {
    const byte = reader.buf[reader.pos];
    if (byte === undefined) throw new MalformedMessageError('a varint is truncated');
    reader.pos += 1;
    value += (byte & 0x7f) * factor;
    if (byte < 0x80) return value;
    factor *= 128;
  }
  throw new MalformedMessageError('a varint is longer than 10 bytes');
}
