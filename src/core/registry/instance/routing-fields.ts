// The fields that a service definition adds to an encoded instance. They lie between the client's
// body and the registry's fields, so the body stays as registered. The last occurrence of a
// protobuf field wins, so a weight here replaces the registered one for every reader.
import protobuf from 'protobufjs/minimal.js';
import { INSTANCE_FIELD as FIELD } from '../../../shared/model/instance/instance-fields.ts';
import type { InstanceRecord, Status } from './types.ts';
import { ByteWriter } from './byte-writer.ts';
import { tag, VARINT, writeNumber, writeText } from './protobuf-fields.ts';

/** Indexed by the enum values in rollcall/v1/registry.proto. */
export const STATUS_BY_NUMBER: readonly (Status | undefined)[] = [
  undefined,
  'starting',
  'healthy',
  'unhealthy',
  'draining',
];

export interface RoutingFields {
  /** The id of the original instance; '' unless this one is a copy. */
  readonly copyOf: string;
  /**
   * The weight that a traffic split assigns, and the weight as registered. Both are 0 without a
   * split.
   */
  readonly weight: number;
  readonly registeredWeight: number;
  readonly subset: string;
}

type Encoded = Pick<InstanceRecord, 'encoded' | 'bodyLength'>;

const writer = new ByteWriter();

/** Returns the body followed by the fields, as a view that the next call overwrites. */
export function withRouting(body: Uint8Array, fields: RoutingFields): Uint8Array {
  writer.begin().raw(body);
  writeNumber(writer, FIELD.weight, fields.weight);
  writeText(writer, FIELD.copy_of, fields.copyOf);
  writeNumber(writer, FIELD.registered_weight, fields.registeredWeight);
  writeText(writer, FIELD.subset, fields.subset);
  return writer.view();
}

/**
 * Whether the record is a copy, or has its weight set by a split. The registry's fields start with
 * the status.
 */
export const hasRouting = ({ encoded, bodyLength }: Encoded): boolean =>
  encoded[bodyLength] !== tag(FIELD.status, VARINT);

/**
 * Returns the weight that a split has set (0 if none), the status that clients see, and the offset
 * of the registry's fields.
 */
export function readRouting({ encoded, bodyLength }: Encoded): {
  readonly weight: number;
  readonly subset: string;
  readonly status: Status | undefined;
  readonly end: number;
} {
  const reader = new protobuf.Reader(encoded).skip(bodyLength);
  let weight = 0;
  let subset = '';
  for (;;) {
    const end = reader.pos;
    const key = reader.uint32();
    if (key >>> 3 === FIELD.status)
      return { weight, subset, status: STATUS_BY_NUMBER[reader.uint32()], end };
    if (key >>> 3 === FIELD.weight) weight = reader.uint32();
    else if (key >>> 3 === FIELD.subset) subset = reader.string();
    else reader.skipType(key & 7);
  }
}

/** The condition that the record states; '' if none. */
export function readCondition({ encoded, bodyLength }: Encoded): string {
  const reader = new protobuf.Reader(encoded).skip(bodyLength);
  while (reader.pos < reader.len) {
    const key = reader.uint32();
    if (key >>> 3 === FIELD.condition) return reader.string();
    reader.skipType(key & 7);
  }
  return '';
}
