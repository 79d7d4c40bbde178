// The displayed status of an instance, which separates maintenance from failure.
import type { Instance, Status } from './messages.ts';

export type DisplayStatus = Status | 'maintenance';

export const STATUSES: readonly DisplayStatus[] = [
  'healthy',
  'starting',
  'draining',
  'maintenance',
  'unhealthy',
];

export const LABELS: Readonly<Record<DisplayStatus, string>> = {
  healthy: 'healthy',
  starting: 'starting',
  draining: 'draining',
  maintenance: 'maintenance',
  unhealthy: 'failing',
};

export const displayStatus = ({ status, maintenance }: Instance): DisplayStatus =>
  maintenance ? 'maintenance' : status;
