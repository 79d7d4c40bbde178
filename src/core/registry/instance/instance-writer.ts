// Fast encoder for stored instances, which writes each record directly into its final buffer. It
// runs for every registration on every node. The output is identical to that of protobufjs followed
// by msgpackr, which copy and allocate several times as much.
import type { Revision } from '../../../shared/lib/ids.ts';
import { packView } from '../../../shared/msgpack/positional.ts';
import { INSTANCE_FIELD as FIELD } from '../../../shared/model/instance/instance-fields.ts';
import { LIFECYCLE_NUMBER } from './lifecycle.ts';
import { LENGTH_DELIMITED, tag, VARINT } from './protobuf-fields.ts';
import { allocateRecord } from './record-memory.ts';
import type { Lifecycle, Status } from './types.ts';

/** The fields of an instance that the registry sets. */
export interface RegistryFields {
  readonly status: Status;
  readonly generation: Revision;
  readonly revision: Revision;
  /** Unix milliseconds. */
  readonly registeredAtMs: number;
  /** Unix milliseconds. */
  readonly lastHeartbeatMs: number;
  readonly maintenance: boolean;
  readonly lifecycle: Lifecycle;
}

/** The fields of a stored instance other than the client's bytes. */
interface StoredFields extends RegistryFields {
  readonly serviceName: string;
  readonly ttlMs: number;
}

/** The values of the enum in rollcall/v1/registry.proto. */
const STATUS_NUMBER = { starting: 1, healthy: 2, unhealthy: 3, draining: 4 } as const;

const FORMAT_VERSION = 1;
/** Format version of an instance with health state. Requires command level 3. */
export const HEALTH_FORMAT = 2;

/** Scratch buffer for the registry's fields: 7 of at most 10 bytes, and the condition. */
const trailer = new Uint8Array(128);
/**
 * Upper bound on the header fields of a stored instance, excluding the service name. The scratch
 * buffer `head` grows for long names.
 */
const MAX_HEAD_BYTES = 128;
let head = new Uint8Array(2 * MAX_HEAD_BYTES);
const float = new DataView(new ArrayBuffer(8));

/** Encodes a rollcall.v1.Instance: the client's canonical bytes, then the registry's fields. */
export function encodeInstance(
  body: Uint8Array,
  fields: RegistryFields,
  condition = '',
): Uint8Array {
  const trailerLength = buildTrailer(fields, condition);
  const encoded = new Uint8Array(body.length + trailerLength);
  encoded.set(body);
  copyTrailer(encoded, body.length, trailerLength);
  return encoded;
}

interface StoredBytes {
  readonly stored: Uint8Array;
  /** Offset of the encoded instance, which runs to the end of `stored`. */
  readonly encodedFrom: number;
}

/**
 * Encodes the stored form. `health` has already been encoded by health-codec.ts. Routing fields
 * (routing-fields.ts) follow the first `bodyLength` bytes of `body`.
 */
export function writeStoredInstance(
  body: Uint8Array,
  fields: StoredFields,
  health: Uint8Array | undefined,
  { bodyLength, condition } = { bodyLength: body.length, condition: '' },
): StoredBytes {
  const trailerLength = buildTrailer(fields, condition);
  const headLength = buildHead(fields, health !== undefined, bodyLength);
  const healthLength = health === undefined ? 0 : binaryLength(health.length);
  const encodedLength = body.length + trailerLength;
  const length = headLength + healthLength + binaryLength(encodedLength);
  const stored = allocateRecord(length);
  for (let at = 0; at < headLength; at++) stored[at] = head[at] ?? 0;
  if (health !== undefined) {
    stored.set(health, writeBinaryHead(stored, headLength, health.length));
  }
  const encodedFrom = writeBinaryHead(stored, headLength + healthLength, encodedLength);
  stored.set(body, encodedFrom);
  copyTrailer(stored, encodedFrom + body.length, trailerLength);
  return { stored, encodedFrom };
}

/** Writes the registry's fields into `trailer` and returns their length. */
function buildTrailer(fields: RegistryFields, condition: string): number {
  trailer[0] = tag(FIELD.status, VARINT);
  trailer[1] = STATUS_NUMBER[fields.status];
  let at = trailerField(2, FIELD.generation, fields.generation);
  at = trailerField(at, FIELD.revision, fields.revision);
  at = trailerField(at, FIELD.registered_at_ms, fields.registeredAtMs);
  at = trailerField(at, FIELD.last_heartbeat_ms, fields.lastHeartbeatMs);
  if (fields.maintenance) at = trailerField(at, FIELD.maintenance, 1);
  at = trailerField(at, FIELD.lifecycle, LIFECYCLE_NUMBER[fields.lifecycle]);
  if (condition === '') return at;
  at = trailerField(at, FIELD.condition, condition.length, LENGTH_DELIMITED);
  for (let index = 0; index < condition.length; index++)
    trailer[at++] = condition.charCodeAt(index);
  return at;
}

