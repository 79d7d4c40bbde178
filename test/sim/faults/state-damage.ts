// Corrupts the state store: a changed or missing record, unreadable files, a stale copy or one from
// another node, or a received snapshot that is not installed yet.
import type { Random } from '../../../src/shared/lib/random.ts';
import { hashOfRecords } from '../../support/records-hash.ts';
import { copyOf, type MemoryState } from '../../support/memory-state-store.ts';

export const stateDamages = [
  'record',
  'deleteStateRecord',
  'sealed',
  'otherSealed',
  'unreadable',
  'old',
  'other',
] as const;
export type StateDamage = (typeof stateDamages)[number];

/** A state store and the incarnation recorded in it. */
export interface OwnedState {
  readonly state: MemoryState;
  readonly owner: string;
}

/**
 * Returns a description of the corruption, or undefined if this kind is not applicable. The caller
 * handles substituted copies and read errors.
 */
export function damageRecords(
  how: 'record' | 'deleteStateRecord' | 'sealed',
  { records, sealed }: MemoryState,
  random: Random,
): string | undefined {
  const content = how === 'sealed' ? sealed?.content.records : records;
  const keys = [...(content ?? [])].filter(([, { length }]) => length > 0).map(([key]) => key);
  const key = keys[random.integer(0, keys.length)];
  const value = key === undefined ? undefined : content?.get(key);
  if (content === undefined || key === undefined || value === undefined) return undefined;
  if (how === 'deleteStateRecord') {
    content.delete(key);
    return `the record ${key} is gone`;
  }
  const changed = value.slice();
  const at = random.integer(0, changed.length);
  changed[at] = (changed[at] ?? 0) ^ (1 << random.integer(0, 8));
  content.set(key, changed);
  return `byte ${at} of the record ${key} has a flipped bit`;
}

/** Whether the records match the hash stored with them. */
export function isIntact({ records, last }: MemoryState): boolean {
  if (last === undefined) return records.size === 0;
  const content = [...records].map(([key, value]) => ({ key, value }));
  return hashOfRecords(content, last.meta) === last.meta.hash;
}

export function copied({ state, owner }: OwnedState): OwnedState {
  return { state: copyOf(state), owner };
}
