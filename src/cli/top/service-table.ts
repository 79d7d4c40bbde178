// The table of services in `top`, and how it fits a narrow terminal.
import { sharedPrefixes } from '../../lib/shared-prefix.ts';
import { CATEGORIES } from '../../model/condition.ts';
import { formatTable, truncateLine } from '../output/table.ts';
import type { ServiceRow } from './instance-tracker.ts';

export type Cells = readonly (string | number)[];

export const SERVICE_HEADINGS = [
  'namespace',
  'service',
  ...CATEGORIES,
  'versions',
  'zones',
] as const;

/** Replace the headings of CATEGORIES in a terminal of fewer than 80 columns. */
const SHORT_CATEGORIES = ['ok', 'start', 'drain', 'maint', 'fail'];

export const totalCount = (one: ServiceRow): number =>
  one.healthy + one.starting + one.draining + one.unhealthy;

export const serviceCells = (one: ServiceRow): Cells => [
  one.namespace,
  one.service_name,
  ...CATEGORIES.map((state) =>
    state === 'healthy' && totalCount(one) === 0 ? 'down' : one.states[state],
  ),
  one.versions.join(','),
  one.zones.join(','),
];

/** Formats the services, and shortens the longest names until all counts fit in `columns`. */
export function fitServices(
  full: readonly string[],
  rows: readonly Cells[],
  columns: number,
): string {
  const names = full.indexOf('service') + 1;
  const headings =
    columns < 80 ? full.toSpliced(names, CATEGORIES.length, ...SHORT_CATEGORIES) : full;
  const prefixes = Array.from({ length: names }, (_, at) =>
    sharedPrefixes([...new Set(rows.map((row) => String(row[at])))]),
  );
  const cut = (cells: Cells, width: number): readonly string[] =>
    cells
      .map(String)
      .map((cell, at) => (at < names ? shorten(cell, prefixes[at]?.get(cell) ?? 0, width) : cell));
  for (let width = columns; ; width--) {
    const text = formatTable(
      cut(headings, width),
      rows.map((row) => cut(row, width)),
    );
    // The versions follow the counts and a gap of two columns, one of which the ellipsis needs.
    if (text.indexOf('VERSIONS') <= columns + 1 || width <= 4) return text;
  }
}

/** Cuts the prefix that a name shares with similar names first, and only then its end. */
function shorten(name: string, prefixLength: number, width: number): string {
  const rest = name.slice(prefixLength);
  const prefix = truncateLine(name.slice(0, prefixLength), Math.max(1, width - rest.length));
  return truncateLine(prefix + rest, width);
}
