// The Kubernetes mirror on a real API server: the latency of a change in each direction, and the
// mirror's memory. Each direction has one Service with all endpoints, which is the slowest case.
import { readFileSync } from 'node:fs';
import { performance } from 'node:perf_hooks';
import { setTimeout as delay } from 'node:timers/promises';
import { type RegistryClient, watch } from '../../src/client/index.ts';
import { defined } from '../../src/shared/lib/assert.ts';
import { KubernetesClient } from '../../src/integrations/kubernetes/api-client.ts';
import { type Slice, SLICES } from '../../src/integrations/kubernetes/objects.ts';
import { Reflector } from '../../src/integrations/kubernetes/reflector.ts';
import { clientFor } from '../../test/support/client-for.ts';
import { cliCommand } from '../../test/support/deployment/deployment.ts';
import { closing } from '../../test/support/disposable.ts';
import {
  EXPORTED,
  IMPORTED,
  numberedAddress,
  podEndpoint,
  serviceObject,
  sliceObject,
} from '../../test/support/kubernetes-objects.ts';
import { installKubernetes, KubernetesCluster } from '../../test/support/kubernetes.ts';
import { until } from '../../test/support/poll.ts';
import { SpawnedProgram } from '../../test/support/spawned-program.ts';
import { percentile } from '../load/closed-loop.ts';
import { peakMegabytes } from '../load/process-memory.ts';
import { batchSize, ttlMs } from '../targets/payload.ts';
import { type Figure, figure, type Round, type Workload } from './workload.ts';

const changesPerSecond = 20;
const sliceSize = 100;
const limitMs = 120_000;

interface Sides {
  readonly api: KubernetesClient;
  readonly client: RegistryClient;
  /** The endpoints in each direction. */
  readonly total: number;
}

/** Takes endpoints out of rotation on one side, and watches the other side. */
interface Direction {
  withdraw(n: number): Promise<unknown>;
  /** Reports the address of each endpoint that it sees, until the signal is aborted. */
  observe(
    onEndpoint: (address: string, isReady: boolean) => void,
    signal: AbortSignal,
  ): Promise<void>;
}

const range = (from: number, to: number): readonly number[] =>
  Array.from({ length: to - from }, (_, n) => from + n);

/** Writes slices in place of the controller, whose delay is not the mirror's. */
async function fromKubernetes({ api, client, total }: Sides): Promise<Direction> {
  const withdrawn = new Set<number>();
  const { signal } = new AbortController();
  const writeSliceOf = (n: number): Promise<Slice> => {
    const first = n - (n % sliceSize);
    const endpoints = range(first, Math.min(first + sliceSize, total)).map((pod) => ({
      ...podEndpoint(`pods-7c5ddbdf54-${pod}`, numberedAddress(pod), {
        ready: !withdrawn.has(pod),
      }),
      nodeName: 'node-a',
      zone: 'zone-a',
    }));
    const slice = sliceObject('pods', `pods-${first}`, endpoints, { labels: { team: 'payments' } });
    return api.apply(SLICES, slice.metadata, slice, signal);
  };
  for (let n = 0; n < total; n += sliceSize) await writeSliceOf(n);
  return {
    withdraw(n) {
      withdrawn.add(n);
      return writeSliceOf(n);
    },
    async observe(onEndpoint, stop) {
      const options = { selector: { services: ['pods'] }, resumeToken: '', signal: stop };
      for await (const { changes } of watch(client, options)) {
        for (const { instance } of changes)
          onEndpoint(instance?.host ?? '', instance?.status === 'HEALTHY');
      }
    },
  };
}

