// Bookkeeping for replicated records: the set of dirty records since the last flush to the state
// store, and the running sum of record hashes.
import { addHash, type Hash64, hashRecord } from '../model/state-hash.ts';
import type { InstanceRecord, StoredRecord } from '../instance/types.ts';

/**
 * The hash of a record's key and bytes when last verified. The two halves of the Hash64 are stored
 * as separate fields, to save an object per instance.
 */
export interface RecordHash {
  hashA: number;
  hashB: number;
}

/** Every write of an instance's record must name the instance. */
type InstanceName = Pick<InstanceRecord, 'namespace' | 'instanceId'>;

export interface RecordTracker {
  /** Latest value by key, of all records but instances; undefined means deleted. */
  dirty: Map<string, Uint8Array | undefined>;
  /**
   * By namespace and id, not by key: V8 interns each new string that a Map is given, which is slow,
   * and the catalogue's maps have already interned these.
   */
  dirtyInstances: Map<string, Map<string, StoredRecord>>;
  dirtyInstanceCount: number;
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
  return {
    dirty: new Map(),
    dirtyInstances: new Map(),
    dirtyInstanceCount: 0,
    sum: ZERO,
    corruption: ZERO,
  };
}

function markDirty(
  tracker: RecordTracker,
  key: string,
  value: Uint8Array | undefined,
  instance: InstanceName | undefined,
): void {
  if (instance === undefined) return void tracker.dirty.set(key, value);
  const records = tracker.dirtyInstances.getOrInsertComputed(instance.namespace, () => new Map());
  const { size } = records;
  tracker.dirtyInstanceCount += records.set(instance.instanceId, { key, value }).size - size;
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
export function addRecord(
  tracker: RecordTracker,
  key: string,
  stored: Uint8Array,
  instance?: InstanceName,
): RecordHash {
  return addHashed(tracker, key, stored, hashRecord(key, stored), instance);
}

/** Like `addRecord`, with a precomputed hash. */
export function addHashed(
  tracker: RecordTracker,
  key: string,
  stored: Uint8Array,
  hash: Hash64,
  instance?: InstanceName,
): RecordHash {
  markDirty(tracker, key, stored, instance);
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
  instance?: InstanceName,
): void {
  verifyAndSubtract(tracker, key, lastHash, before);
  setHash(lastHash, hashRecord(key, after));
  tracker.sum = addHash(tracker.sum, { a: lastHash.hashA, b: lastHash.hashB });
  markDirty(tracker, key, after, instance);
}

/** Verifies and deletes a record. */
export function deleteRecord(
  tracker: RecordTracker,
  key: string,
  lastHash: RecordHash,
  stored: Uint8Array,
  instance?: InstanceName,
): void {
  verifyRecord(tracker, key, lastHash, stored);
  deleteUnverified(tracker, key, lastHash, instance);
}

/** Deletes a record whose bytes are not in memory. The disk scrubber verifies such records. */
export function deleteUnverified(
  tracker: RecordTracker,
  key: string,
  lastHash: RecordHash,
  instance?: InstanceName,
): void {
  subtractHash(tracker, lastHash);
  markDirty(tracker, key, undefined, instance);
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
  for (const byId of tracker.dirtyInstances.values()) byId.forEach((one) => records.push(one));
  tracker.dirty = new Map();
  tracker.dirtyInstances = new Map();
  tracker.dirtyInstanceCount = 0;
  return records;
}
