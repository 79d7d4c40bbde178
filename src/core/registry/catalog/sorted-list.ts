// A chunked list sorted by a string key. An insertion shifts only the tail of one chunk, however
// long the list is. Out-of-order insertions are buffered and merged on the next read, which is much
// cheaper than inserting them one by one.
import { assert, defined } from '../../../shared/lib/assert.ts';

const MAX_CHUNK = 512;
/** Bounds the merge work that the next read has to do. */
const MAX_PENDING = 1024;
/** Shorter lists are kept sorted, because one log entry may read thousands of them. */
const MAX_UNBUFFERED = 32;
/**
 * New items are inserted one by one, instead of merged, if the ratio of a chunk's size to their
 * number exceeds this.
 */
const MERGE_RATIO = 16;

/**
 * Keys must be distinct and must not change while the item is in the list. They are ASCII, so `<`
 * gives byte order.
 */
export interface SortedList<T> {
  readonly keyOf: (item: T) => string;
  /** The sorted items, excluding `pending`. No chunk is empty. */
  readonly chunks: T[][];
  /** Buffered insertions, unordered. */
  pending: T[];
  size: number;
}

/**
 * Returns the next item on each call, or undefined at the end. Any change to the list invalidates
 * the cursor.
 */
export type Cursor<T> = () => T | undefined;

export function sortedList<T>(keyOf: (item: T) => string): SortedList<T> {
  return { keyOf, chunks: [], pending: [], size: 0 };
}

/** The key must not already be in the list. */
export function insert<T>(list: SortedList<T>, item: T): void {
  list.size += 1;
  if (list.pending.length === 0 && append(list, item)) return;
  const [chunk] = list.chunks;
  if (list.size <= MAX_UNBUFFERED && list.chunks.length === 1 && chunk !== undefined)
    chunk.splice(positionIn(list, chunk, list.keyOf(item)), 0, item);
  else if (list.pending.push(item) >= MAX_PENDING) mergePending(list);
}

/**
 * Fast path for a key above all others, as in a sorted bulk load. Returns false for any other
 * key.
 */
function append<T>(list: SortedList<T>, item: T): boolean {
  const tail = list.chunks.at(-1);
  const highest = tail?.at(-1);
  if (tail === undefined || highest === undefined) {
    list.chunks.push([item]);
    return true;
  }
  if (list.keyOf(highest) >= list.keyOf(item)) return false;
  tail.push(item);
  if (tail.length > MAX_CHUNK) list.chunks.push(tail.splice(MAX_CHUNK / 2));
  return true;
}

/** Merges the buffered insertions into the chunks. */
function mergePending<T>(list: SortedList<T>): void {
  const { keyOf, pending, chunks } = list;
  if (pending.length === 0) return;
  list.pending = [];
  if (pending.length > 1) pending.sort((one, other) => (keyOf(one) < keyOf(other) ? -1 : 1));
  // Work backwards, so that splitting a chunk does not shift the chunks still to be processed.
  let end = pending.length;
  while (end > 0) {
    const highest = defined(pending[end - 1], 'a pending item');
    const position = Math.min(chunkFor(list, keyOf(highest)), chunks.length - 1);
    const chunk = defined(chunks[position], 'a list with pending items has a chunk');
    const previousLast = chunks[position - 1]?.at(-1);
    const start =
      previousLast === undefined ? 0 : positionIn(list, pending, keyOf(previousLast), end);
    addToChunk(list, position, chunk, pending.slice(start, end));
    end = start;
  }
}

/** `items` must be sorted and all belong in this chunk. */
function addToChunk<T>(
  list: SortedList<T>,
  position: number,
  chunk: T[],
  items: readonly T[],
): void {
  let all = chunk;
  if (items.length * MERGE_RATIO < chunk.length) {
    for (const item of items) chunk.splice(positionIn(list, chunk, list.keyOf(item)), 0, item);
  } else {
    all = mergeSorted(list, chunk, items);
  }
  if (all.length <= MAX_CHUNK) {
    list.chunks[position] = all;
    return;
  }
  const pieces: T[][] = [];
  const count = Math.ceil(all.length / (MAX_CHUNK / 2));
  for (let n = 0; n < count; n++) {
    const from = Math.floor((n * all.length) / count);
    pieces.push(all.slice(from, Math.floor(((n + 1) * all.length) / count)));
  }
  list.chunks.splice(position, 1, ...pieces);
}

