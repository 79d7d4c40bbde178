// Describes a health check: its state, its schedule, what determined its result, and when a failure
// removes the instance.
import { ADDRESS_CHECK, AGENT_MAINTENANCE } from '../../../shared/model/health/condition.ts';
import { NODE_CHECK } from '../../../shared/model/consul/stored-node.ts';
import { formatExactDuration } from './format.ts';
import type { CheckResult, HealthCheck, Status } from './messages.ts';

/** The API reports a warning as healthy, because the instance still gets traffic. */
export function checkState({
  status,
  warning,
}: CheckResult): readonly [variant: Status | 'warning', label: string] {
  if (warning) return ['warning', 'warning'];
  if (status === 'starting') return [status, 'no result yet'];
  return [status, status === 'healthy' ? 'passing' : 'failing'];
}

/** For example `GET /healthz every 10 s, timeout 2 s`. '' for a check that is not probed. */
export function checkSchedule(check: HealthCheck | undefined): string {
  if (!check?.interval_ms || check.reported) return '';
  const { http, grpc, interval_ms: intervalMs, timeout_ms: timeoutMs } = check;
  const probe = http ? `${http.method || 'GET'} ${http.path || '/'}` : grpc ? 'gRPC' : 'TCP';
  const timeout = timeoutMs ? `, timeout ${formatExactDuration(timeoutMs)}` : '';
  return `${probe} every ${formatExactDuration(intervalMs)}${timeout}`;
}

/** `check` is undefined for the checks that the registry adds, which have a result but no definition. */
export function checkSource(
  { name, status, node_id: nodeId }: CheckResult,
  check: HealthCheck | undefined,
): string {
  if (name === AGENT_MAINTENANCE) return 'maintenance mode of the agent';
  if (name === NODE_CHECK) return 'checks of the Consul node';
  if (name === ADDRESS_CHECK) return "lookup of the container in the engine's DNS";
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
