// Encodes and decodes rollcall.v1.Instance. The client-supplied fields are encoded canonically, so
// equal bodies give equal bytes. The registry's fields are appended, which works because
// concatenating protobuf messages merges their fields.
import protobuf from 'protobufjs/minimal.js';
import { revision } from '../../../shared/lib/ids.ts';
import type { Writable } from '../../../shared/lib/writable.ts';
import { INSTANCE_FIELD as FIELD } from '../../../shared/model/instance/instance-fields.ts';
import { remoteSubsetOf } from './body-scan.ts';
import { ByteWriter } from './byte-writer.ts';
import { readCheck, writeCheck } from './check-codec.ts';
import { encodeInstance, type RegistryFields } from './instance-writer.ts';
import { lifecycleFromNumber } from './lifecycle.ts';
import { readOrigin, writeOrigin } from './origin-codec.ts';
import {
  LENGTH_DELIMITED,
  readMapEntry,
  tag,
  writeMap,
  writeNumber,
  writeNumberValue,
  writeText,
  writeTextValue,
} from './protobuf-fields.ts';
import {
  readCondition,
  readRouting,
  type RoutingFields,
  STATUS_BY_NUMBER,
} from './routing-fields.ts';
import { withValidText } from './valid-text.ts';
import { allocateTransient } from './record-memory.ts';
import type { HealthCheck, InstanceBody, InstanceRecord } from './types.ts';

/** Every field of an instance. */
export interface DecodedInstance extends InstanceBody, RegistryFields, RoutingFields {
  readonly condition: string;
}

type Reader = protobuf.Reader;

/** One writer serves all calls, because encoding is synchronous and never reentrant. */
const writer = new ByteWriter();

/** The content of one metadata pair, as encodeBody writes it. */
export function metadataPair(key: string, value: string): Uint8Array {
  writeTextValue(writer.begin().uint32(tag(1, LENGTH_DELIMITED)).string(key), value);
  return writer.finish();
}

/**
 * Encodes the client-supplied fields canonically: in field number order, with map keys sorted
 * bytewise. The result shares a memory slab with other short-lived bodies, so a caller that keeps
 * it should copy it.
 */
export function encodeBody(body: InstanceBody): Uint8Array {
  writer.begin();
  writeText(writer, FIELD.namespace, body.namespace);
  writeText(writer, FIELD.service_name, body.serviceName);
  writeText(writer, FIELD.instance_id, body.instanceId);
  writeText(writer, FIELD.host, body.host);
  writeNumber(writer, FIELD.port, body.port);
  writeMap(writer, FIELD.metadata, body.metadata, writeTextValue);
  for (const label of body.tags) writer.uint32(tag(FIELD.tags, LENGTH_DELIMITED)).string(label);
  writeText(writer, FIELD.version, body.version);
  writeText(writer, FIELD.region, body.region);
  writeText(writer, FIELD.zone, body.zone);
  writeNumber(writer, FIELD.weight, body.weight);
  writeMap(writer, FIELD.ports, body.ports, writeNumberValue);
  for (const check of body.checks) {
    const content = writer.uint32(tag(FIELD.checks, LENGTH_DELIMITED)).fork();
    writeCheck(content, check);
    content.ldelim();
  }
  writeNumber(writer, FIELD.ttl_ms, body.ttlMs);
  writeNumber(writer, FIELD.deregister_after_ms, body.deregisterAfterMs);
  writeNumber(writer, FIELD.permanent, body.permanent === true ? 1 : 0);
  if (body.origin !== undefined) writeOrigin(writer, body.origin);
  return writer.finish(allocateTransient);
}

/**
 * Re-encodes the instance with a different last_heartbeat_ms (Unix milliseconds). Ordinary
 * heartbeats are kept only in the leader's memory, so the record's own value may be older.
 */
export function withLastHeartbeat(record: InstanceRecord, unixMs: number): Uint8Array {
  const body = record.encoded.subarray(0, readRouting(record).end);
  return encodeInstance(body, { ...record, lastHeartbeatMs: unixMs }, readCondition(record));
}

