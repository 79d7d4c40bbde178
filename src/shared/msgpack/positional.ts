// Encodes positional arrays with msgpackr, and validates decoded ones. msgpackr's record extension
// is not used, because its structure definitions would be hidden state that all replicas must
// share.
import { Packr, RESET_BUFFER_MODE, Unpackr } from 'msgpackr/pack';
import {
  checkShape,
  type MarkedString,
  MAX_EXACT_BYTES,
  MsgpackShapeError,
} from './msgpack-shape.ts';

// msgpackr/pack omits the native addon, which is slower to load and returns slices of a larger
// string. Any surviving slice would keep that whole string in memory.
const OPTIONS = {
  useRecords: false,
  mapsAsObjects: true,
  int64AsType: 'number',
  useToJSON: false,
  moreTypes: false,
  encodeUndefinedAsNil: true,
} as const;
const packr = new Packr(OPTIONS);
const unpackr = new Unpackr(OPTIONS);

/** An array with an unexpected shape. It indicates bad input from a peer, never from a client. */
export class MalformedArrayError extends Error {
  override readonly name = 'MalformedArrayError';
}

type MapText = (text: string) => string;

const wellFormed: MapText = (text) => text.toWellFormed();

/** Maps the strings of nested arrays, and copies only the arrays that change. */
function mapTexts(fields: Fields, map: MapText): Fields {
  let copy: unknown[] | undefined;
  for (let at = 0; at < fields.length; at++) {
    const value = fields[at];
    if (typeof value !== 'string' && !Array.isArray(value)) continue;
    const mapped = typeof value === 'string' ? map(value) : mapTexts(value, map);
    if (mapped !== value) (copy ??= [...fields])[at] = mapped;
  }
  return copy ?? fields;
}

/** Whether msgpackr would drop a byte order mark from the text. */
export const isMarked = (text: string): boolean =>
  text.charCodeAt(0) === 0xfeff && Buffer.byteLength(text) > MAX_EXACT_BYTES;

/**
 * Encodes into a shared buffer. Hash or copy the result before the next call overwrites it. `map`
 * must return well-formed strings; by default, a lone surrogate becomes U+FFFD.
 */
export function packView(fields: Fields, map = wellFormed): Uint8Array {
  // Otherwise msgpackr keeps allocating buffers as large as its largest message, and the growth of
  // off-heap memory causes major garbage collections.
  return packr.pack(mapTexts(fields, map), RESET_BUFFER_MODE);
}

/** Encodes into a new buffer of the exact size. */
export function pack(fields: Fields, map?: MapText): Uint8Array {
  return new Uint8Array(packView(fields, map));
}

/**
 * Throws MalformedArrayError unless the bytes are exactly one msgpack value of the allowed types.
 * Strings are decoded exactly; `mapMarked` then converts those for which `isMarked` holds.
 */
export function unpack(bytes: Uint8Array, mapMarked: MapText = String): unknown {
  try {
    const marked = checkShape(bytes);
    if (marked.length > 0) return unpackMarked(bytes, marked, mapMarked);
    // Pass a new view, because msgpackr attaches a DataView to its input.
    return unpackr.unpack(bytes.subarray(0));
  } catch (cause) {
    const isShapeError = cause instanceof MsgpackShapeError;
    throw new MalformedArrayError(isShapeError ? cause.message : 'bytes are not msgpack', {
      cause,
    });
  }
}

/** The difference between the type bytes of a string and a binary with the same header size. */
const STRING_TO_BINARY = 0xc4 - 0xd9;

/** Has msgpackr read the marked strings as binaries, and decodes them itself. */
function unpackMarked(bytes: Uint8Array, marked: readonly MarkedString[], map: MapText): unknown {
  const copy = new Uint8Array(bytes);
  for (const { typeAt } of marked) copy[typeAt] = (copy[typeAt] ?? 0) + STRING_TO_BINARY;
  const starts = new Set(marked.map(({ start }) => start));
  const decode = (value: unknown): unknown => {
    if (Array.isArray(value)) return value.map(decode);
    const isText = value instanceof Uint8Array && starts.has(value.byteOffset);
    return isText ? map(Buffer.from(value).toString()) : value;
  };
  return decode(unpackr.unpack(copy));
}

export type Fields = readonly unknown[];

/**
 * Requires `length` to `maxLength` fields, because neither a state machine nor a peer of the same
 * protocol version may ignore an unknown field. `what` names the array in errors.
 */
export function asFields(value: unknown, length: number, what: string, maxLength = length): Fields {
  const fields = asList(value, what);
  if (fields.length >= length && fields.length <= maxLength) return fields;
  const expected = fields.length < length ? length : maxLength;
  throw new MalformedArrayError(`${what}: ${fields.length} fields, expected ${expected}`);
}

export function asList(value: unknown, what: string): Fields {
  if (!Array.isArray(value)) throw new MalformedArrayError(`${what}: not an array`);
  return value;
}

export function asText(value: unknown, what: string): string {
  if (typeof value !== 'string') throw new MalformedArrayError(`${what}: not a string`);
  return value;
}

/** Reads a safe non-negative integer. */
export function asUint(value: unknown, what: string): number {
  if (typeof value !== 'number' || !Number.isSafeInteger(value) || value < 0) {
    throw new MalformedArrayError(`${what}: not a safe non-negative integer`);
  }
  return value;
}

export function asFlag(value: unknown, what: string): boolean {
  if (typeof value !== 'boolean') throw new MalformedArrayError(`${what}: not a boolean`);
  return value;
}

/** Returns a view into the decoded buffer, without copying. */
export function asBytes(value: unknown, what: string): Uint8Array {
  if (!(value instanceof Uint8Array)) throw new MalformedArrayError(`${what}: not bytes`);
  return value;
}

/** Returns a copy, so that the result does not keep the whole message in memory. */
export const asCopy = (value: unknown, what: string): Uint8Array =>
  new Uint8Array(asBytes(value, what));
