// Active checks of many instances, every ten seconds each: server cost, and the effect on write and
// heartbeat latency. A control cluster without checks gets the same instances and calls
// concurrently, so both see the same machine load.
import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';
import { defined } from '../../src/shared/lib/assert.ts';
import type { CheckedPorts, ConnectionCounter } from '../load/checked-services.ts';
import { openConnection } from '../load/grpc-connection.ts';
import { pacedLoop } from '../load/paced-loop.ts';
import { cpuSeconds } from '../load/process-cpu.ts';
import type { Target } from '../targets/target.ts';
import { figure, type Workload } from './workload.ts';

/** The default check interval. */
const INTERVAL_SECONDS = 10;
const SERVING_SECONDS = 40;
const IDLE_SECONDS = 20;
const CALL_EVERY_MS = 20;
const LEASES = 1000;
const PER_MESSAGE = 100;

/** Measures write and heartbeat latency at a fixed rate, and counts the other log entries. */
async function serve(target: Target, round: number) {
  const address = defined(target.addresses[(await target.leader()) ?? 0], 'a leader');
  const connection = openConnection(address);
  const streams = await target.leases(LEASES, PER_MESSAGE);
  const entriesBefore = await target.position();
  const [writes, beats] = await Promise.all([
    pacedLoop(CALL_EVERY_MS, SERVING_SECONDS, (call) =>
      target.register(connection, 'writes', `checks-${round}-${call}`),
    ),
    pacedLoop(CALL_EVERY_MS, SERVING_SECONDS, (call) =>
      defined(streams[call % streams.length], 'a stream').beat(),
    ),
  ]);
  const entries = (await target.position()) - entriesBefore - writes.calls;
  for (const stream of streams) stream.close();
  connection.close();
  return { writes, beats, entries };
}

/**
 * Measures each cluster's CPU in cores and the check connections per second, without client load.
 */
async function measureIdle(targets: readonly Target[], accepted: ConnectionCounter) {
  const cpuBefore = targets.map((target) => cpuSeconds(target.pids()));
  const acceptedBefore = Atomics.load(accepted, 0);
  await delay(IDLE_SECONDS * 1000);
  const perSecond = (Atomics.load(accepted, 0) - acceptedBefore) / IDLE_SECONDS;
  const [checked = 0, plain = 0] = targets.map(
    (target, position) => (cpuSeconds(target.pids()) - (cpuBefore[position] ?? 0)) / IDLE_SECONDS,
  );
  return { checked, plain, perSecond };
}

/** Starts a worker with healthy instances and returns their ports. */
export async function startServices(accepted: ConnectionCounter) {
  const code = new URL('../load/checked-services.js', import.meta.url);
  const thread = new Worker(code, { workerData: accepted });
  const [ports] = (await once(thread, 'message')) as [CheckedPorts];
  return { ports, stop: () => thread.terminate() };
}

/** Returns the reason why a round is invalid, if any. */
function problemWith(
  served: readonly Awaited<ReturnType<typeof serve>>[],
  perSecond: number,
  expected: number,
): string | undefined {
  const errors = served.reduce((sum, { writes, beats }) => sum + writes.errors + beats.errors, 0);
  if (errors > 0) return `${errors} calls failed`;
  const entries = Math.max(...served.map((one) => one.entries));
  if (entries > 10) return `${entries} unexpected log entries`;
  return perSecond < 0.95 * expected ? 'checks were skipped' : undefined;
}

function checkWorkload(name: string, kind: keyof CheckedPorts): Workload {
  return {
    name,
    summary: `CPU of all servers that check instances over ${kind} every 10 s, and call p99 relative to a cluster without checks`,
    inFlight: [10_000],
    peers: [],
    run: async (target, { inFlight: count, round }) => {
      const accepted: ConnectionCounter = new Int32Array(new SharedArrayBuffer(4));
      const services = await startServices(accepted);
      const plain = defined(await target.startAnother?.(), 'a second Rollcall cluster');
      try {
        const port = services.ports[kind];
        await target.registerChecked?.(count, port, kind);
        await plain.registerChecked?.(count, port, undefined);
        const [checked, without] = await Promise.all([serve(target, round), serve(plain, round)]);
        const cpu = await measureIdle([target, plain], accepted);
        const writes = checked.writes.p99Ms / without.writes.p99Ms;
        const beats = checked.beats.p99Ms / without.beats.p99Ms;
        return {
          void: problemWith([checked, without], cpu.perSecond, count / INTERVAL_SECONDS),
          figures: [
            figure('checks', cpu.perSecond, '/s', 'higher'),
            figure('CPU of all servers', cpu.checked, 'cores', 'lower'),
            figure('CPU of all servers without checks', cpu.plain, 'cores', 'lower'),
            figure('write p99', checked.writes.p99Ms, 'ms', 'lower'),
            figure('write p99, ratio to no checks', writes, '', 'lower'),
            figure('heartbeat p99', checked.beats.p99Ms, 'ms', 'lower'),
            figure('heartbeat p99, ratio to no checks', beats, '', 'lower'),
          ],
        };
      } finally {
        await plain.stop();
        await services.stop();
      }
    },
  };
}

export const checks = checkWorkload('checks', 'http');
export const tcpChecks = checkWorkload('checks-tcp', 'tcp');
export const grpcChecks = checkWorkload('checks-grpc', 'grpc');
