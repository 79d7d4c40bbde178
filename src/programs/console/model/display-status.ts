// The displayed status of an instance, which separates maintenance from failure.
import { categoryOf, conditionOf } from '../../../shared/model/health/condition.ts';
import type { Instance, Status } from './messages.ts';

export type DisplayStatus = Status | 'standby' | 'maintenance';

export const STATUSES: readonly DisplayStatus[] = [
  'healthy',
  'standby',
  'starting',
  'draining',
  'maintenance',
  'unhealthy',
];

export const LABELS: Readonly<Record<DisplayStatus, string>> = {
  healthy: 'healthy',
  standby: 'standby',
  starting: 'starting',
  draining: 'draining',
  maintenance: 'maintenance',
  unhealthy: 'failing',
};

/** URLs and style rules name the failing category by its API status. */
export function displayStatus(instance: Instance): DisplayStatus {
  const category = categoryOf(instance);
  return category === 'failing' ? 'unhealthy' : category;
}

/** The colour of a badge. A healthy instance with a warning or without a port stands out. */
export const badgeVariant = (instance: Instance): DisplayStatus | 'warning' =>
  categoryOf(instance) === 'healthy' && conditionOf(instance) !== 'healthy'
    ? 'warning'
    : displayStatus(instance);
