// Small shared components: status badges, timestamps and counts.
import type { VNode } from 'preact';
import type { Entry, Service } from '../model/catalogue.ts';
import { type DisplayStatus, STATUSES, displayStatus, LABELS } from '../model/display-status.ts';
import type { Instance } from '../model/messages.ts';
import { formatExactTime, formatDuration, formatTime } from '../model/format.ts';

export function StatusBadge({ entry: { instance, gone } }: { readonly entry: Entry }): VNode {
  if (gone !== undefined)
    return <Badge variant="gone">{`gone ${reasonLabel(gone.reason)}`.trim()}</Badge>;
  const condition = displayStatus(instance);
  return <Badge variant={condition}>{LABELS[condition]}</Badge>;
}

export const Badge = ({
  variant,
  children,
}: {
  readonly variant: DisplayStatus | 'gone';
  readonly children: string;
}): VNode => (
  <span class={`mark ${variant}`}>
    <i />
    {children}
  </span>
);

/** Labels for the registry's built-in removal reasons. User-supplied reasons are shown as is. */
const REASONS: Readonly<Record<string, string>> = {
  ttl_expired: 'missed heartbeats (ttl_expired)',
  checks_failed: 'its checks failed (checks_failed)',
  moved: 'it moved to another service',
  deregistered: '',
};

export const reasonLabel = (reason: string): string => REASONS[reason] ?? reason;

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

/** Instance counts by status, as a bar and as text. */
export function HealthBar({ service: { counts } }: { readonly service: Service }): VNode {
  const present = STATUSES.filter((status) => counts[status] > 0);
  return (
    <span class="health">
      <span class="bar" aria-hidden="true">
        {present.map((status) => (
          <i key={status} class={status} style={{ flexGrow: counts[status] }} />
        ))}
      </span>
      {present.length === 0 ? <span class="muted">gone</span> : undefined}
      {present.map((status) => (
        <span key={status} class={`count ${status}`}>
          {`${counts[status].toLocaleString('en')} ${LABELS[status]}`}
        </span>
      ))}
    </span>
  );
}

export type Breakdown = readonly (readonly [value: string, count: number])[];

/** Counts registered instances by value, most common first. */
export function countBy(
  service: Service,
  read: (instance: Instance) => readonly string[],
): Breakdown {
  const counts = new Map<string, number>();
  for (const { instance, gone } of service.entries.values()) {
    if (gone !== undefined) continue;
    for (const value of read(instance)) {
      if (value !== '') counts.set(value, (counts.get(value) ?? 0) + 1);
    }
  }
  return [...counts].toSorted((a, b) => b[1] - a[1] || (a[0] < b[0] ? -1 : 1));
}

/** Formats the values for a table cell, or only their number if there are more than two. */
export const breakdownText = (breakdown: Breakdown, plural: string): string =>
  breakdown.length > 2
    ? `${breakdown.length} ${plural}`
    : breakdown
        .map(([value]) => value)
        .toSorted()
        .join(', ');
