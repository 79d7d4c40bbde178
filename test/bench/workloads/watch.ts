// Watch fan-out latency: from the start of a registration until the last of many watchers has the
// new content. Also measured while other processes use most of the CPU.
import { defined } from '../../../src/shared/lib/assert.ts';
import { openConnection } from '../load/grpc-connection.ts';
import { publishWithGo } from '../load/grpc-go.ts';
import type { Target } from '../targets/target.ts';
import { type Changes, type FanOut, publishChanges } from '../load/watchers.ts';
import { startBackgroundLoad } from '../load/background-load.ts';
import {
  figure,
  generatorLoadName,
  noRegression,
  type Round,
  type Workload,
  type WorkloadOptions,
} from './workload.ts';

const perSecond = 20;
const INSTANCES = 50;

type Load = Omit<Changes, 'change'>;

/** Registers a service, and returns the changes that update its instances in turn. */
async function updatesOf(target: Target, service: string): Promise<Changes['change']> {
  const connection = openConnection(defined(target.addresses[0], 'a node'));
  const idOf = (n: number): string => `${service}-${n % INSTANCES}`;
  for (let n = 0; n < INSTANCES; n++)
    await target.register(connection, service, idOf(n), 'initial');
  connection.close();
  return (n) => ({ id: idOf(n), version: String(n) });
}

const loadOf = ({ seconds, inFlight: watchers, round }: WorkloadOptions): Load => ({
  service: `watched-${round}`,
  watchers,
  perSecond,
  seconds,
});

async function measureFanOut(target: Target, options: WorkloadOptions): Promise<Round> {
  const load = loadOf(options);
  const change = await updatesOf(target, load.service);
  const result = await publishChanges(target, { ...load, change });
  const { figures, ...round } = roundOf(result, load);
  const generator = figure(generatorLoadName, result.generatorLoad, '', 'lower');
  return { ...round, figures: [...figures, generator] };
}

function roundOf(
  result: Omit<FanOut, 'generatorLoad' | 'cpuMsByProcess'>,
  { watchers }: Load,
): Round {
  const last = `change to the last of ${watchers} watchers`;
  const cpu = `server CPU for a change delivered to ${watchers} watchers`;
  return {
    void:
      result.errors > 0
        ? `${result.errors} changes did not reach every watcher within 5 s`
        : undefined,
    figures: [
      figure(`${last}, p50`, result.p50Ms, 'ms', 'lower'),
      figure(`${last}, p99`, result.p99Ms, 'ms', 'lower'),
      figure(cpu, result.cpuMs * 1000, 'us', 'lower'),
    ],
  };
}

export const watch: Workload = {
  name: 'watch',
  summary: `latency from an update to the last watcher, ${perSecond} changes/s on all nodes`,
  inFlight: [10, 100, 1000],
  warm: true,
  secure: true,
  run: measureFanOut,
};

export const watchWithGo: Workload = {
  name: 'watch-go',
  bounds: [noRegression(/, p50$/)],
  summary: 'the same through grpc-go, and for etcd through its Go client',
  inFlight: watch.inFlight,
  secure: true,
  warm: true,
  async run(target, options) {
    const load = loadOf(options);
    return roundOf(await publishWithGo(target, load, INSTANCES), load);
  },
};

/** Fraction of each core that the background load uses. */
const backgroundShare = 2 / 3;
/** Time allowed for opening the watches and delivering the last change. */
const startAndEndSeconds = 30;

export const crowded: Workload = {
  name: 'watch-crowded',
  summary: 'the same with 1000 watchers, while other processes use two thirds of every core',
  inFlight: [1000],
  warm: true,
  secure: true,
  run: async (target, options) => {
    const others = startBackgroundLoad(backgroundShare, options.seconds + startAndEndSeconds);
    try {
      const { figures, ...round } = await measureFanOut(target, options);
      const share = figure(
        'background load',
        others.cpuShare() * 100,
        '% of the machine',
        'higher',
      );
      return { ...round, figures: [...figures, share] };
    } finally {
      others.end();
    }
  },
};
