// Fits a table of `top` into a narrow terminal by shortening its names.
import { sharedPrefixes } from '../../../shared/text/shared-prefix.ts';
import { formatTable, truncateLine } from '../output/table.ts';

export type Cells = readonly (string | number)[];

interface Layout {
  /** The terminal's width. */
  readonly columns: number;
  /** The heading of the last of the leading columns, which contain names. */
  readonly lastName: string;
  /** The heading of the first column that need not fit. */
  readonly firstOptional: string;
}

/** Formats a table, and shortens the longest names until the required columns fit. */
export function fitTable(
  headings: readonly string[],
  rows: readonly Cells[],
  { columns, lastName, firstOptional }: Layout,
): string {
  const names = headings.indexOf(lastName) + 1;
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
    // That heading follows a gap of two columns, one of which the ellipsis needs.
    if (text.indexOf(firstOptional.toUpperCase()) <= columns + 1 || width <= 4) return text;
  }
}

/** Cuts the prefix that a name shares with similar names first, and only then its end. */
function shorten(name: string, prefixLength: number, width: number): string {
  const rest = name.slice(prefixLength);
  const prefix = truncateLine(name.slice(0, prefixLength), Math.max(1, width - rest.length));
  return truncateLine(prefix + rest, width);
}
