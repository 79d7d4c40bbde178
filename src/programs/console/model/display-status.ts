// The displayed status of an instance, which separates maintenance from failure.
import { categoryOf, conditionOf, CONDITIONS } from '../../../shared/model/health/condition.ts';
import type { Instance, Status } from './messages.ts';

export type DisplayStatus = Status | 'standby' | 'zero_share' | 'maintenance';

export const STATUSES: readonly DisplayStatus[] = [
  'healthy',
  'standby',
  'zero_share',
  'starting',
  'draining',
  'maintenance',
  'unhealthy',
];

export const LABELS: Readonly<Record<DisplayStatus, string>> = {
  healthy: 'healthy',
  standby: 'standby',
  zero_share: `at ${CONDITIONS.zero_share.label}`,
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
