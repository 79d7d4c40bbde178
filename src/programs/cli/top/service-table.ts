// The table of services in `top`.
import { printable } from '../../../shared/text/printable.ts';
import { CATEGORIES, type Category, CONDITIONS } from '../../../shared/model/health/condition.ts';
import {
  serviceRank,
  type ServiceState,
  serviceState,
} from '../../../shared/model/health/service-state.ts';
import { type Cells, fitTable } from './fit-table.ts';
import { countsOf, type ServiceRow } from './instance-tracker.ts';

/** These have a column only while an instance is in them. */
const RARE = new Set<Category>(['standby', 'zero_share']);

export const categoriesOf = (services: readonly ServiceRow[]): readonly Category[] =>
  CATEGORIES.filter((one) => !RARE.has(one) || services.some(({ states }) => states[one] > 0));

export const serviceHeadings = (categories: readonly Category[]): readonly string[] => [
  'namespace',
  'service',
  ...categories.map((one) => (one === 'zero_share' ? CONDITIONS[one].label : one)),
  'versions',
  'zones',
];

/** Replace the headings of CATEGORIES in a terminal of fewer than 80 columns. */
const SHORT_HEADINGS = new Map([
  ['healthy', 'ok'],
  ['standby', 'stby'],
  [CONDITIONS.zero_share.label, '0%'],
  ['starting', 'start'],
  ['draining', 'drain'],
  ['maintenance', 'maint'],
  ['failing', 'fail'],
]);

export const outagesFirst = (a: ServiceRow, b: ServiceRow): number =>
  serviceRank(countsOf(a)) - serviceRank(countsOf(b));

/** The count of healthy instances, with the service's state unless that is healthy. */
function healthyCell(count: number, state: ServiceState): string | number {
  if (state === 'healthy') return count;
  return state === 'down' || state === 'stopped' ? state : `${count} (${state})`;
}

export const serviceCells = (
  one: ServiceRow,
  categories: readonly Category[],
  state = serviceState(countsOf(one)),
): Cells => [
  one.namespace,
  one.service_name,
  ...categories.map((category) =>
    category === 'healthy' ? healthyCell(one.states.healthy, state) : one.states[category],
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
