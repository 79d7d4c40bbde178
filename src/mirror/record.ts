// Ids and ownership of mirrored records, and the canonical form in which they are compared.
import { createHash } from 'node:crypto';
import { MIRROR_KEY } from '../lib/mirror-status.ts';
import type { Instance, Instance__Output } from '../schema/gen/rollcall/v1/Instance.ts';
import type { Lifecycle, RecordFields } from './source.ts';

const MAX_ID_LENGTH = 128;
const INVALID_IN_ID = /[^A-Za-z0-9._:-]/g;
const HASH_DIGITS = 20;
/** How much of the source's id a hashed id keeps for readability. */
const READABLE_LENGTH = 40;

/** `NAME:ID`, with a hash if that is too long or invalid. Must not change between versions. */
export function localId(name: string, sourceId: string): string {
  const id = `${name}:${sourceId}`;
  if (id.length <= MAX_ID_LENGTH && id.search(INVALID_IN_ID) < 0) return id;
  const readable = sourceId.slice(0, READABLE_LENGTH).replaceAll(INVALID_IN_ID, '_');
  const hash = createHash('sha256').update(sourceId).digest('hex').slice(0, HASH_DIGITS);
  return `${name}:${readable}.${hash}`;
}

/** Whether the mirror could have chosen this id. A service definition's copy has an `@`. */
export const isLocalId = (name: string, id: string): boolean =>
  id.startsWith(`${name}:`) && !id.includes('@');

export const isOwnedBy = (name: string, { instance_id: id, metadata }: Instance__Output): boolean =>
  isLocalId(name, id) && metadata[MIRROR_KEY] === name;

type Pairs<Value> = readonly (readonly [string, Value])[];
type Body = readonly [
  service: string,
  host: string,
  port: number,
  metadata: Pairs<string>,
  tags: readonly string[],
  version: string,
  region: string,
  zone: string,
  weight: number,
  ports: Pairs<number>,
  ttlMs: number,
];

const sorted = <Value>(pairs: Pairs<Value>): Pairs<Value> =>
  pairs.toSorted(([one], [other]) => (one < other ? -1 : 1));

/**
 * Encodes the fields as one string, which is equal for equal records and takes a fraction of the
 * memory of an object. It omits the ownership key, which `toInstance` adds.
 */
export function encodeBody(fields: RecordFields, ttlMs: number): string {
  const { service_name: service, host, port, tags, version, region, zone, weight } = fields;
  const metadata = sorted(Object.entries(fields.metadata).filter(([key]) => key !== MIRROR_KEY));
  const ports = sorted(Object.entries(fields.ports));
  const body = [service, host, port, metadata, tags, version, region, zone, weight, ports, ttlMs];
  return JSON.stringify(body);
}

/** The body of a local record as it was registered, even if a local split has set its weight. */
export function registeredBody(
  instance: Instance__Output & { registered_weight?: number },
): string {
  const { registered_weight: weight = 0, ttl_ms: ttlMs } = instance;
  return encodeBody(weight === 0 ? instance : { ...instance, weight }, ttlMs);
}

/** A service name has no character that JSON escapes. */
export const serviceOf = (body: string): string => body.slice(2, body.indexOf('"', 2));

export function toInstance(
  name: string,
  { namespace, id }: { readonly namespace: string; readonly id: string },
  { body, lifecycle }: { readonly body: string; readonly lifecycle: Lifecycle },
): Instance {
  const [service, host, port, metadata, tags, version, region, zone, weight, ports, ttlMs] =
    JSON.parse(body) as Body;
  return {
    namespace,
    service_name: service,
    instance_id: id,
    host,
    port,
    metadata: Object.fromEntries([...metadata, [MIRROR_KEY, name]]),
    tags: [...tags],
    version,
    region,
    zone,
    weight,
    ports: Object.fromEntries(ports),
    ttl_ms: ttlMs,
    lifecycle,
  };
}
