// Preloaded into a server: logs each event-loop iteration that used more than 1 ms of the main
// thread's CPU, without its garbage collections. CPU time, unlike wall time, does not grow when
// other processes use the host.
import { openSync, readSync, writeSync } from 'node:fs';
import { isMainThread } from 'node:worker_threads';
import { traceCollections } from '../gc-trace.ts';

/** Shorter iterations include their collections, because reading the trace waits for a write. */
const TRACED_FROM_MS = 10;

const everyMs = Number(new URL(import.meta.url).search.slice(1));

const nowUs = (): number => Number(process.hrtime.bigint() / 1000n);

if (isMainThread) {
  const collectionMsSince = await traceCollections();
  const schedstat = openSync('/proc/thread-self/schedstat', 'r');
  const buffer = Buffer.alloc(64);
  const cpuMs = (): number =>
    Number.parseInt(buffer.toString('latin1', 0, readSync(schedstat, buffer, 0, 64, 0)), 10) / 1e6;
  let [startUs, startCpuMs] = [nowUs(), cpuMs()];
  setInterval(() => {
    let endCpuMs = cpuMs();
    let ms = endCpuMs - startCpuMs;
    if (ms >= TRACED_FROM_MS) {
      ms -= collectionMsSince(startUs);
      endCpuMs = cpuMs();
    }
    [startUs, startCpuMs] = [nowUs(), endCpuMs];
    if (ms > 1) writeSync(2, `{"event":"stall","cpu_ms":${ms.toFixed(1)}}\n`);
  }, everyMs).unref();
}
