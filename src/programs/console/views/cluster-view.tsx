// The cluster view: node roles, replication lag, disk usage, problems and the last hour's metrics.
import type { VNode } from 'preact';
import { useMemo } from 'preact/hooks';
import type { Session } from '../api-client/session.ts';
import {
  mergeMetrics,
  type NodeMetrics,
  type LeaderPeriod,
  leaderPeriodsOf,
} from '../model/cluster-metrics.ts';
import type { NodeStatus } from '../model/messages.ts';
import { formatBytes } from '../../../shared/text/format-bytes.ts';
import { pluralize, formatDuration, formatLatency } from '../model/format.ts';
import { Timestamp } from './badges.tsx';
import { Mirrors, useMirrorProblems } from './mirrors.tsx';
import { type Line, Plot } from './plot.tsx';
import { LoadError, LoadState } from './states.tsx';
import { useLoad } from './use-response.ts';
import { utcMinute } from '../../../shared/model/access/grant-expiry.ts';

interface NodeState {
  readonly nodeId: string;
  /** The node's gRPC client address. */
  readonly address: string;
  /** Undefined if the browser cannot reach the node. */
  readonly status: NodeStatus | undefined;
  readonly metrics: NodeMetrics | undefined;
}

const NO_NODES: readonly NodeState[] = [];

export function ClusterView({ session }: { readonly session: Session }): VNode {
  const { pollCount } = session;
  const loaded = useLoad(session, 'nodes', () => pollAllNodes(session), pollCount);
  const nodes = loaded.value ?? NO_NODES;
  const perNode = useMemo(() => nodes.flatMap(({ metrics }) => metrics ?? []), [nodes]);
  const { value: mirrorProblems, problem: mirrorError } = useMirrorProblems(session);
  const problems = [
    ...nodes.flatMap(({ nodeId, status }) =>
      (status?.problems ?? []).map((problem) => `${nodeId}: ${problem}`),
    ),
    ...(mirrorProblems ?? []).map(({ sentence }) => sentence),
  ];
  return (
    <section class="page">
      <h1>Cluster {session.status?.cluster_id}</h1>
      <LoadState what="the nodes" {...loaded} />
      <LoadError what="the state of the mirrors" problem={mirrorError} />
      {problems.length === 0 ? (
        <p>{mirrorProblems && !mirrorError && !loaded.problem && healthSummary(nodes)}</p>
      ) : (
        <ul class="problems">
          {problems.map((problem) => (
            <li key={problem}>{problem}</li>
          ))}
        </ul>
      )}
      <Nodes nodes={nodes} />
      <Mirrors session={session} problems={mirrorProblems ?? []} />
      <Leaders periods={leaderPeriodsOf(perNode, Date.now())} />
      {perNode.length < nodes.length && (
        <p class="muted">
          The metrics of {pluralize(nodes.length - perNode.length, 'node')} could not be loaded.
        </p>
      )}
      <Plots perNode={perNode} />
    </section>
  );
}

/** Returns the summary shown when there is no problem to list. */
function healthSummary(nodes: readonly NodeState[]): string {
  const reached = nodes.filter(({ status }) => status !== undefined).length;
  if (reached === 0) return '';
  if (nodes.some(({ status }) => status?.withheld.includes('problems'))) {
    return 'Viewing cluster problems requires the read:* permission.';
  }
  return reached === nodes.length
    ? `No problems reported by ${pluralize(reached, 'node')}.`
    : `Only ${reached} of ${nodes.length} nodes respond to this browser. They report no problem.`;
}

/** Goes by the node ID in each response, because a load balancer picks any node. */
async function pollAllNodes(session: Session): Promise<readonly NodeState[]> {
  if (session.status === undefined) session.nodes.update(await session.get('cluster'));
  const results = await Promise.allSettled(
    session.nodes.all.map(async (node) => {
      const [status, metrics] = await Promise.all([
        session.get<NodeStatus>('cluster', node),
        session.get<NodeMetrics>('cluster/hour', node).catch(() => undefined),
      ]);
      return { status, metrics: status.node_id === node.nodeId ? metrics : undefined };
    }),
  );
  const responses = results.flatMap((result) =>
    result.status === 'fulfilled' ? [result.value] : [],
  );
  const [first] = results;
  if (responses.length === 0 && first?.status === 'rejected') throw first.reason;
  return (responses[0]?.status.members ?? []).map(
    ({ node_id: nodeId, client_address: address }) => {
      const own = responses.filter(({ status }) => status.node_id === nodeId);
      const { status, metrics } = own.find((one) => one.metrics) ?? own[0] ?? {};
      return { nodeId, address, status, metrics };
    },
  );
}

