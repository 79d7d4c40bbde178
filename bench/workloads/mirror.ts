// A mirror between two clusters: the first sync relative to a bulk load, the mirror's memory, and
// the latency from a change to a watcher of the other cluster.
import { performance } from 'node:perf_hooks';
import { setTimeout as delay } from 'node:timers/promises';
import { defined } from '../../src/shared/lib/assert.ts';
import { cliCommand } from '../../test/support/deployment/deployment.ts';
import { until } from '../../test/support/poll.ts';
import { startSocketRelay } from '../../test/support/socket-relay.ts';
import { SpawnedProgram } from '../../test/support/spawned-program.ts';
import { percentile } from '../load/closed-loop.ts';
import { openConnection } from '../load/grpc-connection.ts';
import { peakMegabytes } from '../load/process-memory.ts';
import type { Target } from '../targets/target.ts';
import { figure, type Round, type Workload } from './workload.ts';

const roundTripMs = 40;
const changesPerSecond = 20;
const syncLimitMs = 300_000;
/** Time for the state stores and followers to catch up after a large write. */
const settleMs = 5000;

/** Returns the latencies in ms, ascending. Changes that take over 5 s are missing. */
async function measureChanges(west: Target, east: Target, count: number): Promise<number[]> {
  const writer = openConnection(defined(west.addresses[(await west.leader()) ?? 0], 'a leader'));
  const reader = openConnection(defined(east.addresses[0], 'a node'));
  const sentMs = new Map<string, number>();
  const latencies: number[] = [];
  const stream = await east.watch(reader, 'changed-west', (id) => {
    const fromMs = sentMs.get(id);
    if (fromMs !== undefined) latencies.push(performance.now() - fromMs);
    sentMs.delete(id);
  });
  try {
    for (let n = 0; n < count; n++) {
      sentMs.set(`west:changed-${n}`, performance.now());
      const pause = delay(1000 / changesPerSecond);
      await Promise.all([west.register(writer, 'changed', `changed-${n}`), pause]);
    }
    await until('the last change', () => sentMs.size === 0, 5000).catch(() => undefined);
    return latencies.toSorted((a, b) => a - b);
  } finally {
    stream.close();
    reader.close();
    writer.close();
  }
}

async function measure(west: Target, east: Target, total: number, seconds: number): Promise<Round> {
  const load = defined(west.bulk?.(total, 'bulk'), 'bulk registration support');
  const loadFromMs = performance.now();
  await load();
  const loadMs = performance.now() - loadFromMs;
  await delay(settleMs);

  await using link = await startSocketRelay(west.addresses[0], { delayMs: roundTripMs / 2 });
  const start = (flags: string): SpawnedProgram => {
    const local = `--endpoints ${east.addresses.join(',')}`;
    const command = cliCommand(`mirror rollcall --from ${link.address} ${local} ${flags}`);
    return new SpawnedProgram(command, { sharesGroup: true });
  };
  const syncFromMs = performance.now();
  const all = start('--name all');
  let changed: SpawnedProgram | undefined;
  try {
    await all.until('the first sync', () => all.count('synced: ') > 0, syncLimitMs);
    const syncMs = performance.now() - syncFromMs;
    // Includes a renewal of all records in the peak.
    await delay(2 * settleMs);
    // A mirror of its own, because the first one may be at its record limit.
    changed = start('--name west --only changed');
    await changed.prints('synced: ');
    const count = Math.round(seconds * changesPerSecond);
    const latencies = await measureChanges(west, east, count);
    const p50Ms = percentile(latencies, 0.5);
    const problems = [
      ...(all.count(`synced: ${total} records, 0 skipped`) === 1 ? [] : [all.output]),
      ...(latencies.length < count ? [`${count - latencies.length} changes did not arrive`] : []),
    ];
    return {
      void: problems.length > 0 ? problems.join('; ') : undefined,
      figures: [
        figure(
          `change to a remote watcher, ${roundTripMs} ms round trip, p50`,
          p50Ms,
          'ms',
          'lower',
        ),
        figure('the same, p99', percentile(latencies, 0.99), 'ms', 'lower'),
        figure(`bulk load of ${total} instances`, loadMs / 1000, 's', 'lower'),
        figure('their first sync, including process start', syncMs / 1000, 's', 'lower'),
        figure('first sync over bulk load', syncMs / loadMs, '', 'lower'),
        figure('peak memory of the mirror', peakMegabytes(all.pid), 'MB', 'lower'),
      ],
    };
  } finally {
    all.killTree();
    changed?.killTree();
  }
}

export const mirror: Workload = {
  name: 'mirror',
  summary: `a mirror over a link with a ${roundTripMs} ms round trip: change latency, first sync, memory`,
  inFlight: [100_000],
  peers: [],
  run: async (target, { inFlight, seconds }) => {
    // Both sides are new in each round, so that the load and the sync start from the same state.
    const start = () => defined(target.startAnother?.(), 'another cluster');
    const west = await start();
    let east: Target | undefined;
    try {
      east = await start();
      return await measure(west, east, inFlight, seconds);
    } finally {
      await Promise.all([west.stop(), east?.stop()]);
    }
  },
};
