// Keys and values of the replicated records in the state store:
// - `i/<namespace>/<instance id>`: instance
// - `d/<kind>/<request id>`: deduplication entry
// - `s/<namespace>/<service>`: revision of the service's last removal
// - `o/<namespace>/<instance id>`: maintenance override
// - `m/<namespace>/<agent>`: maintenance flag of an agent
// - `v/<namespace>/<service>`: virtual address
// - `r/virtual/range`: virtual address range
// Grants are in grant-codec.ts, service definitions in definition-codec.ts and the journal in
// journal-codec.ts. Namespaces and kinds contain no slash, so keys parse unambiguously.
import { assert, InvariantError } from '../../lib/assert.ts';
import { type Revision, revision } from '../../lib/ids.ts';
import type { Ipv4Range } from '../../lib/ipv4.ts';
import {
  bytesAt,
  copyAt,
  uintAt,
  type Fields,
  asFields,
  flagAt,
  asList,
  pack,
  textAt,
  unpack,
} from '../../lib/positional.ts';
import type { ApplyResult, CommandKind } from '../command.ts';
import { healthFromArray, healthToArray } from './health-codec.ts';
import { applyResultFromArray, applyResultToArray } from './result-codec.ts';
import { deriveStatus } from '../status.ts';
import { HEALTH_FORMAT, writeStoredInstance } from './instance-writer.ts';
import { lifecycleFromNumber } from './lifecycle.ts';
import { hasRouting, readRouting, type RoutingFields, withRouting } from './routing-fields.ts';
import { readStoredInstance, type StoredInstance } from './stored-instance.ts';
import type { InstanceRecord } from '../types.ts';

const FORMAT_VERSION = 1;

export function instanceKey(namespace: string, instanceId: string): string {
  return `i/${namespace}/${instanceId}`;
}

export function serviceKey(namespace: string, serviceName: string): string {
  return `s/${namespace}/${serviceName}`;
}

/** The kinds whose name in stored keys differs from their name in the code. */
const STORED_KIND: Partial<Record<CommandKind, string>> = {
  recordChecks: 'verdict',
  markMissedTtl: 'silence',
  allocateVirtualAddresses: 'allocate',
};

const kindPrefix = (kind: CommandKind): string => `d/${STORED_KIND[kind] ?? kind}`;

/**
 * The key of a deduplication entry. `grant` is passed only if another principal has already used
 * the request id. The key is then private to that grant, so the client cannot learn of the other
 * principal's request.
 */
export function deduplicationKey(
  kind: CommandKind,
  grant: Revision | undefined,
  requestId: string,
): string {
  return grant === undefined
    ? `${kindPrefix(kind)}/${requestId}`
    : `${kindPrefix(kind)}.${grant}/${requestId}`;
}

/**
 * The deduplication key of a write that was applied under a request id that another principal had
 * already used. A retry finds it by fingerprint, whichever token it presents.
 */
export const fingerprintKey = (kind: CommandKind, fingerprint: string, requestId: string): string =>
  `${kindPrefix(kind)}.of-${fingerprint}/${requestId}`;

export function overrideKey(namespace: string, instanceId: string): string {
  return `o/${namespace}/${instanceId}`;
}

export function agentKey(namespace: string, agent: string): string {
  return `m/${namespace}/${agent}`;
}

export interface StoredAgentFlag {
  readonly reason: string;
  /** The registry time since which the agent has no instances. Requires command level 14. */
  readonly emptySinceMs: number | undefined;
}

export const storeAgentMaintenance = ({ reason, emptySinceMs }: StoredAgentFlag): Uint8Array =>
  pack([FORMAT_VERSION, reason, ...(emptySinceMs === undefined ? [] : [emptySinceMs])]);

export function loadAgentMaintenance(value: Uint8Array): StoredAgentFlag {
  const array = unpack(value);
  const isEmpty = Array.isArray(array) && array.length === 3;
  const fields = versionedArray(array, 'agent maintenance', isEmpty ? 3 : 2);
  const emptySinceMs = isEmpty ? uintAt(fields, 2, 'registry time') : undefined;
  return { reason: textAt(fields, 1, 'reason'), emptySinceMs };
}

/** Key of a service's virtual address. */
export function addressKey(namespace: string, serviceName: string): string {
  return `v/${namespace}/${serviceName}`;
}

/** Key of the range that virtual addresses are allocated from. */
export const RANGE_KEY = 'r/virtual/range';

export interface RecordKey {
  readonly type: string;
  /** Namespace or command kind. */
  readonly scope: string;
  /** Instance id, service name or request id. */
  readonly name: string;
}

export function parseKey(key: string): RecordKey {
  const slash = key.indexOf('/', 2);
  assert(key[1] === '/' && slash > 2, `malformed record key ${key}`);
  return { type: key.slice(0, 1), scope: key.slice(2, slash), name: key.slice(slash + 1) };
}

