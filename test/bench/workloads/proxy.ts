// Per-request overhead of `rollcall proxy`, compared with its last release, HAProxy, Caddy and no
// proxy, in front of the same ten instances.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { availableParallelism } from 'node:os';
import { fileURLToPath } from 'node:url';
import { RegistryClient } from '../../../src/client/index.ts';
import { processRuntime } from '../../../src/client/core/process.ts';
import { defined } from '../../../src/shared/lib/assert.ts';
import { ProxyProcess } from '../../support/proxy-process.ts';
import { LAST_RELEASE } from '../../support/releases.ts';
import { closedLoop, type LoopResult, percentile } from '../load/closed-loop.ts';
import { openHttp } from '../load/http-connection.ts';
import { type PeerProxy, peerVersion, startCaddy, startHaProxy } from '../load/peer-proxies.ts';
import { cpuSeconds } from '../load/process-cpu.ts';
import { buildBaseline } from '../targets/baseline.ts';
import type { Target } from '../targets/target.ts';
import { type Figure, figure, generatorLoadName, type Workload } from './workload.ts';

interface Variant {
  readonly name: string;
  readonly address: string;
  /** The proxy's pid; undefined without a proxy. */
  readonly pid: number | undefined;
}

const TTL_MS = 3_600_000;
/**
 * JIT warm-up. Compilation is a one-time cost several times that of the requests. It has several
 * passes, because the first closing connections make V8 compile much of the code again.
 */
const WARM = { passes: 3, requests: 12_000, seconds: 4 } as const;
/** The variants take turns this often, so that a noisy period affects them all. */
const SLICES = 5;
/** The pairs whose requests per CPU second are compared. */
const RATIOS = [
  ...['released HTTP', 'HAProxy HTTP', 'Caddy', 'Caddy on one core'].flatMap((peer) => [
    ['HTTP', peer],
    ['HTTP by host name', peer],
  ]),
  ['HTTP', 'HTTP by host name'],
  ['TCP', 'released TCP'],
  ['TCP', 'HAProxy TCP'],
];

async function register(target: Target, service: string, ports: readonly number[]): Promise<void> {
  const client = new RegistryClient({ endpoints: target.addresses, runtime: processRuntime });
  const instances = ports.map((port) => {
    const ids = { service_name: service, instance_id: `${service}-${port}` };
    return { ...ids, host: '127.0.0.1', port, ttl_ms: TTL_MS };
  });
  try {
    await client.registerBatch({ instances, request_id: `${service}-batch-of-all` });
  } finally {
    client.close();
  }
}

/** Appends to `started`, whose proxies the caller must stop. */
async function startProxies(
  target: Target,
  service: string,
  ports: readonly number[],
  started: (Variant & PeerProxy)[],
): Promise<void> {
  await register(target, service, ports);
  const own = async (name: string, flags: string, checkout?: string): Promise<void> => {
    const options = `${flags} --listen 127.0.0.1:0`.split(' ');
    const one = await ProxyProcess.start(target.addresses, options, checkout);
    const stop = { [Symbol.asyncDispose]: () => one[Symbol.asyncDispose]() };
    started.push({ name, address: one.addresses[0] ?? '', pid: one.pid, ...stop });
  };
  const release = buildBaseline(LAST_RELEASE.commit);
  await own('HTTP', `--http --service ${service}`);
  await own('HTTP by host name', '--http');
  await own('released HTTP', `--http --service ${service}`, release);
  if (peerVersion('haproxy') !== undefined) {
    started.push({ name: 'HAProxy HTTP', ...(await startHaProxy(ports, 'http')) });
    started.push({ name: 'HAProxy TCP', ...(await startHaProxy(ports, 'tcp')) });
  }
  if (peerVersion('caddy') !== undefined) {
    started.push({ name: 'Caddy', ...(await startCaddy(ports, availableParallelism())) });
    started.push({ name: 'Caddy on one core', ...(await startCaddy(ports, 1)) });
  }
  await own('TCP', `--service ${service}`);
  await own('released TCP', `--service ${service}`, release);
}

interface Load {
  /** The Host header. */
  readonly service: string;
  readonly inFlight: number;
  readonly seconds: number;
  readonly maxOperations?: number;
}

