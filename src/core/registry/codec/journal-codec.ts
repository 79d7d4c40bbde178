// Storage format of journal blocks, under `j/changes/<number>`. Each block starts with an index of
// its entries, so startup and searches need not decode the entries.
import {
  added,
  binary,
  list,
  revisionField,
  uint,
  versioned,
} from '../../../shared/msgpack/codec.ts';
import { type Revision, revision } from '../../../shared/lib/ids.ts';
import {
  asFields,
  asList,
  MalformedArrayError,
  packView,
  unpack,
  asCopy,
  asText,
  asUint,
} from '../../../shared/msgpack/positional.ts';
import { hashRecord } from '../model/state-hash.ts';
import type { InstanceRecord } from '../instance/types.ts';
import { ByteWriter } from '../instance/byte-writer.ts';
import { loadInstance } from './record-codec.ts';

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
const hashOf = (name: string): number => hashRecord(name, NO_BYTES).a >>> 0;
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
  /** The indexes of the entries with `Change.isReweight`; undefined if there are none. */
  readonly reweights: readonly number[] | undefined;
}

/** The head of a block that is still being filled. */
export interface OpenHead extends Omit<BlockHead, 'instances' | 'services'> {
  readonly instances: readonly number[];
  readonly services: readonly number[];
}

const block = versioned('journal block', {
  revision: revisionField,
  oldestMs: uint,
  newestMs: uint,
  instances: list(uint),
  services: list(uint),
  entries: binary,
  reweights: added(list(uint), undefined),
});

/** Holds the packed entries while their block is packed, which saves an allocation of their size. */
const scratch = new ByteWriter();

export function storeBlock(head: OpenHead, entries: readonly JournalEntry[]): Uint8Array {
  const rows = entries.map((entry, at) => entryToArray(entry, entries[at - 1] ?? baseline(head)));
  return block.store({ ...head, entries: scratch.begin().raw(packView(rows)).view() });
}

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
  const { instances, services, entries: _, ...head } = block.load(value);
  if (instances.length === 0 || instances.length !== services.length) {
    throw new MalformedArrayError('journal block: invalid number of hashes');
  }
  return { ...head, instances: Uint32Array.from(instances), services: Uint32Array.from(services) };
}

/** Decodes the entries of a block, copying each `before`. Throws MalformedArrayError. */
export function loadBlockEntries(value: Uint8Array): readonly JournalEntry[] {
  const stored = block.load(value);
  const entries: JournalEntry[] = [];
  for (const array of asList(unpack(stored.entries), 'entries')) {
    entries.push(entryFromArray(array, entries.at(-1) ?? baseline(stored)));
  }
  return entries;
}

function entryFromArray(array: unknown, previous: Baseline): JournalEntry {
  const fields = asFields(array, 9, 'journal entry');
  const textOr = (position: number, same: string, what: string): string =>
    fields[position] === SAME ? same : asText(fields[position], what);
  const deltaMs = fields[1];
  if (!Number.isSafeInteger(deltaMs)) throw new MalformedArrayError('unix time: not an integer');
  return {
    revision: revision(previous.revision + asUint(fields[0], 'revision')),
    atMs: previous.atMs + Number(deltaMs),
    actor: textOr(2, previous.actor, 'actor'),
    from: textOr(3, previous.from, 'origin'),
    reason: textOr(4, previous.reason, 'reason'),
    namespace: textOr(5, previous.namespace, 'namespace'),
    instanceId: asText(fields[6], 'instance id'),
    serviceName: textOr(7, previous.serviceName, 'service name'),
    before: fields[8] === null ? undefined : asCopy(fields[8], 'instance before'),
  };
}

/** The instance as it was before the change. */
export const instanceBefore = ({
  namespace,
  instanceId,
  before,
}: JournalEntry): InstanceRecord | undefined =>
  before && loadInstance({ type: 'i', scope: namespace, name: instanceId }, before, (name) => name);
