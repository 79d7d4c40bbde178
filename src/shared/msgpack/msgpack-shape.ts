// Validates the structure of untrusted msgpack before it is decoded. msgpackr decodes extensions,
// some with side effects, and allocates arrays from their declared length. Only nil, booleans,
// numbers, strings, binaries and shallow arrays pass, and every length must fit the input.

/** The bytes are not exactly one allowed msgpack value. */
export class MsgpackShapeError extends Error {
  override readonly name = 'MsgpackShapeError';
}

/**
 * The deepest nesting in use is 9: batch, frame, command body, definition, split, subset, selector,
 * metadata, pair.
 */
const MAX_DEPTH = 12;

/** The offsets of a string's type byte and of its content. */
export interface MarkedString {
  readonly typeAt: number;
  readonly start: number;
}

/** msgpackr decodes longer strings with a TextDecoder, which drops a leading byte order mark. */
export const MAX_EXACT_BYTES = 64;

/**
 * Throws MsgpackShapeError unless the bytes are exactly one value. Returns the strings from which
 * msgpackr would drop a byte order mark.
 */
export function checkShape(bytes: Uint8Array): readonly MarkedString[] {
  const marked: MarkedString[] = [];
  if (skipValue(bytes, 0, 0, marked) !== bytes.length) {
    throw new MsgpackShapeError('trailing bytes after the msgpack value');
  }
  return marked;
}

/**
 * Returns the end offset of the value at `position`. Throws MsgpackShapeError if the value is
 * truncated, nested too deeply or of a disallowed type.
 */
function skipValue(
  bytes: Uint8Array,
  position: number,
  depth: number,
  marked: MarkedString[],
): number {
  const token = bytes[position];
  if (token === undefined) throw new MsgpackShapeError('msgpack value is truncated');
  const next = position + 1;
  if (token <= 0x7f || token >= 0xe0) return next;
  if (token >= 0xa0 && token <= 0xbf) return checkedEnd(bytes, next + (token & 0x1f));
  if (token >= 0x90 && token <= 0x9f) return skipArray(bytes, next, token & 0x0f, depth, marked);
  switch (token) {
    case 0xc0: // nil, false, true
    case 0xc2:
    case 0xc3:
      return next;
    case 0xc4: // binary with its length in 1, 2 or 4 bytes
      return checkedEnd(bytes, next + 1 + readUint(bytes, next, 1));
    case 0xc5:
      return checkedEnd(bytes, next + 2 + readUint(bytes, next, 2));
    case 0xc6:
      return checkedEnd(bytes, next + 4 + readUint(bytes, next, 4));
    case 0xd9: // string with its length in 1, 2 or 4 bytes
    case 0xda:
    case 0xdb:
      return skipString(bytes, position, 1 << (token - 0xd9), marked);
    case 0xcc: // integers of 1, 2, 4 and 8 bytes, float64
    case 0xd0:
      return checkedEnd(bytes, next + 1);
    case 0xcd:
    case 0xd1:
      return checkedEnd(bytes, next + 2);
    case 0xce:
    case 0xd2:
      return checkedEnd(bytes, next + 4);
    case 0xcb:
    case 0xcf:
    case 0xd3:
      return checkedEnd(bytes, next + 8);
    case 0xdc:
      return skipArray(bytes, next + 2, readUint(bytes, next, 2), depth, marked);
    case 0xdd:
      return skipArray(bytes, next + 4, readUint(bytes, next, 4), depth, marked);
    default:
      throw new MsgpackShapeError(`msgpack type 0x${token.toString(16)} is not allowed here`);
  }
}

function skipString(
  bytes: Uint8Array,
  typeAt: number,
  width: number,
  marked: MarkedString[],
): number {
  const length = readUint(bytes, typeAt + 1, width);
  const start = typeAt + 1 + width;
  const hasMark = bytes[start] === 0xef && bytes[start + 1] === 0xbb && bytes[start + 2] === 0xbf;
  if (hasMark && length > MAX_EXACT_BYTES) marked.push({ typeAt, start });
  return checkedEnd(bytes, start + length);
}

/** Checks the declared count against the remaining bytes, before anything is allocated. */
function skipArray(
  bytes: Uint8Array,
  start: number,
  count: number,
  depth: number,
  marked: MarkedString[],
): number {
  if (depth >= MAX_DEPTH)
    throw new MsgpackShapeError(`msgpack arrays nest deeper than ${MAX_DEPTH}`);
  if (count > bytes.length - start) throw new MsgpackShapeError('msgpack array is truncated');
  let position = start;
  for (let item = 0; item < count; item++) position = skipValue(bytes, position, depth + 1, marked);
  return position;
}

function checkedEnd(bytes: Uint8Array, end: number): number {
  if (end > bytes.length) throw new MsgpackShapeError('msgpack value is truncated');
  return end;
}

function readUint(bytes: Uint8Array, position: number, width: number): number {
  let value = 0;
  for (let offset = 0; offset < width; offset++) {
    const byte = bytes[position + offset];
    if (byte === undefined) throw new MsgpackShapeError('msgpack value is truncated');
    value = value * 256 + byte;
  }
  return value;
}