function mergeSorted<T>({ keyOf }: SortedList<T>, one: readonly T[], other: readonly T[]): T[] {
  const all: T[] = [];
  let at = 0;
  for (const item of one) {
    const key = keyOf(item);
    for (let next = other[at]; next !== undefined && keyOf(next) < key; next = other[++at]) {
      all.push(next);
    }
    all.push(item);
  }
  for (; at < other.length; at++) all.push(defined(other[at], 'an item'));
  return all;
}

/** Returns the first item, or undefined if the list is empty. */
export function firstItem<T>(list: SortedList<T>): T | undefined {
  mergePending(list);
  return list.chunks[0]?.[0];
}

/** Returns the last item, or undefined if the list is empty. */
export function lastItem<T>(list: SortedList<T>): T | undefined {
  mergePending(list);
  return list.chunks.at(-1)?.at(-1);
}

/** Copies the items in order, without reading them. `flat` would take many times as long. */
export function itemsOf<T>(list: SortedList<T>): readonly T[] {
  mergePending(list);
  return ([] as T[]).concat(...list.chunks);
}

/** The key must be in the list. */
export function remove<T>(list: SortedList<T>, key: string): void {
  mergePending(list);
  const position = chunkFor(list, key);
  const chunk = list.chunks[position];
  const at = chunk === undefined ? 0 : positionIn(list, chunk, key);
  const item = chunk?.[at];
  assert(
    chunk !== undefined && item !== undefined && list.keyOf(item) === key,
    'the item to remove must be in the list',
  );
  chunk.splice(at, 1);
  list.size -= 1;
  joinIfSmall(list, position);
}

/** Keeps the number of chunks in proportion to the items after many removals. */
function joinIfSmall<T>(list: SortedList<T>, position: number): void {
  const chunk = defined(list.chunks[position], 'a sorted list has the chunk that shrank');
  if (chunk.length === 0) {
    list.chunks.splice(position, 1);
    return;
  }
  joinWithNext(list, position);
  if (position > 0) joinWithNext(list, position - 1);
}

function joinWithNext<T>(list: SortedList<T>, position: number): void {
  const chunk = list.chunks[position];
  const next = list.chunks[position + 1];
  if (chunk === undefined || next === undefined) return;
  if (chunk.length + next.length > MAX_CHUNK / 4) return;
  chunk.push(...next);
  list.chunks.splice(position + 1, 1);
}

/**
 * Returns a cursor that starts at `key`, after it if `exclusive`, or at the beginning if `key` is
 * undefined.
 */
export function cursorFrom<T>(
  list: SortedList<T>,
  key: string | undefined,
  exclusive: boolean,
): Cursor<T> {
  mergePending(list);
  let chunkPosition = key === undefined ? 0 : chunkFor(list, key);
  let chunk = list.chunks[chunkPosition];
  let at = key === undefined || chunk === undefined ? 0 : positionIn(list, chunk, key);
  const advance = (): T | undefined => {
    if (chunk !== undefined && at >= chunk.length) {
      chunkPosition += 1;
      chunk = list.chunks[chunkPosition];
      at = 0;
    }
    const item = chunk?.[at];
    at += 1;
    return item;
  };
  const first = chunk?.[at];
  if (exclusive && first !== undefined && list.keyOf(first) === key) at += 1;
  return advance;
}

/**
 * Index of the first chunk whose last key is >= `key`, or the number of chunks if there is none.
 */
function chunkFor<T>(list: SortedList<T>, key: string): number {
  let low = 0;
  let high = list.chunks.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const last = list.chunks[middle]?.at(-1);
    if (last !== undefined && list.keyOf(last) < key) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Index of the first item before `end` whose key is >= `key` (lower bound). */
function positionIn<T>(
  list: SortedList<T>,
  chunk: readonly T[],
  key: string,
  end = chunk.length,
): number {
  let low = 0;
  let high = end;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const item = chunk[middle];
    if (item !== undefined && list.keyOf(item) < key) low = middle + 1;
    else high = middle;
  }
  return low;
}
