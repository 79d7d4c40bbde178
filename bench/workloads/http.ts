// The leader's HTTP API: registrations, lists, heartbeats compared with bare node:http, and
// delivery of changes to 1000 server-sent event watchers.
import { fork } from 'node:child_process';
import { performance } from 'node:perf_hooks';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { defined } from '../../src/shared/lib/assert.ts';
import { fetchStatus } from '../../test/support/grpc-client.ts';
import { percentile } from '../load/closed-loop.ts';
import { type HttpConnection, openEvents, openHttp } from '../load/http-connection.ts';
import { type Load, measure, type Operation } from '../load/http-load.ts';
import { cpuSeconds } from '../load/process-cpu.ts';
import type { Target } from '../targets/target.ts';
import { type Figure, figure, generatorLoadName, type Workload } from './workload.ts';

const watchers = 1000;
const changesPerSecond = 5;
const serviceSize = 10;
const timeoutMs = 5000;
const repetitions = 3;
const warmUpSeconds = 6;

const heartbeat: Operation = (connection) => connection.call('PUT', '/v1/heartbeat/beating');

/** CPU per heartbeat without a registry, alternating between our HTTP API and bare node:http. */
async function responseCosts(load: Omit<Load, 'pid' | 'address'>): Promise<readonly number[]> {
  const program = fileURLToPath(new URL('../load/http-answers.js', import.meta.url));
  const children = ['api', 'bare'].map((mode) => fork(program, [mode]));
  try {
    const loads = await Promise.all(
      children.map(async (child): Promise<Load> => {
        const port = await new Promise<number>((resolve, reject) => {
          child.once('message', resolve).once('exit', () => reject(new Error(`${program} exited`)));
        });
        const pid = defined(child.pid, 'a process');
        return { ...load, seconds: load.seconds / repetitions, pid, address: `127.0.0.1:${port}` };
      }),
    );
    // Warm up first: JIT compilation is a one-time cost as large as the measured one.
    for (const one of loads) await measure({ ...one, seconds: warmUpSeconds }, heartbeat);
    const costs = loads.map((): number[] => []);
    for (let iteration = 0; iteration < repetitions; iteration++) {
      for (const [at, one] of loads.entries()) {
        costs[at]?.push((await measure(one, heartbeat)).cpuMicros);
      }
    }
    return costs.map((each) =>
      percentile(
        each.toSorted((x, y) => x - y),
        0.5,
      ),
    );
  } finally {
    for (const child of children) child.kill();
  }
}

const bodyOf = (service: string, id: string): string =>
  JSON.stringify({
    service_name: service,
    instance_id: id,
    host: '10.0.0.1',
    port: 8080,
    metadata: { version: '1.10' },
  });

/** Latency from the start of a registration until the last watcher has it. */
async function measureFanOut(
  target: Target,
  address: string,
  seconds: number,
  round: number,
): Promise<readonly Figure[]> {
  const service = `events-${round}`;
  let received = 0;
  let current = '-';
  let all: (() => void) | undefined;
  const onText = (text: string): void => {
    if (text.includes(current) && ++received === watchers) all?.();
  };
  const streams: Pick<HttpConnection, 'close'>[] = [];
  for (let n = 0; n < watchers; n++) {
    streams.push(await openEvents(address, `/v1/services/${service}/watch`, onText));
  }
  const writer = openHttp(address);
  const latencies: number[] = [];
  const before = cpuSeconds(target.pids());
  const until = performance.now() + seconds * 1000;
  for (let n = 0; performance.now() < until; n++) {
    const began = performance.now();
    received = 0;
    current = `"instance_id":"e-${n}-"`;
    const reached = new Promise<boolean>((resolve) => {
      all = () => resolve(true);
    });
    await writer.call('POST', '/v1/register', bodyOf(service, `e-${n}-`));
    if (!(await Promise.race([reached, delay(timeoutMs, false, { ref: false })]))) {
      throw new Error(`${received} of ${watchers} watchers had the change after ${timeoutMs} ms`);
    }
    latencies.push(performance.now() - began);
    await delay(Math.max(0, 1000 / changesPerSecond - (performance.now() - began)));
  }
  const cpu = cpuSeconds(target.pids()) - before;
  for (const one of [...streams, writer]) one.close();
  latencies.sort((a, b) => a - b);
  const name = `change to the last of ${watchers} SSE watchers`;
  return [
    figure(`${name}, p50`, percentile(latencies, 0.5), 'ms', 'lower'),
    figure('the same, p99', percentile(latencies, 0.99), 'ms', 'lower'),
    figure('server CPU for each change', (cpu / latencies.length) * 1000, 'ms', 'lower'),
  ];
}

export const http: Workload = {
  name: 'http',
  summary: `registrations, lists of ${serviceSize} and heartbeats over HTTP; events to ${watchers} watchers`,
  inFlight: [64],
  flags: ['--listen-http=127.0.0.1:0'],
  peers: [],
  run: async (target, { seconds, inFlight, round }) => {
    const position = (await target.leader()) ?? 0;
    const status = await fetchStatus(defined(target.addresses[position], 'a leader'), 5000);
    const member = status.members.find(({ node_id: id }) => id === status.node_id);
    const address = defined(member?.http_address, 'the HTTP address');
    const load = {
      pid: defined(target.pids()[position], 'a leader'),
      address,
      inFlight,
      seconds,
    };
    const listed = `listed-${round}`;
    const first = openHttp(address);
    for (let n = 0; n < serviceSize; n++) {
      await first.call('POST', '/v1/register', bodyOf(listed, `${listed}-${n}`));
    }
    first.close();

    const registrations = await measure(load, (connection, sequence) =>
      connection.call('POST', '/v1/register', bodyOf('http', `h-${round}-${sequence}`)),
    );
    const lists = await measure(load, (connection) =>
      connection.call('GET', `/v1/services/${listed}/instances`),
    );
    const [api = Number.NaN, bare = Number.NaN] = await responseCosts({ inFlight, seconds });
    // Register the instance only now, so that its lease is fresh.
    const second = openHttp(address);
    await second.call('POST', '/v1/register', bodyOf('beating', 'beating'));
    second.close();
    const beats = await measure(load, heartbeat);
    const runs = { registrations, lists, heartbeats: beats };
    const failed = Object.entries(runs).filter(([, { errors }]) => errors > 0);
    return {
      void:
        failed.length > 0
          ? failed.map(([name, { firstError }]) => `${name}: ${firstError ?? ''}`).join('; ')
          : undefined,
      figures: [
        ...Object.entries(runs).flatMap(([name, result]) => [
          figure(name, result.perSecond, '/s', 'higher'),
          figure(`${name}, p99`, result.p99Ms, 'ms', 'lower'),
          figure(`${name}, CPU of the leader for each`, result.cpuMicros, 'us', 'lower'),
          figure(`${generatorLoadName}, ${name}`, result.generatorLoad, '', 'lower'),
        ]),
        figure('HTTP API alone, CPU per heartbeat', api, 'us', 'lower'),
        figure('the same with node:http alone', bare, 'us', 'lower'),
        figure('HTTP API, ratio to node:http', api / bare, '', 'lower'),
        ...(await measureFanOut(target, address, seconds, round)),
      ],
    };
  },
};