async function fromRollcall({ api, client, total }: Sides): Promise<Direction> {
  for (let from = 0; from < total; from += batchSize) {
    const instances = range(from, Math.min(from + batchSize, total)).map((n) => ({
      service_name: 'vms',
      instance_id: `vm-${n}`,
      host: numberedAddress(n),
      port: 8080,
      zone: 'zone-b',
      ttl_ms: ttlMs,
    }));
    await client.registerBatch({ instances });
  }
  return {
    withdraw: (n) => client.setStatus({ instance_id: `vm-${n}`, status: 'DRAINING' }),
    observe(onEndpoint, stop) {
      const put = ({ endpoints }: Slice): void => {
        for (const { address, state } of endpoints) onEndpoint(address, state === 'ready');
      };
      const store = {
        put,
        replace: (slices: readonly Slice[]) => slices.forEach(put),
        remove: () => undefined,
      };
      const slices = { resource: SLICES, namespace: 'default', labelSelector: 'rollcall/mirror' };
      return new Reflector(slices, store, { api, runtime: client.runtime }).run(
        stop,
        () => undefined,
      );
    },
  };
}

/** From the start of the write to the event at the watcher. Rejects if a change does not arrive. */
async function measureChanges(
  name: string,
  direction: Direction,
  total: number,
  count: number,
): Promise<readonly Figure[]> {
  const seen = new Set<string>();
  const sentMs = new Map<string, number>();
  const latencies: number[] = [];
  const stop = new AbortController();
  const observing = direction.observe((address, isReady) => {
    seen.add(address);
    const fromMs = sentMs.get(address);
    if (isReady || fromMs === undefined) return;
    latencies.push(performance.now() - fromMs);
    sentMs.delete(address);
  }, stop.signal);
  try {
    await until('all endpoints', () => seen.size === total, limitMs);
    for (let change = 0; change < count; change++) {
      const n = Math.floor((change * total) / count);
      sentMs.set(numberedAddress(n), performance.now());
      await Promise.all([direction.withdraw(n), delay(1000 / changesPerSecond)]);
    }
    await until('the last change', () => sentMs.size === 0, limitMs);
  } finally {
    stop.abort();
    await observing;
  }
  const sorted = latencies.toSorted((a, b) => a - b);
  return [50, 99].map((p) => figure(`${name}, p${p}`, percentile(sorted, p / 100), 'ms', 'lower'));
}

async function measure(
  kubernetes: KubernetesCluster,
  sides: Sides,
  seconds: number,
): Promise<Round> {
  const { client, total } = sides;
  await kubernetes.apply(serviceObject('pods', EXPORTED), serviceObject('vms', IMPORTED));
  const [exported, imported] = [await fromKubernetes(sides), await fromRollcall(sides)];
  const flags = `--name k8s --kubeconfig ${kubernetes.kubeconfig} --endpoints ${client.endpoints.join(',')}`;
  const startedMs = performance.now();
  const mirror = new SpawnedProgram(cliCommand(`mirror kubernetes ${flags}`), {
    sharesGroup: true,
  });
  try {
    await mirror.until(
      'the first sync',
      () => mirror.count(`synced: ${total} records, 0 skipped`) > 0,
      limitMs,
    );
    const syncSeconds = (performance.now() - startedMs) / 1000;
    const count = Math.min(total, Math.round(seconds * changesPerSecond));
    const figures = [
      ...(await measureChanges('change from Kubernetes to Rollcall', exported, total, count)),
      ...(await measureChanges('change from Rollcall to Kubernetes', imported, total, count)),
      figure('first sync, including process start', syncSeconds, 's', 'lower'),
      figure('peak memory of the mirror', peakMegabytes(mirror.pid), 'MB', 'lower'),
    ];
    return { figures, void: undefined };
  } finally {
    mirror.killTree();
  }
}

export const kubernetes: Workload = {
  name: 'kubernetes',
  summary:
    'the Kubernetes mirror with this many endpoints in each direction: change latency, memory',
  inFlight: [5000],
  peers: [],
  run: async (target, { inFlight: total, seconds }) => {
    // Both sides are new in each round, so that the first sync starts from the same state.
    await using cluster = await KubernetesCluster.start(installKubernetes());
    const ca = readFileSync(cluster.caFile, 'utf8');
    using api = closing(
      new KubernetesClient({ url: cluster.url, token: () => cluster.token, tls: () => ({ ca }) }),
    );
    const rollcall = await defined(target.startAnother?.(), 'another cluster');
    try {
      using client = clientFor(rollcall.addresses);
      return await measure(cluster, { api, client, total }, seconds);
    } finally {
      await rollcall.stop();
    }
  },
};
