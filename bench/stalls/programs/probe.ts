// Preloaded into a server: logs each event-loop iteration that used more than 1 ms of the main
// thread's CPU, without its garbage collections. CPU time, unlike wall time, does not grow when
// other processes use the host.
import { openSync, readSync, writeSync } from 'node:fs';
import { GCProfiler } from 'node:v8';
import { isMainThread } from 'node:worker_threads';

if (isMainThread) {
  const schedstat = openSync('/proc/thread-self/schedstat', 'r');
  const buffer = Buffer.alloc(64);
  const cpuMs = (): number =>
    Number.parseInt(buffer.toString('latin1', 0, readSync(schedstat, buffer, 0, 64, 0)), 10) / 1e6;
  const collections = new GCProfiler();
  collections.start();
  let lastMs = cpuMs();
  setInterval(() => {
    const totalMs = cpuMs() - lastMs;
    const gcMs = collections.stop().statistics.reduce((sum, { cost }) => sum + cost / 1000, 0);
    collections.start();
    lastMs = cpuMs();
    const ms = totalMs - gcMs;
    if (ms > 1) writeSync(2, `{"event":"stall","cpu_ms":${ms.toFixed(1)}}\n`);
  }, 1).unref();
}
