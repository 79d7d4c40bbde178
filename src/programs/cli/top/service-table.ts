// The table of services in `top`.
import { printable } from '../../../shared/text/printable.ts';
import { CATEGORIES } from '../../../shared/model/condition.ts';
import { outageRank } from '../../../shared/model/outage.ts';
import { type Cells, fitTable } from './fit-table.ts';
import type { ServiceRow } from './instance-tracker.ts';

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

const rankOf = (one: ServiceRow): number =>
  outageRank(one.states.healthy, totalCount(one), one.last_instance);

export const outagesFirst = (a: ServiceRow, b: ServiceRow): number => rankOf(a) - rankOf(b);

export const serviceCells = (one: ServiceRow): Cells => [
  one.namespace,
  one.service_name,
  ...CATEGORIES.map((state) =>
    state === 'healthy' && totalCount(one) === 0 ? 'down' : one.states[state],
  ),
  one.versions.join(','),
  one.zones.join(','),
];

/** Replaces the zero counts of an empty service with the cause, so that it fits any terminal. */
export const withCause = (line: string, cause = ''): string =>
  cause === '' ? line : line.replace(/(?<= down)(?: +0)+ *$/, () => `  ${printable(cause)}`);

/** Formats the services, and shortens the longest names until all counts fit in `columns`. */
export function fitServices(
  full: readonly string[],
  rows: readonly Cells[],
  columns: number,
): string {
  const names = full.indexOf('service') + 1;
  const headings =
    columns < 80 ? full.toSpliced(names, CATEGORIES.length, ...SHORT_CATEGORIES) : full;
  return fitTable(headings, rows, { columns, lastName: 'service', firstOptional: 'versions' });
}
