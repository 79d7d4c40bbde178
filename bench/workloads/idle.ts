// An idle cluster: server CPU with and without instances, and the latency of occasional requests.
import { performance } from 'node:perf_hooks';
import { setTimeout as delay } from 'node:timers/promises';
import { defined } from '../../src/shared/lib/assert.ts';
import { openConnection } from '../load/grpc-connection.ts';
import { cpuSeconds } from '../load/process-cpu.ts';
import type { Target } from '../targets/target.ts';
import { type Figure, figure, type Workload } from './workload.ts';

/** Shorter measurements are too coarse, because /proc counts in steps of 10 ms. */
const minSeconds = 20;
/** Time for background work to settle after startup or a bulk registration. */
const settleMs = 120_000;
const calls = 60;
/** 20 calls a second. */
const gapMs = 50;

const filled = new WeakSet<Target>();

async function idleCpu(target: Target, seconds: number): Promise<number> {
  const before = cpuSeconds(target.pids());
  const from = performance.now();
  await delay(seconds * 1000);
  return (cpuSeconds(target.pids()) - before) / ((performance.now() - from) / 1000);
}

/** Returns the latencies in milliseconds, ascending. */
async function timed(call: (n: number) => Promise<unknown>, intervalMs: number): Promise<number[]> {
  const times: number[] = [];
  for (let n = 0; n < calls; n++) {
    const from = performance.now();
    await call(n);
    const took = performance.now() - from;
    times.push(took);
    if (took < intervalMs) await delay(intervalMs - took);
  }
  return times.toSorted((a, b) => a - b);
}

const latencies = (name: string, times: readonly number[]): readonly Figure[] => [
  figure(`${name}, p50`, times[Math.floor(calls / 2)] ?? Number.NaN, 'ms', 'lower'),
  figure(`${name}, slowest`, times.at(-1) ?? Number.NaN, 'ms', 'lower'),
];

async function idleLatencies(target: Target, round: number): Promise<readonly Figure[]> {
  const leader = defined(target.addresses[(await target.leader()) ?? 0], 'a leader');
  const connection = openConnection(leader);
  const register =
    (kind: string) =>
    (n: number): Promise<void> =>
      target.register(connection, 'idle', `${kind}-${round}-${n}`);
  const slow = await timed(register('paced'), gapMs);
  const fast = await timed(register('closed'), 0);
  connection.close();
  const [stream] = await target.leases(1, 1);
  const beats = await timed(() => defined(stream, 'a stream').beat(), gapMs);
  stream?.close();
  return [
    ...latencies('registration, 20/s', slow),
    ...latencies('registration, one after the other', fast),
    ...latencies('heartbeat, 20/s', beats),
  ];
}

export const idle: Workload = {
  name: 'idle',
  summary: 'CPU of idle servers by instance count, and the latency of occasional requests',
  inFlight: [0, 100_000],
  warm: true,
  run: async (target, { inFlight: instances, seconds, round }) => {
    if (instances === 0) {
      // Later rounds reuse the instances of the first.
      if (filled.has(target)) return { void: undefined, figures: [] };
      await delay(settleMs);
    } else if (!filled.has(target)) {
      filled.add(target);
      await target.instances?.(instances);
      await delay(settleMs);
    }
    const cpu = await idleCpu(target, Math.max(minSeconds, seconds));
    const name = `CPU of all idle servers, ${instances} instances`;
    return {
      void: undefined,
      figures: [
        figure(name, cpu * 100, '% of a core', 'lower'),
        ...(instances === 0 ? await idleLatencies(target, round) : []),
      ],
    };
  },
};

/** One pass of the disk scrub over 100,000 instances, and the pause after it. */
const SCRUB_CYCLE_SECONDS = 700;
const EARLY_SECONDS = 25;

export const idleCycle: Workload = {
  name: 'idle-cycle',
  summary: 'CPU of idle servers soon after a bulk load, and over a whole cycle of the disk scrub',
  inFlight: [100_000],
  concurrent: true,
  run: async (target, { inFlight: instances }) => {
    await target.instances?.(instances);
    await delay(EARLY_SECONDS * 1000);
    const early = await idleCpu(target, EARLY_SECONDS);
    const rest = await idleCpu(target, SCRUB_CYCLE_SECONDS - EARLY_SECONDS);
    const mean = rest + ((early - rest) * EARLY_SECONDS) / SCRUB_CYCLE_SECONDS;
    return {
      void: undefined,
      figures: [
        figure('idle CPU, 25 to 50 s after the load', early * 100, '% of a core', 'lower'),
        figure('idle CPU over a scrub cycle', mean * 100, '% of a core', 'lower'),
      ],
    };
  },
};
