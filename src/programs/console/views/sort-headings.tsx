// The heading row of a sortable table.
import type { VNode } from 'preact';
import { nextOrder, type Order } from '../model/sorting.ts';

export interface Sorting {
  /** Each heading, with the name of its sort column. */
  readonly headings: readonly (readonly [label: string, column: string])[];
  readonly order: Order;
  readonly onSort: (sort: string) => void;
}

export function SortHeadings({ headings, order, onSort }: Sorting): VNode {
  const direction = order.isReversed ? 'descending' : 'ascending';
  return (
    <tr aria-rowindex={1}>
      {headings.map(([label, column]) => (
        <th
          key={column}
          scope="col"
          class={`by-${column}`}
          {...(column === order.column ? { 'aria-sort': direction } : {})}
        >
          <button type="button" onClick={() => onSort(nextOrder(order, column))}>
            {label}
            <i />
          </button>
        </th>
      ))}
    </tr>
  );
}
