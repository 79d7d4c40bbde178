// An in-memory cluster whose nodes check simulated instances.
import { defined } from '../../../../../src/shared/lib/assert.ts';
import {
  EMPTY_HTTP_TARGET,
  type HealthCheck,
  type InstanceRecord,
} from '../../../../../src/core/registry/index.ts';
import { checkOf, type ItemFields, register } from '../../registry/fixtures.ts';
import { InstanceFixture } from '../../../../support/instance-fixture.ts';
import { MemoryCluster, type MemoryClusterOptions } from '../../../../support/memory-cluster.ts';

export interface CheckCluster {
  readonly cluster: MemoryCluster;
  readonly targets: InstanceFixture;
  /**
   * Registers an instance at 10.0.0.<port - 8000> with one HTTP check and no TTL. Returns its id.
   */
  add(port: number, fields?: ItemFields, check?: Partial<HealthCheck>): Promise<string>;
  /** Gives the instance an open connection to a follower, as if it had registered itself there. */
  connect(instanceId: string): Promise<void>;
  record(instanceId: string): InstanceRecord | undefined;
  /** `healthy`, or `unhealthy: 503 by n2`. */
  status(instanceId: string): string;
  /** The nodes that probed the instance since `sinceMs`. */
  probers(instanceId: string, sinceMs: number): readonly string[];
  /** Waits for this status and returns the elapsed time. */
  until(instanceId: string, status: string | RegExp, limitMs?: number): Promise<number>;
}

const http: HealthCheck['target'] = {
  ...EMPTY_HTTP_TARGET,
  path: '/healthz',
  method: 'GET',
};

/**
 * The resolution of `until`. Checks take seconds, and polling costs more than advancing the clock.
 */
const STEP_MS = 50;

/** The address at which `add` registers an instance. */
export const addressOf = (instanceId: string): string => {
  const port = Number(instanceId.replace('i', ''));
  return `10.0.0.${port - 8000}:${port}`;
};

export async function checkCluster(options: MemoryClusterOptions = {}): Promise<CheckCluster> {
  let targets: InstanceFixture | undefined;
  const cluster = await MemoryCluster.start({
    ...options,
    prober(id, clock) {
      targets ??= new InstanceFixture(clock);
      return targets.prober(id, clock);
    },
  });
  await cluster.settled();
  const firstId = (): string => defined(cluster.ids[0], 'a running node');
  let leader = '';
  /** Called after each clock step, so it tries the last known leader first. */
  const leading = (): string => {
    const leads = cluster.ids.includes(leader) && cluster.node(leader).status().role === 'leader';
    if (!leads) leader = cluster.leader() ?? firstId();
    return leader;
  };
  const fixture = defined(targets, 'a node was given a prober');
  const record = (instanceId: string): InstanceRecord | undefined =>
    cluster.node(leading()).registry.get('default', instanceId);
  const status = (instanceId: string): string => {
    const found = record(instanceId);
    if (found === undefined) return 'gone';
    const verdict = found.health?.checks[0]?.result;
    return found.status === 'unhealthy' && verdict !== undefined
      ? `unhealthy: ${verdict.output} by ${verdict.nodeId}`
      : found.status;
  };
  return {
    cluster,
    targets: fixture,
    record,
    status,
    async add(port, fields = {}, check = {}) {
      const instanceId = `i${port}`;
      const checks = [checkOf('http', { target: http, ...check })];
      const host = `10.0.0.${port - 8000}`;
      const body = register({ instanceId, host, port, ttlMs: 0, checks, ...fields });
      await cluster.finish(cluster.write(leading(), body));
      return instanceId;
    },
    async connect(instanceId) {
      const { generation } = defined(record(instanceId), 'a registered instance');
      const { registrants } = cluster.node(cluster.followers()[0] ?? leading());
      registrants.link({}, { namespace: 'default', instanceId, generation });
      await cluster.clock.advance(STEP_MS);
    },
    probers(instanceId, sinceMs) {
      const probes = fixture.probes.filter(
        ({ whom, atMs }) => atMs >= sinceMs && whom === addressOf(instanceId),
      );
      return [...new Set(probes.map(({ by }) => by))];
    },
    async until(instanceId, expected, limitMs = 60_000) {
      const fromMs = cluster.clock.now();
      const isReached = (): boolean => {
        const now = status(instanceId);
        return typeof expected === 'string' ? now === expected : expected.test(now);
      };
      const { clock } = cluster;
      for (; !isReached(); await clock.advance(STEP_MS)) {
        if (clock.now() - fromMs <= limitMs) continue;
        const actual = { status: status(instanceId), record: record(instanceId)?.health };
        throw new Error(`${limitMs} ms passed without ${expected}: ${JSON.stringify(actual)}`);
      }
      return clock.now() - fromMs;
    },
  };
}
