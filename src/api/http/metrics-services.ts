// Prometheus metrics of instance counts by service and status (docs/adr/0054). They are rendered in
// time slices and without prom-client, which would render all series in one step.
import type { Steps } from '../../shared/lib/time-slicing.ts';
import { type ServiceCount, type ServiceCounts, STATUSES } from '../../core/registry/index.ts';
import { isServing } from '../handlers/health.ts';
import type { HandlerContext } from './call.ts';

const SERVICES_PER_CHUNK = 250;

/**
 * Returns chunks of the Prometheus text format. A node that is catching up or has no leader returns
 * none, because its outdated counts could hide an outage that the other nodes report.
 */
export function* serviceMetrics({
  node,
  limits: { metricsServices: limit },
}: Pick<HandlerContext, 'node' | 'limits'>): Steps<readonly Buffer[]> {
  const status = node.status();
  if (limit === 0 || !isServing(status) || status.leaderId === '') return [];
  const counts = yield* node.registry.countServices(limit);
  const chunks = [Buffer.from(headerOf(counts))];
  for (let at = 0; at < counts.services.length; at += SERVICES_PER_CHUNK) {
    yield SERVICES_PER_CHUNK;
    const services = counts.services.slice(at, at + SERVICES_PER_CHUNK);
    chunks.push(Buffer.from(services.map(linesOf).join('')));
  }
  return chunks;
}

const headerOf = ({ omitted }: ServiceCounts): string => `
# HELP rollcall_services_omitted Services that --limit-metrics-services excludes from rollcall_service_instances
# TYPE rollcall_services_omitted gauge
rollcall_services_omitted ${omitted}

# HELP rollcall_service_instances Instances by service and status; every node that knows a leader reports all services
# TYPE rollcall_service_instances gauge
`;

/** Names are DNS labels, so they need no escaping. */
function linesOf(service: ServiceCount): string {
  const labels = `namespace="${service.namespace}",service="${service.serviceName}"`;
  return STATUSES.map(
    (status) => `rollcall_service_instances{${labels},status="${status}"} ${service[status]}\n`,
  ).join('');
}
