// The journal: an audit log of the last 100,000 instance changes in log order, each with its actor,
// time, source address and reason (docs/design/storage.md). Changes are grouped into blocks, one
// replicated record each. A node keeps in memory only the block that is being filled (the open
// block) and an index of the others. The journal is written while commands are applied, so it is
// identical on all nodes. Requires command level 5.
import { SHARES_LEVEL } from '../../../shared/model/levels/replay-levels.ts';
import { assert } from '../../../shared/lib/assert.ts';
import { type Revision, revision } from '../../../shared/lib/ids.ts';
import type { CommandHeader } from '../model/command.ts';
import type { JournalBlock } from '../catalog/contract.ts';
import {
  type BlockHead,
  blockKey,
  instanceHash,
  type JournalEntry,
  loadBlockEntries,
  loadBlockHead,
  type OpenHead,
  serviceHash,
  storeBlock,
} from '../codec/journal-codec.ts';
import { parseKey } from '../codec/record-codec.ts';
import {
  addHashed,
  hashLoadedRecord,
  subtractHash,
  type RecordTracker,
  deleteUnverified,
} from '../catalog/record-tracker.ts';
import { storedBytes } from '../instance/record-memory.ts';
import { type Hash64, hashRecord } from '../model/state-hash.ts';
import type { Change, InstanceRecord } from '../instance/types.ts';
import { type Block, ReservedBlocks } from './reserved-blocks.ts';

/** All nodes must apply the same limits, so changing any requires a new command level. */
const RETAINED_CHANGES = 100_000;
/**
 * Changes of a weight alone do not count as retained changes, but reads at a past revision need
 * them. This limit on all entries leaves room for four of them per change.
 */
const MAX_ENTRIES = 500_000;
export const BLOCK_CHANGES = 64;
const BLOCK_BYTES = 32 << 10;

/** The block that is being filled. */
interface OpenBlock {
  readonly entries: JournalEntry[];
  /** The `instanceHash` and the `serviceHash` of each entry, for searches. */
  readonly instances: number[];
  readonly services: number[];
  reweights: number[] | undefined;
  /** The most recently computed service hash, cached for the next entry. */
  last:
    | { readonly namespace: string; readonly serviceName: string; readonly hash: number }
    | undefined;
  newestMs: number;
  /** See `JournalBlock`. */
  lacksMaintenance: boolean;
  /** Total size of the stored instances in the entries. */
  bytes: number;
  /** The encoded record, computed lazily. */
  stored: { readonly value: Uint8Array; readonly hash: Hash64 } | undefined;
  /** Whether the current content has been handed to the state store. */
  isFlushed: boolean;
}

export interface Journal {
  /** Consecutive closed blocks, oldest first. */
  readonly blocks: Block[];
  /** Older blocks, which the counts below exclude. */
  readonly reserved: ReservedBlocks;
  /** Number of changes in the closed blocks, and how many of them are reweights. */
  count: number;
  reweights: number;
  /** Number of the open block. */
  number: number;
  open: OpenBlock;
}

const emptyBlock = (): OpenBlock => ({
  entries: [],
  instances: [],
  services: [],
  reweights: undefined,
  last: undefined,
  newestMs: 0,
  lacksMaintenance: true,
  bytes: 0,
  stored: undefined,
  isFlushed: true,
});

export const emptyJournal = (): Journal => ({
  blocks: [],
  reserved: new ReservedBlocks(),
  count: 0,
  reweights: 0,
  number: 0,
  open: emptyBlock(),
});

interface JournalState {
  readonly journal: Journal;
  readonly tracker: RecordTracker;
}

