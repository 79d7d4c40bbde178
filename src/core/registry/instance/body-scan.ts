// Reads individual fields from an instance's canonical bytes without a full decode. Selectors and
// summaries use this, so the catalogue can keep each record only in encoded form.
import protobuf from 'protobufjs/minimal.js';
import { assert } from '../../../shared/lib/assert.ts';
import { isCopyId } from '../../../shared/model/routing/copy-id.ts';
import { activeId, CAMPAIGN_KEY, STANDBY_KEY } from '../../../shared/model/election/election.ts';
import { RESTART_TIMEOUT_KEY } from '../../../shared/model/lifecycle/restart-timeout.ts';
import { SUBSET_KEY } from '../../../shared/model/mirror/mirror-status.ts';
import { INSTANCE_FIELD as FIELD } from '../../../shared/model/instance/instance-fields.ts';
import { readMapEntry } from './protobuf-fields.ts';
import type { InstanceRecord } from './types.ts';

/**
 * Called for each length-delimited field with its number and the byte range of its content. Return
 * false to stop the scan.
 */
export type Visit = (field: number, start: number, end: number) => boolean;

/** Caches the offsets in one body, because thousands of services may examine it in a row. */
let sought: Body | undefined;
const offsets = new Int32Array(16);
/** The highest field whose offset is known. */
let known = 0;

/**
 * The offset of the first field with at least this number. Hot path: it allocates nothing, and
 * relies on fields up to 15 being in order and having one-byte keys.
 */
function seek(body: Body, field: number): number {
  if (body !== sought) known = 0;
  sought = body;
  const { encoded, bodyLength } = body;
  for (let at = offsets[known] ?? 0; known < field; offsets[++known] = at) {
    while (at < bodyLength && (encoded[at] ?? 0) >>> 3 <= known) {
      const key = encoded[at++] ?? 0;
      let byte = encoded[at++] ?? 0;
      const content = byte < 0x80 ? byte : varintAt(encoded, at - 1);
      while (byte >= 0x80) byte = encoded[at++] ?? 0;
      if ((key & 7) === 2) at += content;
    }
  }
  return offsets[field] ?? 0;
}

function varintAt(bytes: Uint8Array, start: number): number {
  let value = 0;
  let byte = 0x80;
  for (let at = start, shift = 0; byte >= 0x80; shift += 7) {
    byte = bytes[at++] ?? 0;
    value |= (byte & 0x7f) << shift;
  }
  return value >>> 0;
}

/**
 * Scans the client-supplied fields, which are all varints or length-delimited. Starts at
 * `firstField`, which is at most 15.
 */
export function scanBody(record: Body, visit: Visit, firstField = 0): void {
  const { encoded, bodyLength } = record;
  // Hot path: most keys and lengths take one byte, so the loop reads those without a call.
  for (let at = seek(record, firstField); at < bodyLength;) {
    let key = encoded[at++] ?? 0;
    if (key >= 0x80) key = (key & 0x7f) | ((encoded[at++] ?? 0) << 7);
    let byte = encoded[at++] ?? 0;
    const content = byte < 0x80 ? byte : varintAt(encoded, at - 1);
    while (byte >= 0x80) byte = encoded[at++] ?? 0;
    if ((key & 7) === 0) continue;
    const start = at;
    at += content;
    assert((key & 7) === 2 && at <= bodyLength, 'an instance body is canonical protobuf');
    if (!visit(key >>> 3, start, at)) return;
  }
}

export function tagsOf(record: InstanceRecord): readonly string[] {
  const tags: string[] = [];
  scanBody(record, (field, start, end) => {
    if (field === FIELD.tags)
      tags.push(protobuf.util.utf8.read(record.encoded, start, end).toWellFormed());
    return field <= FIELD.tags;
  });
  return tags;
}

export type Body = Pick<InstanceRecord, 'encoded' | 'bodyLength'>;

/**
 * The bytes of a metadata entry after its key. `key` must be ASCII and shorter than 128 bytes, so
 * that its length takes one byte.
 */
function findMetadata(record: Body, key: string): Uint8Array | undefined {
  if (peekField(record, FIELD.metadata) === undefined) return undefined;
  const { encoded } = record;
  let found: Uint8Array | undefined;
  const visit: Visit = (field, start, end) => {
    if (field === FIELD.metadata && encoded[start + 1] === key.length) {
      let at = 0;
      while (at < key.length && encoded[start + 2 + at] === key.charCodeAt(at)) at++;
      if (at === key.length) found = encoded.subarray(start + 2 + at, end);
    }
    return found === undefined && field <= FIELD.metadata;
  };
  scanBody(record, visit, FIELD.metadata);
  return found;
}

export const hasMetadataKey = (record: Body, key: string): boolean =>
  findMetadata(record, key) !== undefined;

