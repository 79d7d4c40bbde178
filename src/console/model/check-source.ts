// Describes what determined the result of a health check, and when a failure removes the instance.
import { formatExactDuration } from './format.ts';
import type { CheckResult, HealthCheck } from './messages.ts';

/** `check` is undefined for `_agent_maintenance`, which has a result but no definition. */
export function checkSource(
  { name, status, node_id: nodeId }: CheckResult,
  check: HealthCheck | undefined,
): string {
  if (name === '_agent_maintenance') return 'maintenance mode of the agent';
  const { reported, address, deregister_after_ms: afterMs } = check ?? {};
  const unprobed = status === 'starting' ? '' : 'initial status';
  return [
    reported ? 'reported by the client' : nodeId || unprobed,
    reported?.ttl_ms && `TTL ${formatExactDuration(reported.ttl_ms)}`,
    address && `probes ${address}`,
    afterMs && `removes the instance after ${formatExactDuration(afterMs)} of failure`,
  ]
    .filter(Boolean)
    .join(', ');
}
