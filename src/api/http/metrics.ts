// The node's Prometheus metrics: names, units and help texts. Values are read from the node on each
// scrape.
import { collectDefaultMetrics, Counter, Gauge, Registry } from 'prom-client';
import { expiresSoon } from '../../shared/model/access/grant-expiry.ts';
import { type ErrorCode, REASON_BY_CODE } from '../../shared/model/protocol/registry-error.ts';
import type { DurationRow, Labelled, MetricRow } from '../handlers/integration-metrics.ts';
import type { RequestMetrics } from '../listener/request-metrics.ts';
import { isReady } from '../handlers/health.ts';
import type { NodeMetrics } from '../../core/ports/node-metrics.ts';
import type { NodeStatus } from '../../core/ports/registry-node.ts';
import type { HandlerContext } from './call.ts';
import { DurationsMetric } from './metrics-durations.ts';
import { addMirrorMetrics } from './metrics-mirrors.ts';

interface Sample {
  readonly status: NodeStatus;
  readonly metrics: NodeMetrics;
  readonly requests: RequestMetrics['series'];
  /** The number of grants that expire soon. */
  readonly expiringGrants: number;
}
type Row = MetricRow<Sample>;

const GAUGES: readonly Row[] = [
  ['ready', '1 if the node is ready to serve requests', ({ status }) => Number(isReady(status))],
  [
    'state_age_seconds',
    'Time since the node was last known to have every acknowledged write',
    ({ status }) => status.ageMs / 1000,
  ],
  [
    'problems',
    'Number of problems that the node reports in its status',
    ({ status }) => status.problems.length,
  ],
  [
    'overloaded',
    '1 if the node, or a member that it leads, is overloaded',
    ({ metrics }) => Number(metrics.isOverloaded),
  ],
  [
    'scheduler_backlog',
    'Requests, watchers or other items that wait for a time slice',
    ({ metrics }) => metrics.backlog.map(([name, size]) => [{ class: name }, size]),
    ['class'],
  ],
  ['leader', '1 if the node is the leader', ({ status }) => Number(status.role === 'leader')],
  ['leader_known', '1 if the node knows a leader', ({ status }) => Number(status.leaderId !== '')],
  ['members', 'Number of cluster members known to the node', ({ status }) => status.members.length],
  ['raft_term', 'Current Raft term', ({ status }) => status.term],
  ['raft_last_index', 'Index of the last entry in the Raft log', ({ status }) => status.lastIndex],
  [
    'raft_commit_index',
    'Index of the last entry known to be committed',
    ({ status }) => status.commitIndex,
  ],
  ['raft_applied_index', 'Index of the last applied entry', ({ status }) => status.appliedIndex],
  [
    'peer_lag_entries',
    'Log entries that a member has not acknowledged (leader only)',
    ({ metrics }) => metrics.peers.map(({ nodeId, entries }) => [{ peer: nodeId }, entries]),
    ['peer'],
  ],
  [
    'peer_active',
    '1 if a member responds (leader only)',
    ({ metrics }) => metrics.peers.map(({ nodeId, active }) => [{ peer: nodeId }, Number(active)]),
    ['peer'],
  ],
  [
    'failure_tolerance',
    'Number of additional voters that can fail before writes stop; 0 except on the leader',
    ({ metrics }) => metrics.failureTolerance ?? 0,
  ],
  [
    'clock_offset_seconds',
    "How far the node's wall clock is ahead of the majority of the voters; negative if behind",
    ({ metrics }) => metrics.clockOffsetMs / 1000,
  ],
  [
    'tls_certificate_expiry_timestamp_seconds',
    "Expiry time of the node's certificate and of its CA; absent without TLS",
    ({ metrics }) =>
      metrics.certificates.map(({ certificate, expiresAtMs }) => [
        { certificate },
        expiresAtMs / 1000,
      ]),
    ['certificate'],
  ],
  [
    'tls_certificates_expiring',
    'Number of node and CA certificates that expire soon or have expired',
    ({ metrics }) => metrics.certificates.filter(({ isDue }) => isDue).length,
  ],
  ['revision', 'Revision of the registry', ({ status }) => status.revision],
  ['instances', 'Registered instances', ({ status }) => status.instances],
  [
    'leases',
    'Instances whose heartbeats are tracked (leader only)',
    ({ metrics }) => metrics.leases,
  ],
  [
    'held_instances',
    'Instances past their TTL whose removal the expiry brake delays (leader only)',
    ({ status }) => status.held?.count ?? 0,
  ],
  [
    'held_until_timestamp_seconds',
    'Time at which the expiry brake releases if no more instances miss heartbeats; 0 if it holds none',
    ({ status }) => (status.held?.untilMs ?? 0) / 1000,
  ],
  [
    'virtual_addresses',
    'Virtual addresses in the configured range, used and total',
    ({ metrics: { virtual } }) => [
      [{ kind: 'taken' }, virtual.taken],
      [{ kind: 'all' }, virtual.capacity],
    ],
    ['kind'],
  ],
  [
    'services_without_virtual_address',
    'Services waiting for a virtual address',
    ({ metrics }) => metrics.virtual.waiting,
  ],
  ['definitions', 'Service definitions', ({ metrics }) => metrics.definitions.count],
  [
    'definitions_incomplete',
    'Service definitions that a limit keeps from copying or reweighting some instances',
    ({ metrics }) => metrics.definitions.incomplete,
  ],
  [
    'definition_members',
    'Instances that definitions copy or reweight, each counted once per KiB of its size, and the limit',
    ({ metrics: { definitions } }) => [
      [{ kind: 'used' }, definitions.used],
      [{ kind: 'limit' }, definitions.capacity],
    ],
    ['kind'],
  ],
  [
    'failover_active',
    '1 if the service has failed over to instances of another service',
    ({ metrics }) =>
      metrics.definitions.failovers.map(({ namespace, name, isActive }) => [
        { namespace, service: name },
        Number(isActive),
      ]),
    ['namespace', 'service'],
  ],
  [
    'last_resort_instances',
    'Failed instances that a protected service still uses; only services that have any',
    ({ metrics }) =>
      metrics.lastResorts.map(({ namespace, name, instances }) => [
        { namespace, service: name },
        instances,
      ]),
    ['namespace', 'service'],
  ],
  [
    'degraded_service_failed_instances',
    'Failed instances of a protected service that has lost most, but not all; only such services',
    ({ metrics }) =>
      metrics.degraded.map(({ namespace, name, failed }) => [{ namespace, service: name }, failed]),
    ['namespace', 'service'],
  ],
  [
    'suspended_splits',
    'Restored splits that are suspended, because they would exclude every healthy instance',
    ({ metrics }) => metrics.suspendedSplits,
  ],
  [
    'checked_instances',
    'Instances whose health checks run on this node',
    ({ status }) => status.checkedInstances,
  ],
  [
    'checks_overdue',
    'Health checks that are due but have not started',
    ({ metrics }) => metrics.checks.overdue,
  ],
  ['watches', 'Open watches', ({ status }) => status.watches],
  ['watches_behind', 'Watches with undelivered changes', ({ metrics }) => metrics.watches.behind],
  [
    'watch_lag_revisions',
    'Lag of the slowest watch in revisions',
    ({ metrics }) => metrics.watches.lagRevisions,
  ],
  [
    'pending_writes',
    'Writes in flight, by source',
    ({ metrics: { waiting } }) => [
      [{ from: 'clients' }, waiting.writes],
      [{ from: 'members' }, waiting.forwardedWrites],
    ],
    ['from'],
  ],
  [
    'pending_write_bytes',
    'Size of client writes in flight',
    ({ metrics }) => metrics.waiting.writeBytes,
  ],
  [
    'pending_heartbeats',
    'Heartbeats waiting for a response',
    ({ metrics }) => metrics.waiting.heartbeats,
  ],
  [
    'pending_entries',
    'Committed entries not yet applied',
    ({ metrics }) => metrics.waiting.entries,
  ],
  [
    'grants_ending',
    'Tokens and other grants that expire soon',
    ({ expiringGrants }) => expiringGrants,
  ],
  [
    'backup_age_seconds',
    "Age of the node's newest scheduled backup, or its uptime if it has none; absent without --backup-dir",
    ({ metrics: { backups } }) => (backups === undefined ? [] : Math.round(backups.ageMs) / 1000),
  ],
  [
    'backup_interval_seconds',
    'Interval between scheduled backups; absent without --backup-dir',
    ({ metrics: { backups } }) => (backups === undefined ? [] : backups.intervalMs / 1000),
  ],
  [
    'backup_failing',
    '1 if the last scheduled backup failed or hangs; absent without --backup-dir',
    ({ metrics: { backups } }) =>
      backups === undefined ? [] : Number(backups.problem !== undefined),
  ],
  ['log_bytes', 'Size of the log on disk', ({ status }) => status.logBytes],
  ['state_bytes', 'Size of the state on disk', ({ status }) => status.stateBytes],
  [
    'disk_free_bytes',
    'Free space on the data disk; absent if unknown',
    ({ status }) => status.diskFreeBytes ?? [],
  ],
];

