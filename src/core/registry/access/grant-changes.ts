// Audit log of grants: the most recent changes in log order, each with its actor, time and source
// address. Entries are replicated records, so all nodes keep the same ones. Requires command level
// 8.
import type { GrantChangeQuery } from '../contract.ts';
import {
  type GrantChange,
  type GrantChangeFilterFields,
  grantChangeKey,
  loadGrantChange,
  loadGrantChangeHead,
  storeGrantChange,
} from '../codec/grant-change-codec.ts';
import {
  type RecordHash,
  addRecord,
  hashLoadedRecord,
  type RecordTracker,
  deleteRecord,
} from '../record-tracker.ts';

/** All nodes must apply the same two limits, so changing either requires a new command level. */
const MAX_CHANGES = 10_000;
const MAX_LOG_BYTES = 16 << 20;

interface StoredChange extends RecordHash, GrantChangeFilterFields {
  readonly key: string;
  readonly stored: Uint8Array;
}

export interface GrantChanges {
  /** Oldest first. */
  readonly entries: StoredChange[];
  /** Total size of the stored records. */
  bytes: number;
}

export const emptyGrantChanges = (): GrantChanges => ({ entries: [], bytes: 0 });

/** Appends a change and evicts the oldest ones beyond the limits. */
export function appendGrantChange(
  changes: GrantChanges,
  tracker: RecordTracker,
  change: GrantChange,
): void {
  const { revision, name, atMs, issued } = change;
  const key = grantChangeKey(revision);
  const stored = storeGrantChange(change);
  const hash = addRecord(tracker, key, stored);
  changes.entries.push({ revision, name, atMs, issued, key, stored, ...hash });
  changes.bytes += stored.length;
  while (changes.entries.length > MAX_CHANGES || changes.bytes > MAX_LOG_BYTES) {
    const oldest = changes.entries.shift();
    if (oldest === undefined) return;
    deleteRecord(tracker, oldest.key, oldest, oldest.stored);
    changes.bytes -= oldest.stored.length;
  }
}

/** Loads one record from a state store or snapshot, in any order. Retains `stored`. */
export function loadStoredChange(
  changes: GrantChanges,
  tracker: RecordTracker,
  key: string,
  stored: Uint8Array,
): void {
  const head = loadGrantChangeHead(key, stored);
  const entry = { ...head, key, stored, ...hashLoadedRecord(tracker, key, stored) };
  // Records arrive in key order or close to it, so search from the end.
  const before = changes.entries.findLastIndex((one) => one.revision < head.revision);
  changes.entries.splice(before + 1, 0, entry);
  changes.bytes += stored.length;
}

/** Returns the matching changes, newest first. */
export function findGrantChanges(
  { entries }: GrantChanges,
  { name, sinceMs, beforeRevision, limit }: GrantChangeQuery,
): readonly GrantChange[] {
  const found: GrantChange[] = [];
  for (let at = entries.length - 1; at >= 0 && found.length < limit; at--) {
    const one = entries[at];
    if (one === undefined || one.revision >= beforeRevision || one.atMs < sinceMs) continue;
    if (name === '' || one.name === name || one.issued?.includes(name))
      found.push(loadGrantChange(one.key, one.stored));
  }
  return found;
}

export const oldestChangeMs = ({ entries }: GrantChanges): number => entries[0]?.atMs ?? 0;