/** Sends sequential requests on each connection. */
async function run({ name, address }: Variant, load: Load): Promise<LoopResult> {
  const { service, inFlight, seconds, maxOperations = 1_000_000 } = load;
  const connections = Array.from({ length: inFlight }, () => openHttp(address, '', service));
  const result = await closedLoop({
    inFlight,
    seconds,
    maxOperations,
    operation: (caller) => defined(connections[caller], 'one for each caller').call('GET', '/'),
  });
  for (const connection of connections) connection.close();
  if (result.errors > 0) throw new Error(`${name}: ${result.errors} errors: ${result.firstError}`);
  return result;
}

/** In a fixed order, a variant's cost depends on its predecessor by about 5%. */
const shuffled = <T>(items: readonly T[]): readonly T[] =>
  items
    .map((item) => ({ item, rank: Math.random() }))
    .toSorted((a, b) => a.rank - b.rank)
    .map(({ item }) => item);

async function measure(variants: readonly Variant[], load: Load): Promise<readonly Figure[]> {
  const warmUp = { ...load, seconds: WARM.seconds, maxOperations: WARM.requests };
  for (let pass = 0; pass < WARM.passes; pass += 1) {
    for (const variant of variants) await run(variant, warmUp);
  }
  const totals = variants.map((variant) => ({ variant, cpu: 0, slices: [] as LoopResult[] }));
  for (let slice = 0; slice < SLICES; slice += 1) {
    for (const total of shuffled(totals)) {
      const pids = [total.variant.pid ?? []].flat();
      const before = cpuSeconds(pids);
      total.slices.push(await run(total.variant, { ...load, seconds: load.seconds / SLICES }));
      total.cpu += cpuSeconds(pids) - before;
    }
  }
  const figures: Figure[] = [];
  const rates = new Map<string, number>();
  for (const { variant, cpu, slices } of totals) {
    const { name } = variant;
    const median = (key: 'perSecond' | 'p99Ms' | 'generatorLoad'): number =>
      percentile(
        slices.map((one) => one[key]).toSorted((a, b) => a - b),
        0.5,
      );
    const rate = slices.reduce((sum, { operations }) => sum + operations, 0) / cpu;
    const alone = await run(variant, { ...load, inFlight: 1, seconds: load.seconds / SLICES });
    if (variant.pid !== undefined) {
      rates.set(name, rate);
      figures.push(figure(`requests per CPU second, ${name}`, rate, '', 'higher'));
    }
    figures.push(
      figure(`requests/s, ${name}`, median('perSecond'), '', 'higher'),
      figure(`p99, ${name}`, median('p99Ms'), 'ms', 'lower'),
      figure(`p50 with 1 in flight, ${name}`, alone.p50Ms, 'ms', 'lower'),
      figure(`${generatorLoadName}, ${name}`, median('generatorLoad'), '', 'lower'),
    );
  }
  for (const [own = '', peer = ''] of RATIOS) {
    const ratio = (rates.get(own) ?? 0) / (rates.get(peer) ?? 0);
    if (Number.isFinite(ratio)) figures.push(figure(`${own} / ${peer}`, ratio, '', 'higher'));
  }
  return figures;
}

export const proxy: Workload = {
  name: 'proxy',
  summary: 'HTTP requests through `rollcall proxy`, its last release, HAProxy and Caddy',
  inFlight: [16],
  nodes: 1,
  peers: [],
  run: async (target, { seconds, inFlight, round }) => {
    const service = `proxied-${round}`;
    const program = fileURLToPath(new URL('../load/http-instances.js', import.meta.url));
    const child = fork(program, ['quick']);
    const started: (Variant & PeerProxy)[] = [];
    try {
      const [ports] = (await once(child, 'message')) as [readonly number[]];
      await startProxies(target, service, ports, started);
      const direct = { name: 'no proxy', address: `127.0.0.1:${ports[0]}`, pid: undefined };
      const figures = await measure([direct, ...started], { service, inFlight, seconds });
      return { void: undefined, figures };
    } finally {
      await Promise.all(started.map((one) => one[Symbol.asyncDispose]()));
      child.disconnect();
    }
  },
};
