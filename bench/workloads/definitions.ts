// The cost of service definitions: registration with 1000 of them as a ratio to a cluster without,
// and the longest event-loop stall of the commands that change the most records.
import { setTimeout as sleep } from 'node:timers/promises';
import { NEWEST_LEVEL } from '../../src/shared/model/command-levels.ts';
import { defined } from '../../src/shared/lib/assert.ts';
import type { Definition } from '../../src/shared/schema/gen/rollcall/v1/Definition.ts';
import {
  clusterClient,
  definitionsClient,
  registryClient,
  rpc,
} from '../../test/support/grpc-client.ts';
import { pollUntil } from '../../test/support/poll.ts';
import { closedLoop } from '../load/closed-loop.ts';
import { openConnection } from '../load/grpc-connection.ts';
import { cpuSeconds } from '../load/process-cpu.ts';
import { ttlMs } from '../targets/payload.ts';
import type { Target } from '../targets/target.ts';
import { followStalls, probeFlags } from './stalls.ts';
import { figure, type Figure, type Workload } from './workload.ts';

const CATALOGUE_SIZE = 200_000;
/** Wait after a response, so that the probe can log the iteration that sent it. */
const SETTLE_MS = 100;

const DEFINITIONS = 1000;
const BATCH_SIZE = 1000;

export const range = (count: number): readonly number[] =>
  Array.from({ length: count }, (_, at) => at);

/** The leader's address, once the cluster accepts definitions. */
export async function leaderOf(target: Target): Promise<string> {
  const address = defined(target.addresses[(await target.leader()) ?? 0], 'a leader');
  using cluster = clusterClient(address);
  const isReady = async (): Promise<boolean> =>
    (await rpc(cluster, 'Status', {})).command_level === NEWEST_LEVEL;
  await pollUntil(isReady, { what: 'the newest command level', timeoutMs: 30_000 });
  return address;
}

export async function putAll(address: string, all: readonly Definition[]): Promise<void> {
  using client = definitionsClient(address);
  for (const definition of all) await rpc(client, 'PutDefinition', { definition });
}

interface Load {
  readonly seconds: number;
  readonly inFlight: number;
  readonly round: number;
  /** The prefix of the service names and ids. The definitions select `pod`. */
  readonly prefix: string;
}

/** Each registration changes the version of one of three instances of a service. */
async function updateInstances(target: Target, { seconds, inFlight, round, prefix }: Load) {
  const connection = openConnection(await leaderOf(target));
  const cpuBefore = cpuSeconds(target.pids());
  const result = await closedLoop({
    inFlight,
    seconds,
    maxOperations: 200_000,
    operation: (_caller, sequence) =>
      target.register(
        connection,
        `${prefix}s-${sequence % DEFINITIONS}`,
        `${prefix}-${sequence % (3 * DEFINITIONS)}`,
        `${round}.${sequence}`,
      ),
  });
  connection.close();
  return { ...result, cpu: (cpuSeconds(target.pids()) - cpuBefore) / result.operations };
}

export const definitions: Workload = {
  name: 'definitions',
  summary: 'registrations with 1000 definitions, as a ratio to a cluster without',
  inFlight: [16, 256],
  flags: [`--limit-max-definition-members=${3 * DEFINITIONS}`],
  peers: [],
  async run(target, { seconds, inFlight, round }) {
    const start = defined(target.startAnother?.bind(target), 'a second cluster');
    const clusters = await Promise.all([start(), start()]);
    try {
      const all = range(DEFINITIONS).map((at) => ({
        name: `service-${at}`,
        selector: { services: [`pods-${at}`], metadata: { protocol: 'grpc' } },
        ports: [{ port: 80, target_port: 8080 }],
        split: [{ selector: { version: 'canary' }, percent: 10 }],
      }));
      await putAll(await leaderOf(clusters[0]), all);
      // Both run at once, so that host noise affects them equally. The first pass warms them up.
      const runBoth = (prefix: string, pass: number) => {
        const load = { seconds, inFlight, round: pass, prefix };
        return Promise.all([
          updateInstances(clusters[0], load),
          updateInstances(clusters[1], load),
        ]);
      };
      await runBoth('pod', 0);
      const cases = {
        selected: await runBoth('pod', round),
        'not selected': await runBoth('other', round),
      };
      return {
        void: Object.values(cases)
          .flat()
          .find(({ firstError }) => firstError)?.firstError,
        figures: Object.entries(cases).flatMap(([name, [withAll, without]]) => {
          const label = `at ${inFlight} in flight, instances ${name}`;
          return [
            figure(
              `throughput ratio ${label}`,
              withAll.perSecond / without.perSecond,
              '',
              'higher',
            ),
            figure(`server CPU ratio ${label}`, withAll.cpu / without.cpu, '', 'lower'),
          ];
        }),
      };
    } finally {
      await Promise.all(clusters.map((cluster) => cluster.stop()));
    }
  },
};