/** Appends the changes of one command. */
export function appendToJournal(
  state: JournalState & { readonly level: number },
  { unixTimeMs: atMs, from: source }: Pick<CommandHeader, 'unixTimeMs' | 'from'>,
  changes: readonly Change[],
  at: Revision,
): void {
  const { journal } = state;
  for (const { before, after, reason, actor, from = source, isReweight } of changes) {
    if (isReweight) (journal.open.reweights ??= []).push(journal.open.entries.length);
    const record = after ?? before;
    assert(record !== undefined, 'a change must have a before or an after');
    const { namespace, instanceId } = record;
    const serviceName = after?.serviceName ?? '';
    const stored = before && storedBytes(before);
    // An object spread would cost several times as much as listing the fields.
    const entry = {
      revision: at,
      atMs,
      actor,
      from,
      reason,
      namespace,
      instanceId,
      serviceName,
      before: stored,
    };
    add(journal.open, entry, instanceHash(instanceId), cachedHash(journal.open, record, before));
    if (before?.maintenance) journal.open.lacksMaintenance = false;
    journal.open.stored = undefined;
    journal.open.isFlushed = false;
    if (isFull(journal.open)) closeBlock(state, state.level);
  }
}

/** Caches the last service hash, because consecutive changes usually belong to the same service. */
function cachedHash(
  open: OpenBlock,
  { namespace, serviceName }: InstanceRecord,
  before: InstanceRecord | undefined,
): number {
  if (before !== undefined && before.serviceName !== serviceName) {
    return serviceHash(namespace, serviceName, before.serviceName);
  }
  const { last } = open;
  if (last?.namespace !== namespace || last.serviceName !== serviceName) {
    open.last = { namespace, serviceName, hash: serviceHash(namespace, serviceName) };
  }
  return open.last?.hash ?? 0;
}

function add(open: OpenBlock, entry: JournalEntry, instance: number, service: number): void {
  open.entries.push(entry);
  open.instances.push(instance);
  open.services.push(service);
  open.newestMs = Math.max(open.newestMs, entry.atMs);
  open.bytes += entry.before?.length ?? 0;
}

const isFull = ({ entries, bytes }: OpenBlock): boolean =>
  entries.length >= BLOCK_CHANGES || bytes >= BLOCK_BYTES;

/**
 * Turns the open block into an ordinary record, then evicts old blocks as long as at least
 * RETAINED_CHANGES changes remain. Eviction can drop part of one command's changes.
 */
function closeBlock({ journal, tracker }: JournalState, level: number): void {
  const { blocks, reserved, number, open } = journal;
  const head = headOf(open);
  const { value, hash } = encodeOpenBlock(journal);
  const closed = {
    number,
    ...head,
    instances: Uint32Array.from(head.instances),
    services: Uint32Array.from(head.services),
    lacksMaintenance: open.lacksMaintenance,
    ...addHashed(tracker, blockKey(number), value, hash),
  };
  blocks.push(closed);
  count(journal, head, 1);
  journal.number = number + 1;
  journal.open = emptyBlock();
  const evict = (block: Block | undefined): void =>
    block && deleteUnverified(tracker, blockKey(block.number), block);
  for (const block of reserved.onClosed(closed)) evict(block);
  for (const block of takeDisplaced(journal))
    evict(level < SHARES_LEVEL ? block : reserved.onDisplaced(block));
}

function* takeDisplaced(journal: Journal): Generator<Block> {
  const { blocks } = journal;
  for (;;) {
    const [oldest] = blocks;
    if (oldest === undefined || !isEvictable(journal, oldest)) return;
    count(journal, oldest, -1);
    blocks.shift();
    yield oldest;
  }
}

function count(
  journal: Journal,
  { instances, reweights }: BlockHead | OpenHead,
  sign: 1 | -1,
): void {
  journal.count += sign * instances.length;
  journal.reweights += sign * (reweights?.length ?? 0);
}

function isEvictable(journal: Journal, oldest: Block): boolean {
  const entries = journal.count - oldest.instances.length;
  const reweights = journal.reweights - (oldest.reweights?.length ?? 0);
  return entries - reweights >= RETAINED_CHANGES || entries >= MAX_ENTRIES;
}

const NO_REVISION = revision(0);

const headOf = ({ entries, newestMs, instances, services, reweights }: OpenBlock): OpenHead => ({
  reweights,
  revision: entries[0]?.revision ?? NO_REVISION,
  oldestMs: entries[0]?.atMs ?? 0,
  newestMs,
  instances,
  services,
});

/** Encodes the open block, which must not be empty. */
function encodeOpenBlock({ open, number }: Journal): {
  readonly value: Uint8Array;
  readonly hash: Hash64;
} {
  if (open.stored === undefined) {
    const value = storeBlock(headOf(open), open.entries);
    open.stored = { value, hash: hashRecord(blockKey(number), value) };
  }
  return open.stored;
}

