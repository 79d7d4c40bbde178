// Decoding tables for request-decoder.ts and http/decode.ts, derived from the .proto files so that
// a new field needs no decoding code.
import protobuf from 'protobufjs';
import { defined } from '../../shared/lib/assert.ts';
import { MAX_HOSTS } from '../../shared/model/lifecycle/host-maintenance.ts';
import { MAX_IN_USE } from '../../shared/model/protocol/instances-in-use.ts';
import type { Protos } from '../../shared/schema/messages.ts';
import { publicSchema } from '../../shared/schema/protos.ts';
import { MAX_FAILOVER, MAX_PORT_MAPS, MAX_SUBSETS } from './definition.ts';
import type { ApiLimits } from '../listener/limits.ts';
import { defaultRead } from './request-types.ts';
import { BYTES, VARINT, bytesTag, fieldTag } from './wire-reader.ts';

/** Scalar kinds and their default values. `revision` is a uint64, `time` an int64. */
const DEFAULT_VALUES = { text: '', uint32: 0, enum: 0, flag: false, revision: 0, time: 0 } as const;
export type ValueKind = keyof typeof DEFAULT_VALUES;

/** Empty defaults shared by all messages. The decoder replaces them before adding elements. */
const EMPTY_LIST: readonly unknown[] = [];
const EMPTY_MAP: ReadonlyMap<unknown, unknown> = new Map();

export interface FieldShape {
  readonly number: number;
  /** Property name in validation/request-types.ts. */
  readonly name: string;
  /**
   * Field name in the .proto file, used in errors. '' inside a map entry, where errors name the
   * map.
   */
  readonly protoName: string;
  /** The scalar kind or message type. For a map, it is the entry message with `key` and `value`. */
  readonly value: ValueKind | MessageShape;
  /** For an enum, its numeric values by name. */
  readonly enumValues: Readonly<Record<string, number>> | undefined;
  /** `packed`: a repeated numeric field in packed encoding. */
  readonly cardinality: 'one' | 'list' | 'packed' | 'map';
  /** Maximum number of elements in a request. */
  readonly limit: keyof ApiLimits | number;
  /**
   * The decoder keeps up to `limit` times `slack` elements, because duplicate strings and map keys
   * are removed only later.
   */
  readonly slack: number;
  /** Default value if the field is absent. */
  readonly defaultValue: unknown;
}

export interface MessageShape {
  /** If this message is a member of a oneof, the name of its field in that oneof. */
  readonly kind: string | undefined;
  /** The name of the message type; '' for a map entry. */
  readonly typeName: string;
  /**
   * Indexed by tag (field number and wire type), so a field with the wrong wire type is treated as
   * an unknown field.
   */
  readonly byTag: readonly (FieldShape | undefined)[];
  readonly fields: readonly FieldShape[];
  readonly repeated: readonly FieldShape[];
  /** The message with all fields at their defaults. */
  readonly defaultValue: Readonly<Record<string, unknown>>;
}

/** The limit of every repeated request field: a configured limit, or a number fixed by the API. */
const LIMITS: Readonly<Record<string, keyof ApiLimits | number>> = {
  'RegisterBatchRequest.instances': 'batchInstances',
  'HeartbeatRequest.beats': 'beats',
  'PreviewRemovalRequest.instances': 'beats',
  'Instance.metadata': 'metadataPairs',
  'Instance.tags': 'tags',
  'Instance.ports': 'namedPorts',
  'Instance.checks': 'checks',
  'HttpCheck.headers': 'checkHeaders',
  'Selector.services': 'selectorServices',
  'Selector.tags': 'selectorTags',
  'Selector.metadata': 'selectorMetadata',
  'Selector.statuses': 4,
  'ListInstancesRequest.hosts': MAX_HOSTS,
  'HistoryRequest.maintenance_hosts': MAX_HOSTS,
  'PartialAcknowledgement.in_use': MAX_IN_USE,
  'Definition.ports': MAX_PORT_MAPS,
  'Definition.split': MAX_SUBSETS,
  'Definition.failover': MAX_FAILOVER,
  'CreateGrantRequest.allow': 64,
  'CreateGrantRequest.networks': 16,
  'ChangeGrantRequest.allow': 64,
};
const DUPLICATE_SLACK = 16;

/** The members of a oneof share one property, whose `kind` identifies the member. */
const ONEOFS: Readonly<Record<string, string>> = { 'HealthCheck.kind': 'target' };