/** An instance being decoded. Absent fields keep their proto3 defaults. */
type Draft = Writable<DecodedInstance> & {
  readonly metadata: Map<string, string>;
  readonly tags: string[];
  readonly ports: Map<string, number>;
  readonly checks: HealthCheck[];
};

/** Decodes all known fields and skips the rest. Throws RangeError or Error on invalid protobuf. */
export const decodeInstance = (encoded: Uint8Array): DecodedInstance => decode(encoded, true);

/** Like `decodeInstance`, without the metadata, which takes most of the time in a large record. */
export const decodeWithoutMetadata = (encoded: Uint8Array): Omit<DecodedInstance, 'metadata'> =>
  decode(encoded, false);

/** Decodes only the origin. Most records have none, and then no text is read or validated. */
export function decodeOrigin(encoded: Uint8Array): InstanceBody['origin'] {
  const reader = protobuf.Reader.create(encoded);
  while (reader.pos < reader.len) {
    const start = reader.pos;
    const key = reader.uint32();
    reader.skipType(key & 7);
    if (key >>> 3 === FIELD.origin)
      return decode(encoded.subarray(start, reader.pos), false).origin;
  }
  return undefined;
}

function decode(encoded: Uint8Array, hasMetadata: boolean): DecodedInstance {
  const reader = protobuf.Reader.create(withValidText(encoded));
  const draft: Draft = {
    namespace: '',
    serviceName: '',
    instanceId: '',
    host: '',
    port: 0,
    metadata: new Map(),
    tags: [],
    version: '',
    region: '',
    zone: '',
    weight: 0,
    ports: new Map(),
    checks: [],
    ttlMs: 0,
    deregisterAfterMs: 0,
    status: 'healthy',
    generation: revision(0),
    revision: revision(0),
    registeredAtMs: 0,
    lastHeartbeatMs: 0,
    maintenance: false,
    lifecycle: 'serving',
    copyOf: '',
    registeredWeight: 0,
    condition: '',
    subset: '',
  };
  while (reader.pos < reader.len) {
    const key = reader.uint32();
    const field = key >>> 3;
    const isRead =
      (hasMetadata || field !== FIELD.metadata) &&
      (readBodyField(draft, reader, field) || readRegistryField(draft, reader, field));
    if (!isRead) reader.skipType(key & 7);
  }
  return draft;
}

/** The fields that a client needs to connect to an instance. */
export interface EndpointFields
  extends Pick<InstanceBody, 'instanceId' | 'host' | 'port' | 'ports' | 'weight'> {
  readonly healthy: boolean;
  /** Set if a traffic split has set the weight, here or in a mirror's source. */
  readonly subset: string | undefined;
}

const NO_PORTS: ReadonlyMap<string, number> = new Map();

/** Skips all other fields, so it decodes no tags, checks or user metadata. */
export function decodeEndpoint(encoded: Uint8Array): EndpointFields {
  const reader = protobuf.Reader.create(encoded);
  const fields = {
    instanceId: '',
    host: '',
    port: 0,
    ports: NO_PORTS,
    weight: 0,
    healthy: true,
    subset: undefined as string | undefined,
  };
  let isSplit = false;
  let metadataEnd = 0;
  let ports: Map<string, number> | undefined;
  while (reader.pos < reader.len) {
    const key = reader.uint32();
    const field = key >>> 3;
    if (field === FIELD.instance_id) fields.instanceId = reader.string();
    else if (field === FIELD.host) fields.host = reader.string();
    else if (field === FIELD.port) fields.port = reader.uint32();
    else if (field === FIELD.status)
      fields.healthy = STATUS_BY_NUMBER[reader.uint32()] === 'healthy';
    else if (field === FIELD.weight) fields.weight = reader.uint32();
    else if (field === FIELD.registered_weight) isSplit = reader.uint32() > 0;
    else if (field === FIELD.subset) fields.subset = reader.string();
    else if (field === FIELD.metadata) metadataEnd = reader.skipType(key & 7).pos;
    else if (field === FIELD.ports)
      readMapEntry((ports ??= new Map()), reader, 0, () => reader.uint32());
    else reader.skipType(key & 7);
  }
  // Before command level 16, subsets have no name and differ only in their weights.
  if (isSplit) fields.subset ??= `x${fields.weight}`;
  else fields.subset = remoteSubsetOf({ encoded, bodyLength: metadataEnd }) || undefined;
  fields.ports = ports ?? NO_PORTS;
  return fields;
}

