// Formats the measurements as a table with one row for each sample and shape.
import { flagsOf, type Measurement } from './flags.ts';

export interface Row {
  readonly label: string;
  readonly shape: string;
  /** By ascending size. */
  readonly measurements: Measurement[];
  readonly errors: string[];
}

/**
 * A failed sample is flagged too, because its cost is unknown. Only the last step counts as growth:
 * an earlier one may just exceed a cache, which raises the cost of each item once.
 */
export const flagsOfRow = ({ measurements, errors }: Row): readonly string[] => [
  ...errors,
  ...measurements.flatMap((one) =>
    flagsOf(one, one === measurements.at(-1) ? measurements.at(-2) : undefined).map(
      (flag) => `at ${one.size}: ${flag}`,
    ),
  ),
];

const COLUMNS = {
  result: 'result',
  nodeMs: 'node CPU, ms',
  firstNodeMs: 'the same in the first run',
  blockMs: 'longest block, ms',
  nodeMegabytes: 'node peak, MB',
  clientMs: 'client CPU, ms',
  clientMegabytes: 'client peak, MB',
} as const;

function cellsOf({ label, shape, measurements }: Row): readonly string[] {
  const figures = (Object.keys(COLUMNS) as (keyof typeof COLUMNS)[]).map((name) =>
    measurements.flatMap((one) => one[name]?.toFixed(0) ?? []).join(' / '),
  );
  return [`\`${label}\``, shape, measurements[0]?.unit ?? '', ...figures];
}

const line = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`;

const highestCost = ({ measurements }: Row): number =>
  Math.max(0, ...measurements.map(({ nodeMs, clientMs = 0 }) => nodeMs + clientMs));

/** The table in Markdown, and then the flagged samples, the most expensive first. */
export function report(rows: readonly Row[], sizes: readonly number[]): string {
  const headings = ['operation', 'services', 'unit', ...Object.values(COLUMNS)];
  const flagged = rows
    .filter((row) => flagsOfRow(row).length > 0)
    .toSorted((one, other) => highestCost(other) - highestCost(one));
  return [
    `Each cell has the figures at ${sizes.join(' / ')} instances.\n`,
    line(headings),
    line(headings.map(() => '---')),
    ...rows.map((row) => line(cellsOf(row))),
    '',
    ...flagged.map((row) => `FLAGGED ${row.label} (${row.shape}): ${flagsOfRow(row).join('; ')}`),
    `${flagged.length} of ${rows.length} rows are flagged.\n`,
  ].join('\n');
}
