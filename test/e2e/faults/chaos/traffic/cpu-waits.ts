// Samples how long processes wait for a CPU, so that a slow host does not count as staleness.
import { monotonicMs } from '../../../../support/monotonic-clock.ts';
import { runDelayMs } from '../../../../support/process-state.ts';
import type { CpuWait } from './verdict.ts';

const SAMPLE_MS = 250;

export class CpuWaits {
  readonly samples: CpuWait[] = [];
  readonly #timer: NodeJS.Timeout;

  constructor(pids: () => readonly number[]) {
    let totals = new Map<number, number | undefined>();
    this.#timer = setInterval(() => {
      const before = totals;
      totals = new Map(pids().map((pid) => [pid, runDelayMs(pid)]));
      const waits = [...totals].map(([pid, ms = 0]) => ms - (before.get(pid) ?? ms));
      this.samples.push({ atMs: monotonicMs(), waitedMs: Math.max(0, ...waits) });
    }, SAMPLE_MS);
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }
}
