// Searches the console's copy of the registry. A service or host that matches by name is listed
// without its instances. The others are listed with their matching instances.
import type { Catalogue } from './catalogue.ts';
import type { Entry, Group } from './group.ts';
import { type DisplayStatus, displayStatus } from './display-status.ts';
import { GROUP_COLUMNS, sortRows } from './sorting.ts';

export interface SearchQuery {
  /** Search terms. All must match, in any order. */
  readonly text: string;
  readonly status: DisplayStatus | undefined;
  readonly sort: string;
}

export type Row<Item extends Group> =
  | { readonly kind: 'group'; readonly key: string; readonly group: Item }
  | { readonly kind: 'instance'; readonly key: string; readonly entry: Entry };

export const wordsOf = (text: string): readonly string[] =>
  text.toLowerCase().split(/\s+/).filter(Boolean);

export function findRows<Item extends Group>(
  catalogue: Catalogue,
  groups: readonly Item[],
  { text, status, sort }: SearchQuery,
): readonly Row<Item>[] {
  const words = wordsOf(text);
  const rows: Row<Item>[] = [];
  for (const group of sortRows<Item>(groups, sort, GROUP_COLUMNS)) {
    const row = { kind: 'group', key: group.key, group } as const;
    if (status === undefined && words.every((word) => group.key.includes(word))) {
      rows.push(row);
      continue;
    }
    if (status !== undefined && group.counts[status] === 0) continue;
    const found = findEntries(catalogue.entries(group), words, status);
    if (found.length === 0) continue;
    rows.push(row);
    for (const entry of found) rows.push({ kind: 'instance', key: `${entry.key} `, entry });
  }
  return rows;
}

export function findEntries(
  entries: readonly Entry[],
  words: readonly string[],
  status: DisplayStatus | undefined,
): readonly Entry[] {
  if (words.length === 0 && status === undefined) return entries;
  return entries.filter(
    ({ searchText, instance, gone }) =>
      (status === undefined || (displayStatus(instance) === status && gone === undefined)) &&
      words.every((word) => searchText.includes(word)),
  );
}