function Nodes({ nodes }: { readonly nodes: readonly NodeState[] }): VNode | undefined {
  if (nodes.length === 0) return undefined;
  const lastIndex = Math.max(...nodes.map(({ status }) => Number(status?.last_index ?? 0)));
  const hasTls = nodes.some(({ status }) => Number(status?.certificate_expires_at_ms) > 0);
  const columns = columnsOf(lastIndex, hasTls);
  return (
    <div class="wide" role="region" aria-label="Nodes" tabIndex={0}>
      <table class="plain nodes">
        <thead>
          <tr>
            {['Node', 'Address', ...Object.keys(columns)].map((heading) => (
              <th key={heading} scope="col">
                {heading}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {nodes.map(({ nodeId, address, status }) => (
            <tr key={nodeId}>
              <th scope="row">{nodeId}</th>
              <td>{address}</td>
              {status === undefined ? (
                <td colSpan={Object.keys(columns).length} class="unhealthy">
                  unreachable from this browser
                </td>
              ) : (
                Object.entries(columns).map(([heading, cellOf]) => (
                  <td key={heading} data-heading={heading}>
                    {cellOf(status)}
                  </td>
                ))
              )}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

type Columns = Readonly<Record<string, (status: NodeStatus) => VNode | string>>;

const columnsOf = (lastIndex: number, hasTls: boolean): Columns => ({
  Role: ({ role }) => (role === 'leader' ? <b class="accent">leader</b> : role),
  Lag({ applied_index: appliedIndex }) {
    const lag = lastIndex - Number(appliedIndex);
    return lag <= 0 ? 'none' : pluralize(lag, 'entry', 'entries');
  },
  Log: ({ log_bytes: bytes }) => formatBytes(Number(bytes)),
  State: ({ state_bytes: bytes }) => formatBytes(Number(bytes)),
  'Free disk': ({ disk_free_bytes: bytes }) =>
    Number(bytes) === 0 ? 'unknown' : formatBytes(Number(bytes)),
  Watches: ({ watches }) => watches ?? 'unknown',
  Version: ({ version }) => version,
  ...(hasTls && {
    'Certificate expires': ({ certificate_expires_at_ms: atMs }: NodeStatus) =>
      Number(atMs) > 0 ? `${utcMinute(Number(atMs))} UTC` : 'unknown',
  }),
});

function Leaders({ periods }: { readonly periods: readonly LeaderPeriod[] }): VNode | undefined {
  if (periods.length === 0) return undefined;
  const leaderIds = [...new Set(periods.map(({ nodeId }) => nodeId))].filter(Boolean).toSorted();
  return (
    <section>
      <h2>Leader history</h2>
      <div class="leaders" aria-hidden="true">
        {periods.map(({ nodeId, fromMs, toMs }) => (
          <span
            key={fromMs}
            class={nodeId === '' ? 'no-leader' : `leader-${leaderIds.indexOf(nodeId) % 5}`}
            style={{ flexGrow: toMs - fromMs }}
          >
            {nodeId}
          </span>
        ))}
      </div>
      <ol class="plain-list">
        {periods
          .toReversed()
          .slice(0, 8)
          .map(({ nodeId, fromMs, toMs, term }, position) => (
            <li key={fromMs}>
              {position === 0 ? 'Since ' : 'From '}
              <Timestamp ms={fromMs} />{' '}
              {nodeId === ''
                ? 'no known leader'
                : `${nodeId} ${position === 0 ? 'has been' : 'was'} leader`}
              <span class="muted">{` for ${formatDuration(toMs - fromMs)}, term ${term}`}</span>
            </li>
          ))}
      </ol>
    </section>
  );
}

const lineOf = (
  name: string,
  values: Line['values'],
  lineStyle: Line['lineStyle'] = 'accent',
): Line => ({
  name,
  values,
  lineStyle,
});

function Plots({ perNode }: { readonly perNode: readonly NodeMetrics[] }): VNode | undefined {
  const metrics = useMemo(() => mergeMetrics(perNode), [perNode]);
  if (metrics === undefined) return undefined;
  const { times, stepMs } = metrics;
  const perStep = `per ${formatDuration(stepMs)}`;
  const registrations = [
    lineOf('registered', metrics.registrations),
    lineOf('removed', metrics.removals, 'muted'),
  ];
  const commits = [
    lineOf('average', metrics.commitMs),
    lineOf('slowest', metrics.slowestCommitMs, 'muted'),
  ];
  return (
    <div class="plots">
      <Plot name={`Registrations and removals ${perStep}`} times={times} lines={registrations} />
      <Plot
        name={`Heartbeats ${perStep}`}
        times={times}
        lines={[lineOf('received', metrics.heartbeats)]}
      />
      <Plot name="Open watches" times={times} lines={[lineOf('all nodes', metrics.watches)]} />
      <Plot name="Commit latency" format={formatLatency} times={times} lines={commits} />
    </div>
  );
}
