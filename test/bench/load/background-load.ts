// Background CPU load: unrelated processes that use a share of every core. They exit by themselves
// even if the run does not stop them.
import { spawn } from 'node:child_process';
import { availableParallelism } from 'node:os';
import { performance } from 'node:perf_hooks';
import { cpuSeconds } from './process-cpu.ts';

/** Runs in a separate process, and catches up on any CPU time that it was denied. */
function keepBusy(share: number, seconds: number): void {
  const burstMs = 10;
  const sleeper = new Int32Array(new SharedArrayBuffer(4));
  const began = performance.now();
  for (;;) {
    const elapsedMs = performance.now() - began;
    if (elapsedMs > seconds * 1000) return;
    const usedMs = process.cpuUsage().user / 1000;
    const aheadMs = usedMs / share - elapsedMs;
    if (aheadMs > 0) Atomics.wait(sleeper, 0, 0, aheadMs);
    while (process.cpuUsage().user / 1000 < usedMs + burstMs);
  }
}

export interface BackgroundLoad {
  /** The fraction of the machine's CPU that they have used so far. */
  cpuShare(): number;
  end(): void;
}

/** Starts one process per core, each running for at most `seconds`. */
export function startBackgroundLoad(share: number, seconds: number): BackgroundLoad {
  const program = `(${keepBusy.toString()})(${share}, ${seconds})`;
  const children = Array.from({ length: availableParallelism() }, () =>
    spawn(process.execPath, ['-e', program], { stdio: 'ignore' }),
  );
  const pids = children.flatMap(({ pid }) => pid ?? []);
  const from = performance.now();
  return {
    cpuShare: () => cpuSeconds(pids) / ((performance.now() - from) / 1000) / children.length,
    end: () => {
      for (const child of children) child.kill('SIGKILL');
    },
  };
}
