// Plain-text tables without borders, so that they work with cut and grep.
import { createRequire } from 'node:module';
import { printable } from '../../../shared/text/printable.ts';

const GAP = '  ';

export function formatTable(
  headings: readonly string[],
  rows: readonly (readonly (string | number)[])[],
): string {
  const lines = [
    headings.map((heading) => heading.toUpperCase()),
    ...rows.map((row) => row.map((cell) => printable(String(cell)))),
  ];
  const widths = headings.map(() => 0);
  const sizes = lines.map((line) => line.map(displayWidth));
  for (const line of sizes) {
    for (const [column, width] of line.entries()) {
      widths[column] = Math.max(widths[column] ?? 0, width);
    }
  }
  const padded = (cell: string, row: number, column: number): string =>
    cell + ' '.repeat((widths[column] ?? 0) - (sizes[row]?.[column] ?? 0));
  return lines
    .map((line, row) =>
      line
        .map((cell, column) => padded(cell, row, column))
        .join(GAP)
        .trimEnd(),
    )
    .join('\n');
}

/** A column with its heading. It is omitted if `isShown` is false. */
export type Column<Row> = readonly [
  heading: string,
  cell: (row: Row, position: number) => string | number,
  isShown?: boolean,
];

export function formatColumns<Row>(rows: readonly Row[], columns: readonly Column<Row>[]): string {
  const shown = columns.filter(([, , isShown = true]) => isShown);
  return formatTable(
    shown.map(([heading]) => heading),
    rows.map((row, position) => shown.map(([, cell]) => cell(row, position))),
  );
}

let library: typeof import('string-width') | undefined;

/** Loads the library on first use, because its Unicode tables are slow to build. */
function stringWidth(text: string): number {
  library ??= createRequire(import.meta.url)('string-width') as typeof import('string-width');
  return library.default(text);
}

/** Display width in terminal columns: CJK characters and emoji take two. ASCII has a fast path. */
const displayWidth = (text: string): number =>
  /^[ -~]*$/.test(text) ? text.length : stringWidth(text);

/** Truncates a line to `width` terminal columns, and marks the cut with an ellipsis. */
export function truncateLine(line: string, width: number): string {
  if (displayWidth(line) <= width) return line;
  let [cut, used] = ['', 1];
  for (const character of line) {
    used += displayWidth(character);
    if (used > width) break;
    cut += character;
  }
  return width < 1 ? '' : `${cut}…`;
}