const REQUEST_DURATIONS = {
  name: 'rollcall_request_duration_seconds',
  help: 'Duration of finished requests; for a stream or a blocking query, its whole life',
  registers: [],
};

const COUNTERS: readonly Row[] = [
  [
    'requests_total',
    'Finished requests, by API, method and status code',
    ({ requests }) => requests.map(({ labels, durations }) => [labels, durations.count]),
    ['api', 'method', 'code'],
  ],
  [
    'leader_changes_total',
    'Leader changes seen by the node',
    ({ metrics }) => metrics.leaderChanges,
  ],
  [
    'writes_total',
    'Writes from clients of the node, by outcome',
    ({ metrics }) =>
      [...metrics.writes].map(([code, count]) => [{ outcome: outcomeLabel(code) }, count]),
    ['outcome'],
  ],
  ['heartbeats_total', 'Heartbeats from clients of the node', ({ metrics }) => metrics.heartbeats],
  [
    'removals_total',
    'Instances removed from the registry; every node counts all removals',
    ({ metrics }) => Object.entries(metrics.removals).map(([reason, count]) => [{ reason }, count]),
    ['reason'],
  ],
  [
    'checks_total',
    'Health checks run by the node, by result',
    ({ metrics: { checks } }) =>
      (['http', 'tcp', 'grpc'] as const).flatMap(
        (kind): Labelled => [
          [{ kind, result: 'passed' }, checks.run[kind] - checks.failed[kind]],
          [{ kind, result: 'failed' }, checks.failed[kind]],
        ],
      ),
    ['kind', 'result'],
  ],
  [
    'checks_late_total',
    'Health checks started more than a second late',
    ({ metrics }) => metrics.checks.late,
  ],
  [
    'backup_failures_total',
    'Failed attempts at a scheduled backup',
    ({ metrics }) => metrics.backups?.failures ?? 0,
  ],
];

