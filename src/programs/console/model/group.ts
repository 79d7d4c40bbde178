// A group of instances with its counts by status: a service or a host.
import type { LastInstance } from '../../../shared/model/health/outage.ts';
import type { ServiceCounts } from '../../../shared/model/health/service-state.ts';
import type { DisplayStatus } from './display-status.ts';
import type { Instance } from './messages.ts';

export interface Entry {
  readonly key: string;
  /** The last known state. */
  readonly instance: Instance;
  readonly address: string;
  /** All searchable fields, in lower case. */
  readonly searchText: string;
  /** Time of the last change, by the browser's clock. 0 if unchanged since the page loaded. */
  readonly changedAtMs: number;
  /** Set once the instance has been removed; undefined while it is registered. */
  readonly gone: { readonly reason: string } | undefined;
}

export type Counts = Record<DisplayStatus, number>;

/** The instances of a service or of a host. */
export interface Group {
  readonly key: string;
  readonly name: string;
  readonly entries: Map<string, Entry>;
  /** Counts registered instances only. */
  readonly counts: Counts;
  changedAtMs: number;
  /** Applies only to a service without instances. */
  lastInstance?: LastInstance;
  /** The result of the last search, until an instance of the group changes. */
  found?: { readonly query: string; readonly rows: readonly Row<Group>[] } | undefined;
}

export type Row<Item extends Group> =
  | { readonly kind: 'group'; readonly key: string; readonly group: Item }
  | { readonly kind: 'instance'; readonly key: string; readonly entry: Entry };

export const zeroCounts = (): Counts => ({
  healthy: 0,
  standby: 0,
  zero_share: 0,
  starting: 0,
  draining: 0,
  maintenance: 0,
  unhealthy: 0,
});

export const totalOf = (counts: Counts): number =>
  Object.values(counts).reduce((sum, count) => sum + count, 0);

/** Whether the group is a service without instances. A host without any is merely unused. */
export const isEmptyService = (group: Group): boolean =>
  'namespace' in group && totalOf(group.counts) === 0;

export const countsOf = (group: Group): ServiceCounts => ({
  total: totalOf(group.counts),
  healthy: group.counts.healthy,
  failing: group.counts.unhealthy,
  lastResorts: lastResortsIn(group),
  last: group.lastInstance,
});

/** Whether the registry removed an instance for this reason, and not a client. */
export const isExpiry = (reason: string | undefined): boolean =>
  reason === 'ttl_expired' || reason === 'crashed' || reason === 'checks_failed';

/** The number of instances that have expired recently, and have not registered again. */
export function expiredIn({ entries, counts }: Group): number {
  if (entries.size === counts.healthy) return 0;
  let count = 0;
  for (const { gone } of entries.values()) if (isExpiry(gone?.reason)) count++;
  return count;
}

/** The number of failing instances that still get traffic. */
function lastResortsIn({ entries, counts }: Group): number {
  if (counts.unhealthy === 0) return 0;
  let count = 0;
  for (const { instance, gone } of entries.values())
    if (gone === undefined && instance.condition === 'last_resort') count++;
  return count;
}
