// Audit log of grants: the most recent changes in log order, each with its actor, time and source
// address. Entries are replicated records, so all nodes keep the same ones. Requires command level
// 8.
import { GRANT_AUTHORS_LEVEL } from '../../../shared/model/levels/replay-levels.ts';
import type { GrantChangeQuery } from '../catalog/contract.ts';
import {
  type GrantChange,
  grantChangeKey,
  loadGrantChange,
  storeGrantChange,
} from '../codec/grant-change-codec.ts';
import {
  type RecordHash,
  addRecord,
  hashLoadedRecord,
  type RecordTracker,
  deleteRecord,
} from '../catalog/record-tracker.ts';

interface Size {
  count: number;
  bytes: number;
}

/** All nodes must apply the same limits, so changing one requires a new command level. */
const LOG_LIMIT: Size = { count: 10_000, bytes: 16 << 20 };
/** What a team keeps even if the log is full. */
const TEAM_SHARE: Size = { count: 500, bytes: 512 << 10 };

const ADMINISTRATORS = '';

interface StoredChange extends RecordHash, Pick<GrantChange, 'revision' | 'atMs'> {
  /** The grants in whose history the change appears. */
  readonly names: readonly string[];
  /** The issuer, if it made the change, and otherwise ADMINISTRATORS. */
  readonly owner: string;
  readonly key: string;
  readonly stored: Uint8Array;
}

export interface GrantChanges {
  /** Oldest first. */
  readonly entries: StoredChange[];
  readonly total: Size;
  readonly byOwner: Map<string, Size>;
}

export const emptyGrantChanges = (): GrantChanges => ({
  entries: [],
  total: { count: 0, bytes: 0 },
  byOwner: new Map(),
});

function summarize(
  change: GrantChange,
): Pick<StoredChange, 'revision' | 'atMs' | 'names' | 'owner'> {
  const { revision, atMs, name, actor, issued = [], revoked = [] } = change;
  const issuer = (change.after ?? change.before)?.issuer;
  const names = [name].concat(issuer ?? [], issued, revoked);
  return { revision, atMs, names, owner: actor === issuer ? issuer : ADMINISTRATORS };
}

/** Adds or subtracts an entry's size, and returns that of its owner. */
function account({ total, byOwner }: GrantChanges, entry: StoredChange, sign: 1 | -1): Size {
  const owned = byOwner.get(entry.owner) ?? { count: 0, bytes: 0 };
  for (const size of [total, owned]) {
    size.count += sign;
    size.bytes += sign * entry.stored.length;
  }
  if (owned.count === 0) byOwner.delete(entry.owner);
  else byOwner.set(entry.owner, owned);
  return owned;
}

const exceeds = (size: Size, limit: Size): boolean =>
  size.count > limit.count || size.bytes > limit.bytes;

/**
 * Appends a change. That of a team evicts only the team's oldest entries. Administrators have the
 * whole limit for their own, and evict from the start, which also removes those of former teams.
 */
export function appendGrantChange(
  changes: GrantChanges,
  tracker: RecordTracker,
  change: GrantChange,
  level: number,
): void {
  const { entries, total } = changes;
  const key = grantChangeKey(change.revision);
  const stored = storeGrantChange(change);
  const entry = { ...summarize(change), key, stored, ...addRecord(tracker, key, stored) };
  entries.push(entry);
  const owned = account(changes, entry, 1);
  const isDivided = level >= GRANT_AUTHORS_LEVEL;
  const isTeam = isDivided && entry.owner !== ADMINISTRATORS;
  const share = isTeam ? TEAM_SHARE : LOG_LIMIT;
  let kept = 0;
  let visited = 0;
  for (const one of entries) {
    if (!exceeds(total, LOG_LIMIT) || (isDivided && !exceeds(owned, share))) break;
    visited += 1;
    if (isTeam && one.owner !== entry.owner) entries[kept++] = one;
    else {
      deleteRecord(tracker, one.key, one, one.stored);
      account(changes, one, -1);
    }
  }
  entries.splice(kept, visited - kept);
}

/** Loads one record from a state store or snapshot, in any order. Retains `stored`. */
export function loadStoredChange(
  changes: GrantChanges,
  tracker: RecordTracker,
  key: string,
  stored: Uint8Array,
): void {
  const head = summarize(loadGrantChange(key, stored));
  const entry = { ...head, key, stored, ...hashLoadedRecord(tracker, key, stored) };
  // Records arrive in key order or close to it, so search from the end.
  const before = changes.entries.findLastIndex((one) => one.revision < head.revision);
  changes.entries.splice(before + 1, 0, entry);
  account(changes, entry, 1);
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
    if (name === '' || one.names.includes(name)) found.push(loadGrantChange(one.key, one.stored));
  }
  return found;
}

export const oldestChangeMs = ({ entries }: GrantChanges): number => entries[0]?.atMs ?? 0;
