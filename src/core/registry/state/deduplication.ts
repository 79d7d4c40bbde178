// Deduplication table (guarantee G4). A retried request_id gets the first result, within a window
// bounded by registry time and entry count. Entries are evicted while commands are applied, so the
// table is identical on all nodes. A full table evicts from the team that has the most.
import { largestGroup } from '../../../shared/scheduling/owner-counts.ts';
import { assert } from '../../../shared/lib/assert.ts';
import type { RegistryLimits } from '../model/command.ts';
import {
  loadDeduplicationEntry,
  type StoredDeduplicationEntry,
  storeDeduplicationEntry,
} from '../codec/record-codec.ts';
import {
  type RecordHash,
  addRecord,
  hashLoadedRecord,
  type RecordTracker,
  deleteRecord,
} from '../catalog/record-tracker.ts';

/** Maximum number of expired entries evicted per command, to bound latency after an idle period. */
const EVICTIONS_PER_COMMAND = 64;

interface DeduplicationEntry extends RecordHash {
  readonly key: string;
  readonly stored: Uint8Array;
  /** When the result was produced. */
  readonly registryTimeMs: number;
  readonly sequence: number;
  older: DeduplicationEntry | undefined;
  newer: DeduplicationEntry | undefined;
  readonly team: TeamEntries;
  olderOfTeam: DeduplicationEntry | undefined;
  newerOfTeam: DeduplicationEntry | undefined;
}

/** A second list through the entries of one team. Those without a team share the name ''. */
interface TeamEntries {
  readonly name: string;
  size: number;
  oldest: DeduplicationEntry | undefined;
  newest: DeduplicationEntry | undefined;
}

/** A map plus a doubly linked list in insertion order. */
export interface DeduplicationTable {
  readonly byKey: Map<string, DeduplicationEntry>;
  readonly teams: Map<string, TeamEntries>;
  oldest: DeduplicationEntry | undefined;
  newest: DeduplicationEntry | undefined;
}

export function emptyDeduplicationTable(): DeduplicationTable {
  return { byKey: new Map(), teams: new Map(), oldest: undefined, newest: undefined };
}

/** Returns the entry for `key` unless it has expired. */
export function findResult(
  table: DeduplicationTable,
  limits: RegistryLimits,
  key: string,
  nowMs: number,
): StoredDeduplicationEntry | undefined {
  const entry = table.byKey.get(key);
  if (entry === undefined || isExpired(entry, limits, nowMs)) return undefined;
  return loadDeduplicationEntry(entry.stored);
}

function isExpired(entry: DeduplicationEntry, limits: RegistryLimits, nowMs: number): boolean {
  return nowMs - entry.registryTimeMs >= limits.dedupWindowMs;
}

/**
 * Stores a result, replacing an expired entry with the same key, and evicts the oldest entries
 * beyond the limit.
 */
export function storeResult(
  table: DeduplicationTable,
  tracker: RecordTracker,
  limits: RegistryLimits,
  key: string,
  fields: Omit<StoredDeduplicationEntry, 'sequence'>,
): void {
  const outdated = table.byKey.get(key);
  if (outdated !== undefined) evict(table, tracker, outdated);
  // The sequence number is derived from the newest entry. A separate counter could not be restored
  // after a restart with an empty table, so nodes would diverge.
  const sequence = (table.newest?.sequence ?? 0) + 1;
  const { fingerprint, grant, team, serviceName, result, registryTimeMs } = fields;
  const entry = { fingerprint, grant, team, serviceName, result, registryTimeMs, sequence };
  const stored = storeDeduplicationEntry(entry);
  linkNewest(table, addEntry(table, key, stored, entry, addRecord(tracker, key, stored)));
  while (table.byKey.size > limits.dedupEntries && table.oldest !== undefined) {
    // Searching the teams for each entry would block the event loop after the limit was lowered.
    const isLast = table.byKey.size === limits.dedupEntries + 1;
    const largest = isLast ? largestGroup(table.teams, table.oldest.team.name) : undefined;
    evict(table, tracker, largest?.oldest ?? table.oldest);
  }
}

