// Storage format of journal blocks, under `j/changes/<number>`. Each block starts with an index of
// its entries, so startup and searches need not decode the entries.
import { type Revision, revision } from '../../lib/ids.ts';
import {
  bytesAt,
  copyAt,
  uintAt,
  type Fields,
  asFields,
  asList,
  MalformedArrayError,
  pack,
  textAt,
  unpack,
} from '../../lib/positional.ts';
import { loadInstance } from './record-codec.ts';
import { hashRecord } from '../state-hash.ts';
import type { InstanceRecord } from '../types.ts';

const FORMAT_VERSION = 1;
/** Zero-padded, so that keys sort by block number. */
const NUMBER_DIGITS = 12;

export const blockKey = (number: number): string =>
  `j/changes/${String(number).padStart(NUMBER_DIGITS, '0')}`;

/** The change that one command made to one instance. */
export interface JournalEntry {
  readonly revision: Revision;
  /** Unix time on the leader's clock, for display. */
  readonly atMs: number;
  /** The principal that requested the change, and its source address. */
  readonly actor: string;
  readonly from: string;
  /** See Change.reason. */
  readonly reason: string;
  readonly namespace: string;
  readonly instanceId: string;
  /** The service after the change; '' if the instance was removed. */
  readonly serviceName: string;
  /**
   * The stored instance (record-codec.ts) before the change. The state after the change is the
   * `before` of the instance's next entry or, if there is none, the record in the catalogue.
   */
  readonly before: Uint8Array | undefined;
}

const NO_BYTES = new Uint8Array(0);
const hashOf = (text: string): number => hashRecord(text, NO_BYTES).a >>> 0;
/**
 * A `serviceHash` is the sum of a namespace hash, which is a multiple of this value, and a service
 * name hash, which is less than this value.
 */
export const NAMESPACE_UNIT = 2 ** 20;

/** Each entry's instance id and service are hashed, so that searches need not decode it. */
export const instanceHash = (instanceId: string): number => hashOf(instanceId);

/**
 * The upper bits hash the namespace and the lower bits the service. The lower bits are 0 if the
 * instance moved between services.
 */
export function serviceHash(namespace: string, service: string, previous = service): number {
  const upper = hashOf(namespace) - (hashOf(namespace) % NAMESPACE_UNIT);
  return previous === service ? upper + 1 + (hashOf(service) % (NAMESPACE_UNIT - 1)) : upper;
}

/** The part of a block that a node keeps in memory. */
export interface BlockHead {
  /** Revision and Unix time of the first entry. */
  readonly revision: Revision;
  readonly oldestMs: number;
  /** The maximum time of any entry. Not always the last entry's, because leaders' clocks differ. */
  readonly newestMs: number;
  /** The `instanceHash` and the `serviceHash` of each entry, for searches. */
  readonly instances: Uint32Array;
  readonly services: Uint32Array;
}

/** The head of a block that is still being filled. */
export interface OpenHead extends Omit<BlockHead, 'instances' | 'services'> {
  readonly instances: readonly number[];
  readonly services: readonly number[];
}

export const storeBlock = (head: OpenHead, entries: readonly JournalEntry[]): Uint8Array =>
  pack([
    FORMAT_VERSION,
    head.revision,
    head.oldestMs,
    head.newestMs,
    head.instances,
    head.services,
    pack(entries.map((entry, at) => entryToArray(entry, entries[at - 1] ?? baseline(head)))),
  ]);

/** The baseline for delta-encoding the first entry of a block. */
const baseline = ({ revision: at, oldestMs: atMs }: Pick<BlockHead, 'revision' | 'oldestMs'>) => ({
  revision: at,
  atMs,
  actor: '',
  from: '',
  reason: '',
  namespace: '',
  serviceName: '',
});
type Baseline = ReturnType<typeof baseline>;

/** Stored instead of a string that is the same as in the previous entry (the common case). */
const SAME = 0;

const entryToArray = (entry: JournalEntry, previous: Baseline): readonly unknown[] => [
  entry.revision - previous.revision,
  entry.atMs - previous.atMs,
  entry.actor === previous.actor ? SAME : entry.actor,
  entry.from === previous.from ? SAME : entry.from,
  entry.reason === previous.reason ? SAME : entry.reason,
  entry.namespace === previous.namespace ? SAME : entry.namespace,
  entry.instanceId,
  entry.serviceName === previous.serviceName ? SAME : entry.serviceName,
  entry.before,
];

/** Throws MalformedArrayError on invalid input. */
export function loadBlockHead(value: Uint8Array): BlockHead {
  const fields = blockFields(value);
  const instances = hashesAt(fields, 4);
  const services = hashesAt(fields, 5);
  if (instances.length === 0 || instances.length !== services.length) {
    throw new MalformedArrayError('journal block: invalid number of hashes');
  }
  return {
    revision: revision(uintAt(fields, 1, 'revision')),
    oldestMs: uintAt(fields, 2, 'unix time'),
    newestMs: uintAt(fields, 3, 'unix time'),
    instances,
    services,
  };
}

/** Decodes the entries of a block, copying each `before`. Throws MalformedArrayError. */
export function loadBlockEntries(value: Uint8Array): readonly JournalEntry[] {
  const fields = blockFields(value);
  const entries: JournalEntry[] = [];
  const head = {
    revision: revision(uintAt(fields, 1, 'revision')),
    oldestMs: uintAt(fields, 2, 'unix time'),
  };
  for (const array of asList(unpack(bytesAt(fields, 6, 'entries')), 'entries')) {
    entries.push(entryFromArray(array, entries.at(-1) ?? baseline(head)));
  }
  return entries;
}

function entryFromArray(array: unknown, previous: Baseline): JournalEntry {
  const fields = asFields(array, 9, 'journal entry');
  const text = (position: number, same: string, what: string): string =>
    fields[position] === SAME ? same : textAt(fields, position, what);
  const deltaMs = fields[1];
  if (!Number.isSafeInteger(deltaMs)) throw new MalformedArrayError('unix time: not an integer');
  return {
    revision: revision(previous.revision + uintAt(fields, 0, 'revision')),
    atMs: previous.atMs + Number(deltaMs),
    actor: text(2, previous.actor, 'actor'),
    from: text(3, previous.from, 'origin'),
    reason: text(4, previous.reason, 'reason'),
    namespace: text(5, previous.namespace, 'namespace'),
    instanceId: textAt(fields, 6, 'instance id'),
    serviceName: text(7, previous.serviceName, 'service name'),
    before: fields[8] === null ? undefined : copyAt(fields, 8, 'instance before'),
  };
}

function blockFields(value: Uint8Array): Fields {
  const fields = asFields(unpack(value), 7, 'journal block');
  if (fields[0] === FORMAT_VERSION) return fields;
  throw new MalformedArrayError('journal block: unknown format');
}

const hashesAt = (fields: Fields, position: number): Uint32Array => {
  const hashes = asList(fields[position], 'hashes');
  return Uint32Array.from(hashes, (_, at) => uintAt(hashes, at, 'hash'));
};

/** The instance as it was before the change. */
export const instanceBefore = ({
  namespace,
  instanceId,
  before,
}: JournalEntry): InstanceRecord | undefined =>
  before && loadInstance({ type: 'i', scope: namespace, name: instanceId }, before, (text) => text);
