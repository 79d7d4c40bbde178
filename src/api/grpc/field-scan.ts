// Scans, compares and copies protobuf fields in place, without decoding them. Only canonical
// encodings and ASCII text are accepted; anything else yields FALLBACK.
import { bytesTag, varintTag } from '../validation/wire-reader.ts';

/** The largest single-byte varint, and the largest ASCII code. */
const MAX_7_BIT = 0x7f;
/**
 * Returned instead of an end offset if a field needs the general decoder. Later scans propagate it.
 */
export const FALLBACK = -1;

/** Character class bits. CHAR_CLASSES maps each byte to its classes. */
const TEXT = 1;
export const LABEL_CHAR = 2;
export const ID_CHAR = 4;
const CHAR_CLASSES = Uint8Array.from({ length: 256 }, (_, byte) => {
  const character = String.fromCodePoint(byte);
  if (byte > MAX_7_BIT) return 0;
  return (
    TEXT |
    (/[a-z0-9-]/.test(character) ? LABEL_CHAR : 0) |
    (/[A-Za-z0-9._:-]/.test(character) ? ID_CHAR : 0)
  );
});
/** Skips a non-empty string field of character class `kind` and returns its end offset. */
export function skipText(
  source: Buffer,
  from: number,
  end: number,
  field: number,
  max: number,
  kind = TEXT,
): number {
  if (from >= end || source[from] !== bytesTag(field)) return from;
  const to = endOfText(source, from + 1, max, kind);
  return to === from + 2 ? FALLBACK : to;
}

/**
 * `from` is the offset of the length prefix. The result may lie past the end of the message, where
 * no further field is scanned.
 */
export function endOfText(source: Buffer, from: number, max: number, kind = TEXT): number {
  const length = source[from] ?? 0;
  const to = from + 1 + length;
  if (length > MAX_7_BIT || length > max) return FALLBACK;
  for (let at = from + 1; at < to; at++) {
    if (((CHAR_CLASSES[source[at] ?? 0] ?? 0) & kind) === 0) return FALLBACK;
  }
  return to;
}

export function skipNumber(
  source: Buffer,
  from: number,
  end: number,
  field: number,
  min: number,
  max: number,
): number {
  if (from >= end || source[from] !== varintTag(field)) return from;
  let to = from + 1;
  while (to < end && (source[to] ?? 0) > MAX_7_BIT) to += 1;
  // A canonical varint does not end in a zero byte.
  if (to >= end || to - from > 4 || source[to] === 0) return FALLBACK;
  const value = numberAt(source, from + 1);
  return value < min || value > max ? FALLBACK : to + 1;
}

/** Reads a varint of up to four bytes. */
export function numberAt(source: Buffer, from: number): number {
  let value = 0;
  for (let at = from, shift = 0; ; at++, shift += 7) {
    const byte = source[at] ?? 0;
    value |= (byte & MAX_7_BIT) << shift;
    if (byte <= MAX_7_BIT) return value;
  }
}

/** Compares two strings bytewise. Both offsets point to length prefixes. */
export function compareTexts(source: Buffer, one: number, other: number): number {
  const oneLength = source[one] ?? 0;
  const otherLength = source[other] ?? 0;
  const shorter = Math.min(oneLength, otherLength);
  for (let at = 1; at <= shorter; at++) {
    const difference = (source[one + at] ?? 0) - (source[other + at] ?? 0);
    if (difference !== 0) return difference;
  }
  return oneLength - otherLength;
}

/** Returns the encoded size of a varint field with this value. A zero value is omitted. */
export function fieldSize(value: number): number {
  let length = value === 0 ? 0 : 2;
  for (let rest = value >>> 7; rest > 0; rest >>>= 7) length += 1;
  return length;
}

/** Returns the offset of the next field. */
export function writeNumber(
  target: Uint8Array,
  start: number,
  field: number,
  value: number,
): number {
  if (value === 0) return start;
  target[start] = varintTag(field);
  let at = start + 1;
  let rest = value;
  for (; rest > MAX_7_BIT; rest >>>= 7) target[at++] = (rest & MAX_7_BIT) | 0x80;
  target[at] = rest;
  return at + 1;
}

/** For short ranges, a loop is faster than a native call. Returns the next offset in `target`. */
export function copy(
  source: Buffer,
  from: number,
  end: number,
  target: Uint8Array,
  start: number,
): number {
  const distance = start - from;
  for (let at = from; at < end; at++) target[at + distance] = source[at] ?? 0;
  return end + distance;
}