/** Evicts expired entries, oldest first, up to EVICTIONS_PER_COMMAND. */
export function evictExpired(
  table: DeduplicationTable,
  tracker: RecordTracker,
  limits: RegistryLimits,
  nowMs: number,
): void {
  for (let evicted = 0; evicted < EVICTIONS_PER_COMMAND; evicted++) {
    const oldest = table.oldest;
    if (oldest === undefined || !isExpired(oldest, limits, nowMs)) return;
    evict(table, tracker, oldest);
  }
}

/** Loads entries from a state store or snapshot, in any order. */
export interface DeduplicationLoader {
  add(key: string, value: Uint8Array): void;
  /** Restores the insertion order. Call after the last `add`. */
  finish(): void;
}

// Entries arrive in key order but must be linked in sequence order. Sequence numbers are nearly
// contiguous, so a bucket sort with buckets of this size orders a full table in a few milliseconds.
// A comparison sort would block the event loop.
const BUCKET_SIZE = 1024;

export function deduplicationLoader(
  table: DeduplicationTable,
  tracker: RecordTracker,
): DeduplicationLoader {
  const buckets = new Map<number, DeduplicationEntry[]>();
  return {
    add(key, value) {
      const stored = new Uint8Array(value);
      const hash = hashLoadedRecord(tracker, key, stored);
      const entry = addEntry(table, key, stored, loadDeduplicationEntry(stored), hash);
      const { sequence } = entry;
      const number = Math.floor(sequence / BUCKET_SIZE);
      let bucket = buckets.get(number);
      if (bucket === undefined) {
        bucket = [];
        buckets.set(number, bucket);
      }
      const at = sequence % BUCKET_SIZE;
      assert(bucket[at] === undefined, 'a sequence number must occur only once');
      bucket[at] = entry;
    },
    finish() {
      for (const number of [...buckets.keys()].toSorted((left, right) => left - right)) {
        // forEach skips holes.
        buckets.get(number)?.forEach((entry) => linkNewest(table, entry));
      }
      buckets.clear();
    },
  };
}

/** The caller links the entry. */
function addEntry(
  table: DeduplicationTable,
  key: string,
  stored: Uint8Array,
  entry: StoredDeduplicationEntry,
  hash: RecordHash,
): DeduplicationEntry {
  const { registryTimeMs, sequence, team: name = '' } = entry;
  const { hashA, hashB } = hash;
  const team = table.teams.get(name) ?? { name, size: 0, oldest: undefined, newest: undefined };
  if (team.size++ === 0) table.teams.set(name, team);
  const added = {
    key,
    stored,
    registryTimeMs,
    sequence,
    hashA,
    hashB,
    team,
    older: undefined,
    newer: undefined,
    olderOfTeam: undefined,
    newerOfTeam: undefined,
  };
  table.byKey.set(key, added);
  return added;
}

function linkNewest(table: DeduplicationTable, added: DeduplicationEntry): void {
  added.older = table.newest;
  if (table.newest === undefined) table.oldest = added;
  else table.newest.newer = added;
  table.newest = added;
  const { team } = added;
  added.olderOfTeam = team.newest;
  if (team.newest === undefined) team.oldest = added;
  else team.newest.newerOfTeam = added;
  team.newest = added;
}

function evict(table: DeduplicationTable, tracker: RecordTracker, entry: DeduplicationEntry): void {
  if (entry.older === undefined) table.oldest = entry.newer;
  else entry.older.newer = entry.newer;
  if (entry.newer === undefined) table.newest = entry.older;
  else entry.newer.older = entry.older;
  const { team, olderOfTeam, newerOfTeam } = entry;
  if (olderOfTeam === undefined) team.oldest = newerOfTeam;
  else olderOfTeam.newerOfTeam = newerOfTeam;
  if (newerOfTeam === undefined) team.newest = olderOfTeam;
  else newerOfTeam.olderOfTeam = olderOfTeam;
  if (--team.size === 0) table.teams.delete(team.name);
  // A removed entry must not keep its neighbours from being garbage collected.
  entry.older = entry.olderOfTeam = undefined;
  entry.newer = entry.newerOfTeam = undefined;
  table.byKey.delete(entry.key);
  deleteRecord(tracker, entry.key, entry, entry.stored);
}
