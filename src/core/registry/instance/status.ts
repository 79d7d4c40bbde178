// Derives an instance's status from four independent inputs: lifecycle, maintenance override, lease
// liveness and health check results. Only a traffic split (routing/plan.ts) and a last resort
// (protection/last-resort.ts) override it.
import { type Condition, deriveCondition } from '../../../shared/model/health/condition.ts';
import { decodeOrigin } from './instance-codec.ts';
import type { Health, InstanceRecord, Lifecycle, Status } from './types.ts';

/**
 * The first matching rule wins:
 * 1. The lifecycle is draining: draining.
 * 2. The instance is in maintenance or has missed its TTL: unhealthy.
 * 3. The lifecycle is starting, or a check has no result yet: starting.
 * 4. A check is failing: unhealthy.
 * 5. Otherwise: healthy.
 */
export function deriveStatus(
  lifecycle: Lifecycle,
  maintenance: boolean,
  health: Health | undefined,
): Status {
  if (lifecycle === 'draining') return 'draining';
  if (maintenance || health?.removeAtMs !== undefined) return 'unhealthy';
  if (lifecycle === 'starting') return 'starting';
  if (health === undefined) return 'healthy';
  if (health.checks.some(({ result }) => result === undefined)) return 'starting';
  return health.failingSinceMs === undefined ? 'healthy' : 'unhealthy';
}

/** The status of a registered instance, regardless of a traffic split. */
export const ownStatus = ({ lifecycle, maintenance, health }: InstanceRecord): Status =>
  deriveStatus(lifecycle, maintenance, health);

/**
 * The condition of a registered instance or its copy, which is listed with `status`. `body` is the
 * registered instance's encoding.
 */
export function recordCondition(
  { lifecycle, maintenance, health }: Pick<InstanceRecord, 'lifecycle' | 'maintenance' | 'health'>,
  body: Uint8Array,
  status: Status,
): Condition {
  // Hot path: most registrations end here.
  if (status === 'healthy' && health === undefined) return status;
  return deriveCondition({
    status,
    maintenance,
    origin: status === 'draining' ? decodeOrigin(body) : undefined,
    checks: health?.checks ?? [],
    hasMissedTtl: health?.removeAtMs !== undefined,
    hasCrashed: health?.failure?.kind === 'crashed',
    hasZeroShare: status !== deriveStatus(lifecycle, maintenance, health),
    isLastResort: health?.failure !== undefined,
  });
}
