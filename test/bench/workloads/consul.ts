// The same requests to the leader's Consul HTTP API on Rollcall and on Consul: registrations,
// consistent lists, and blocking queries.
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { performance } from 'node:perf_hooks';
import { setTimeout as delay } from 'node:timers/promises';
import { assert, defined } from '../../../src/shared/lib/assert.ts';
import { percentile } from '../load/closed-loop.ts';
import { buildConsulClient } from '../load/grpc-go.ts';
import { type HttpConnection, openHttp } from '../load/http-connection.ts';
import { type Load, measure, type Measured } from '../load/http-load.ts';
import { cpuSeconds } from '../load/process-cpu.ts';
import { residentMegabytes } from '../load/process-memory.ts';
import type { Target } from '../targets/target.ts';
import { noRegression, type Figure, figure, generatorLoadName, type Workload } from './workload.ts';

const WATCHERS = 1000;
const WAITING = 10_000;
const CHANGES = 15;
/** The JIT compiler needs this long to reach a steady state. Both systems get the same load. */
const WARM_UP_SECONDS = 10;
/** The server is taken to have parked all queries once it uses no CPU for this long. */
const QUIET_MS = 200;

interface Server {
  readonly address: string;
  readonly pid: number;
}

async function leaderOf(target: Target): Promise<Server> {
  const position = defined(await target.leader(), 'a leader');
  const address = defined(await target.consulAddress?.(position), 'a Consul API');
  return { address, pid: defined(target.pids()[position], 'a leader') };
}

/**
 * catalog/register is one Raft write in both systems. Consul's agent/service/register first writes
 * a local file under a lock, which would favour Rollcall.
 */
function register(
  connection: HttpConnection,
  service: string,
  number: number,
  version = '1.10',
): Promise<string> {
  const ID = `${service}-${number}`;
  const host = number % 100;
  const body = {
    Node: `host-${host}`,
    Address: `127.1.0.${host + 1}`,
    Service: { ID, Service: service, Port: 8080, Tags: ['primary'], Meta: { version } },
    Check: { CheckID: `service:${ID}`, Name: 'ready', ServiceID: ID, Status: 'passing' },
  };
  return connection.call('PUT', '/v1/catalog/register', JSON.stringify(body));
}

const healthPath = (service: string): string => `/v1/health/service/${service}?passing`;

const indexOf = (response: string): string =>
  defined(/x-consul-index: (\d+)/i.exec(response)?.[1], 'an index');

/** Registers a service, verifies that it is listed whole, and returns its index. */
async function populate({ address }: Server, service: string, size: number): Promise<string> {
  const connection = openHttp(address);
  for (let number = 0; number < size; number++) await register(connection, service, number);
  const response = await fetch(`http://${address}${healthPath(service)}&consistent`);
  const { length } = (await response.json()) as readonly unknown[];
  connection.close();
  assert(length === size, `${service} lists ${length} of ${size} instances`);
  return defined(response.headers.get('x-consul-index') ?? undefined, 'an index');
}

async function untilQuiet({ pid }: Server): Promise<void> {
  for (let attempt = 0; attempt < 100; attempt++) {
    const before = cpuSeconds([pid]);
    await delay(QUIET_MS);
    if (cpuSeconds([pid]) - before < 0.025) return;
  }
}

/** Opens connections in batches, so that the listen backlog does not overflow. */
async function connectAll({ address }: Server, count: number): Promise<readonly HttpConnection[]> {
  const connections: HttpConnection[] = [];
  while (connections.length < count) {
    const batch = Array.from({ length: 100 }, () => openHttp(address));
    await Promise.all(batch.map((one) => one.call('GET', '/v1/status/leader')));
    connections.push(...batch);
  }
  return connections;
}

/** Time from the start of a registration until the last blocked query has its result. */
async function measureFanOut(server: Server, service: string): Promise<readonly Figure[]> {
  let index = await populate(server, service, 10);
  const watchers = await connectAll(server, WATCHERS);
  const writer = openHttp(server.address);
  const latencies: number[] = [];
  for (let change = 0; change < CHANGES; change++) {
    const path = `${healthPath(service)}&index=${index}`;
    const pending = Promise.all(watchers.map((watcher) => watcher.call('GET', path)));
    await untilQuiet(server);
    const version = `change-${change}`;
    const beganMs = performance.now();
    const [responses] = await Promise.all([pending, register(writer, service, 0, version)]);
    latencies.push(performance.now() - beganMs);
    assert(
      responses.every((one) => indexOf(one) !== index),
      'every watcher has the change',
    );
    index = indexOf(defined(responses[0], 'a response'));
  }
  for (const connection of [...watchers, writer]) connection.close();
  const median = percentile(
    latencies.toSorted((a, b) => a - b),
    0.5,
  );
  return [figure(`change to the last of ${WATCHERS} blocking queries, p50`, median, 'ms', 'lower')];
}

const warmedUp = new WeakSet<Target>();

