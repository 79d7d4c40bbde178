// All instances of many protected services miss their heartbeats at once. The probes of their
// addresses must cause no election, and delay no ordinary check by more than its interval.
import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';
import { defined } from '../../../src/shared/lib/assert.ts';
import { NEWEST_LEVEL } from '../../../src/shared/model/levels/command-levels.ts';
import {
  clusterClient,
  definitionsClient,
  registryClient,
  rpc,
} from '../../support/grpc-client.ts';
import { pollUntil } from '../../support/poll.ts';
import { cpuSeconds } from '../load/process-cpu.ts';
import type { Target } from '../targets/target.ts';
import { figure, type Workload } from './workload.ts';

const PER_SERVICE = 25;
const BATCH_SIZE = 1000;
/** Outlasts the registration of all instances. */
const TTL_MS = 30_000;
const CHECKS = 100;
const INTERVAL_MS = 1000;
const TIMEOUT_MS = 60_000;

const range = (count: number): readonly number[] => Array.from({ length: count }, (_, at) => at);

/** The leader's address, once the cluster is at the newest command level. */
async function leaderOf(target: Target): Promise<string> {
  const address = defined(target.addresses[(await target.leader()) ?? 0], 'a leader');
  using cluster = clusterClient(address);
  const isReady = async (): Promise<boolean> =>
    (await rpc(cluster, 'Status', {})).command_level === NEWEST_LEVEL;
  await pollUntil(isReady, { what: 'the newest command level', timeoutMs: 30_000 });
  return address;
}

async function listen(server: Server, host: string): Promise<number> {
  await once(server.listen({ host, port: 0, backlog: 4096 }), 'listening');
  return (server.address() as AddressInfo).port;
}

/** The other end of all checks and probes. */
async function startInstances() {
  const checkedAtMs = new Map<string | undefined, number>();
  const probed = new Set<string | undefined>();
  let longestGapMs = 0;
  const checked = createHttpServer(({ url }, response) => {
    const nowMs = performance.now();
    longestGapMs = Math.max(longestGapMs, nowMs - (checkedAtMs.get(url) ?? nowMs));
    checkedAtMs.set(url, nowMs);
    response.end();
  });
  const accepting = createServer((socket) => {
    probed.add(socket.localAddress);
    socket.on('error', () => undefined).resume();
  });
  const worker = new Worker(new URL('../load/unresponsive-port.js', import.meta.url));
  const [unresponsivePort] = (await once(worker, 'message')) as [number];
  const checkedPort = await listen(checked, '127.0.0.1');
  return {
    checkedPort,
    /** On every other loopback address, these accept, refuse and time out. */
    ports: [await listen(accepting, '0.0.0.0'), checkedPort, unresponsivePort],
    probed,
    areChecked: (): boolean => checkedAtMs.size === CHECKS,
    /** The longest delay of a check since the last call, including those that are overdue now. */
    takeDelayMs(): number {
      const gapMs = Math.max(longestGapMs, performance.now() - Math.min(...checkedAtMs.values()));
      longestGapMs = 0;
      return Math.max(0, gapMs - INTERVAL_MS);
    },
    async [Symbol.asyncDispose](): Promise<void> {
      checked.close();
      accepting.close();
      await worker.terminate();
    },
  };
}

const checkedInstance = (at: number, port: number) => ({
  service_name: 'checked',
  instance_id: `checked-${at}`,
  host: '127.0.0.1',
  port,
  checks: [{ http: { path: `/${at}` }, interval_ms: INTERVAL_MS, timeout_ms: INTERVAL_MS }],
});

/** Each instance has its own address, because a later registration would supersede it. */
function batchesOf(services: number, ports: readonly number[]) {
  const all = range(services * PER_SERVICE).map((at) => ({
    service_name: `service-${at % services}`,
    instance_id: `instance-${at}`,
    host: `127.${1 + (at >> 16)}.${(at >> 8) & 255}.${at & 255}`,
    port: defined(ports[(at % services) % ports.length], 'a port'),
    ttl_ms: TTL_MS,
  }));
  return range(Math.ceil(all.length / BATCH_SIZE)).map((batch) =>
    all.slice(batch * BATCH_SIZE, (batch + 1) * BATCH_SIZE),
  );
}

export const massExpiry: Workload = {
  name: 'mass-expiry',
  bounds: [{ figures: /^elections$/, max: 0 }],
  summary:
    'elections and delayed checks after 50,000 instances in 2000 protected services miss their heartbeats',
  inFlight: [50_000],
  peers: [],
  cold: true,
  async run(target, { inFlight, seconds }) {
    const address = await leaderOf(target);
    await using fleet = await startInstances();
    using registry = registryClient(address);
    using definitions = definitionsClient(address);
    const protection = () => rpc(definitions, 'getProtection', {}, TIMEOUT_MS);
    await pollUntil(async () => (await protection()).protect === 'ON', { what: 'protection' });
    const services = Math.ceil(inFlight / PER_SERVICE);
    const batches = batchesOf(services, fleet.ports);
    const checked = range(CHECKS).map((at) => checkedInstance(at, fleet.checkedPort));
    for (const instances of [checked, ...batches])
      await rpc(registry, 'registerBatch', { instances }, TIMEOUT_MS);
    await pollUntil(fleet.areChecked, { what: 'the first checks' });
    // One last heartbeat aligns the deadlines.
    for (const beats of batches) await rpc(registry, 'heartbeat', { beats }, TIMEOUT_MS);

    const term = async (): Promise<number> => Math.max(...((await target.terms?.()) ?? []));
    const firstTerm = await term();
    await delay(TTL_MS / 3);
    fleet.takeDelayMs();
    await delay(TTL_MS / 3);
    const usualDelayMs = fleet.takeDelayMs();
    await delay(TTL_MS / 3);
    const cpuBefore = cpuSeconds(target.pids());
    await delay(seconds * 1000);
    const cores = (cpuSeconds(target.pids()) - cpuBefore) / seconds;
    const delayMs = fleet.takeDelayMs();
    const elections = (await term()) - firstTerm;
    const { last_resorts: listed, more_last_resorts: more } = await protection();
    const accepting = batches.flat().filter(({ port }) => port === fleet.ports[0]).length;
    const { size: probed } = fleet.probed;
    const outcome = `${elections} elections, a check ${delayMs.toFixed(0)} ms late, ${probed} of ${accepting} open ports probed`;
    return {
      void: elections > 0 || delayMs > INTERVAL_MS || probed === 0 ? outcome : undefined,
      figures: [
        figure('elections', elections, '', 'lower'),
        figure('longest delay of a check', delayMs, 'ms', 'lower'),
        figure('longest delay of a check before the expiry', usualDelayMs, 'ms', 'lower'),
        figure('open ports that were probed', (100 * probed) / accepting, '%', 'higher'),
        figure('services with a last resort', listed.length + more, '', 'higher'),
        figure('CPU of all servers', cores, 'cores', 'lower'),
      ],
    };
  },
};
