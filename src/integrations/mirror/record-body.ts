// The body of a mirrored record: its service name, a space, and its other fields in the protobuf
// encoding of Instance, with one byte in each character. Such a string is equal for equal records,
// is far smaller than an object, and needs no further encoding in a batch.
import { MIRROR_KEY } from '../../shared/model/mirror-status.ts';
import { clientConstructors } from '../../shared/schema/clients.ts';
import type { Instance__Output } from '../../shared/schema/gen/rollcall/v1/Instance.ts';
import type { Lifecycle, RecordFields } from './source.ts';

/** The field numbers of Instance. */
const FIELD = {
  namespace: 1,
  service: 2,
  id: 3,
  host: 4,
  port: 5,
  metadata: 7,
  tags: 8,
  version: 9,
  region: 10,
  zone: 11,
  weight: 12,
  ports: 13,
  checks: 14,
  ttlMs: 15,
  lifecycle: 22,
  permanent: 25,
  origin: 26,
} as const;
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
const pair = (key: string, value: string): string =>
  bytes(FIELD.metadata, text(1, key) + text(2, value));

/** Omits the ownership key, which `encodeBatch` adds. A TTL of 0 makes the record permanent. */
export function encodeBody(fields: RecordFields, ttlMs: number): string {
  const { metadata, ports } = fields;
  const parts = [
    fields.service_name,
    ' ',
    text(FIELD.host, fields.host),
    uint(FIELD.port, fields.port),
  ];
  for (const key of Object.keys(metadata).toSorted()) {
    if (key !== MIRROR_KEY) parts.push(pair(key, metadata[key] ?? ''));
  }
  for (const tag of fields.tags) parts.push(text(FIELD.tags, tag));
  for (const name of Object.keys(ports).toSorted()) {
    parts.push(bytes(FIELD.ports, text(1, name) + uint(2, ports[name] ?? 0)));
  }
  parts.push(
    text(FIELD.version, fields.version),
    text(FIELD.region, fields.region),
    text(FIELD.zone, fields.zone),
    uint(FIELD.weight, fields.weight),
    ttlMs === 0 ? permanentFields(fields) : uint(FIELD.ttlMs, ttlMs),
  );
  return parts.join('');
}

function permanentFields({ checks = [], origin }: RecordFields): string {
  const parts = checks.map(({ name, initial_status: status }) => {
    const initial = uint(CHECK.initialStatus, CHECK_STATUSES.indexOf(status));
    return bytes(FIELD.checks, text(CHECK.name, name) + bytes(CHECK.reported, '') + initial);
  });
  if (origin) {
    const { source, agent, details } = origin;
    parts.push(bytes(FIELD.origin, text(1, source) + text(2, agent) + text(3, details)));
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
  const owner = pair(MIRROR_KEY, name);
  const instances = batch.map(({ entry, desired: { body, lifecycle } }) => {
    const service = serviceOf(body);
    const names =
      text(FIELD.namespace, entry.namespace) +
      text(FIELD.service, service) +
      text(FIELD.id, entry.id);
    const state = uint(FIELD.lifecycle, LIFECYCLES[lifecycle]);
    return bytes(1, names + body.slice(service.length + 1) + owner + state);
  });
  return Buffer.from(instances.join('') + text(2, requestId), 'latin1');
}

export function toInstance(name: string, record: Registration): Instance__Output | null {
  const { RegisterBatch } = clientConstructors().Registry.service;
  return RegisterBatch.requestDeserialize(encodeBatch(name, [record], '')).instances[0] ?? null;
}
