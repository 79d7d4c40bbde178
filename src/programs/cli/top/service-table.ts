// The table of services in `top`.
import { printable } from '../../../shared/text/printable.ts';
import { CATEGORIES, type Category } from '../../../shared/model/condition.ts';
import { serviceRank, serviceState } from '../../../shared/model/service-state.ts';
import { type Cells, fitTable } from './fit-table.ts';
import { countsOf, type ServiceRow, totalCount } from './instance-tracker.ts';

/** Most clusters have no standby, and so no column for it. */
export const categoriesOf = (services: readonly ServiceRow[]): readonly Category[] =>
  CATEGORIES.filter((one) => one !== 'standby' || services.some(({ states }) => states[one] > 0));

export const serviceHeadings = (categories: readonly Category[]): readonly string[] => [
  'namespace',
  'service',
  ...categories,
  'versions',
  'zones',
];

/** Replace the headings of CATEGORIES in a terminal of fewer than 80 columns. */
const SHORT_HEADINGS = new Map([
  ['healthy', 'ok'],
  ['standby', 'stby'],
  ['starting', 'start'],
  ['draining', 'drain'],
  ['maintenance', 'maint'],
  ['failing', 'fail'],
]);

export const outagesFirst = (a: ServiceRow, b: ServiceRow): number =>
  serviceRank(countsOf(a)) - serviceRank(countsOf(b));

export const serviceCells = (one: ServiceRow, categories: readonly Category[]): Cells => [
  one.namespace,
  one.service_name,
  ...categories.map((state) =>
    state === 'healthy' && totalCount(one) === 0 ? serviceState(countsOf(one)) : one.states[state],
  ),
  one.versions.join(','),
  one.zones.join(','),
];

/** Replaces the zero counts of an empty service with the cause, so that it fits any terminal. */
export const withCause = (line: string, cause = ''): string =>
  cause === ''
    ? line
    : line.replace(/(?<= down| stopped)(?: +0)+ *$/, () => `  ${printable(cause)}`);

/** Formats the services, and shortens the longest names until all counts fit in `columns`. */
export function fitServices(
  full: readonly string[],
  rows: readonly Cells[],
  columns: number,
): string {
  const headings = columns < 80 ? full.map((one) => SHORT_HEADINGS.get(one) ?? one) : full;
  return fitTable(headings, rows, { columns, lastName: 'service', firstOptional: 'versions' });
}
