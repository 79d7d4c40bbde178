// The DNS server: cost per response while another service keeps changing, and the effect of a query
// flood from one source on the node's other clients.
import { defined } from '../../src/shared/lib/assert.ts';
import { fetchStatus } from '../../test/support/grpc-client.ts';
import { percentile } from '../load/closed-loop.ts';
import { type QueryResults, runQueries } from '../load/dnsperf.ts';
import { openConnection } from '../load/grpc-connection.ts';
import { openHttp } from '../load/http-connection.ts';
import { pacedLoop } from '../load/paced-loop.ts';
import { cpuSeconds, threadSeconds } from '../load/process-cpu.ts';
import { dnsService } from '../targets/payload.ts';
import type { DnsServer, Target } from '../targets/target.ts';
import { type Figure, figure, type Workload } from './workload.ts';

/** Three nodes, dnsperf and the clients would leave no core free for DNS. */
const nodes = 1;
const changesPerSecond = 1000;
const floodPerSecond = 50_000;
const repetitions = 3;
const callEveryMs = 10;
/** More than can be in flight as long as calls take under a second. */
const connectionCount = 100;

const serverOf = async (target: Target): Promise<DnsServer> =>
  defined(await target.dnsServer?.(), 'a DNS server');

/** Registers other instances if the target is a registry. Resolves with the number of failures. */
async function change(target: Target, seconds: number, name: string): Promise<number> {
  const leader = await target.leader();
  if (leader === undefined) return 0;
  const connection = openConnection(defined(target.addresses[leader], 'a leader'));
  const { errors } = await pacedLoop(1000 / changesPerSecond, seconds, (call) =>
    target.register(connection, 'changing', `${name}-${call}`),
  );
  connection.close();
  return errors;
}

/**
 * Adds the CPU seconds of the process, and of its busiest non-main thread, which is the DNS
 * server's.
 */
async function measure(pid: number, act: () => Promise<QueryResults>) {
  const [cpu, threads] = [cpuSeconds([pid]), threadSeconds(pid)];
  const stats = await act();
  const others = [...threadSeconds(pid)].filter(([id]) => id !== String(pid));
  const threadCpu = Math.max(...others.map(([id, seconds]) => seconds - (threads.get(id) ?? 0)));
  return { ...stats, cpu: cpuSeconds([pid]) - cpu, threadCpu };
}

export const dns: Workload = {
  name: 'dns',
  summary: `DNS responses with ${dnsService.hosts.length} records, during ${changesPerSecond} changes/s of another service`,
  inFlight: [100],
  flags: ['--listen-dns=127.0.0.1:0'],
  peers: ['coredns'],
  nodes,
  run: async (target, { seconds, inFlight, round }) => {
    const { address, pid } = await serverOf(target);
    const figures: Figure[] = [];
    let problems = 0;
    for (const type of ['A', 'SRV']) {
      const query = { address, query: `${dnsService.domain} ${type}`, inFlight, seconds };
      await runQueries(query);
      const all = await measure(pid, () => runQueries(query));
      const changing = await measure(pid, async () => {
        const name = `${type}-${round}`;
        const [stats, failed] = await Promise.all([
          runQueries(query),
          change(target, seconds, name),
        ]);
        problems += failed;
        return stats;
      });
      problems += all.lost + changing.lost;
      const isRegistry = (await target.leader()) !== undefined;
      const perCore = (responses: number, cpu: number, name: string): Figure =>
        figure(`${type}, ${name}`, responses / cpu, '/s', 'higher');
      figures.push(
        perCore(all.responses, all.cpu, 'responses per CPU second'),
        perCore(
          changing.responses,
          isRegistry ? changing.threadCpu : changing.cpu,
          'during the changes',
        ),
        perCore(changing.responses, changing.cpu, 'during the changes, their CPU included'),
      );
    }
    return {
      void: problems > 0 ? `${problems} changes failed or responses were lost` : undefined,
      figures,
    };
  },
};

