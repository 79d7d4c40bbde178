// A crash: the time from SIGKILL of one of two instances until the last watcher knows, and the
// requests that fail meanwhile at callers that take turns between the listed instances and never retry.
import { setTimeout as delay } from 'node:timers/promises';
import { defined } from '../../../src/shared/lib/assert.ts';
import { plainServer, startSdkProvider } from '../../e2e/faults/crashes/providers.ts';
import { freePorts } from '../../support/free-ports.ts';
import { bodyOf, SpawnedProgram } from '../../support/spawned-program.ts';
import { percentile } from '../load/closed-loop.ts';
import { connectToAll, openConnection } from '../load/grpc-connection.ts';
import { connectionsFor } from '../load/watchers.ts';
import { startConsulTarget } from '../targets/consul.ts';
import { startEtcd } from '../targets/etcd.ts';
import type { Target } from '../targets/target.ts';
import { figure, type Workload } from './workload.ts';

/** The values in the examples of etcd's guide to service discovery, and of Consul's to checks. */
const ETCD_TTL_MS = 5000;
const CONSUL_INTERVAL_MS = 10_000;
const KILLS = 9;
const REQUEST_INTERVAL_MS = 10;
/** Lets each system settle after the registration. */
const SETTLE_MS = 2000;
const TIMEOUT_MS = 60_000;

interface Victim {
  readonly port: number;
  /** Its heartbeats or checks repeat with this period. */
  readonly periodMs: number;
  kill(): void;
}

async function startPlain(): Promise<{ readonly program: SpawnedProgram; readonly port: number }> {
  const [port = 0] = await freePorts(1);
  const program = new SpawnedProgram(plainServer(port, 'ok'));
  await program.prints('listening');
  return { program, port };
}

async function startVictim(target: Target, service: string, address: string): Promise<Victim> {
  if (target.main !== undefined) {
    const { program, port } = await startSdkProvider({ ROLLCALL_ENDPOINTS: address }, service);
    return { port, periodMs: 0, kill: () => program.kill('SIGKILL') };
  }
  const { program, port } = await startPlain();
  if (target.expiring === undefined) {
    const check = { HTTP: `http://127.0.0.1:${port}/`, Interval: `${CONSUL_INTERVAL_MS}ms` };
    const body = { Name: service, Port: port, Check: { ...check, Status: 'passing' } };
    const url = `http://${address}/v1/agent/service/register`;
    await fetch(url, { method: 'PUT', body: JSON.stringify(body) });
    return { port, periodMs: CONSUL_INTERVAL_MS, kill: () => program.kill('SIGKILL') };
  }
  const connection = openConnection(address);
  const renew = await target.expiring(connection, service, 1, ETCD_TTL_MS);
  const periodMs = ETCD_TTL_MS / 3;
  const timer = setInterval(() => void renew(connection, periodMs).catch(() => 0), periodMs);
  const kill = (): void => {
    program.kill('SIGKILL');
    clearInterval(timer);
    connection.close();
  };
  return { port, periodMs, kill };
}

/** Calls back once a blocking query finds no passing instance. */
async function followConsul(address: string, service: string, onGone: () => void): Promise<void> {
  const url = `http://${address}/v1/health/service/${service}?passing&index=`;
  for (let index = '0', hasSeen = false; ;) {
    const response = await fetch(url + index, { signal: AbortSignal.timeout(TIMEOUT_MS) });
    const isListed = ((await response.json()) as unknown[]).length > 0;
    if (hasSeen && !isListed) return onGone();
    hasSeen ||= isListed;
    index = response.headers.get('x-consul-index') ?? '0';
  }
}

/** Calls `onChange` with the number of each watcher that receives a change. */
async function startWatchers(
  target: Target,
  service: string,
  count: number,
  onChange: (watcher: number) => void,
): Promise<Disposable> {
  const { addresses } = target;
  const watchers = Array.from({ length: count }, (_, at) => at);
  const isConsul = target.expiring === undefined;
  const connections = isConsul ? [] : connectToAll(addresses, connectionsFor(count));
  for (const at of watchers) {
    const notify = (): void => onChange(at);
    if (isConsul) void followConsul(addresses[at % addresses.length] ?? '', service, notify);
    else await target.watch(defined(connections[at % connections.length], 'one'), service, notify);
  }
  return { [Symbol.dispose]: () => connections.forEach((one) => one.close()) };
}

async function measureKill(
  target: Target,
  service: string,
  { kill, watchers }: { readonly kill: number; readonly watchers: number },
): Promise<{ readonly ms: number; readonly failures: number }> {
  const address = defined(target.addresses[kill % target.addresses.length], 'a node');
  const victim = await startVictim(target, service, address);
  const unaware = new Set<number>();
  const last = Promise.withResolvers<number>();
  using _ = await startWatchers(target, service, watchers, (watcher) => {
    if (unaware.delete(watcher) && unaware.size === 0) last.resolve(performance.now());
  });
  // The kills are spread evenly over the period.
  await delay(SETTLE_MS + (victim.periodMs * (kill + 0.5)) / KILLS);
  for (let watcher = 0; watcher < watchers; watcher++) unaware.add(watcher);
  const killedMs = performance.now();
  victim.kill();
  const responses: Promise<string>[] = [];
  let turn = 0;
  // The other instance is healthy, so only the requests to the killed one are sent.
  const timer = setInterval(() => {
    if (unaware.has(turn++ % watchers)) responses.push(bodyOf(victim.port, '/'));
  }, 2 * REQUEST_INTERVAL_MS);
  const timeout = delay(TIMEOUT_MS, Number.POSITIVE_INFINITY, { ref: false });
  const ms = (await Promise.race([last.promise, timeout])) - killedMs;
  clearInterval(timer);
  const failures = (await Promise.all(responses)).filter((body) => body.startsWith('E')).length;
  return { ms, failures };
}

export const crash: Workload = {
  name: 'crash',
  summary: 'from SIGKILL of an instance to the last watcher, beside etcd and Consul',
  bounds: [{ figures: /maximum$/, max: 1000 }],
  inFlight: [100],
  rounds: 1,
  peers: [],
  ownPeers: [startEtcd, startConsulTarget],
  async run(target, { inFlight: watchers, round }) {
    const kills: Awaited<ReturnType<typeof measureKill>>[] = [];
    for (let kill = 0; kill < KILLS; kill++)
      kills.push(await measureKill(target, `crash-${round}-${kill}`, { kill, watchers }));
    const times = kills.map(({ ms }) => ms).toSorted((one, other) => one - other);
    const failures = kills.reduce((sum, one) => sum + one.failures, 0) / KILLS;
    const name = `from the kill to the last of ${watchers} watchers`;
    return {
      void: times.every(Number.isFinite) ? undefined : 'a watcher did not learn of a crash',
      figures: [
        figure(`${name}, p50 of ${KILLS}`, percentile(times, 0.5), 'ms', 'lower'),
        figure('the same, maximum', Math.max(...times), 'ms', 'lower'),
        figure(
          `failed requests at ${1000 / REQUEST_INTERVAL_MS} a second, mean`,
          failures,
          '',
          'lower',
        ),
      ],
    };
  },
};
