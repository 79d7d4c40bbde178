// Small shared components: status badges, timestamps and counts.
import { removalText } from '../../../shared/model/health/outage.ts';
import { emptyServiceState, serviceState } from '../../../shared/model/health/service-state.ts';
import { conditionLabel } from '../../../shared/model/health/condition.ts';
import type { VNode } from 'preact';
import { countsOf, type Entry, expiredIn, type Group, isExpiry } from '../model/group.ts';
import { type DisplayStatus, STATUSES, badgeVariant, LABELS } from '../model/display-status.ts';
import type { Instance } from '../model/messages.ts';
import { formatExactTime, formatDuration, formatTime } from '../model/format.ts';

export function StatusBadge({ entry: { instance, gone } }: { readonly entry: Entry }): VNode {
  if (isExpiry(gone?.reason)) return <Badge variant="unhealthy">expired</Badge>;
  if (gone !== undefined) return <Badge variant="gone">gone</Badge>;
  return <Badge variant={badgeVariant(instance)}>{conditionLabel(instance)}</Badge>;
}

export const Badge = ({
  variant,
  children,
}: {
  readonly variant: DisplayStatus | 'gone' | 'warning';
  readonly children: string;
}): VNode => (
  <span class={`mark ${variant}`}>
    <i />
    {children}
  </span>
);

/** `ms` is Unix time in milliseconds, as in the API. */
export function Timestamp({ ms }: { readonly ms: number | string }): VNode {
  const atMs = Number(ms);
  if (atMs === 0) return <span class="muted">unknown</span>;
  return (
    <time dateTime={new Date(atMs).toISOString()} title={formatExactTime(atMs)}>
      {formatTime(atMs, Date.now())}
    </time>
  );
}

export function Ago({ ms }: { readonly ms: number | string }): VNode {
  const atMs = Number(ms);
  if (atMs === 0) return <span class="muted">unknown</span>;
  return (
    <time dateTime={new Date(atMs).toISOString()} title={formatExactTime(atMs)}>
      {`${formatDuration(Date.now() - atMs)} ago`}
    </time>
  );
}

/** When and why a service lost its last instance. */
export function EmptyBadge({ group: { lastInstance: last } }: { readonly group: Group }): VNode {
  if (!last) return <Badge variant="unhealthy">down, no instances</Badge>;
  const state = emptyServiceState(last);
  return (
    <span title={formatExactTime(Number(last.removed_at_ms))}>
      <Badge variant={state === 'down' ? 'unhealthy' : 'gone'}>{state}</Badge>{' '}
      <span class="muted cause">
        <span class="wide-only">· last instance {last.instance_id} </span>
        {removalText(last, Date.now())}
      </span>
    </span>
  );
}

/** Instance counts by status, as a bar and as text. */
export function HealthBar({
  group,
  note,
}: {
  readonly group: Group;
  readonly note?: string;
}): VNode {
  const { counts } = group;
  const totals = countsOf(group);
  const { lastResorts } = totals;
  const isService = 'namespace' in group;
  const state = isService ? serviceState(totals) : 'healthy';
  const hasStandby = isService && counts.standby > 0;
  const present = [
    ...STATUSES.map((status) => ({
      status,
      name: status === 'healthy' && hasStandby ? 'active' : LABELS[status],
      count: counts[status] - (status === 'unhealthy' ? lastResorts : 0),
    })),
    { status: 'unhealthy', name: 'expired', count: expiredIn(group) },
    { status: 'unhealthy', name: 'as last resort', count: lastResorts },
  ]
    .filter(({ count }) => count > 0)
    .map((part) => ({ ...part, label: `${part.count.toLocaleString('en')} ${part.name}` }));
  // Failures come first, so that a narrow column does not cut them off.
  const isFine = ({ status }: (typeof present)[number]): boolean =>
    status === 'healthy' || status === 'standby';
  const worstFirst = [
    ...present.filter((one) => !isFine(one)).toReversed(),
    ...present.filter(isFine),
  ];
  return (
    <span class="health two-lines" title={worstFirst.map(({ label }) => label).join(', ')}>
      <span class="bar" aria-hidden="true">
        {present.map(({ status, name, count }) => (
          <i key={name} class={status} style={{ flexGrow: count }} />
        ))}
      </span>
      {present.length === 0 ? <span class="muted">gone</span> : undefined}
      {state === 'healthy' ? undefined : (
        <b class={`count ${state === 'down' ? 'unhealthy' : 'warning'}`}>{state}</b>
      )}
      {worstFirst.map(({ status, name, label }) => (
        <span key={name} class={`count ${status}`}>
          {label}
        </span>
      ))}
      {note ? <span class="count muted">{note}</span> : undefined}
    </span>
  );
}

export type Breakdown = readonly (readonly [value: string, count: number])[];

/** Counts registered instances by value, most common first. A host also counts expired ones. */
export function countBy(group: Group, read: (instance: Instance) => readonly string[]): Breakdown {
  const counts = new Map<string, number>();
  for (const { instance, gone } of group.entries.values()) {
    if (gone !== undefined && ('namespace' in group || !isExpiry(gone.reason))) continue;
    for (const value of read(instance)) {
      if (value !== '') counts.set(value, (counts.get(value) ?? 0) + 1);
    }
  }
  return [...counts].toSorted((a, b) => b[1] - a[1] || (a[0] < b[0] ? -1 : 1));
}

/** A table cell with up to two values, one per line, or else their number. */
export function BreakdownCell({
  breakdown,
  plural,
}: {
  readonly breakdown: Breakdown;
  readonly plural: string;
}): VNode {
  const values = breakdown.map(([value]) => value).toSorted();
  const lines = values.length > 2 ? [`${values.length} ${plural}`] : values;
  return (
    <td title={values.join('\n')}>
      {lines.map((line) => (
        <span key={line} class="line">
          {line}
        </span>
      ))}
    </td>
  );
}

/** A table cell whose text may take two lines. The tooltip has the complete text. */
export const TextCell = ({ text }: { readonly text: string }): VNode => (
  <td title={text}>
    <span class="two-lines">{text}</span>
  </td>
);

/** About two lines. The tooltip has all items. */
const MAX_ITEMS = 10;

/** A list that wraps only between its items. */
export const ListCell = ({ items }: { readonly items: readonly string[] }): VNode => (
  <td title={items.join(', ')}>
    <span class="two-lines">
      {items.slice(0, MAX_ITEMS).map((item, at) => [
        <span key={item} class="item">
          {at < items.length - 1 ? `${item},` : item}
        </span>,
        ' ',
      ])}
      {items.length > MAX_ITEMS && '…'}
    </span>
  </td>
);
