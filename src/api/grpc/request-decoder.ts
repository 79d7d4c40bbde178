// Single-pass protobuf decoder that produces the inputs for validation. Unlike protobufjs, it
// rejects invalid UTF-8, merges repeated occurrences of an embedded message (proto3, "Last One
// Wins"), skips fields with the wrong wire type, and discards repeated elements far beyond their
// limit.
import protobuf from 'protobufjs/minimal.js';
import { RegistryError, invalidArgument } from '../../shared/model/protocol/registry-error.ts';
import type { Steps } from '../../shared/scheduling/time-slicing.ts';
import type { Protos } from '../../shared/schema/messages.ts';
import type { ApiLimits } from '../listener/limits.ts';
import type { InputOf } from '../validation/request-types.ts';
import {
  type FieldShape,
  type MessageShape,
  type ValueKind,
  messageShapeOf,
  wireTypeOf,
} from '../validation/message-shape.ts';
import { readInstanceFast } from './plain-instance.ts';
import { readBeat } from './read-beat.ts';
import {
  FieldError,
  MalformedMessageError,
  type Reader,
  endOfValue,
  readRevision,
  readText,
  readTime,
} from '../validation/wire-reader.ts';

/** Returns undefined to fall back to the general decoder. */
type FastRead = (reader: Reader, end: number, limits: ApiLimits) => object | undefined;

/**
 * Hand-written decoders for messages that profiling shows to be hot. Used only for list elements,
 * because they cannot merge repeated occurrences of a singular message field, as protobuf requires.
 */
const FAST_PATHS: ReadonlyMap<string, FastRead> = new Map<string, FastRead>([
  ['Beat', readBeat],
  ['Instance', readInstanceFast],
]);

/** A message that is being decoded. */
type Draft = Record<string, unknown>;
type Elements = unknown[] | Map<unknown, unknown>;
/** Discarded elements (over the limit, or duplicate keys), counted by field number. */
type Discards = number[];

/**
 * Maximum fields decoded or skipped without yielding: per request, or per step of a sliced one.
 * A message of 64 KiB cannot exceed this, but one of 4 MiB could have two million fields.
 */
const MAX_FIELDS = 32_768;
const STEP_BYTES = 16 * 1024;
/** The cost of a step for the time slicer: about the number of instances in STEP_BYTES. */
const STEP_COST = 64;

/** State shared by all nesting levels of a request. */
interface DecodeState {
  readonly limits: ApiLimits;
  fieldsLeft: number;
}

/** Creates a request decoder; malformed bytes cause INVALID_ARGUMENT. */
export function decoderOf<Name extends keyof Protos>(
  message: Name,
): (bytes: Buffer, limits: ApiLimits) => InputOf<Name> {
  const shape = messageShapeOf(message);
  return (bytes, limits) => {
    try {
      const reader = protobuf.Reader.create(bytes);
      const decoding = { limits, fieldsLeft: MAX_FIELDS };
      return readMessage(reader, reader.len, shape, decoding, {
        ...shape.defaultValue,
      }) as InputOf<Name>;
    } catch (cause) {
      throw requestError(cause);
    }
  };
}

/** Like `decoderOf`, for a request whose list of messages may take long to decode. */
export function slicedDecoderOf<Name extends keyof Protos>(
  message: Name,
): (bytes: Buffer, limits: ApiLimits) => Steps<InputOf<Name>> {
  const shape = messageShapeOf(message);
  return function* (bytes, limits) {
    const reader = protobuf.Reader.create(bytes);
    const draft: Draft = { ...shape.defaultValue };
    const discards: Discards = [];
    try {
      while (reader.pos < reader.len) {
        if (reader.pos > 0) yield STEP_COST;
        const stop = Math.min(reader.len, reader.pos + STEP_BYTES);
        readFields(reader, stop, shape, { limits, fieldsLeft: MAX_FIELDS }, draft, discards);
        if (discards.some((count) => count > MAX_FIELDS)) break;
      }
      checkOverflow(shape, draft, discards, limits, reader.pos < reader.len);
      if (reader.pos !== reader.len) throw new MalformedMessageError('a field is truncated');
    } catch (cause) {
      throw requestError(cause);
    }
    return draft as InputOf<Name>;
  };
}

function requestError(cause: unknown): RegistryError {
  if (cause instanceof RegistryError) return cause;
  if (cause instanceof FieldError) {
    return invalidArgument(cause.path.join('.'), cause.message, cause.limit);
  }
  const message = 'request: is not a valid message for this method';
  return new RegistryError('invalidArgument', message, { field: 'request', cause });
}

/** Decodes into `draft`, which has the defaults or the fields of an earlier occurrence. */
function readMessage(
  reader: Reader,
  end: number,
  shape: MessageShape,
  decoding: DecodeState,
  draft: Draft,
): Draft {
  const discards = readFields(reader, end, shape, decoding, draft, undefined);
  if (reader.pos !== end)
    throw new MalformedMessageError('a field extends past the end of its message');
  if (discards !== undefined) checkOverflow(shape, draft, discards, decoding.limits, false);
  return draft;
}