/** An instance record without its encoded form. */
export type RecordFields = Omit<InstanceRecord, 'encoded' | 'encodedFrom' | 'bodyLength'>;

/** Returns the complete record and its stored form. `body` is the client's canonical bytes. */
export function storeInstance(
  record: RecordFields,
  body: Uint8Array,
  routing?: RoutingFields,
  condition = '',
): { readonly after: InstanceRecord; readonly stored: Uint8Array } {
  const { namespace, serviceName, instanceId, lifecycle, maintenance, health } = record;
  const { status, ttlMs, generation, registeredAtMs, lastHeartbeatMs } = record;
  const packedHealth = health && pack(healthToArray(health));
  const content = routing === undefined ? body : withRouting(body, routing);
  const { stored, encodedFrom } = writeStoredInstance(content, record, packedHealth, {
    bodyLength: body.length,
    condition,
  });
  // Hot path: an object spread would cost several times as much as listing the fields.
  const after = {
    namespace,
    serviceName,
    instanceId,
    lifecycle,
    maintenance,
    health,
    status,
    ttlMs,
    generation,
    revision: record.revision,
    registeredAtMs,
    lastHeartbeatMs,
    encoded: new Uint8Array(
      stored.buffer,
      stored.byteOffset + encodedFrom,
      stored.length - encodedFrom,
    ),
    encodedFrom,
    bodyLength: body.length,
  };
  return { after, stored };
}

/**
 * Decodes a stored instance. Throws MalformedArrayError or InvariantError. The record retains
 * `value`, so the caller must not modify it.
 */
export function loadInstance(
  key: RecordKey,
  value: Uint8Array,
  intern: (text: string) => string,
): InstanceRecord {
  const fields = readStoredInstance(value) ?? unpackInstance(value);
  const health = fields.health && healthFromArray(unpack(fields.health));
  const lifecycle = lifecycleFromNumber(fields.lifecycle);
  const encodedFrom = value.length - fields.encodedLength;
  const record = {
    namespace: intern(key.scope),
    serviceName: intern(fields.serviceName),
    instanceId: key.name,
    lifecycle,
    maintenance: fields.maintenance,
    health,
    status: deriveStatus(lifecycle, fields.maintenance, health),
    ttlMs: fields.ttlMs,
    generation: revision(fields.generation),
    revision: revision(fields.revision),
    registeredAtMs: fields.registeredAtMs,
    lastHeartbeatMs: fields.lastHeartbeatMs,
    encoded: new Uint8Array(value.buffer, value.byteOffset + encodedFrom, fields.encodedLength),
    encodedFrom,
    bodyLength: fields.bodyLength,
  };
  // With routing fields, the status cannot be derived: a copy has the status of its original, and a
  // traffic split can report a healthy instance as starting.
  if (hasRouting(record)) record.status = readRouting(record).status ?? record.status;
  return record;
}

/**
 * Slow path through msgpackr for input that `readStoredInstance` cannot read. Throws if it is
 * invalid.
 */
function unpackInstance(value: Uint8Array): StoredInstance {
  const array = unpack(value);
  const hasHealth = Array.isArray(array) && array[0] === HEALTH_FORMAT;
  const fields = hasHealth
    ? asFields(array, 12, 'instance')
    : versionedArray(array, 'instance', 11);
  return {
    version: hasHealth ? HEALTH_FORMAT : FORMAT_VERSION,
    serviceName: textAt(fields, 1, 'service name'),
    lifecycle: uintAt(fields, 2, 'lifecycle'),
    maintenance: flagAt(fields, 3, 'maintenance'),
    ttlMs: uintAt(fields, 4, 'ttl'),
    generation: uintAt(fields, 5, 'generation'),
    revision: uintAt(fields, 6, 'revision'),
    registeredAtMs: uintAt(fields, 7, 'registered at'),
    lastHeartbeatMs: uintAt(fields, 8, 'last heartbeat'),
    bodyLength: uintAt(fields, 9, 'body length'),
    health: hasHealth ? copyAt(fields, 10, 'health') : undefined,
    encodedLength: bytesAt(fields, hasHealth ? 11 : 10, 'encoded instance').length,
  };
}

/** Encodes the revision of a service's last removal, kept while the service has instances. */
export function storeService(lastRemoval: Revision): Uint8Array {
  return pack([FORMAT_VERSION, lastRemoval]);
}

export function decodeLastRemovalRevision(value: Uint8Array): Revision {
  return revision(uintAt(unpackVersioned(value, 'service', 2), 1, 'last removal'));
}

/** A deduplication entry: the first result for a request_id. */
export interface StoredDeduplicationEntry {
  readonly fingerprint: string;
  /** The grant that made the request, as in CommandHeader. */
  readonly grant: Revision | undefined;
  /**
   * The instance's service, if the command gave only an id and the instance existed. Requires
   * command level 7.
   */
  readonly serviceName: string | undefined;
  readonly result: ApplyResult;
  /** When the result was produced. */
  readonly registryTimeMs: number;
  /** Position in the eviction order. */
  readonly sequence: number;
}

