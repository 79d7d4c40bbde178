// Prometheus metrics of instance counts by service and status (docs/adr/0054). They are rendered in
// time slices and without prom-client, which would render all series in one step.
import { type ServiceCount, type ServiceCounts, STATUSES } from '../../core/registry/index.ts';
import { isServing } from '../handlers/health.ts';
import type { HandlerContext } from './call.ts';

const SERVICES_PER_CHUNK = 250;

/**
 * Yields lines of the Prometheus text format. A node that is catching up or has no leader yields
 * none, because its outdated counts could hide an outage that the other nodes report.
 */
export async function* serviceMetrics({
  node,
  limits: { metricsServices: limit },
}: Pick<HandlerContext, 'node' | 'limits'>): AsyncGenerator<string, void, undefined> {
  const status = node.status();
  if (limit === 0 || !isServing(status) || status.leaderId === '') return;
  const counts = await node.slicer.run(node.registry.countServices(limit));
  yield headerOf(counts);
  for (let at = 0; at < counts.services.length; at += SERVICES_PER_CHUNK) {
    const chunk = counts.services.slice(at, at + SERVICES_PER_CHUNK);
    yield await node.slicer.call(() => chunk.map(linesOf).join(''));
  }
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
