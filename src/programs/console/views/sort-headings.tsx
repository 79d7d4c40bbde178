// The heading row of a sortable table.
import type { VNode } from 'preact';
import { nextOrder, type Order } from '../model/sorting.ts';

export interface Sorting {
  /** Each heading, with the name of its sort column. */
  readonly headings: readonly (readonly [label: string, column: string])[];
  /** A percentage for each column. Default: as in page.css. */
  readonly widths?: readonly number[] | undefined;
  readonly order: Order;
  readonly onSort: (sort: string) => void;
}

export function SortHeadings({ headings, widths, order, onSort }: Sorting): VNode {
  const direction = order.isReversed ? 'descending' : 'ascending';
  return (
    <tr aria-rowindex={1}>
      {headings.map(([label, column], at) => (
        <th
          key={column}
          scope="col"
          style={widths && { '--width': `${widths[at]}%` }}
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