const DURATIONS: readonly DurationRow<Sample>[] = [
  [
    'commit_duration_seconds',
    'Latency from proposing a command to applying it (leader only)',
    ({ metrics }) => metrics.commits,
  ],
  [
    'log_write_duration_seconds',
    'Latency of durable writes to the Raft log on this node',
    ({ metrics }) => metrics.logWrites,
  ],
  [
    'event_loop_delay_seconds',
    'Event loop delay: how late timers fire because the process is busy or starved of CPU',
    ({ metrics }) => metrics.lateTimers,
  ],
];

/** The maximum delay of a timer. */
const MAX_TIMER_MS = 2 ** 31 - 1;

/** The outcome label, which matches the error reason that clients see. */
const outcomeLabel = (outcome: 'applied' | ErrorCode): string =>
  outcome === 'applied' ? outcome : REASON_BY_CODE[outcome];

const labelled = (value: number | Labelled): Labelled =>
  typeof value === 'number' ? [[{}, value]] : value;

/** Returns a function that renders the current metrics in the Prometheus text format. */
export function createMetrics(
  context: Pick<HandlerContext, 'node' | 'version' | 'integrationMetrics' | 'requests' | 'clock'>,
): () => Promise<string> {
  const { node, version, clock, integrationMetrics: added = [] } = context;
  const registry = new Registry();
  const takeSample = (): Sample => ({
    status: node.status(),
    metrics: node.metrics(),
    requests: context.requests?.series ?? [],
    expiringGrants: node.registry.grants.all().filter((one) => expiresSoon(one, clock.unixNow()))
      .length,
  });
  let sample = takeSample();
  const settings = ([name, help, , labelNames = []]: Row) => ({
    name: `rollcall_${name}`,
    help,
    labelNames,
    registers: [registry],
  });
  for (const row of [...GAUGES, ...added.flatMap(({ gauges = [] }) => gauges)]) {
    const gauge = new Gauge({
      ...settings(row),
      collect() {
        gauge.reset();
        // `reset` sets a gauge without labels to 0, but an unknown value must have no sample.
        gauge.remove({});
        for (const [labels, value] of labelled(row[2](sample))) gauge.set(labels, value);
      },
    });
  }
  for (const row of [...COUNTERS, ...added.flatMap(({ counters = [] }) => counters)]) {
    const counter = new Counter({
      ...settings(row),
      collect() {
        counter.reset();
        for (const [labels, value] of labelled(row[2](sample))) counter.inc(labels, value);
      },
    });
  }
  const histograms = [...DURATIONS, ...added.flatMap(({ durations = [] }) => durations)];
  for (const [name, help, read] of histograms) {
    const config = { name: `rollcall_${name}`, help, registers: [] };
    registry.registerMetric(
      new DurationsMetric(config, () => [{ labels: {}, durations: read(sample) }]),
    );
  }
  registry.registerMetric(new DurationsMetric(REQUEST_DURATIONS, () => sample.requests));
  addMirrorMetrics(registry, { node, clock });
  const { clusterId, nodeId } = sample.status;
  const build = settings([
    'build_info',
    'Build information; always 1',
    () => 1,
    ['version', 'cluster', 'node'],
  ]);
  new Gauge(build).set({ version, cluster: clusterId, node: nodeId }, 1);
  addProcessMetrics(registry);
  return async () => {
    sample = takeSample();
    return registry.metrics();
  };
}

function addProcessMetrics(registry: Registry): void {
  collectDefaultMetrics({
    register: registry,
    prefix: 'rollcall_',
    // Effectively disables the library's event loop monitor, which wakes an idle process 100 times
    // a second. The node's own timers measure the same delay.
    eventLoopMonitoringPrecision: MAX_TIMER_MS,
  });
  for (const name of registry.getMetricsAsArray().map((metric) => metric.name)) {
    if (name.startsWith('rollcall_nodejs_eventloop_lag')) registry.removeSingleMetric(name);
  }
  // promtool rejects these gauges because of their `_total` suffix.
  for (const what of ['handles', 'requests', 'resources']) {
    registry.removeSingleMetric(`rollcall_nodejs_active_${what}_total`);
  }
}