export function storeDeduplicationEntry(entry: StoredDeduplicationEntry): Uint8Array {
  const { fingerprint, registryTimeMs, sequence, result, grant, serviceName } = entry;
  const fields = [
    FORMAT_VERSION,
    fingerprint,
    registryTimeMs,
    sequence,
    applyResultToArray(result),
  ];
  if (grant === undefined) return pack(fields);
  return pack(serviceName === undefined ? [...fields, grant] : [...fields, grant, serviceName]);
}

export function loadDeduplicationEntry(value: Uint8Array): StoredDeduplicationEntry {
  const array = unpack(value);
  // Optional trailing fields: the grant (from command level 6), then the service name.
  const length = Array.isArray(array) ? Math.min(Math.max(array.length, 5), 7) : 5;
  const fields = versionedArray(array, 'dedup entry', length);
  return {
    fingerprint: textAt(fields, 1, 'fingerprint'),
    registryTimeMs: uintAt(fields, 2, 'registry time'),
    sequence: uintAt(fields, 3, 'sequence'),
    result: applyResultFromArray(fields[4]),
    grant: length > 5 ? revision(uintAt(fields, 5, 'grant')) : undefined,
    serviceName: length > 6 ? textAt(fields, 6, 'service name') : undefined,
  };
}

/** Records that an instance was in maintenance when it was removed, and the time of removal. */
interface StoredOverride {
  readonly registryTimeMs: number;
  /** Position in the eviction order. */
  readonly sequence: number;
  /**
   * The `maintenanceKey` (holder.ts) of the instance; '' if it had a fixed id or the command level
   * was below 9.
   */
  readonly address: string;
}

export function storeOverride({ registryTimeMs, sequence, address }: StoredOverride): Uint8Array {
  return pack([FORMAT_VERSION, registryTimeMs, sequence, ...(address === '' ? [] : [address])]);
}

export function loadOverride(value: Uint8Array): StoredOverride {
  const array = unpack(value);
  const hasAddress = Array.isArray(array) && array.length === 4;
  const fields = versionedArray(array, 'override', hasAddress ? 4 : 3);
  return {
    registryTimeMs: uintAt(fields, 1, 'registry time'),
    sequence: uintAt(fields, 2, 'sequence'),
    address: hasAddress ? textAt(fields, 3, 'address') : '',
  };
}

/** A service's virtual address and ports, kept until a day after its last instance is removed. */
export interface VirtualService {
  /** IPv4 address as a number (lib/ipv4.ts). */
  readonly address: number;
  readonly port: number;
  /** Additional named ports. */
  readonly ports: ReadonlyMap<string, number>;
  /** Registry time and revision of the last instance's removal; both 0 while instances exist. */
  readonly emptyMs: number;
  readonly emptyAt: Revision;
}

export function storeVirtualService(service: VirtualService): Uint8Array {
  const { address, port, ports, emptyMs, emptyAt } = service;
  return pack([FORMAT_VERSION, address, port, [...ports].flat(), emptyMs, emptyAt]);
}

/** Shared, because an address outlives its service by a day and an empty map takes 200 bytes. */
export const NO_NAMED_PORTS: ReadonlyMap<string, number> = new Map();

export function loadVirtualService(value: Uint8Array): VirtualService {
  const fields = unpackVersioned(value, 'virtual address', 6);
  const flat = asList(fields[3], 'virtual ports');
  const ports = new Map<string, number>();
  for (let at = 0; at < flat.length; at += 2) {
    ports.set(textAt(flat, at, 'port name'), uintAt(flat, at + 1, 'port'));
  }
  return {
    address: uintAt(fields, 1, 'address'),
    port: uintAt(fields, 2, 'port'),
    ports: ports.size === 0 ? NO_NAMED_PORTS : ports,
    emptyMs: uintAt(fields, 4, 'registry time'),
    emptyAt: revision(uintAt(fields, 5, 'revision')),
  };
}

export const storeRange = ({ first, bits }: Ipv4Range): Uint8Array =>
  pack([FORMAT_VERSION, first, bits]);

export function loadRange(value: Uint8Array): Ipv4Range {
  const fields = unpackVersioned(value, 'range', 3);
  return { first: uintAt(fields, 1, 'first address'), bits: uintAt(fields, 2, 'bits') };
}

function unpackVersioned(value: Uint8Array, what: string, length: number): Fields {
  return versionedArray(unpack(value), what, length);
}

function versionedArray(array: unknown, what: string, length: number): Fields {
  const version = Array.isArray(array) ? uintAt(array, 0, `${what} version`) : undefined;
  if (version !== FORMAT_VERSION) {
    throw new InvariantError(
      `a stored ${what} has format ${version}, this version reads ${FORMAT_VERSION}`,
    );
  }
  return asFields(array, length, what);
}
