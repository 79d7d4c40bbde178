// Sort orders of the console's tables. An order is a column name, with a leading `-` if reversed.
import { serviceRank } from '../../../shared/model/health/service-state.ts';
import { countsOf, type Entry, expiredIn, type Group, isEmptyService, isExpiry } from './group.ts';
import { displayStatus, type DisplayStatus } from './display-status.ts';
import { compareKeys, naturalKey } from './natural-order.ts';

/** Reads the value by which a column sorts. The first column is the default order. */
export type SortColumns<Row> = Readonly<Record<string, (row: Row) => string | number>>;

export interface Order {
  readonly column: string;
  readonly isReversed: boolean;
}

/** An unknown or empty order selects the default. */
export function parseOrder<Row>(sort: string, columns: SortColumns<Row>): Order {
  const column = sort.replace(/^-/, '');
  if (Object.hasOwn(columns, column)) return { column, isReversed: column !== sort };
  return { column: Object.keys(columns)[0] ?? '', isReversed: false };
}

/** The order after a click on a column's heading. */
export const nextOrder = ({ column, isReversed }: Order, clicked: string): string =>
  clicked === column && !isReversed ? `-${clicked}` : clicked;

/** A stable sort. Rows with an empty value come last in both directions. */
export function sortRows<Row>(
  rows: readonly Row[],
  sort: string,
  columns: SortColumns<Row>,
): readonly Row[] {
  const { column, isReversed } = parseOrder(sort, columns);
  const read = columns[column];
  // Most columns have few distinct values, so only those are sorted.
  const byKey = new Map<string | number, Row[]>();
  for (const row of rows) {
    const value = read?.(row) ?? '';
    const key = typeof value === 'string' ? naturalKey(value) : value;
    const equal = byKey.get(key);
    if (equal === undefined) byKey.set(key, [row]);
    else equal.push(row);
  }
  const keys = [...byKey.keys()].filter((key) => key !== '').toSorted(compareKeys);
  if (isReversed) keys.reverse();
  keys.push('');
  const sorted: Row[] = [];
  for (const key of keys) for (const row of byKey.get(key) ?? []) sorted.push(row);
  return sorted;
}

const STATUS_RANKS: Readonly<Record<DisplayStatus, number>> = {
  unhealthy: 0,
  maintenance: 1,
  draining: 2,
  starting: 3,
  zero_share: 4,
  healthy: 5,
  standby: 6,
};

export const INSTANCE_COLUMNS: SortColumns<Entry> = {
  state: ({ instance, gone }) =>
    STATUS_RANKS[isExpiry(gone?.reason) ? 'unhealthy' : displayStatus(instance)],
  id: ({ instance }) => instance.instance_id,
  service: ({ instance }) => instance.service_name,
  address: ({ address }) => address,
  version: ({ instance }) => instance.version,
  zone: ({ instance }) => instance.zone,
  registered: ({ instance }) => Number(instance.registered_at_ms),
};

/**
 * By the state of the service, with recently expired instances as failing. Among equals, a planned
 * change comes first.
 */
function healthRank(group: Group): number {
  const counts = countsOf(group);
  if (isEmptyService(group)) return serviceRank(counts);
  const expired = expiredIn(group);
  const [total, failing] = [counts.total + expired, counts.failing + expired];
  if (total === 0) return Number.MAX_SAFE_INTEGER;
  const isChanging = failing === 0 && total > counts.healthy + group.counts.standby;
  return serviceRank({ ...counts, total, failing }) - (isChanging ? 0.1 : 0);
}

/** Sorts a group by the lowest value among its registered instances. */
const lowest =
  (read: (entry: Entry) => string) =>
  ({ entries }: Group): string => {
    let found = '';
    for (const entry of entries.values()) {
      const value = entry.gone === undefined ? read(entry) : '';
      if (value === '' || value === found) continue;
      if (found === '' || naturalKey(value) < naturalKey(found)) found = value;
    }
    return found;
  };

export const GROUP_COLUMNS: SortColumns<Group> = {
  health: healthRank,
  name: ({ name }) => name,
  namespace: lowest(({ instance }) => instance.namespace),
  service: lowest(({ instance }) => instance.service_name),
  version: lowest(({ instance }) => instance.version),
  zone: lowest(({ instance }) => instance.zone),
  tags: lowest(({ instance }) => instance.tags[0] ?? ''),
};
