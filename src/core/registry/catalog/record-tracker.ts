// Bookkeeping for replicated records: the set of dirty records since the last flush to the state
// store, and the running sum of record hashes.
import { addHash, type Hash64, hashRecord } from '../model/state-hash.ts';
import type { StoredRecord } from '../instance/types.ts';

/**
 * The hash of a record's key and bytes when last verified. The two halves of the Hash64 are stored
 * as separate fields, to save an object per instance.
 */
export interface RecordHash {
  hashA: number;
  hashB: number;
}

export interface RecordTracker {
  /** Latest value by key; undefined means deleted. */
  dirty: Map<string, Uint8Array | undefined>;
  /** Sum of the record hashes. */
  sum: Hash64;
  /**
   * A hash of all corruption detected so far. It stays in the state hash until the process exits,
   * because the node may have served the corrupt bytes before the record was replaced (guarantee
   * G12).
   */
  corruption: Hash64;
}

const ZERO: Hash64 = { a: 0, b: 0 };

export function emptyTracker(): RecordTracker {
  return { dirty: new Map(), sum: ZERO, corruption: ZERO };
}

/** Adds a record that is already in the state store. */
export function hashLoadedRecord(
  tracker: RecordTracker,
  key: string,
  stored: Uint8Array,
): RecordHash {
  const hash = hashRecord(key, stored);
  tracker.sum = addHash(tracker.sum, hash);
  return { hashA: hash.a, hashB: hash.b };
}

/** Adds a new record and marks it dirty. */
export function addRecord(tracker: RecordTracker, key: string, stored: Uint8Array): RecordHash {
  return addHashed(tracker, key, stored, hashRecord(key, stored));
}

/** Like `addRecord`, with a precomputed hash. */
export function addHashed(
  tracker: RecordTracker,
  key: string,
  stored: Uint8Array,
  hash: Hash64,
): RecordHash {
  tracker.dirty.set(key, stored);
  tracker.sum = addHash(tracker.sum, hash);
  return { hashA: hash.a, hashB: hash.b };
}

/** Replaces a record's bytes. `before` must be the bytes currently in memory. */
export function replaceRecord(
  tracker: RecordTracker,
  key: string,
  lastHash: RecordHash,
  before: Uint8Array,
  after: Uint8Array,
): void {
  verifyAndSubtract(tracker, key, lastHash, before);
  setHash(lastHash, hashRecord(key, after));
  tracker.sum = addHash(tracker.sum, { a: lastHash.hashA, b: lastHash.hashB });
  tracker.dirty.set(key, after);
}

/** Verifies and deletes a record. */
export function deleteRecord(
  tracker: RecordTracker,
  key: string,
  lastHash: RecordHash,
  stored: Uint8Array,
): void {
  verifyRecord(tracker, key, lastHash, stored);
  deleteUnverified(tracker, key, lastHash);
}

/** Deletes a record whose bytes are not in memory. The disk scrubber verifies such records. */
export function deleteUnverified(tracker: RecordTracker, key: string, lastHash: RecordHash): void {
  subtractHash(tracker, lastHash);
  tracker.dirty.set(key, undefined);
}

/** Subtracts a record from the sum without deleting it from the state store. */
export function subtractHash(tracker: RecordTracker, lastHash: RecordHash): void {
  tracker.sum = addHash(tracker.sum, { a: -lastHash.hashA, b: -lastHash.hashB });
}

/** Verifies the record before subtracting it, so that an overwrite cannot hide corruption. */
function verifyAndSubtract(
  tracker: RecordTracker,
  key: string,
  lastHash: RecordHash,
  stored: Uint8Array,
): void {
  verifyRecord(tracker, key, lastHash, stored);
  subtractHash(tracker, lastHash);
}

/** Rehashes the bytes in memory. Returns false and records the corruption if they have changed. */
export function verifyRecord(
  tracker: RecordTracker,
  key: string,
  lastHash: RecordHash,
  stored: Uint8Array,
): boolean {
  const actual = hashRecord(key, stored);
  if (actual.a === lastHash.hashA && actual.b === lastHash.hashB) return true;
  const difference = { a: actual.a - lastHash.hashA, b: actual.b - lastHash.hashB };
  tracker.sum = addHash(tracker.sum, difference);
  // Hash under a different key, so that this term cannot cancel the change to `sum`.
  tracker.corruption = addHash(tracker.corruption, hashRecord(`damage/${key}`, stored));
  setHash(lastHash, actual);
  return false;
}

function setHash(lastHash: RecordHash, hash: Hash64): void {
  lastHash.hashA = hash.a;
  lastHash.hashB = hash.b;
}

export function takeDirtyRecords(tracker: RecordTracker): readonly StoredRecord[] {
  const records: StoredRecord[] = [];
  tracker.dirty.forEach((value, key) => records.push({ key, value }));
  tracker.dirty = new Map();
  return records;
}
