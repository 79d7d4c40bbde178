// Sort orders of the console's tables. An order is a column name, with a leading `-` if reversed.
import { outageRank } from '../../../shared/model/outage.ts';
import { type Entry, expiredIn, type Group, isExpiry, isDown } from './group.ts';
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
  healthy: 4,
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

/** Outages first, then by share of failing and expired instances, then any other without traffic. */
function healthRank(group: Group): number {
  const { healthy, unhealthy, starting, draining, maintenance } = group.counts;
  const total = healthy + unhealthy + starting + draining + maintenance;
  if (isDown(group) || (healthy === 0 && total > 0))
    return (
      outageRank(healthy, total, group.lastInstance) + (unhealthy === 0 && total > 0 ? 0.5 : 0)
    );
  const expired = expiredIn(group);
  if (total === 0 && expired > 0) return 0;
  if (unhealthy + expired > 0) return 4 - (unhealthy + expired) / (total + expired);
  return total > healthy ? 5 : 6;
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
