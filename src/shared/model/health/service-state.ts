// The state of a service. The CLI, the console and the nodes all derive it here.
import { type LastInstance, wasStopped } from './outage.ts';

/** From worst to best. */
const STATES = ['down', 'degraded', 'recovering', 'stopped', 'healthy'] as const;
export type ServiceState = (typeof STATES)[number];

export interface ServiceCounts {
  readonly total: number;
  /** Does not include last resorts. */
  readonly healthy: number;
  /** Includes last resorts. Maintenance, a drain, a start and a standby are no failures. */
  readonly failing: number;
  readonly lastResorts: number;
  readonly last?: LastInstance;
}

export function serviceState(counts: ServiceCounts): ServiceState {
  const { total, healthy, failing, lastResorts, last } = counts;
  if (total === 0 && wasStopped(last)) return 'stopped';
  if (healthy === 0) return 'down';
  if (lastResorts > 0) return 'recovering';
  return failing > 0 ? 'degraded' : 'healthy';
}

export const emptyServiceState = (last: LastInstance): ServiceState =>
  serviceState({ total: 0, healthy: 0, failing: 0, lastResorts: 0, last });

/**
 * Sorts the worst first: by state, and then by the share of failing instances. A service that is
 * empty for an unknown reason is the last of those that are down.
 */
export function serviceRank(counts: ServiceCounts): number {
  const { total, failing, last } = counts;
  const severity = total > 0 ? failing / total : last ? 0 : -0.5;
  return 2 * STATES.indexOf(serviceState(counts)) - severity;
}

/** For example `1 active, 1 standby`. */
export const electionText = (active: number, standby: number): string =>
  `${active} active, ${standby} standby`;
