// An empty node joins a populated cluster under steady writes: catch-up time, snapshot duration and
// the effect on write latency.
import { performance } from 'node:perf_hooks';
import { setTimeout as delay } from 'node:timers/promises';
import { defined } from '../../src/shared/lib/assert.ts';
import { percentile } from '../load/closed-loop.ts';
import { type GrpcConnection, openConnection } from '../load/grpc-connection.ts';
import type { Target } from '../targets/target.ts';
import { figure, type Workload } from './workload.ts';

const writesPerSecond = 500;
const limitMs = 60_000;
const baselineMs = 8000;

interface Writer {
  /** Latencies in ms since the last call, ascending. */
  take(): readonly number[];
  readonly errors: number;
  stop(): Promise<void>;
}

/** Open loop: one registration every 2 ms, regardless of earlier responses. */
function writeSteadily(target: Target, connection: GrpcConnection, label: string): Writer {
  let latencies: number[] = [];
  const state = { stopped: false, errors: 0, sequence: 0 };
  const run = async (): Promise<void> => {
    const began = performance.now();
    while (!state.stopped) {
      const due = Math.floor(((performance.now() - began) / 1000) * writesPerSecond);
      while (state.sequence < due) {
        const sent = performance.now();
        const id = `${label}-${state.sequence++ % 5000}`;
        target.register(connection, `joining-${id.length}`, id).then(
          () => latencies.push(performance.now() - sent),
          () => state.errors++,
        );
      }
      await delay(2);
    }
  };
  const running = run();
  return {
    take: () => {
      const taken = latencies.toSorted((a, b) => a - b);
      latencies = [];
      return taken;
    },
    get errors() {
      return state.errors;
    },
    stop: () => {
      state.stopped = true;
      return running;
    },
  };
}

export const joining: Workload = {
  name: 'join',
  summary: `an empty learner joins under ${writesPerSecond} writes/s; its snapshot; p99 of the writes meanwhile`,
  inFlight: [100_000],
  // A batch of 1000 is one entry, so the default would retain the whole log and no snapshot would
  // be needed.
  flags: ['--limit-log-entries', '100'],
  peers: [],
  run: async (target, { inFlight: instances, round }) => {
    await target.instances?.(instances);
    const address = defined(target.addresses[(await target.leader()) ?? 0], 'a leader');
    const connection = openConnection(address);
    const writer = writeSteadily(target, connection, `join-${round}`);
    // The first writes warm up the servers and let the log be compacted.
    await delay(4000);
    writer.take();
    await delay(baselineMs);
    const before = writer.take();
    const began = performance.now();
    const node = defined(target.joinLearner?.(), 'learner support');
    try {
      while (!(await node.caughtUp()) && performance.now() - began < limitMs) await delay(20);
      const joinMs = performance.now() - began;
      const during = writer.take();
      const snapshotMs = node.snapshotMs();
      await writer.stop();
      const p99Before = percentile(before, 0.99);
      const p99During = percentile(during, 0.99);
      const problems = [
        ...(joinMs >= limitMs ? ['the learner did not catch up in time'] : []),
        ...(snapshotMs === undefined ? ['the learner needed no snapshot'] : []),
        ...(writer.errors > 0 ? [`${writer.errors} writes failed`] : []),
      ];
      return {
        void: problems.length > 0 ? problems.join('; ') : undefined,
        figures: [
          figure(`empty node to caught up, ${instances} instances`, joinMs / 1000, 's', 'lower'),
          figure('snapshot request to installation', (snapshotMs ?? 0) / 1000, 's', 'lower'),
          figure('write p99 before', p99Before, 'ms', 'lower'),
          figure('write p99 meanwhile', p99During, 'ms', 'lower'),
          figure('write p99 meanwhile over before', p99During / p99Before, '', 'lower'),
        ],
      };
    } finally {
      await node.stop();
      connection.close();
    }
  },
};
