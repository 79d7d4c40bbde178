// The simulated clock of a process: monotonic time drifts, wall time jumps, and timers fire late
// while the process is paused.
import type { Clock } from '../../../src/core/ports/ports.ts';
import type { Process, Timeline } from '../timeline.ts';

/** The clock faults of a machine, shared by all of its processes. */
export interface ClockFaults {
  /** Monotonic milliseconds per simulated millisecond: 1.002 runs fast. */
  readonly rate: number;
  /** Offset of wall time from true time. */
  wallOffsetMs: number;
}

export const EPOCH_MS = 1_800_000_000_000;
/** Simulated time between event loop iterations. */
const ITERATION_MS = 0.05;

export function createNodeClock(
  timeline: Timeline,
  process: Process,
  faults: ClockFaults,
  originMs: number,
): Clock {
  const nowMs = (): number => Math.max(timeline.nowMs, process.busyUntilMs ?? 0);
  const now = (): number => originMs + nowMs() * faults.rate;
  return {
    now,
    unixNow: () => Math.floor(EPOCH_MS + nowMs() + faults.wallOffsetMs),
    after: (delayMs, callback) =>
      timeline.at(nowMs() + delayMs / faults.rate, process, `timer ${process.name}`, callback),
    defer: (callback) => {
      timeline.after(ITERATION_MS, process, `turn ${process.name}`, callback);
    },
    // The timeline drains microtasks after each event.
    soon: (callback) =>
      queueMicrotask(() => {
        if (process.alive) callback();
      }),
  };
}
