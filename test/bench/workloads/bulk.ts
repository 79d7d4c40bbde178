// Bulk registration, as in a catalogue import: duration, server cost, and memory before and after.
import { performance } from 'node:perf_hooks';
import { setTimeout as delay } from 'node:timers/promises';
import { defined } from '../../../src/shared/lib/assert.ts';
import { cpuSeconds } from '../load/process-cpu.ts';
import { residentMegabytes } from '../load/process-memory.ts';
import type { Target } from '../targets/target.ts';
import { noRegression, type Figure, figure, type Workload } from './workload.ts';

/** Time for background work to settle after startup and after the import. */
const settleMs = { empty: 5000, full: 20_000 };

const measured = new WeakSet<Target>();

/** The mean per server. */
function memory(target: Target, instances: number): Figure {
  const pids = target.pids();
  const megabytes = residentMegabytes(pids) / pids.length;
  return figure(`memory of a server, ${instances} instances`, megabytes, 'MB', 'lower');
}

export const bulk: Workload = {
  name: 'bulk',
  bounds: [noRegression(/ instances registered$/)],
  summary:
    'bulk registration in batches of 1000 (etcd: 128): seconds, server CPU, memory before and after',
  inFlight: [100_000],
  secure: true,
  run: async (target, { inFlight: instances, round }) => {
    const send = defined(target.bulk?.(instances, `bulk-${round}`), 'bulk registration support');
    // Later rounds reuse the instances of the first.
    const isFirst = !measured.has(target);
    measured.add(target);
    if (isFirst) await delay(settleMs.empty);
    const before = isFirst ? [memory(target, 0)] : [];
    const terms = await target.terms?.();
    const cpuBefore = cpuSeconds(target.pids());
    const from = performance.now();
    await send();
    const seconds = (performance.now() - from) / 1000;
    // The state stores and followers lag behind the responses.
    await delay(1000);
    const cpu = cpuSeconds(target.pids()) - cpuBefore;
    if (isFirst) await delay(settleMs.full);
    const after = isFirst ? [memory(target, instances)] : [];
    const later = await target.terms?.();
    return {
      void: undefined,
      figures: [
        figure(`${instances} instances registered`, seconds, 's', 'lower'),
        figure('server CPU for each', (cpu / instances) * 1e6, 'us', 'lower'),
        ...before,
        ...after,
        ...(terms && later
          ? [figure('elections', Math.max(...later) - Math.max(...terms), '', 'lower')]
          : []),
      ],
    };
  },
};
