// Open-loop load generator: starts calls at a fixed rate regardless of earlier ones, to measure
// latency below saturation.
import { performance } from 'node:perf_hooks';
import { setTimeout as delay } from 'node:timers/promises';
import { percentile } from './closed-loop.ts';

export interface PacedResult {
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly calls: number;
  readonly errors: number;
  /** Utilization of the generator's thread, 0 to 1. */
  readonly generatorLoad: number;
}

/** Starts a call every `everyMs`. Errors are counted and excluded from latencies. */
export async function pacedLoop(
  everyMs: number,
  seconds: number,
  operation: (sequence: number) => Promise<unknown>,
): Promise<PacedResult> {
  const loadBefore = performance.eventLoopUtilization();
  const began = performance.now();
  const calls: Promise<number | undefined>[] = [];
  for (let sequence = 0; sequence < (seconds * 1000) / everyMs; sequence++) {
    const waitMs = began + sequence * everyMs - performance.now();
    if (waitMs > 0) await delay(waitMs);
    const startMs = performance.now();
    const took = (): number => performance.now() - startMs;
    calls.push(operation(sequence).then(took, () => undefined));
  }
  const latencies = (await Promise.all(calls)).filter((ms) => ms !== undefined);
  latencies.sort((a, b) => a - b);
  return {
    p50Ms: percentile(latencies, 0.5),
    p99Ms: percentile(latencies, 0.99),
    calls: calls.length,
    errors: calls.length - latencies.length,
    generatorLoad: performance.eventLoopUtilization(loadBefore).utilization,
  };
}