/** A check with its canonical bytes, for comparison. */
export interface EncodedCheck {
  readonly check: HealthCheck;
  readonly bytes: Uint8Array;
}

/** Decodes only what determines the checks of a body. */
export function decodeChecks(body: Uint8Array): {
  readonly host: string;
  readonly port: number;
  readonly checks: readonly EncodedCheck[];
} {
  const reader = new protobuf.Reader(body);
  const fields = { host: '', port: 0, checks: [] as EncodedCheck[] };
  while (reader.pos < reader.len) {
    const start = reader.pos;
    const key = reader.uint32();
    if (key >>> 3 === FIELD.host) fields.host = reader.string();
    else if (key >>> 3 === FIELD.port) fields.port = reader.uint32();
    else if (key >>> 3 !== FIELD.checks) reader.skipType(key & 7);
    else fields.checks.push({ check: readCheck(reader), bytes: body.subarray(start, reader.pos) });
  }
  return fields;
}

/** Returns whether `field` is a client-supplied field and was read. */
function readBodyField(draft: Draft, reader: Reader, field: number): boolean {
  if (field === FIELD.namespace) draft.namespace = reader.string();
  else if (field === FIELD.service_name) draft.serviceName = reader.string();
  else if (field === FIELD.instance_id) draft.instanceId = reader.string();
  else if (field === FIELD.host) draft.host = reader.string();
  else if (field === FIELD.port) draft.port = reader.uint32();
  else if (field === FIELD.metadata)
    readMapEntry(draft.metadata, reader, '', () => reader.string());
  else if (field === FIELD.tags) draft.tags.push(reader.string());
  else if (field === FIELD.version) draft.version = reader.string();
  else if (field === FIELD.region) draft.region = reader.string();
  else if (field === FIELD.zone) draft.zone = reader.string();
  else if (field === FIELD.weight) draft.weight = reader.uint32();
  else if (field === FIELD.ports) readMapEntry(draft.ports, reader, 0, () => reader.uint32());
  else if (field === FIELD.checks) draft.checks.push(readCheck(reader));
  else if (field === FIELD.ttl_ms) draft.ttlMs = reader.uint32();
  else if (field === FIELD.deregister_after_ms) draft.deregisterAfterMs = reader.uint32();
  else if (field === FIELD.permanent) draft.permanent = reader.bool();
  else if (field === FIELD.origin) draft.origin = readOrigin(reader);
  else return false;
  return true;
}

/** Returns whether `field` is a registry field and was read. */
function readRegistryField(draft: Draft, reader: Reader, field: number): boolean {
  if (field === FIELD.status) draft.status = STATUS_BY_NUMBER[reader.uint32()] ?? draft.status;
  else if (field === FIELD.generation) draft.generation = revision(readLong(reader.uint64()));
  else if (field === FIELD.revision) draft.revision = revision(readLong(reader.uint64()));
  else if (field === FIELD.registered_at_ms) draft.registeredAtMs = readLong(reader.int64());
  else if (field === FIELD.last_heartbeat_ms) draft.lastHeartbeatMs = readLong(reader.int64());
  else if (field === FIELD.maintenance) draft.maintenance = reader.bool();
  else if (field === FIELD.lifecycle) draft.lifecycle = lifecycleFromNumber(reader.uint32());
  else if (field === FIELD.copy_of) draft.copyOf = reader.string();
  else if (field === FIELD.registered_weight) draft.registeredWeight = reader.uint32();
  else if (field === FIELD.condition) draft.condition = reader.string();
  else if (field === FIELD.subset) draft.subset = reader.string();
  else return false;
  return true;
}

/**
 * protobufjs returns a Long if the `long` package is installed, otherwise a number. Our values
 * always fit a number.
 */
function readLong(value: unknown): number {
  return typeof value === 'number' ? value : (value as { toNumber(): number }).toNumber();
}
