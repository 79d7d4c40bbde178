// Single-pass protobuf decoder that produces the inputs for validation. Unlike protobufjs, it
// rejects invalid UTF-8, merges repeated occurrences of an embedded message (proto3, "Last One
// Wins"), skips fields with the wrong wire type, and discards repeated elements far beyond their
// limit.
import protobuf from 'protobufjs/minimal.js';
import { RegistryError, invalidArgument } from '../../lib/registry-error.ts';
import type { Steps } from '../../lib/time-slicing.ts';
import type { Protos } from '../../schema/messages.ts';
import type { ApiLimits } from '../validation/limits.ts';
import type { InputOf } from '../validation/request-types.ts';
import {
  type FieldShape,
  type MessageShape,
  type ValueKind,
  messageShapeOf,
  wireTypeOf,
} from './message-shape.ts';
import {
  FieldError,
  MalformedMessageError,
  type Reader,
  endOfValue,
  readRevision,
  readText,
  readTime,
} from './wire-reader.ts';

type Draft = Record<string, unknown>;
type Elements = unknown[] | Map<unknown, unknown>;
/** Discarded elements (over the limit, or duplicate keys), counted by field number. */
type Discards = number[];

/**
 * Maximum fields decoded or skipped without yielding: per request, or per step of a sliced one.
 * Any message of 64 KiB is within it; one of 4 MiB can hold two million.
 */
const MAX_FIELDS = 32_768;
const STEP_BYTES = 16 * 1024;
/** Approximate number of instances in STEP_BYTES. */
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
      return readMessage(reader, reader.len, shape, decoding, { ...shape.absent }) as InputOf<Name>;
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
    const draft: Draft = { ...shape.absent };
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

/** `draft`: the fields from earlier occurrences of this message. */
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
    const key = reader.uint32();
    const field = shape.byKey[key];
    if (field === undefined) {
      reader.skipType(key & 7);
    } else if (field.cardinality !== 'one') {
      const { number, name, absent } = field;
      if (draft[name] === absent) draft[name] = field.cardinality === 'map' ? new Map() : [];
      const before = discards?.[number] ?? 0;
      const now = readRepeated(reader, field, decoding, draft[name] as Elements, before);
      if (now > before) (discards ??= [])[number] = now;
    } else if (typeof field.value === 'string') {
      draft[field.name] = readScalar(reader, field.value, field.label);
    } else {
      // The default value is shared, so nothing may be merged into it.
      const previous =
        draft[field.name] === field.absent ? undefined : (draft[field.name] as Draft);
      draft[field.name] = readEmbedded(reader, field.value, decoding, field.label, previous);
    }
  }
  return discards;
}

const tooManyFields = (): RegistryError =>
  invalidArgument('request', 'has too many fields', MAX_FIELDS);

const sizeOf = (elements: Elements): number =>
  Array.isArray(elements) ? elements.length : elements.size;

/**
 * Reads one element or one packed run. Takes the discard count in `discards` and returns the new count.
 */
function readRepeated(
  reader: Reader,
  field: FieldShape,
  decoding: DecodeState,
  elements: Elements,
  discards: number,
): number {
  const { cardinality, value, label } = field;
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
      (elements as unknown[]).push(readScalar(reader, value, label));
    } else if (Array.isArray(elements)) {
      elements.push(readEmbedded(reader, value, decoding, label, undefined, elements.length));
    } else {
      readEntry(reader, value, decoding, label, elements);
    }
  }
  return count - sizeOf(elements);
}

/** Reads a map entry of two scalar fields. `label` is the map's name. */
function readEntry(
  reader: Reader,
  { byKey, absent }: MessageShape,
  decoding: DecodeState,
  label: string,
  elements: Map<unknown, unknown>,
): void {
  const end = endOfValue(reader);
  let { key, value } = absent;
  while (reader.pos < end) {
    if (--decoding.fieldsLeft < 0) throw tooManyFields();
    const wireKey = reader.uint32();
    const field = byKey[wireKey];
    if (field === undefined) reader.skipType(wireKey & 7);
    else if (field.name === 'key') key = readScalar(reader, field.value as ValueKind, label);
    else value = readScalar(reader, field.value as ValueKind, label);
  }
  if (reader.pos !== end)
    throw new MalformedMessageError('a field extends past the end of its message');
  elements.set(key, value);
}

function readScalar(reader: Reader, kind: ValueKind, label: string): string | number | boolean {
  switch (kind) {
    case 'text':
      return readText(reader, label);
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
  label: string,
  previous?: Draft,
  position?: number,
): object {
  const merges =
    previous !== undefined && (shape.kind === undefined || previous['kind'] === shape.kind);
  try {
    const end = endOfValue(reader);
    const decoded = position === undefined ? undefined : shape.read?.(reader, end);
    if (decoded !== undefined) return decoded;
    return readMessage(reader, end, shape, decoding, merges ? previous : { ...shape.absent });
  } catch (error) {
    if (error instanceof FieldError) {
      error.path.unshift(position === undefined ? label : `${label}[${position}]`);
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
  const noun = field.label === 'metadata' ? 'pairs' : field.label;
  const problem = `${isPartial ? 'at least ' : ''}${count} ${noun}`;
  return new FieldError(field.label, problem, limitOf(field, limits));
}