/** Registers, lists and removes instances before a system's first round. */
async function warmUp(target: Target, load: Load): Promise<void> {
  if (warmedUp.has(target)) return;
  warmedUp.add(target);
  await measure({ ...load, seconds: WARM_UP_SECONDS }, async (connection, sequence) => {
    const service = `warm-${sequence % 97}`;
    await register(connection, service, sequence);
    await connection.call('GET', `${healthPath(service)}&consistent`);
    const removal = { Node: `host-${sequence % 100}`, ServiceID: `${service}-${sequence}` };
    await connection.call('PUT', '/v1/catalog/deregister', JSON.stringify(removal));
  });
}

const common = {
  inFlight: [64],
  flags: ['--listen-consul=127.0.0.1:0'],
  peers: ['consul'],
  defaultPeer: 'consul',
} as const;

export const consul: Workload = {
  ...common,
  name: 'consul',
  summary: `Consul's HTTP API: registrations, consistent lists, a change to ${WATCHERS} blocking queries`,
  async run(target, { seconds, inFlight, round }) {
    const server = await leaderOf(target);
    const load = { ...server, inFlight, seconds };
    await warmUp(target, load);
    const runs: Record<string, Measured> = {};
    for (const size of [10, 100]) {
      const service = `listed-${size}-${round}`;
      await populate(server, service, size);
      runs[`lists of ${size}`] = await measure(load, (connection) =>
        connection.call('GET', `${healthPath(service)}&consistent`),
      );
    }
    const fanOut = await measureFanOut(server, `watched-${round}`);
    let number = 0;
    runs['registrations'] = await measure(load, (connection) =>
      register(connection, `written-${round}-${number % 97}`, number++),
    );
    const failed = Object.entries(runs).find(([, { errors }]) => errors > 0);
    return {
      void: failed && `${failed[0]}: ${failed[1].firstError ?? ''}`,
      figures: [
        ...Object.entries(runs).flatMap(([name, result]) => [
          figure(name, result.perSecond, '/s', 'higher'),
          figure(`${name}, p99`, result.p99Ms, 'ms', 'lower'),
          figure(`${generatorLoadName}, ${name}`, result.generatorLoad, '', 'lower'),
        ]),
        ...fanOut,
      ],
    };
  },
};

export const consulGo: Workload = {
  ...common,
  name: 'consul-go',
  bounds: [noRegression(/./)],
  summary: "`consul` through Consul's Go client, which decodes every response (needs Go)",
  async run(target, { seconds, inFlight, round }) {
    const program = buildConsulClient();
    const server = await leaderOf(target);
    await warmUp(target, { ...server, inFlight, seconds });
    const flags = {
      address: server.address,
      prefix: `go-${round}`,
      'in-flight': inFlight,
      watchers: WATCHERS,
      duration: `${seconds}s`,
    };
    const args = Object.entries(flags).map(([name, value]) => `-${name}=${value}`);
    const { stdout } = await promisify(execFile)(program, args);
    const { rates, fanOutMs } = JSON.parse(stdout) as {
      rates: Record<string, number>;
      fanOutMs: number;
    };
    return {
      void: undefined,
      figures: [
        ...Object.entries(rates).map(([name, rate]) => figure(name, rate, '/s', 'higher')),
        figure(`change to the last of ${WATCHERS} blocking queries, p50`, fanOutMs, 'ms', 'lower'),
      ],
    };
  },
};

async function cpuPercent({ pid }: Server, seconds: number): Promise<number> {
  const before = cpuSeconds([pid]);
  await delay(seconds * 1000);
  return (100 * (cpuSeconds([pid]) - before)) / seconds;
}

export const consulWaiting: Workload = {
  ...common,
  name: 'consul-waiting',
  summary: `memory and CPU of a node with ${WAITING} blocked queries on 100 services`,
  async run(target, { seconds, round }) {
    const server = await leaderOf(target);
    const paths: string[] = [];
    for (let number = 0; number < 100; number++) {
      const service = `waited-${round}-${number}`;
      paths.push(`${healthPath(service)}&index=${await populate(server, service, 3)}`);
    }
    await untilQuiet(server);
    const idle = await cpuPercent(server, seconds);
    const connections = await connectAll(server, WAITING);
    let ended = 0;
    for (const [number, connection] of connections.entries()) {
      const count = (): number => ended++;
      connection.call('GET', paths[number % paths.length] ?? '').then(count, count);
    }
    await untilQuiet(server);
    const waiting = await cpuPercent(server, seconds);
    const megabytes = residentMegabytes([server.pid]);
    const problem = ended === 0 ? undefined : `${ended} queries ended early`;
    for (const connection of connections) connection.close();
    await untilQuiet(server);
    return {
      void: problem,
      figures: [
        figure('resident memory', megabytes, 'MB', 'lower'),
        figure('CPU with the queries', waiting, '% of a core', 'lower'),
        figure('CPU without them', idle, '% of a core', 'lower'),
      ],
    };
  },
};
