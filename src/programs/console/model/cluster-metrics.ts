// Merges each node's metrics for the last hour into cluster-wide time series.

export interface NodeMetrics {
  /** The sampling interval. Each series has one value per interval (step). */
  readonly step_ms: number;
  /** Unix time at the end of the last step. */
  readonly ended_at_ms: string;
  readonly registrations: Series;
  readonly removals: Series;
  readonly heartbeats: Series;
  readonly watches: Series;
  readonly commit_ms: Series;
  readonly slowest_commit_ms: Series;
  readonly leaders: readonly Leadership[];
}

/** null marks a sampling interval (step) without data. */
type Series = readonly (number | null)[];

interface Leadership {
  readonly since_ms: string;
  readonly node_id: string;
  readonly term: string;
}

export interface ClusterMetrics {
  readonly stepMs: number;
  /** Unix seconds at the end of each step. */
  readonly times: readonly number[];
  readonly registrations: Series;
  readonly removals: Series;
  readonly heartbeats: Series;
  readonly watches: Series;
  readonly commitMs: Series;
  readonly slowestCommitMs: Series;
}

const HOUR_MS = 3_600_000;
/** Minimum length of a series (five minutes). A recently started cluster's series are padded. */
const MIN_STEPS = 30;
type Merge = (a: number, b: number) => number;
const sum: Merge = (a, b) => a + b;
/** Every node counts these, but in steps with other boundaries, so the others only fill gaps. */
const earlier: Merge = (a) => a;
/** For values that only the leader reports. */
const max: Merge = (a, b) => Math.max(a, b);

export function mergeMetrics(perNode: readonly NodeMetrics[]): ClusterMetrics | undefined {
  const [first] = perNode;
  if (first === undefined) return undefined;
  const stepMs = first.step_ms;
  const endMs = Math.max(...perNode.map((node) => Number(node.ended_at_ms)));
  // No node has finished its first step, so there is no time to plot.
  if (endMs === 0) return undefined;
  const longest = Math.max(...perNode.map(({ registrations }) => registrations.length));
  const count = Math.min(HOUR_MS / stepMs, Math.max(MIN_STEPS, longest));
  const longestFirst = perNode.toSorted((a, b) => b.registrations.length - a.registrations.length);
  const merged = (read: (node: NodeMetrics) => Series, merge: Merge): Series => {
    const points = Array<number | null>(count).fill(null);
    for (const node of longestFirst) {
      const series = read(node);
      // Step boundaries differ between nodes, so align to the nearest step.
      const lag = Math.round((endMs - Number(node.ended_at_ms)) / stepMs);
      for (const [position, value] of series.entries()) {
        const at = count - lag - series.length + position;
        if (value === null || at < 0) continue;
        const other = points[at] ?? null;
        points[at] = other === null ? value : merge(other, value);
      }
    }
    return points;
  };
  return {
    stepMs,
    times: Array.from({ length: count }, (_, at) => (endMs - (count - 1 - at) * stepMs) / 1000),
    registrations: merged((node) => node.registrations, earlier),
    removals: merged((node) => node.removals, earlier),
    heartbeats: merged((node) => node.heartbeats, sum),
    watches: merged((node) => node.watches, sum),
    commitMs: merged((node) => node.commit_ms, max),
    slowestCommitMs: merged((node) => node.slowest_commit_ms, max),
  };
}

export interface LeaderPeriod {
  readonly nodeId: string;
  readonly fromMs: number;
  readonly toMs: number;
  readonly term: string;
}

/** Returns the last hour's leaders, oldest first, from the node with the longest history. */
export function leaderPeriodsOf(
  perNode: readonly NodeMetrics[],
  nowMs: number,
): readonly LeaderPeriod[] {
  const startOf = ({ leaders }: NodeMetrics): number => Number(leaders[0]?.since_ms ?? nowMs);
  const [longest] = perNode.toSorted((a, b) => startOf(a) - startOf(b));
  const leaders = longest?.leaders ?? [];
  return leaders
    .map(({ node_id: nodeId, since_ms, term }, position) => ({
      nodeId,
      term,
      fromMs: Math.max(Number(since_ms), nowMs - HOUR_MS),
      toMs: Number(leaders[position + 1]?.since_ms ?? nowMs),
    }))
    .filter(({ fromMs, toMs }) => toMs > fromMs);
}
