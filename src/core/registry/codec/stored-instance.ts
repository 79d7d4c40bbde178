// Fast in-place decoder for stored instances. Startup and snapshot installation read up to a
// million of them, and msgpackr's intermediate arrays cost several times as much. It handles only
// what this version writes; anything else falls back to msgpackr, which also reports errors.

export interface StoredInstance {
  readonly version: number;
  readonly serviceName: string;
  readonly lifecycle: number;
  readonly maintenance: boolean;
  readonly ttlMs: number;
  readonly generation: number;
  readonly revision: number;
  readonly registeredAtMs: number;
  readonly lastHeartbeatMs: number;
  readonly bodyLength: number;
  /** Packed by health-codec.ts. Only present in format 2. */
  readonly health: Uint8Array | undefined;
  /** Length of the encoded instance, which runs to the end of the record. */
  readonly encodedLength: number;
}

interface Cursor {
  readonly bytes: Uint8Array;
  offset: number;
}

/** Returned instead of a number or length if the value has another type or is truncated. */
const INVALID = -1;
/** MessagePack array headers of format 1 (without health) and format 2 (with health). */
const ARRAY_OF_11 = 0x9b;
const ARRAY_OF_12 = 0x9c;
const FALSE = 0xc2;
const TRUE = 0xc3;
const FLOAT64_BYTES = 8;
const scratch = new DataView(new ArrayBuffer(FLOAT64_BYTES));

/**
 * Returns undefined unless `bytes` is exactly one record in either format, with the expected types
 * and an ASCII service name.
 */
export function readStoredInstance(bytes: Uint8Array): StoredInstance | undefined {
  const hasHealth = bytes[0] === ARRAY_OF_12;
  if (bytes[0] !== ARRAY_OF_11 && !hasHealth) return undefined;
  const cursor: Cursor = { bytes, offset: 1 };
  const version = readInteger(cursor);
  const serviceName = readText(cursor);
  const lifecycle = readInteger(cursor);
  const maintenance = cursor.bytes[cursor.offset++];
  const ttlMs = readInteger(cursor);
  const generation = readInteger(cursor);
  const revision = readInteger(cursor);
  const registeredAtMs = readInteger(cursor);
  const lastHeartbeatMs = readInteger(cursor);
  const bodyLength = readInteger(cursor);
  const health = hasHealth ? readBinary(cursor) : undefined;
  const encodedLength = readBinaryLength(cursor);
  if (version !== (hasHealth ? 2 : 1) || hasHealth !== (health !== undefined)) return undefined;
  if (serviceName === undefined || (maintenance !== TRUE && maintenance !== FALSE)) {
    return undefined;
  }
  const times = Math.min(ttlMs, registeredAtMs, lastHeartbeatMs);
  const lowest = Math.min(version, lifecycle, generation, revision, times, bodyLength);
  if (Math.min(lowest, encodedLength) <= INVALID) return undefined;
  if (cursor.offset + encodedLength !== bytes.length) return undefined;
  return {
    version,
    serviceName,
    lifecycle,
    maintenance: maintenance === TRUE,
    ttlMs,
    generation,
    revision,
    registeredAtMs,
    lastHeartbeatMs,
    bodyLength,
    health,
    encodedLength,
  };
}

/** Returns a non-negative safe integer, or INVALID. */
function readInteger(cursor: Cursor): number {
  const { bytes } = cursor;
  const token = bytes[cursor.offset++] ?? 0xff;
  if (token <= 0x7f) return token;
  switch (token) {
    case 0xcc: // uint8, uint16, uint32, float64
      return readUint(cursor, 1);
    case 0xcd:
      return readUint(cursor, 2);
    case 0xce:
      return readUint(cursor, 4);
    case 0xcb:
      return readLargeInteger(cursor);
    default:
      return INVALID;
  }
}

function readUint(cursor: Cursor, width: number): number {
  const { bytes, offset } = cursor;
  cursor.offset += width;
  if (cursor.offset > bytes.length) return INVALID;
  let value = 0;
  for (let at = offset; at < cursor.offset; at++) value = value * 256 + (bytes[at] ?? 0);
  return value;
}

/** msgpackr encodes integers above 32 bits as floats. */
function readLargeInteger(cursor: Cursor): number {
  const { bytes, offset } = cursor;
  cursor.offset += FLOAT64_BYTES;
  if (cursor.offset > bytes.length) return INVALID;
  for (let at = 0; at < FLOAT64_BYTES; at++) scratch.setUint8(at, bytes[offset + at] ?? 0);
  const value = scratch.getFloat64(0);
  return Number.isSafeInteger(value) && value >= 0 ? value : INVALID;
}

/** Returns undefined if the value is not a string, is truncated or is not ASCII. */
function readText(cursor: Cursor): string | undefined {
  const { bytes } = cursor;
  const token = bytes[cursor.offset++] ?? 0;
  let length = INVALID;
  if (token >= 0xa0 && token <= 0xbf) length = token & 0x1f;
  else if (token === 0xd9) length = readUint(cursor, 1);
  const end = cursor.offset + length;
  if (length === INVALID || end > bytes.length) return undefined;
  let text = '';
  for (let at = cursor.offset; at < end; at++) {
    const byte = bytes[at] ?? 0x80;
    if (byte >= 0x80) return undefined;
    text += String.fromCharCode(byte);
  }
  cursor.offset = end;
  return text;
}

/** Returns a view, or undefined if the value is not binary or is truncated. */
function readBinary(cursor: Cursor): Uint8Array | undefined {
  const length = readBinaryLength(cursor);
  const start = cursor.offset;
  if (length === INVALID || start + length > cursor.bytes.length) return undefined;
  cursor.offset += length;
  return cursor.bytes.subarray(start, cursor.offset);
}

/** Reads a bin header and leaves the cursor at the content. */
function readBinaryLength(cursor: Cursor): number {
  switch (cursor.bytes[cursor.offset++] ?? 0) {
    case 0xc4: // bin8, bin16, bin32
      return readUint(cursor, 1);
    case 0xc5:
      return readUint(cursor, 2);
    case 0xc6:
      return readUint(cursor, 4);
    default:
      return INVALID;
  }
}