/** Reads the fields that start before `stop`. Returns `priorDiscards` plus the new discards. */
function readFields(
  reader: Reader,
  stop: number,
  shape: MessageShape,
  decoding: DecodeState,
  draft: Draft,
  priorDiscards: Discards | undefined,
): Discards | undefined {
  let discards = priorDiscards;
  while (reader.pos < stop) {
    if (--decoding.fieldsLeft < 0) {
      checkOverflow(shape, draft, discards ?? [], decoding.limits, true);
      throw tooManyFields();
    }
    const tag = reader.uint32();
    const field = shape.byTag[tag];
    if (field === undefined) {
      reader.skipType(tag & 7);
    } else if (field.cardinality !== 'one') {
      const { number, name, defaultValue } = field;
      if (draft[name] === defaultValue) draft[name] = field.cardinality === 'map' ? new Map() : [];
      const before = discards?.[number] ?? 0;
      const now = readRepeated(reader, field, decoding, draft[name] as Elements, before);
      if (now > before) (discards ??= [])[number] = now;
    } else if (typeof field.value === 'string') {
      draft[field.name] = readScalar(reader, field.value, field.protoName);
    } else {
      // The default value is shared, so nothing may be merged into it.
      const previous =
        draft[field.name] === field.defaultValue ? undefined : (draft[field.name] as Draft);
      draft[field.name] = readEmbedded(reader, field.value, decoding, field.protoName, previous);
    }
  }
  return discards;
}

const tooManyFields = (): RegistryError =>
  invalidArgument('request', 'has too many fields', MAX_FIELDS);

const sizeOf = (elements: Elements): number =>
  Array.isArray(elements) ? elements.length : elements.size;

/**
 * Reads one element, or all elements of a packed field. `discards` is the number of elements
 * discarded so far; returns the new number.
 */
function readRepeated(
  reader: Reader,
  field: FieldShape,
  decoding: DecodeState,
  elements: Elements,
  discards: number,
): number {
  const { cardinality, value, protoName } = field;
  const capacity = capacityOf(field, decoding.limits);
  let count = sizeOf(elements) + discards;
  // Every value takes at least one byte, so the loop runs once for an unpacked field.
  const end = cardinality === 'packed' ? endOfValue(reader) : reader.pos + 1;
  while (reader.pos < end) {
    count += 1;
    if (cardinality === 'packed' && --decoding.fieldsLeft < 0)
      throw overflowError(field, count, decoding.limits, true);
    if (count > capacity) {
      reader.skipType(wireTypeOf(value));
    } else if (typeof value === 'string') {
      (elements as unknown[]).push(readScalar(reader, value, protoName));
    } else if (Array.isArray(elements)) {
      elements.push(readEmbedded(reader, value, decoding, protoName, undefined, elements.length));
    } else {
      readEntry(reader, value, decoding, protoName, elements);
    }
  }
  return count - sizeOf(elements);
}

/** Reads a map entry of two scalar fields. `protoName` is the map's name. */
function readEntry(
  reader: Reader,
  { byTag, defaultValue }: MessageShape,
  decoding: DecodeState,
  protoName: string,
  elements: Map<unknown, unknown>,
): void {
  const end = endOfValue(reader);
  let { key, value } = defaultValue;
  while (reader.pos < end) {
    if (--decoding.fieldsLeft < 0) throw tooManyFields();
    const tag = reader.uint32();
    const field = byTag[tag];
    if (field === undefined) reader.skipType(tag & 7);
    else if (field.name === 'key') key = readScalar(reader, field.value as ValueKind, protoName);
    else value = readScalar(reader, field.value as ValueKind, protoName);
  }
  if (reader.pos !== end)
    throw new MalformedMessageError('a field extends past the end of its message');
  elements.set(key, value);
}

function readScalar(reader: Reader, kind: ValueKind, protoName: string): string | number | boolean {
  switch (kind) {
    case 'text':
      return readText(reader, protoName);
    case 'uint32':
      return reader.uint32();
    case 'enum':
      return reader.int32();
    case 'flag':
      return reader.bool();
    case 'revision':
      return readRevision(reader);
    case 'time':
      return readTime(reader);
  }
}

/**
 * Reads an embedded message and merges it into `previous`, unless that is a different oneof member.
 * `position` is its index in a list.
 */
function readEmbedded(
  reader: Reader,
  shape: MessageShape,
  decoding: DecodeState,
  protoName: string,
  previous?: Draft,
  position?: number,
): object {
  const merges =
    previous !== undefined && (shape.kind === undefined || previous['kind'] === shape.kind);
  try {
    const end = endOfValue(reader);
    // The fast paths do not count fields, so their input is limited to the size of a valid
    // instance.
    const { limits } = decoding;
    const isFastPath = position !== undefined && end - reader.pos <= limits.recordBytes;
    const decoded = isFastPath ? FAST_PATHS.get(shape.typeName)?.(reader, end, limits) : undefined;
    if (decoded !== undefined) return decoded;
    return readMessage(reader, end, shape, decoding, merges ? previous : { ...shape.defaultValue });
  } catch (error) {
    if (error instanceof FieldError) {
      error.path.unshift(position === undefined ? protoName : `${protoName}[${position}]`);
    }
    throw error;
  }
}

const limitOf = ({ limit }: FieldShape, limits: ApiLimits): number =>
  typeof limit === 'number' ? limit : limits[limit];

const capacityOf = (field: FieldShape, limits: ApiLimits): number =>
  Math.max(limitOf(field, limits), 1) * field.slack;

/**
 * Rejects the request if a repeated field overflowed. `isPartial`: counting stopped before the end
 * of the message.
 */
function checkOverflow(
  { repeated }: MessageShape,
  draft: Draft,
  discards: Discards,
  limits: ApiLimits,
  isPartial: boolean,
): void {
  for (const field of repeated) {
    const count = sizeOf(draft[field.name] as Elements) + (discards[field.number] ?? 0);
    if (count > capacityOf(field, limits)) throw overflowError(field, count, limits, isPartial);
  }
}

function overflowError(
  field: FieldShape,
  count: number,
  limits: ApiLimits,
  isPartial: boolean,
): FieldError {
  const noun = field.protoName === 'metadata' ? 'pairs' : field.protoName;
  const problem = `${isPartial ? 'at least ' : ''}${count} ${noun}`;
  return new FieldError(field.protoName, problem, limitOf(field, limits));
}