/** The subset that a mirrored record has in its source, or ''. */
export const remoteSubsetOf = (record: Body): string => metadataValueOf(record, SUBSET_KEY);

/** '' if the key is absent. */
export function metadataValueOf(record: Body, key: string): string {
  const value = findMetadata(record, key);
  return value?.length ? new protobuf.Reader(value).skip(1).string() : '';
}

/** Whether the record is the lease of a service with one active instance. */
export const isElectionLease = (record: InstanceRecord): boolean =>
  record.instanceId === activeId(record.serviceName) && hasMetadataKey(record, CAMPAIGN_KEY);

/** The metadata that determines the restart timeout, without decoding the record. */
export const restartMetadataOf = (record: InstanceRecord): Readonly<Record<string, string>> => ({
  ...(isElectionLease(record) && { [CAMPAIGN_KEY]: '' }),
  [RESTART_TIMEOUT_KEY]: metadataValueOf(record, RESTART_TIMEOUT_KEY),
});

export const isStandbyRecord = (record: InstanceRecord): boolean =>
  hasMetadataKey(record, STANDBY_KEY);

/** `isOutsider`, without decoding the record. */
export const isOutsiderRecord = (record: InstanceRecord): boolean =>
  record.status === 'healthy' &&
  !isCopyId(record.instanceId) &&
  !isElectionLease(record) &&
  metadataValueOf(record, STANDBY_KEY) !== record.instanceId;

function textOf(record: InstanceRecord, wanted: number): string {
  let text = '';
  const visit: Visit = (field, start, end) => {
    if (field === wanted) text = protobuf.util.utf8.read(record.encoded, start, end);
    return false;
  };
  scanBody(record, visit, wanted);
  return text;
}

export const hostOf = (record: InstanceRecord): string => textOf(record, FIELD.host);
export const versionOf = (record: InstanceRecord): string => textOf(record, FIELD.version);
export const zoneOf = (record: InstanceRecord): string => textOf(record, FIELD.zone);

export interface Ports {
  readonly port: number;
  /** Additional named ports. */
  readonly ports: ReadonlyMap<string, number>;
}

/** The value of a varint field, or the length of another one; undefined if it is absent. */
function peekField(body: Body, field: number): number | undefined {
  const { encoded, bodyLength } = body;
  const at = seek(body, field);
  return at < bodyLength && (encoded[at] ?? 0) >>> 3 === field
    ? varintAt(encoded, at + 1)
    : undefined;
}

export const hasNamedPorts = (record: Body): boolean =>
  peekField(record, FIELD.ports) !== undefined;

export const mainPortOf = (record: Body): number => peekField(record, FIELD.port) ?? 0;

/** The weight in the client's body, regardless of any split. */
export const registeredWeightOf = (record: Body): number => peekField(record, FIELD.weight) ?? 0;

export function portsOf({ encoded, bodyLength }: Body): Ports {
  const reader = protobuf.Reader.create(encoded.subarray(0, bodyLength));
  const ports = new Map<string, number>();
  let port = 0;
  while (reader.pos < reader.len) {
    const key = reader.uint32();
    if (key >>> 3 > FIELD.ports) break;
    if (key >>> 3 === FIELD.port) port = reader.uint32();
    else if (key >>> 3 === FIELD.ports) readMapEntry(ports, reader, 0, () => reader.uint32());
    else reader.skipType(key & 7);
  }
  return { port, ports };
}

/** The main port, which may be 0, and then the named ones. */
export function allPortsOf(record: Body): readonly number[] {
  const { port, ports } = portsOf(record);
  return [port, ...ports.values()];
}

/** UTF-8 bytes of a string, as encodeBody writes them. */
export function utf8(text: string): Uint8Array {
  const bytes = new Uint8Array(protobuf.util.utf8.length(text));
  protobuf.util.utf8.write(text.toWellFormed(), bytes, 0);
  return bytes;
}

/** FNV-1a of a field's content. */
export function hashField(field: number, bytes: Uint8Array, start = 0, end = bytes.length): number {
  let hash = 0x811c9dc5 ^ field;
  for (let at = start; at < end; at++) hash = Math.imul(hash ^ (bytes[at] ?? 0), 0x01000193);
  return hash >>> 2;
}

/** Up to this length, a loop avoids the cost of a view and a native call. */
const MAX_LOOP_BYTES = 64;

/** Whether `bytes` from `start` to `end` equals `wanted`. */
export function sameBytes(
  bytes: Uint8Array,
  start: number,
  end: number,
  wanted: Uint8Array,
): boolean {
  if (end - start !== wanted.length) return false;
  if (wanted.length > MAX_LOOP_BYTES)
    return Buffer.compare(bytes.subarray(start, end), wanted) === 0;
  for (let index = 0; index < wanted.length; index++) {
    if (bytes[start + index] !== wanted[index]) return false;
  }
  return true;
}
