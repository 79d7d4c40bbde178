// The body of a mirrored record: its service name, a space, and its other fields in the protobuf
// encoding of Instance, with one byte in each character. Such a string is equal for equal records,
// is far smaller than an object, and needs no further encoding in a batch.
import { MIRROR_KEY } from '../../shared/model/mirror/mirror-status.ts';
import { clientConstructors } from '../../shared/schema/clients.ts';
import type { Instance__Output } from '../../shared/schema/gen/rollcall/v1/Instance.ts';
import {
  INSTANCE_FIELD as FIELD,
  MIRRORED_FIELDS,
  ORIGIN_FIELD,
} from '../../shared/model/instance/instance-fields.ts';
import type { Lifecycle, RecordFields } from './source.ts';

/** The field numbers of HealthCheck. */
const CHECK = { name: 1, reported: 9, initialStatus: 10 } as const;
const CHECK_STATUSES = ['CHECK_STATUS_UNSPECIFIED', 'PASSING', 'WARNING', 'CRITICAL'];
const LIFECYCLES = { SERVING: 1, STARTING: 2, DRAINING: 3 } as const;
const NON_ASCII = /[\u0080-\uffff]/;

const varint = (value: number): string =>
  value < 0x80
    ? String.fromCharCode(value)
    : String.fromCharCode((value & 0x7f) | 0x80) + varint(value >>> 7);
const uint = (field: number, value: number): string => varint(field << 3) + varint(value);
const bytes = (field: number, value: string): string =>
  varint((field << 3) | 2) + varint(value.length) + value;
const text = (field: number, value: string): string =>
  bytes(field, NON_ASCII.test(value) ? Buffer.from(value).toString('latin1') : value);
const pair = (field: number, key: string, value: string): string =>
  bytes(field, text(1, key) + text(2, value));

/** The encoder for each type in the field table that a mirrored field may have. */
const ENCODERS = {
  text,
  name: text,
  host: text,
  port: uint,
  count: uint,
  milliseconds: uint,
  boolean: (field: number) => uint(field, 1),
  textList: (field: number, values: readonly string[]) =>
    values.map((value) => text(field, value)).join(''),
  textMap: (field: number, map: Readonly<Record<string, string>>) =>
    Object.keys(map)
      .toSorted()
      .map((key) => (key === MIRROR_KEY ? '' : pair(field, key, map[key] ?? '')))
      .join(''),
  portMap: (field: number, map: Readonly<Record<string, number>>) =>
    Object.keys(map)
      .toSorted()
      .map((key) => bytes(field, text(1, key) + uint(2, map[key] ?? 0)))
      .join(''),
};

/** The namespace is part of a record's key instead. */
const MIRRORED = MIRRORED_FIELDS.flatMap((row) =>
  row.name === 'namespace' ? [] : [{ ...row, encode: ENCODERS[row.type] }],
);

/** Omits the ownership key, which `encodeBatch` adds. A TTL of 0 makes the record permanent. */
export function encodeBody(fields: RecordFields, ttlMs: number): string {
  const parts = [fields.service_name, ' '];
  for (const { name, number, encode } of MIRRORED) {
    if (fields[name]) parts.push(encode(number, fields[name] as never));
  }
  parts.push(ttlMs === 0 ? permanentFields(fields) : uint(FIELD.ttl_ms, ttlMs));
  return parts.join('');
}

function permanentFields({ checks = [], origin }: RecordFields): string {
  const parts = checks.map(({ name, initial_status: status }) => {
    const initial = uint(CHECK.initialStatus, CHECK_STATUSES.indexOf(status));
    return bytes(FIELD.checks, text(CHECK.name, name) + bytes(CHECK.reported, '') + initial);
  });
  if (origin) {
    const { source, agent, details } = origin;
    const names = text(ORIGIN_FIELD.source, source) + text(ORIGIN_FIELD.agent, agent);
    parts.push(bytes(FIELD.origin, names + text(ORIGIN_FIELD.details, details)));
  }
  return parts.join('') + uint(FIELD.permanent, 1);
}

/** The body of a local record as it was registered, even if a local split has set its weight. */
export function registeredBody(instance: Instance__Output): string {
  const { registered_weight: weight, ttl_ms: ttlMs } = instance;
  return encodeBody(weight === 0 ? instance : { ...instance, weight }, ttlMs);
}

export const serviceOf = (body: string): string => body.slice(0, body.indexOf(' '));

interface Registration {
  readonly entry: { readonly namespace: string; readonly id: string };
  readonly desired: { readonly body: string; readonly lifecycle: Lifecycle };
}

/** Encodes a RegisterBatchRequest with records of the mirror `name`. */
export function encodeBatch(
  name: string,
  batch: readonly Registration[],
  requestId: string,
): Buffer {
  const owner = pair(FIELD.metadata, MIRROR_KEY, name);
  const instances = batch.map(({ entry, desired: { body, lifecycle } }) => {
    const service = serviceOf(body);
    const names =
      text(FIELD.namespace, entry.namespace) +
      text(FIELD.service_name, service) +
      text(FIELD.instance_id, entry.id);
    const state = uint(FIELD.lifecycle, LIFECYCLES[lifecycle]);
    return bytes(1, names + body.slice(service.length + 1) + owner + state);
  });
  return Buffer.from(instances.join('') + text(2, requestId), 'latin1');
}

export function toInstance(name: string, record: Registration): Instance__Output | null {
  const { RegisterBatch } = clientConstructors().Registry.service;
  return RegisterBatch.requestDeserialize(encodeBatch(name, [record], '')).instances[0] ?? null;
}
