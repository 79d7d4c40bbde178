// The CPU time that the main thread spends in garbage collection, from V8's trace events. A
// PerformanceObserver omits incremental marking, and reports wall time.
import { openSync, readFileSync, unlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** In microseconds: the start, the wall time, and the CPU time of the thread. */
interface TraceEvent {
  readonly tid: number;
  readonly ts: number;
  readonly dur: number;
  readonly tdur: number;
}

const traceFile = (pid: number | string): string => join(tmpdir(), `rollcall-gc-${pid}.json`);

/** The Node option that `traceCollections` needs. Node fills in the process id. */
export const traceFlag = `--trace-event-file-pattern=${traceFile('${pid}')}`;

const COLLECTION = /\{[^{}]*"ph":"X"[^{}]*"name":"V8\.GC[^{}]*(?=,"args")/g;

/** Sums the thread's collections that start at or after `sinceUs`. Nested events count once. */
export function collectionCpuMs(trace: string, thread: number, sinceUs: number): number {
  const events = [...trace.matchAll(COLLECTION)]
    .map(([fields]) => JSON.parse(`${fields}}`) as TraceEvent)
    .filter(({ tid }) => tid === thread)
    .toSorted((one, other) => one.ts - other.ts || other.dur - one.dur);
  let [countedUntilUs, cpuUs] = [sinceUs, 0];
  for (const { ts, dur, tdur } of events) {
    if (ts < countedUntilUs) continue;
    countedUntilUs = ts + dur;
    cpuUs += tdur;
  }
  return cpuUs / 1000;
}

/**
 * Starts tracing. The result measures the collections since a time of `process.hrtime`, which must
 * be later than its previous call.
 */
export async function traceCollections(): Promise<(sinceUs: number) => number> {
  // The import fails in a worker thread.
  const { createTracing } = await import('node:trace_events');
  const tracing = createTracing({ categories: ['v8'] });
  const flush = (): void => {
    tracing.disable();
    tracing.enable();
  };
  tracing.enable();
  flush();
  const file = openSync(traceFile(process.pid), 'r');
  unlinkSync(traceFile(process.pid));
  return (sinceUs) => {
    flush();
    // On Linux, the main thread has the id of its process.
    return collectionCpuMs(readFileSync(file, 'latin1'), process.pid, sinceUs);
  };
}