/** Output-only fields. They are ignored, so that a client can send back what it read. */
const OUTPUT_ONLY: ReadonlySet<string> = new Set([
  'Instance.generation',
  'Instance.revision',
  'Instance.registered_at_ms',
  'Instance.last_heartbeat_ms',
  'Instance.maintenance',
  'Instance.copy_of',
  'Instance.condition',
  'Instance.subset',
  'Definition.status',
  'Member.learner',
  'Member.replica',
]);

const KINDS: Readonly<Record<string, ValueKind>> = {
  string: 'text',
  uint32: 'uint32',
  bool: 'flag',
  uint64: 'revision',
  int64: 'time',
};

export const messageShapeOf = (message: keyof Protos): MessageShape =>
  typeShape(publicSchema().lookupType(message));

/** `kind`: the field name, if the message is a member of a oneof. */
function typeShape(type: protobuf.Type, kind?: string): MessageShape {
  const fields = type.fieldsArray
    .filter(({ name }) => !OUTPUT_ONLY.has(`${type.name}.${name}`))
    .map((field) => fieldShape(field, type.name));
  return messageShape(fields, kind, type.name);
}

function messageShape(fields: readonly FieldShape[], kind?: string, typeName = ''): MessageShape {
  const defaults = fields.map((field): [string, unknown] => [field.name, field.defaultValue]);
  return {
    kind,
    typeName,
    byTag: indexByTag(fields),
    fields,
    repeated: fields.filter(({ cardinality }) => cardinality !== 'one'),
    defaultValue: Object.fromEntries(kind === undefined ? defaults : [['kind', kind], ...defaults]),
  };
}

export const wireTypeOf = (value: FieldShape['value']): number =>
  typeof value === 'string' && value !== 'text' ? VARINT : BYTES;

function indexByTag(fields: readonly FieldShape[]): readonly (FieldShape | undefined)[] {
  const byTag = new Map<number, FieldShape>();
  for (const field of fields) {
    const { number, value, cardinality } = field;
    const wireType = wireTypeOf(value);
    byTag.set(fieldTag(number, wireType), field);
    if (wireType === VARINT && cardinality === 'list') {
      byTag.set(bytesTag(number), { ...field, cardinality: 'packed' });
    }
  }
  return Array.from({ length: Math.max(0, ...byTag.keys()) + 1 }, (_, tag) => byTag.get(tag));
}

function fieldShape(field: protobuf.Field, message: string): FieldShape {
  const { name: protoName, id, partOf, resolvedType } = field;
  const path = `${message}.${protoName}`;
  const name = partOf
    ? defined(ONEOFS[`${message}.${partOf.name}`], `ONEOFS must list the oneof of ${path}`)
    : protobuf.util.camelCase(protoName);
  const value = valueTypeOf(field, path);
  const enumValues = resolvedType instanceof protobuf.Enum ? resolvedType.values : undefined;
  const single = { ...singular(id, name, protoName, value), enumValues };
  if (field.type === 'ReadOptions') return { ...single, defaultValue: defaultRead };
  if (!field.repeated && !field.map) return single;
  const limit = defined(LIMITS[path], `no entry in LIMITS for ${path}`);
  if (field.map) {
    const entry = messageShape([singular(1, 'key', '', 'text'), singular(2, 'value', '', value)]);
    return {
      ...single,
      value: entry,
      cardinality: 'map',
      limit,
      slack: DUPLICATE_SLACK,
      defaultValue: EMPTY_MAP,
    };
  }
  const slack = typeof value === 'object' ? 1 : DUPLICATE_SLACK;
  return { ...single, cardinality: 'list', limit, slack, defaultValue: EMPTY_LIST };
}

function valueTypeOf(field: protobuf.Field, path: string): FieldShape['value'] {
  const { name, type, resolvedType, partOf } = field;
  if (resolvedType instanceof protobuf.Enum) return 'enum';
  if (resolvedType !== null) return typeShape(resolvedType, partOf ? name : undefined);
  return defined(KINDS[type], `no entry in KINDS for ${path}`);
}

function singular(
  number: number,
  name: string,
  protoName: string,
  value: FieldShape['value'],
): FieldShape {
  const defaultValue = typeof value === 'object' ? undefined : DEFAULT_VALUES[value];
  return {
    number,
    name,
    protoName,
    value,
    enumValues: undefined,
    cardinality: 'one',
    limit: 1,
    slack: 1,
    defaultValue,
  };
}
