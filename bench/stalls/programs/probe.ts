// Preloaded into a server: logs each event-loop iteration that used more than 1 ms of the main
// thread's CPU, without its garbage collections. CPU time, unlike wall time, does not grow when
// other processes use the host. V8 does not report incremental marking, so that time counts.
import { openSync, readSync, writeSync } from 'node:fs';
import { performance, PerformanceObserver } from 'node:perf_hooks';
import { isMainThread } from 'node:worker_threads';

/** Node reports a collection up to two iterations after it. */
const UNREPORTED_ITERATIONS = 3;

interface Iteration {
  readonly startMs: number;
  cpuMs: number;
}

if (isMainThread) {
  const schedstat = openSync('/proc/thread-self/schedstat', 'r');
  const buffer = Buffer.alloc(64);
  const cpuMs = (): number =>
    Number.parseInt(buffer.toString('latin1', 0, readSync(schedstat, buffer, 0, 64, 0)), 10) / 1e6;
  /** The last one is still running, and its `cpuMs` is the negated total at its start. */
  const recent: Iteration[] = [];
  new PerformanceObserver((collections) => {
    for (const { startTime, duration } of collections.getEntries()) {
      const iteration = recent.findLast(({ startMs }) => startMs <= startTime);
      if (iteration !== undefined) iteration.cpuMs -= duration;
    }
  }).observe({ type: 'gc' });
  setInterval(() => {
    const totalMs = cpuMs();
    const ended = recent.at(-1);
    if (ended !== undefined) ended.cpuMs += totalMs;
    recent.push({ startMs: performance.now(), cpuMs: -totalMs });
    const ms = recent.length > UNREPORTED_ITERATIONS + 1 ? (recent.shift()?.cpuMs ?? 0) : 0;
    if (ms > 1) writeSync(2, `{"event":"stall","cpu_ms":${ms.toFixed(1)}}\n`);
  }, 1).unref();
}
