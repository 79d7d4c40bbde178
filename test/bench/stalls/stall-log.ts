// Makes a node log the long iterations of its event loop, and reads that log.
import { openSync, readFileSync } from 'node:fs';
import { traceFlag } from './gc-trace.ts';

/** The CPU time that one iteration may take, garbage collection aside. */
export const BUDGET_MS = 50;

/**
 * The Node options that make a node log its stalls. Iterations within `everyMs` count as one, but a
 * longer interval costs an idle node less.
 */
export const probeFlags = (everyMs: number): readonly string[] => [
  traceFlag,
  '--import',
  new URL(`./programs/probe.js?${everyMs}`, import.meta.url).href,
];

/** Each call returns the longest stall that the probe has logged since the previous call. */
export function followStalls(logFile: string): () => number {
  const file = openSync(logFile, 'r');
  return () => {
    const stalls = readFileSync(file, 'latin1').matchAll(/"event":"stall","cpu_ms":([\d.]+)/g);
    return stalls.reduce((longest, [, ms]) => Math.max(longest, Number(ms)), 0);
  };
}
