// Searches the console's copy of the registry. A service that matches by name is listed without its
// instances. Other services are listed with their matching instances.
import type { Catalogue, Entry, Service } from './catalogue.ts';
import { type DisplayStatus, displayStatus } from './display-status.ts';

export interface SearchQuery {
  /** Search terms. All must match, in any order. */
  readonly text: string;
  readonly status: DisplayStatus | undefined;
}

export type Row =
  | { readonly kind: 'service'; readonly key: string; readonly service: Service }
  | { readonly kind: 'instance'; readonly key: string; readonly entry: Entry };

const wordsOf = (text: string): readonly string[] =>
  text.toLowerCase().split(/\s+/).filter(Boolean);

export function findRows(catalogue: Catalogue, { text, status }: SearchQuery): readonly Row[] {
  const words = wordsOf(text);
  const rows: Row[] = [];
  for (const service of catalogue.services()) {
    const row = { kind: 'service', key: service.key, service } as const;
    if (status === undefined && matchesName(service, words)) {
      rows.push(row);
      continue;
    }
    if (status !== undefined && service.counts[status] === 0) continue;
    const found = findEntries(catalogue.entries(service), words, status);
    if (found.length === 0) continue;
    rows.push(row);
    for (const entry of found) rows.push({ kind: 'instance', key: `${entry.key} `, entry });
  }
  return rows;
}

const matchesName = ({ key }: Service, words: readonly string[]): boolean =>
  words.every((word) => key.includes(word));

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