/**
 * A full batch, of which `labelled` instances have the label. Each record is just below 1 KiB, the
 * largest size that counts once.
 */
const batchOf = (namespace: string, app: string, version: string, labelled: number) => ({
  instances: range(BATCH_SIZE).map((at) => ({
    namespace,
    service_name: 'pods',
    instance_id: `pod-${at}`,
    host: '10.20.30.40',
    port: 8080,
    ttl_ms: ttlMs,
    version,
    metadata: {
      app: at < labelled ? app : 'other',
      first: 'x'.repeat(400),
      second: 'x'.repeat(400),
    },
  })),
});

const selecting = (app: string, count: number): readonly Definition[] =>
  range(count).map((at) => ({
    name: `${app}-${at}`,
    selector: { metadata: { app } },
    ports: [{ port: 80 }],
    split: [{ selector: { version: 'canary' }, percent: 10 }],
  }));

async function measureStalls(
  address: string,
  longestStall: () => number,
): Promise<readonly Figure[]> {
  using registry = registryClient(address);
  using client = definitionsClient(address);
  const figures: Figure[] = [];
  const measure = async (name: string, run: () => Promise<unknown>): Promise<void> => {
    await sleep(SETTLE_MS);
    longestStall();
    await run();
    await sleep(SETTLE_MS);
    figures.push(figure(name, longestStall(), 'ms', 'lower'));
  };
  const register = (app: string, version = 'v1') =>
    rpc(registry, 'RegisterBatch', batchOf('default', app, version, BATCH_SIZE));
  const deleteAll = async (all: readonly Definition[]): Promise<void> => {
    for (const { namespace = '', name = '' } of all)
      await rpc(client, 'DeleteDefinition', { namespace, name });
  };
  await measure('a batch without definitions', () => register('blue'));
  const both = [...selecting('blue', 1), ...selecting('green', 1)];
  await measure('a put that makes every copy', () => putAll(address, both));
  await measure('a batch that changes every copy', () => register('blue', 'v2'));
  await measure('a batch that removes every copy and adds as many', () => register('green'));
  await measure('a delete of every copy', () => deleteAll(both));

  const primary = {
    service_name: 'primary',
    instance_id: 'primary',
    host: '10.20.30.41',
    port: 80,
    ttl_ms: ttlMs,
  };
  await rpc(registry, 'Register', { instance: primary });
  const failing = [{ name: 'primary', failover: ['pods'] }];
  await putAll(address, failing);
  await measure('a deregistration that starts a failover', () =>
    rpc(registry, 'Deregister', { instance_id: 'primary' }),
  );
  await deleteAll(failing);

  // In an empty namespace, so that the setup does not search the catalogue a thousand times.
  const namespace = 'overlap';
  const overlapping = selecting('all', DEFINITIONS).map((one) => ({ ...one, namespace }));
  const registerAll = (version: string) =>
    rpc(registry, 'RegisterBatch', batchOf(namespace, 'all', version, BATCH_SIZE));
  await putAll(address, overlapping);
  await measure('a batch that all 1000 selectors match', () => registerAll('v1'));
  await measure('a batch that changes their copies', () => registerAll('v2'));
  return figures;
}

export const definitionStalls: Workload = {
  name: 'definition-stalls',
  summary:
    'the longest event-loop stall of commands that change every copy, with 200,000 instances',
  inFlight: [1],
  cold: true,
  nodeFlags: probeFlags,
  peers: [],
  async run(target) {
    await target.instances?.(CATALOGUE_SIZE);
    const address = await leaderOf(target);
    const logFile = defined(target.logFile?.(target.addresses.indexOf(address)), 'its log');
    return { void: undefined, figures: await measureStalls(address, followStalls(logFile)) };
  },
};
