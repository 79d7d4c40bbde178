// Searches the in-memory index of the journal. The index holds hashes, which can collide, so
// callers must read each change to confirm a match.
import type { JournalIndex, JournalQuery } from '../catalog/contract.ts';
import {
  BLOCK_CHANGES,
  findBlock,
  oldestRevisionOf,
  type Journal,
  oldestMs,
} from '../state/journal.ts';
import { instanceHash, NAMESPACE_UNIT, serviceHash } from '../codec/journal-codec.ts';
import type { RegistryState } from '../state/registry-state.ts';
import type { Block } from '../state/reserved-blocks.ts';
import type { View } from '../model/view.ts';

const positionOf = (block: number, at: number): number => block * BLOCK_CHANGES + at;

export const journalIndex = (state: Pick<RegistryState, 'journal' | 'tracker'>): JournalIndex => ({
  find: (query, beforePos, limit, isVisible) =>
    findChanges(state.journal, query, { beforePos, limit, isVisible }),
  next: (positions) => nextChanges(state.journal, positions),
  block: (position) => findBlock(state, Math.floor(position / BLOCK_CHANGES)),
  hasMoves: () =>
    [...closedBlocks(state.journal), state.journal.open].some(({ services }) =>
      services.some(isMove),
    ),
  closedBlocks: () => closedBlocks(state.journal).map(({ number }) => positionOf(number, 0)),
  get openFrom() {
    return positionOf(state.journal.number, 0);
  },
  get oldestMs() {
    return oldestMs(state.journal);
  },
  get oldestRevision() {
    return oldestRevisionOf(state.journal);
  },
});

/** `serviceHash` has zero lower bits for a change that moved an instance between services. */
const isMove = (service: number): boolean => service % NAMESPACE_UNIT === 0;

interface BlockIndex {
  readonly number: number;
  readonly newestMs: number;
  readonly instances: ArrayLike<number>;
  readonly services: ArrayLike<number>;
  readonly reweights: readonly number[] | undefined;
}

/** Oldest first. */
const closedBlocks = ({ reserved, blocks }: Journal): readonly Block[] =>
  reserved.blocks.size === 0 ? blocks : [...reserved.blocks.values(), ...blocks];

const openIndex = ({ number, open }: Journal): BlockIndex => ({ number, ...open });

interface Bounds {
  readonly beforePos: number;
  readonly limit: number;
  readonly isVisible: ((position: number) => boolean) | undefined;
}

/** Returns candidate positions, newest first. */
function findChanges(
  journal: Journal,
  query: JournalQuery,
  { beforePos, limit, isVisible = () => true }: Bounds,
): readonly number[] {
  const matches = queryFilter(query);
  const found: number[] = [];
  const search = ({ number, newestMs, instances, services, reweights = [] }: BlockIndex): void => {
    if (newestMs < query.sinceMs || positionOf(number, 0) >= beforePos) return;
    const isReserved = journal.reserved.blocks.has(number);
    let skipped = query.skipsReweights ? reweights.length : 0;
    for (let at = instances.length - 1; at >= 0 && found.length < limit; at--) {
      if (skipped > 0 && reweights[skipped - 1] === at) {
        skipped -= 1;
        continue;
      }
      const position = positionOf(number, at);
      const isMatch = position < beforePos && matches(instances[at] ?? 0, services[at] ?? 0);
      if (!isMatch || (isReserved && !journal.reserved.isKeptFor(number, services[at] ?? 0)))
        continue;
      if (isVisible(position)) found.push(position);
    }
  };
  search(openIndex(journal));
  const blocks = closedBlocks(journal);
  for (let at = blocks.length - 1; at >= 0 && found.length < limit; at--) {
    const block = blocks[at];
    if (block !== undefined) search(block);
  }
  return found;
}

function queryFilter({
  namespace,
  instanceId,
  instanceHashes,
  serviceName,
  view,
}: JournalQuery): (instance: number, service: number) => boolean {
  const wanted = serviceHash(namespace, serviceName);
  const nsHash = wanted - (wanted % NAMESPACE_UNIT);
  const id = instanceHash(instanceId);
  const isVisible = scopeFilter(view);
  return (instance, service) => {
    if (instanceId !== '' && instance !== id) return false;
    if (instanceHashes?.has(instance) === false) return false;
    const svcHash = service % NAMESPACE_UNIT;
    if (namespace !== '*' && service - svcHash !== nsHash) return false;
    if (serviceName !== '' && svcHash !== 0 && svcHash !== wanted % NAMESPACE_UNIT) return false;
    return isVisible(service);
  };
}

/**
 * Filters by hash alone, so hidden changes are never read and cannot leak through timing. Prefix
 * patterns have no hash; for those the caller filters with `isVisible`.
 */
function scopeFilter(view: View | undefined): (service: number) => boolean {
  if (view === undefined) return () => true;
  const scopes = view.scopes.map(({ namespace, service }) => {
    const hash = serviceHash(namespace, service);
    const svcHash = hash % NAMESPACE_UNIT;
    return {
      nsHash: namespace.endsWith('*') ? undefined : hash - svcHash,
      svcHash: service.endsWith('*') ? undefined : svcHash,
    };
  });
  return (hash) => {
    const svcHash = hash % NAMESPACE_UNIT;
    return scopes.some(
      (scope) =>
        (scope.nsHash === undefined || scope.nsHash === hash - svcHash) &&
        (scope.svcHash === undefined || svcHash === 0 || scope.svcHash === svcHash),
    );
  };
}

/**
 * Maps each position to the next change with the same instance hash. If there is none, the
 * catalogue holds the state after the change.
 */
function nextChanges(journal: Journal, positions: readonly number[]): ReadonlyMap<number, number> {
  const next = new Map<number, number>();
  const wanted = [...new Set(positions)].toSorted((one, other) => other - one);
  /** The requested positions whose next change has not been found yet, by instance hash. */
  const waiting = new Map<number, number>();
  /** A Bloom filter of their instances, which spares most changes a lookup. */
  const mayWait = new Uint8Array(FILTER_SIZE);
  const scan = ({ number, instances, services }: BlockIndex): void => {
    const first = positionOf(number, 0);
    // Evicted changes have no successor.
    while ((wanted.at(-1) ?? Infinity) < first) wanted.pop();
    let start = (wanted.at(-1) ?? Infinity) - first;
    if (waiting.size === 0 && start >= instances.length) return;
    for (let at = 0; at < instances.length; at++) {
      const instance = instances[at] ?? 0;
      if (at !== start && mayWait[instance & (FILTER_SIZE - 1)] === 0) continue;
      const key = instanceKeyOf(instance, services[at] ?? 0);
      const before = waiting.get(key);
      if (before !== undefined) next.set(before, first + at);
      waiting.delete(key);
      if (at !== start) continue;
      waiting.set(key, first + at);
      mayWait[instance & (FILTER_SIZE - 1)] = 1;
      wanted.pop();
      start = (wanted.at(-1) ?? Infinity) - first;
    }
  };
  for (const block of closedBlocks(journal)) scan(block);
  scan(openIndex(journal));
  return next;
}

/** A power of two. */
const FILTER_SIZE = 8192;

/** Combines the instance and namespace hashes into a small integer, which is a fast Map key. */
const instanceKeyOf = (instance: number, service: number): number =>
  instance ^ Math.imul((service - (service % NAMESPACE_UNIT)) | 0, 0x9e3779b1 | 1);
