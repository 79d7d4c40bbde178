// Toggle buttons that show the instance count for each status and filter by it.
import type { VNode } from 'preact';
import { type DisplayStatus, STATUSES, LABELS } from '../model/display-status.ts';

interface FilterProps {
  readonly counts: Readonly<Record<DisplayStatus, number>>;
  readonly selected: DisplayStatus | undefined;
  readonly onSelect: (status: DisplayStatus | undefined) => void;
}

/** Shown only while an instance has the status. */
const RARE = new Set<DisplayStatus>(['standby', 'zero_share', 'maintenance']);

export const Filter = ({ counts, selected, onSelect }: FilterProps): VNode => (
  <div class="filter" role="group" aria-label="Filter instances by status">
    {STATUSES.filter((one) => !RARE.has(one) || counts[one] > 0 || one === selected).map(
      (status) => (
        <button
          key={status}
          type="button"
          class={counts[status] === 0 ? 'muted' : status}
          aria-pressed={status === selected}
          onClick={() => onSelect(status === selected ? undefined : status)}
        >
          <b>{counts[status].toLocaleString('en')}</b> {LABELS[status]}
        </button>
      ),
    )}
  </div>
);