const ZERO_HASH: Hash64 = { a: 0, b: 0 };

/** The open block's contribution to the state hash. */
export const openBlockHash = (journal: Journal): Hash64 =>
  journal.open.entries.length === 0 ? ZERO_HASH : encodeOpenBlock(journal).hash;

/** Marks the open block dirty if it has changed. Call before flushing to the state store. */
export function markOpenBlockDirty({ journal, tracker }: JournalState): void {
  const { open, number } = journal;
  if (open.isFlushed) return;
  tracker.dirty.set(blockKey(number), encodeOpenBlock(journal).value);
  open.isFlushed = true;
}

/** Returns undefined if the block has been evicted or does not exist yet. */
export function findBlock(
  { journal, tracker }: JournalState,
  number: number,
): JournalBlock | undefined {
  const key = blockKey(number);
  const first = number * BLOCK_CHANGES;
  const { blocks, open } = journal;
  if (number === journal.number && open.entries.length > 0) {
    const { value, hash } = encodeOpenBlock(journal);
    return { key, cached: value, hash, first };
  }
  const block = blocks[number - (blocks[0]?.number ?? 0)] ?? journal.reserved.blocks.get(number);
  if (block === undefined) return undefined;
  const { hashA: a, hashB: b, lacksMaintenance } = block;
  return { key, cached: tracker.dirty.get(key), hash: { a, b }, first, lacksMaintenance };
}

/** The position that the next change will have. */
export const nextPosition = ({ number, open }: Journal): number =>
  number * BLOCK_CHANGES + open.entries.length;

export const oldestMs = ({ blocks, open }: Journal): number =>
  blocks[0]?.oldestMs ?? open.entries[0]?.atMs ?? 0;

/**
 * Returns the oldest revision that the journal can reconstruct: the one before its first entry.
 * After an eviction it is the first entry's own revision, whose changes may be incomplete.
 */
export function oldestRevisionOf({ blocks, open, number }: Journal): Revision | undefined {
  const first = blocks[0]?.revision ?? open.entries[0]?.revision;
  if (first === undefined) return undefined;
  return (blocks[0]?.number ?? number) === 0 ? revision(first - 1) : first;
}

/** Loads blocks from a state store or snapshot, in any order. Call `finish` after the last one. */
export function journalLoader(state: JournalState) {
  const { journal, tracker } = state;
  let last: { readonly number: number; readonly value: Uint8Array } | undefined;
  return {
    add(key: string, value: Uint8Array): void {
      const number = Number(parseKey(key).name);
      assert(key === blockKey(number), `invalid journal record key ${key}`);
      journal.blocks.push({
        number,
        ...loadBlockHead(value),
        ...hashLoadedRecord(tracker, key, value),
      });
      // Only the newest block needs its entries; the others keep only their index (`BlockHead`).
      if (last === undefined || number > last.number) last = { number, value };
    },
    finish(): void {
      if (last === undefined) return;
      journal.blocks.sort((one, other) => one.number - other.number);
      for (const block of journal.blocks) count(journal, block, 1);
      journal.number = last.number + 1;
      reopenBlock(state, loadBlockEntries(last.value));
      for (const block of journal.blocks) journal.reserved.onClosed(block);
      for (const block of takeDisplaced(journal)) journal.reserved.blocks.set(block.number, block);
    },
  };
}

/** Reopens the newest block unless it is full. */
function reopenBlock({ journal, tracker }: JournalState, entries: readonly JournalEntry[]): void {
  const newest = journal.blocks.at(-1);
  const open = emptyBlock();
  for (const [at, entry] of entries.entries()) {
    add(open, entry, newest?.instances[at] ?? 0, newest?.services[at] ?? 0);
  }
  if (newest === undefined || isFull(open)) return;
  subtractHash(tracker, newest);
  journal.blocks.pop();
  count(journal, newest, -1);
  open.reweights = newest.reweights?.slice();
  open.lacksMaintenance = false;
  journal.number = newest.number;
  journal.open = open;
}
