// Measures what an operation costs the nodes, from /proc and from the log of their stalls.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ProcessCluster } from '../../support/process-cluster.ts';
import { followStalls } from '../stalls/stall-log.ts';
import type { Usage } from './sample.ts';

/** Of the node with the highest value. */
export interface NodeCost extends Usage {
  readonly blockMs: number;
  readonly elapsedMs: number;
}

/** Together, the windows are longer than the pause between two follow-up entries. */
const WINDOW_MS = 30;
const QUIET_WINDOWS = 2;
/** Below both, a process counts as idle. On a busy host, one that has work mostly waits. */
const QUIET: Load = { running: 0.15, waiting: 0.5 };
const MAX_SETTLE_MS = 180_000;
const IDLE_SAMPLES = 5;
const IDLE_SAMPLE_MS = 200;

/** V8's threads compile and collect garbage at times of their own, so they do not count. */
export function cpuMsOf(pid: number): number {
  let nanoseconds = 0;
  for (const thread of readdirSync(`/proc/${pid}/task`)) {
    const read = (file: string): string =>
      readFileSync(`/proc/${pid}/task/${thread}/${file}`, 'latin1');
    try {
      if (!read('comm').includes('V8Worker')) nanoseconds += Number.parseInt(read('schedstat'), 10);
    } catch {
      // The thread has just ended.
    }
  }
  return nanoseconds / 1e6;
}

export const peakMegabytesOf = (pid: number): number =>
  Number(/^VmHWM:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, 'latin1'))?.[1]) / 1024;

/** Resets the peak to the current resident size (proc_pid_clear_refs(5)). */
const resetPeak = (pid: number): void => writeFileSync(`/proc/${pid}/clear_refs`, '5');

/** Shares of the elapsed time. */
interface Load {
  readonly running: number;
  /** Waiting for a core. */
  readonly waiting: number;
}

const schedulerMsOf = (pid: number): readonly number[] =>
  readFileSync(`/proc/${pid}/schedstat`, 'latin1')
    .split(' ')
    .map((ns) => Number(ns) / 1e6);

/** The highest load of one of the main threads during the next `ms`. */
async function loadOf(pids: readonly number[], ms: number): Promise<Load> {
  const [before, beganMs] = [pids.map(schedulerMsOf), performance.now()];
  await sleep(ms);
  const after = pids.map(schedulerMsOf);
  const shareOf = (field: number): number =>
    Math.max(...after.map((one, at) => (one[field] ?? 0) - (before[at]?.[field] ?? 0))) /
    (performance.now() - beganMs);
  return { running: shareOf(0), waiting: shareOf(1) };
}

/** Resolves when the processes have finished the work that follows an operation. */
export async function untilIdle(pids: readonly number[]): Promise<void> {
  const deadlineMs = performance.now() + MAX_SETTLE_MS;
  for (let windows = 0; windows < QUIET_WINDOWS;) {
    const { running, waiting } = await loadOf(pids, WINDOW_MS);
    windows = running < QUIET.running && waiting < QUIET.waiting ? windows + 1 : 0;
    if (performance.now() > deadlineMs) throw new Error('the processes do not become idle');
  }
}

/** Measures the nodes that the cluster has at first. One that joins later serves no client. */
export class Meter {
  readonly #pids: readonly number[];
  readonly #stallLogs: readonly (() => number)[];
  /** The share of a core that an idle node uses, mostly for the probe's timer. */
  readonly #idleLoad: number;

  private constructor(cluster: ProcessCluster, idleLoad: number) {
    this.#pids = cluster.pids();
    this.#stallLogs = cluster.nodes.map(({ logFile }) => followStalls(logFile));
    this.#idleLoad = idleLoad;
  }

  static async calibrate(cluster: ProcessCluster): Promise<Meter> {
    await untilIdle(cluster.pids());
    const loads: number[] = [];
    while (loads.length < IDLE_SAMPLES)
      loads.push((await loadOf(cluster.pids(), IDLE_SAMPLE_MS)).running);
    return new Meter(cluster, Math.min(...loads));
  }

  /** The cost includes the work that the nodes do after `operation` has resolved. */
  async measure<T>(operation: () => Promise<T>): Promise<readonly [T, NodeCost]> {
    const pids = this.#pids;
    await untilIdle(pids);
    this.#longestBlockMs();
    pids.forEach(resetPeak);
    const [before, beganMs] = [pids.map(cpuMsOf), performance.now()];
    const result = await operation();
    await untilIdle(pids);
    const elapsedMs = performance.now() - beganMs;
    const idleMs = this.#idleLoad * elapsedMs;
    const cpuMs = Math.max(0, ...pids.map((pid, at) => cpuMsOf(pid) - (before[at] ?? 0) - idleMs));
    const peakMegabytes = Math.max(...pids.map(peakMegabytesOf));
    return [result, { cpuMs, peakMegabytes, elapsedMs, blockMs: this.#longestBlockMs() }];
  }

  #longestBlockMs(): number {
    return Math.max(...this.#stallLogs.map((longestStall) => longestStall()));
  }
}