/** Writes a two-byte key (`field` >= 16) and a varint. Returns the next offset. */
function trailerField(start: number, field: number, value: number, type: number = VARINT): number {
  const key = tag(field, type);
  trailer[start] = (key & 0x7f) | 0x80;
  trailer[start + 1] = key >>> 7;
  let at = start + 2;
  let rest = value;
  // Bitwise operators only work on 32 bits.
  for (; rest > 0x7fffffff; rest = Math.floor(rest / 128)) trailer[at++] = (rest % 128) | 0x80;
  for (; rest > 0x7f; rest >>>= 7) trailer[at++] = (rest & 0x7f) | 0x80;
  trailer[at++] = rest;
  return at;
}

function copyTrailer(target: Uint8Array, start: number, length: number): void {
  for (let at = 0; at < length; at++) target[start + at] = trailer[at] ?? 0;
}

/** Writes the fields that precede the binary values into `head` and returns their length. */
function buildHead(fields: StoredFields, hasHealth: boolean, bodyLength: number): number {
  const { serviceName } = fields;
  const maxBytes = MAX_HEAD_BYTES + 3 * serviceName.length;
  if (head.length < maxBytes) head = new Uint8Array(maxBytes);
  // MessagePack fixarray of 12 or 11 elements.
  head[0] = hasHealth ? 0x9c : 0x9b;
  head[1] = hasHealth ? HEALTH_FORMAT : FORMAT_VERSION;
  let at = writeText(2, serviceName);
  head[at++] = LIFECYCLE_NUMBER[fields.lifecycle];
  head[at++] = fields.maintenance ? 0xc3 : 0xc2;
  at = writeUint(at, fields.ttlMs);
  at = writeUint(at, fields.generation);
  at = writeUint(at, fields.revision);
  at = writeUint(at, fields.registeredAtMs);
  at = writeUint(at, fields.lastHeartbeatMs);
  return writeUint(at, bodyLength);
}

function writeText(start: number, text: string): number {
  const { length } = text;
  if (length >= 0x100) return writeTextSlow(start, text);
  let end = start;
  if (length >= 0x20) head[end++] = 0xd9;
  head[end++] = length < 0x20 ? 0xa0 | length : length;
  for (let at = 0; at < length; at++) {
    const unit = text.charCodeAt(at);
    if (unit >= 0x80) return writeTextSlow(start, text);
    head[end++] = unit;
  }
  return end;
}

/** Slow path for long or non-ASCII strings. */
function writeTextSlow(start: number, text: string): number {
  const packed = packView([text]);
  // Skip the array header byte.
  for (let at = 1; at < packed.length; at++) head[start + at - 1] = packed[at] ?? 0;
  return start + packed.length - 1;
}

/** `value` must be a non-negative safe integer. */
function writeUint(start: number, value: number): number {
  if (value < 0x80) {
    head[start] = value;
    return start + 1;
  }
  if (value < 0x100) {
    head[start] = 0xcc;
    head[start + 1] = value;
    return start + 2;
  }
  if (value < 0x10000) {
    head[start] = 0xcd;
    head[start + 1] = value >>> 8;
    head[start + 2] = value;
    return start + 3;
  }
  const isLarge = value > 0xffffffff;
  if (isLarge) float.setFloat64(0, value);
  else float.setUint32(0, value);
  const width = isLarge ? 8 : 4;
  head[start] = isLarge ? 0xcb : 0xce;
  for (let at = 0; at < width; at++) head[start + 1 + at] = float.getUint8(at);
  return start + 1 + width;
}

/** Size of a MessagePack bin value, including its header. */
function binaryLength(length: number): number {
  if (length < 0x100) return length + 2;
  return length + (length < 0x10000 ? 3 : 5);
}

/** Writes a bin header and returns the offset of the content. */
function writeBinaryHead(target: Uint8Array, start: number, length: number): number {
  const width = binaryLength(length) - length - 1;
  target[start] = width === 4 ? 0xc6 : 0xc3 + width;
  for (let at = 0; at < width; at++) target[start + width - at] = length >>> (8 * at);
  return start + 1 + width;
}