/** Latency in milliseconds of fixed-rate clients of the node's other APIs. */
async function callOthers(target: Target, pid: number, seconds: number, name: string) {
  const client = defined(target.addresses[target.pids().indexOf(pid)], 'the address of the node');
  const status = await fetchStatus(client, 5000);
  const member = status.members.find(({ node_id: id }) => id === status.node_id);
  const grpc = openConnection(client);
  const http = Array.from({ length: connectionCount }, () =>
    openHttp(defined(member?.http_address, 'the HTTP address')),
  );
  const list = `/v1/services/${dnsService.service}/instances`;
  const results = await Promise.all([
    pacedLoop(callEveryMs, seconds, () => target.list(grpc, dnsService.service)),
    pacedLoop(callEveryMs, seconds, (call) => target.register(grpc, 'others', `${name}-${call}`)),
    pacedLoop(callEveryMs, seconds, (call) =>
      defined(http[call % connectionCount], 'a connection').call('GET', list),
    ),
  ]);
  for (const connection of [grpc, ...http]) connection.close();
  return results;
}

const median = (values: readonly number[] = []): number =>
  percentile(
    values.toSorted((a, b) => a - b),
    0.5,
  );

const kinds = ['lists over gRPC', 'registrations over gRPC', 'lists over HTTP'];
/**
 * The target of the flood. Flooding another node on the same host is the control, with equal
 * machine load.
 */
const phases = ['nobody', 'another', 'this'] as const;
type Phase = (typeof phases)[number];

/**
 * The clients' p99 latency in each phase, and the DNS responses per second of the node they call.
 */
async function floodPhases(
  target: Target,
  servers: Readonly<Record<Phase, DnsServer | undefined>>,
  { seconds, inFlight, round }: Parameters<Workload['run']>[1],
) {
  const { pid } = defined(servers.this, 'a DNS server');
  const latencies = { nobody: [[], [], []], another: [[], [], []], this: [[], [], []] } as Record<
    Phase,
    number[][]
  >;
  const responses: number[] = [];
  let errors = 0;
  const query = { query: `${dnsService.domain} A`, inFlight, perSecond: floodPerSecond };
  // JIT warm-up, excluded from the comparison.
  await callOthers(target, pid, seconds, `first-${round}`);
  for (let iteration = 0; iteration < repetitions; iteration++) {
    for (const phase of phases) {
      const address = servers[phase]?.address;
      const [results, stats] = await Promise.all([
        callOthers(target, pid, seconds, `${phase}-${round}-${iteration}`),
        address === undefined ? undefined : runQueries({ ...query, address, seconds }),
      ]);
      if (phase === 'this' && stats) responses.push(stats.responses / stats.seconds);
      for (const [at, result] of results.entries()) {
        latencies[phase][at]?.push(result.p99Ms);
        errors += result.errors;
      }
    }
  }
  return { latencies, responses, errors };
}

export const flood: Workload = {
  name: 'dns-flood',
  summary: `p99 of a node's other APIs while one source sends ${floodPerSecond} DNS queries/s`,
  inFlight: [1000],
  flags: ['--listen-dns=127.0.0.1:0', '--listen-http=127.0.0.1:0'],
  peers: [],
  nodes,
  run: async (target, options) => {
    const other = defined(await target.startAnother?.(), 'a second Rollcall cluster');
    try {
      const servers = {
        nobody: undefined,
        another: await serverOf(other),
        this: await serverOf(target),
      };
      const { latencies, responses, errors } = await floodPhases(target, servers, options);
      return {
        void: errors > 0 ? `${errors} calls failed` : undefined,
        figures: [
          figure('responses', median(responses), '/s', 'higher'),
          ...kinds.flatMap((kind, at) => {
            const p99 = (phase: Phase): number => median(latencies[phase][at]);
            const [own, another] = [p99('this'), p99('another')];
            return [
              figure(`${kind}, p99`, own, 'ms', 'lower'),
              figure(`${kind}, p99 ratio to no flood`, own / p99('nobody'), '', 'lower'),
              figure(`${kind}, ratio to flooding another node`, own / another, '', 'lower'),
            ];
          }),
        ],
      };
    } finally {
      await other.stop();
    }
  },
};
