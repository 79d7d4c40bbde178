// Scalability: the cost of a change by service size and by the number of watches on other services,
// and call latency by total instance count.
import { setTimeout as delay } from 'node:timers/promises';
import { defined } from '../../src/shared/lib/assert.ts';
import { publishChanges, watchAll } from '../load/watchers.ts';
import { closedLoop } from '../load/closed-loop.ts';
import { openConnection } from '../load/grpc-connection.ts';
import type { Target } from '../targets/target.ts';
import { type Figure, figure, type Round, type Workload } from './workload.ts';

/** Each point is measured this many times, interleaved, and the median is reported. */
const repetitions = 3;
const serviceSizes = [10, 100, 1000, 10_000];
const otherWatches = [0, 100, 1000, 5000];
const watchers = 10;
const perSecond = 20;
const listed = 10;
/** Instances per bulk registration. The requests are encoded in advance. */
const bulkSize = 100_000;
/** Time for background work to settle after registering instances or opening watches. */
const settleMs = { registered: 10_000, opened: 2000 };

const sized = (instances: number): string => `sized-${instances}`;

/** Registers the service's missing instances. */
async function fill(target: Target, service: string, instances: number): Promise<void> {
  const connection = openConnection(
    defined(target.addresses[(await target.leader()) ?? 0], 'a leader'),
  );
  const { errors, firstError } = await closedLoop({
    inFlight: 64,
    seconds: 60,
    maxOperations: instances,
    operation: (_, n) => target.register(connection, service, `${service}-${n}`),
  });
  connection.close();
  if (errors > 0) throw new Error(`${errors} instances could not be registered: ${firstError}`);
}

interface AxisValue {
  readonly of: string;
  readonly at: number;
}

/** Updates the versions of a service's instances, with ten watchers. */
async function change(
  target: Target,
  size: number,
  { axis, seconds }: { readonly axis: AxisValue; readonly seconds: number },
): Promise<{ readonly errors: number; readonly figures: readonly Figure[] }> {
  const service = sized(size);
  const version = String(Date.now());
  const result = await publishChanges(target, {
    service,
    watchers,
    perSecond,
    seconds,
    change: (n) => ({ id: `${service}-${n % size}`, version: `${version}-${n}` }),
  });
  return {
    errors: result.errors,
    figures: [
      point('server CPU for a change', axis, result.cpuMs),
      point(`change to the last of ${watchers} watchers, p50`, axis, result.p50Ms),
    ],
  };
}

const point = (line: string, axis: AxisValue, value: number): Figure => ({
  ...figure(`${line}, ${axis.at} ${axis.of}`, value, 'ms', 'lower'),
  point: { line, ...axis },
});

const sizesBy = 'instances in its service';
const watchesBy = 'watches on other services';

async function changes(target: Target, seconds: number): Promise<Round> {
  for (const size of serviceSizes) await fill(target, sized(size), size);
  const figures: Figure[] = [];
  let errors = 0;
  const measure = async (size: number, axis: AxisValue): Promise<void> => {
    process.stderr.write(`  ${axis.at} ${axis.of}\n`);
    const measured = await change(target, size, { axis, seconds: seconds / repetitions });
    errors += measured.errors;
    figures.push(...measured.figures);
  };
  for (let iteration = 0; iteration < repetitions; iteration++) {
    for (const size of serviceSizes) await measure(size, { of: sizesBy, at: size });
    for (const count of otherWatches) {
      const others = Array.from({ length: count }, (_, n) => `other-${n}`);
      const close = await watchAll(target, others);
      await delay(settleMs.opened);
      await measure(10, { of: watchesBy, at: count });
      close();
    }
  }
  return {
    void: errors > 0 ? `${errors} changes did not reach every watcher within 5 s` : undefined,
    figures,
  };
}

/** Sequential calls from a single client. */
async function calls(
  target: Target,
  { instances, seconds, round }: { instances: number; seconds: number; round: number },
): Promise<Round> {
  const connection = openConnection(
    defined(target.addresses[(await target.leader()) ?? 0], 'a leader'),
  );
  const [stream] = await target.leases(1, 1);
  const heartbeats = defined(stream, 'a stream');
  const service = `listed-${instances}`;
  await fill(target, service, listed);
  const kinds: Readonly<Record<string, (iteration: number, n: number) => Promise<unknown>>> = {
    registration: (iteration, n) =>
      target.register(connection, 'new', `new-${round}-${iteration}-${n}`),
    [`list of ${listed}`]: async () => {
      const found = await target.list(connection, service);
      if (found !== listed) throw new Error(`a list of ${found}, not ${listed}`);
    },
    heartbeat: () => heartbeats.beat(),
  };
  const figures: Figure[] = [];
  const problems: string[] = [];
  for (let iteration = 0; iteration < repetitions; iteration++) {
    for (const [kind, call] of Object.entries(kinds)) {
      const result = await closedLoop({
        inFlight: 1,
        seconds: seconds / repetitions,
        maxOperations: 100_000,
        operation: (_, n) => call(iteration, n),
      });
      if (result.errors > 0) problems.push(`${result.errors} errors (${result.firstError})`);
      const axis = { of: 'instances', at: instances };
      figures.push(point(`${kind}, p50`, axis, result.p50Ms));
      figures.push(point(`${kind}, p99`, axis, result.p99Ms));
    }
  }
  heartbeats.close();
  connection.close();
  return { void: problems.length > 0 ? problems.join('; ') : undefined, figures };
}

const instanceCounts = new WeakMap<Target, number>();

export const growth: Workload = {
  name: 'growth',
  summary:
    'a change by the size of its service and the watches on others (0); calls by the number of instances',
  inFlight: [0, 10_000, 100_000, 1_000_000],
  // The workload ends with more than a million instances.
  flags: ['--limit-max-instances=1200000'],
  warm: true,
  run: async (target, { inFlight: instances, seconds, round }) => {
    if (instances === 0) return changes(target, seconds);
    let registered = instanceCounts.get(target) ?? 0;
    // Later rounds reuse the instances of the first.
    if (registered > instances) return { void: undefined, figures: [] };
    while (registered < instances) {
      const more = Math.min(bulkSize, instances - registered);
      await defined(target.bulk?.(more, `held-${registered}`), 'bulk registration support')();
      registered += more;
      process.stderr.write(`  ${registered} instances registered\n`);
    }
    instanceCounts.set(target, registered);
    await delay(settleMs.registered);
    return calls(target, { instances, seconds, round });
  },
};
