// Searches the console's copy of the registry. A service or host that matches by name is listed
// without its instances. The others are listed with their matching instances.
import type { Catalogue } from './catalogue.ts';
import type { Entry, Group, Row } from './group.ts';
import { type DisplayStatus, displayStatus } from './display-status.ts';
import { GROUP_COLUMNS, sortRows } from './sorting.ts';

export interface SearchQuery {
  /** Search terms. All must match, in any order. */
  readonly text: string;
  readonly status: DisplayStatus | undefined;
  readonly sort: string;
}

export const wordsOf = (text: string): readonly string[] =>
  text.toLowerCase().split(/\s+/).filter(Boolean);

export function findRows<Item extends Group>(
  catalogue: Catalogue,
  groups: readonly Item[],
  { text, status, sort }: SearchQuery,
): readonly Row<Item>[] {
  const words = wordsOf(text);
  const query = `${status} ${text}`;
  const rows: Row<Item>[] = [];
  for (const group of sortRows<Item>(groups, sort, GROUP_COLUMNS)) {
    if (group.found?.query !== query)
      group.found = { query, rows: rowsOf(catalogue, group, words, status) };
    for (const row of group.found.rows) rows.push(row as Row<Item>);
  }
  return rows;
}

function rowsOf(
  catalogue: Catalogue,
  group: Group,
  words: readonly string[],
  status: DisplayStatus | undefined,
): readonly Row<Group>[] {
  const row = { kind: 'group', key: group.key, group } as const;
  if (status === undefined && words.every((word) => group.key.includes(word))) return [row];
  if (status !== undefined && group.counts[status] === 0) return [];
  const found = findEntries(catalogue.entries(group), words, status);
  if (found.length === 0) return [];
  return [
    row,
    ...found.map((entry) => ({ kind: 'instance', key: `${entry.key} `, entry }) as const),
  ];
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
