// The table of services in `top`.
import { CATEGORIES } from '../../../shared/model/condition.ts';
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
  return fitTable(headings, rows, { columns, lastName: 'service', firstOptional: 'versions' });
}
