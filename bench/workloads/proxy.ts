// Per-request overhead of `rollcall proxy`, compared with HAProxy and with no proxy, in front of
// the same ten instances.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { RegistryClient } from '../../src/client/index.ts';
import { processRuntime } from '../../src/client/core/process.ts';
import { defined } from '../../src/shared/lib/assert.ts';
import { ProxyProcess } from '../../test/support/proxy-process.ts';
import { closedLoop, type LoopResult } from '../load/closed-loop.ts';
import { haProxyVersion, startHaProxy } from '../load/haproxy.ts';
import { openHttp } from '../load/http-connection.ts';
import { cpuSeconds } from '../load/process-cpu.ts';
import type { Target } from '../targets/target.ts';
import { type Figure, figure, generatorLoadName, type Workload } from './workload.ts';

interface Variant {
  readonly name: string;
  readonly address: string;
  /** The proxy's pid; undefined without a proxy. */
  readonly pid: number | undefined;
}

const TTL_MS = 3_600_000;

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

/** JIT warm-up. Compilation is a one-time cost several times that of the requests. */
const WARM = { requests: 20_000, seconds: 12 } as const;

/** Sends sequential requests on each connection. */
async function run(
  { address }: Variant,
  inFlight: number,
  seconds: number,
  maxOperations = 1_000_000,
): Promise<LoopResult> {
  const connections = Array.from({ length: inFlight }, () => openHttp(address));
  const result = await closedLoop({
    inFlight,
    seconds,
    maxOperations,
    operation: (caller) => defined(connections[caller], 'one for each caller').call('GET', '/'),
  });
  for (const connection of connections) connection.close();
  if (result.errors > 0) throw new Error(`${result.errors} errors: ${result.firstError}`);
  return result;
}

async function figuresOf(
  variant: Variant,
  inFlight: number,
  seconds: number,
): Promise<readonly Figure[]> {
  const { name, pid } = variant;
  await run(variant, inFlight, WARM.seconds, WARM.requests);
  const alone = await run(variant, 1, seconds / 2);
  const before = pid === undefined ? 0 : cpuSeconds([pid]);
  const busy = await run(variant, inFlight, seconds);
  const cpu = pid === undefined ? 0 : (cpuSeconds([pid]) - before) / busy.operations;
  return [
    figure(`requests/s, ${name}`, busy.perSecond, '', 'higher'),
    ...(pid === undefined ? [] : [figure(`its CPU for each, ${name}`, cpu * 1e6, 'µs', 'lower')]),
    figure(`p99, ${name}`, busy.p99Ms, 'ms', 'lower'),
    figure(`p50 with 1 in flight, ${name}`, alone.p50Ms, 'ms', 'lower'),
    figure(`${generatorLoadName}, ${name}`, busy.generatorLoad, '', 'lower'),
  ];
}

export const proxy: Workload = {
  name: 'proxy',
  summary: 'HTTP requests through `rollcall proxy`, and through HAProxy where the PATH has it',
  inFlight: [16],
  nodes: 1,
  peers: [],
  run: async (target, { seconds, inFlight, round }) => {
    const service = `proxied-${round}`;
    const program = fileURLToPath(new URL('../load/http-instances.js', import.meta.url));
    const child = fork(program, ['quick']);
    try {
      const [ports] = (await once(child, 'message')) as [readonly number[]];
      await register(target, service, ports);
      const options = ['--service', service, '--listen', '127.0.0.1:0'];
      await using tcp = await ProxyProcess.start(target.addresses, options);
      await using http = await ProxyProcess.start(target.addresses, [...options, '--http']);
      await using peer = haProxyVersion() === undefined ? undefined : await startHaProxy(ports);
      const variants: readonly Variant[] = [
        { name: 'no proxy', address: `127.0.0.1:${ports[0]}`, pid: undefined },
        { name: 'rollcall', address: tcp.addresses[0] ?? '', pid: tcp.pid },
        ...(peer === undefined ? [] : [{ name: 'HAProxy', address: peer.tcp, pid: peer.pid }]),
        { name: 'rollcall --http', address: http.addresses[0] ?? '', pid: http.pid },
        ...(peer === undefined
          ? []
          : [{ name: 'HAProxy, mode http', address: peer.http, pid: peer.pid }]),
      ];
      const figures: Figure[] = [];
      for (const variant of variants)
        figures.push(...(await figuresOf(variant, inFlight, seconds)));
      return { void: undefined, figures };
    } finally {
      child.disconnect();
    }
  },
};
