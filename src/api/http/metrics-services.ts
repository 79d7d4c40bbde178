// Prometheus metrics by service: instance counts (docs/design/health.md) and election problems.
// They are rendered in time slices and without prom-client, which would render all series in one
// step.
import type { Steps } from '../../shared/scheduling/time-slicing.ts';
import { type ServiceCount, type ServiceCounts, STATUSES } from '../../core/registry/index.ts';
import type { ElectionProblem } from '../../shared/model/election/election-problems.ts';
import { findElectionProblems } from '../handlers/elections.ts';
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
  const { electionProblems } = yield* findElectionProblems(node, undefined);
  return [...chunks, Buffer.from(electionLines(electionProblems))];
}

const ELECTION_GAUGES = [
  [
    'crash_loop',
    'rollcall_crash_loop_failures',
    'Failures of the active instance within 10 minutes; only services in a crash loop',
  ],
  [
    'outsider',
    'rollcall_election_outsiders',
    'Healthy instances beside the active instance; only services that have any',
  ],
] as const;

const electionLines = (problems: readonly ElectionProblem[]): string =>
  ELECTION_GAUGES.flatMap(([kind, metric, help]) => [
    `\n# HELP ${metric} ${help}\n# TYPE ${metric} gauge\n`,
    ...problems
      .filter((one) => one.kind === kind)
      .map((one) => `${metric}{namespace="${one.namespace}",service="${one.name}"} ${one.count}\n`),
  ]).join('');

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
