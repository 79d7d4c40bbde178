// Keys and values of the replicated records in the state store:
// - `i/<namespace>/<instance id>`: instance
// - `d/<kind>/<request id>`: deduplication entry
// - `s/<namespace>/<service>`: revision of the service's last removal
// - `o/<namespace>/<instance id>`: maintenance override
// - `m/<namespace>/<agent>`: maintenance flag of an agent
// - `v/<namespace>/<service>`: virtual address
// - `r/virtual/range`: virtual address range
// Grants are in grant-codec.ts, service definitions in definition-codec.ts, protection in
// protection-codec.ts and the journal in journal-codec.ts.
// Namespaces and kinds contain no slash, so keys parse unambiguously.
import { assert, InvariantError } from '../../../shared/lib/assert.ts';
import {
  added,
  type Codec,
  independent,
  type Layout,
  literal,
  requireVersion,
  revisionField,
  struct,
  text,
  uint,
  versioned,
} from '../../../shared/msgpack/codec.ts';
import { type Revision, revision } from '../../../shared/lib/ids.ts';
import type { Ipv4Range } from '../../../shared/net/address/ipv4.ts';
import {
  asFields,
  asList,
  pack,
  unpack,
  asBytes,
  asCopy,
  asFlag,
  asText,
  asUint,
} from '../../../shared/msgpack/positional.ts';
import type { ApplyResult, CommandKind } from '../model/command.ts';
import { ONLY_UNVERIFIED } from '../instance/unverified.ts';
import { deriveStatus } from '../instance/status.ts';
import type { InstanceRecord } from '../instance/types.ts';
import { healthCodec } from './health-codec.ts';
import { HEALTH_FORMAT, writeStoredInstance } from '../instance/instance-writer.ts';
import { lifecycleFromNumber } from '../instance/lifecycle.ts';
import { resultCodec } from './result-codec.ts';
import {
  hasRouting,
  readRouting,
  type RoutingFields,
  withRouting,
} from '../instance/routing-fields.ts';
import { readStoredInstance, type StoredInstance } from './stored-instance.ts';

const FORMAT_VERSION = 1;
const PACKED_UNVERIFIED = pack(healthCodec.encode(ONLY_UNVERIFIED));

const recordFormat = <T>(name: string, layout: Layout<T>) =>
  versioned(name, layout, InvariantError);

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

export const { store: storeAgentMaintenance, load: loadAgentMaintenance } =
  recordFormat<StoredAgentFlag>('agent maintenance', {
    reason: text,
    emptySinceMs: added(uint, undefined),
  });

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
  const packedHealth =
    health === ONLY_UNVERIFIED ? PACKED_UNVERIFIED : health && pack(healthCodec.encode(health));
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
  const health = fields.health && healthCodec.decode(unpack(fields.health));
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
  // traffic split can report a healthy instance as starting. A failed one may be a last resort.
  try {
    if (hasRouting(record) || health?.failure)
      record.status = readRouting(record).status ?? record.status;
  } catch {
    throw new InvariantError('the routing fields of an instance are malformed');
  }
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
    : asFields(requireVersion(array, 'instance', InvariantError), 11, 'instance');
  return {
    version: hasHealth ? HEALTH_FORMAT : FORMAT_VERSION,
    serviceName: asText(fields[1], 'service name'),
    lifecycle: asUint(fields[2], 'lifecycle'),
    maintenance: asFlag(fields[3], 'maintenance'),
    ttlMs: asUint(fields[4], 'ttl'),
    generation: asUint(fields[5], 'generation'),
    revision: asUint(fields[6], 'revision'),
    registeredAtMs: asUint(fields[7], 'registered at'),
    lastHeartbeatMs: asUint(fields[8], 'last heartbeat'),
    bodyLength: asUint(fields[9], 'body length'),
    health: hasHealth ? asCopy(fields[10], 'health') : undefined,
    encodedLength: asBytes(fields[hasHealth ? 11 : 10], 'encoded instance').length,
  };
}

/** The revision of a service's last removal, kept while the service has instances. */
const service = recordFormat('service', { lastRemoval: revisionField });

export const storeService = (lastRemoval: Revision): Uint8Array => service.store({ lastRemoval });

export const decodeLastRemovalRevision = (value: Uint8Array): Revision =>
  service.load(value).lastRemoval;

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
  /** The `teamOf` that grant. Requires command level 21. */
  readonly team?: string | undefined;
  readonly result: ApplyResult;
  /** When the result was produced. */
  readonly registryTimeMs: number;
  /** Position in the eviction order. */
  readonly sequence: number;
}

export const { store: storeDeduplicationEntry, load: loadDeduplicationEntry } =
  recordFormat<StoredDeduplicationEntry>('dedup entry', {
    fingerprint: text,
    registryTimeMs: uint,
    sequence: uint,
    result: resultCodec,
    grant: added(revisionField, undefined),
    serviceName: added(text, undefined),
    team: independent(text),
  });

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

export const { store: storeOverride, load: loadOverride } = recordFormat<StoredOverride>(
  'override',
  { registryTimeMs: uint, sequence: uint, address: added(text, '') },
);

/** A service's virtual address and ports, kept until a day after its last instance is removed. */
export interface VirtualService {
  /** IPv4 address as a number (shared/net/address/ipv4.ts). */
  readonly address: number;
  readonly port: number;
  /** Additional named ports. */
  readonly ports: ReadonlyMap<string, number>;
  /** Registry time and revision of the last instance's removal; both 0 while instances exist. */
  readonly emptyMs: number;
  readonly emptyAt: Revision;
  /** This field and the next are set only without instances. Since command level 20. */
  readonly lastInstance?: LastInstance | undefined;
  readonly isRetired?: true | undefined;
}

/** The removal that left a service without instances. */
export interface LastInstance {
  readonly instanceId: string;
  /** Unix time. */
  readonly removedAtMs: number;
  readonly reason: string;
}

/** Shared, because an address outlives its service by a day and an empty map takes 200 bytes. */
export const NO_NAMED_PORTS: ReadonlyMap<string, number> = new Map();

/** Names and numbers alternate. */
const namedPorts: Codec<VirtualService['ports']> = {
  encode: (ports) => [...ports].flat(),
  decode(wire, what) {
    const flat = asList(wire, what);
    const ports = new Map<string, number>();
    for (let at = 0; at < flat.length; at += 2) {
      ports.set(asText(flat[at], 'port name'), asUint(flat[at + 1], 'port'));
    }
    return ports.size === 0 ? NO_NAMED_PORTS : ports;
  },
};

export const { store: storeVirtualService, load: loadVirtualService } =
  recordFormat<VirtualService>('virtual address', {
    address: uint,
    port: uint,
    ports: namedPorts,
    emptyMs: uint,
    emptyAt: revisionField,
    lastInstance: independent(
      struct<LastInstance>('last instance', { instanceId: text, removedAtMs: uint, reason: text }),
    ),
    isRetired: independent(literal(true)),
  });

export const rangeLayout: Layout<Ipv4Range> = { first: uint, bits: uint };

export const { store: storeRange, load: loadRange } = recordFormat<Ipv4Range>('range', rangeLayout);
