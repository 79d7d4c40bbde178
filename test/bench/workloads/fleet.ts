// A fleet in which every process has its own connection, instance, heartbeats and watches: its mass
// start, steady state and fan-out, the loss of the leader, and a restart of the whole cluster.
import { setTimeout as sleep } from 'node:timers/promises';
import { pollUntil } from '../../support/poll.ts';
import { percentile } from '../load/closed-loop.ts';
import { type Fleet, type FleetOptions, startFleet } from '../load/fleet.ts';
import { cpuSeconds } from '../load/process-cpu.ts';
import { residentMegabytes } from '../load/process-memory.ts';
import type { Target } from '../targets/target.ts';
import { figure, type Figure, type Round, type Workload } from './workload.ts';

const SINGLE_CHANGES = 9;
const SETTLING_ROUNDS = 2;
const PAUSE_MS = 300;

const lower = (name: string, value: number, unit = ''): Figure =>
  figure(name, value, unit, 'lower');

async function startAndIdle(target: Target, fleet: Fleet): Promise<readonly Figure[]> {
  const pids = target.pids();
  await fleet.run('prepare');
  const start = await fleet.run('start');
  const first = await fleet.run('heartbeats');
  // A node collects the garbage of the start about 15 s later, which is not an idle cost.
  for (let round = 0; round < SETTLING_ROUNDS; round++) await fleet.run('heartbeats');
  const cpuBefore = cpuSeconds(pids);
  const steady = await fleet.run('heartbeats');
  const cpu = (cpuSeconds(pids) - cpuBefore) / (steady.ms / 1000);
  const memory = residentMegabytes(pids) / pids.length;
  return [
    lower('mass start', start.ms / 1000, 's'),
    lower('failed calls in the mass start', start.errors + first.errors),
    lower('server CPU while nothing changes', 100 * cpu, '%'),
    lower('memory per node', memory, 'MB'),
  ];
}

async function withoutFaults(target: Target, fleet: Fleet): Promise<readonly Figure[]> {
  const terms = await target.terms?.();
  const start = await startAndIdle(target, fleet);
  const latencies: number[] = [];
  while (latencies.length < SINGLE_CHANGES) {
    latencies.push((await fleet.run('change')).ms);
    await sleep(PAUSE_MS);
  }
  const burst = await fleet.run('burst');
  const later = await target.terms?.();
  return [
    ...start,
    lower(
      'one change reaches all',
      percentile(
        latencies.toSorted((a, b) => a - b),
        0.5,
      ),
      'ms',
    ),
    lower('50 changes in a second reach all', burst.ms / 1000, 's'),
    ...(terms && later
      ? [lower('elections without a fault', Math.max(...later) - Math.max(...terms))]
      : []),
  ];
}

/** The leader is the busiest node. Recovery ends when a new change has reached every process. */
async function withFaults(target: Target, fleet: Fleet): Promise<readonly Figure[]> {
  let leader = -1;
  const hasLeader = async (): Promise<boolean> => (leader = (await target.leader()) ?? -1) >= 0;
  await pollUntil(hasLeader, { what: 'a leader', timeoutMs: 60_000, everyMs: 500 });
  await target.kill(leader);
  const loss = await fleet.run('change');
  await fleet.run('heartbeats');
  const nodes = [...target.addresses.keys()];
  await Promise.all(nodes.filter((at) => at !== leader).map((at) => target.kill(at)));
  await Promise.all(nodes.map((at) => target.restart(at)));
  const restart = await fleet.run('change');
  await fleet.run('heartbeats');
  return [
    lower('recovery from the loss of the leader', loss.ms / 1000, 's'),
    lower('recovery from a restart of all nodes', restart.ms / 1000, 's'),
    lower('expired instances', fleet.total('expired')),
  ];
}

async function finish(
  target: Target,
  running: Fleet,
  processes: number,
  figures: readonly Figure[],
): Promise<Round> {
  // Otherwise the expiries of this fleet would disturb the next system's round.
  await Promise.all(target.addresses.map((_, at) => target.kill(at)));
  const isUnfinished = running.total('unfinished') > 0;
  return {
    void: isUnfinished ? 'some processes did not finish a step within five minutes' : undefined,
    figures: figures.map((one) => ({ ...one, name: `${processes} processes: ${one.name}` })),
  };
}

const fleetOf = (name: string, serviceSize: number): Workload => ({
  name,
  summary: `processes with one connection, one instance and three watches each, ${serviceSize} per service (needs Go)`,
  inFlight: [3000, 9000],
  defaultPeer: 'etcd',
  secure: true,
  cold: true,
  async run(target, { inFlight: processes }) {
    using running = startFleet(target, { processes, serviceSize });
    const figures = [
      ...(await withoutFaults(target, running)),
      ...(await withFaults(target, running)),
    ];
    return finish(target, running, processes, figures);
  },
});

export const fleet: Workload = {
  ...fleetOf('fleet', 90),
  bounds: [
    { figures: /(expired instances|failed calls in the mass start)$/, max: 0 },
    { figures: /elections without a fault$/, factor: 2, slack: 1 },
  ],
};
export const smallServices = fleetOf('fleet-small-services', 10);

const startOf = (name: string, summary: string, dialing?: FleetOptions['dialing']): Workload => ({
  name,
  summary,
  inFlight: [9000],
  secure: true,
  cold: true,
  async run(target, { inFlight: processes }) {
    using running = startFleet(target, { processes, serviceSize: 10, dialing });
    return finish(target, running, processes, await startAndIdle(target, running));
  },
});

export const fleetStarts: readonly Workload[] = [
  startOf('fleet-start', 'only the mass start and the idle CPU of fleet-small-services (needs Go)'),
  startOf('fleet-short-timeout', 'like fleet-start, with a connect timeout of 1 s (needs Go)', {
    'connect-timeout': '1s',
    'max-backoff': '500ms',
  }),
];
