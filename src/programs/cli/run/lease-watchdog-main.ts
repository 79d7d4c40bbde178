// The watchdog process of `run --single`, and of `run` without a shell. It kills the program and its
// descendants when `run` dies, which closes the input, and at a lease's deadline, if `run` is frozen.
import { createInterface } from 'node:readline';
import { Descendants, SCAN_EVERY_MS } from './descendants.ts';
import { hostClockMs, type WatchdogState } from './lease-watchdog.ts';
import { FORWARDED_SIGNALS, STOP_SIGNALS } from './program-host.ts';

/** Timers do not count a suspend of the host, so the deadline is polled. */
const POLL_MS = 50;

// An operator's `pkill -f rollcall` or `killall node` must not match this process.
process.title = 'lease-watchdog';
for (const signal of [...STOP_SIGNALS, ...FORWARDED_SIGNALS]) process.on(signal, () => undefined);

let descendants: Descendants | undefined;
let deadlineMs = Number.POSITIVE_INFINITY;
let timer: NodeJS.Timeout | undefined;

const kill = (): void => void descendants?.kill();

function checkDeadline(): void {
  clearTimeout(timer);
  if (descendants === undefined || deadlineMs === Number.POSITIVE_INFINITY) return;
  const remainingMs = deadlineMs - hostClockMs();
  if (remainingMs <= 0) kill();
  else timer = setTimeout(checkDeadline, Math.min(POLL_MS, remainingMs)).unref();
}

function onLine(line: string): void {
  let state: WatchdogState;
  try {
    state = JSON.parse(line) as WatchdogState;
  } catch {
    // `run` has died in the middle of a line.
    return;
  }
  deadlineMs = state.deadlineMs ?? Number.POSITIVE_INFINITY;
  if (state.lineage === undefined) {
    descendants?.close();
    descendants = undefined;
  } else {
    descendants ??= new Descendants(state.markers, () => process.pid);
    descendants.merge(state.lineage);
  }
  // After a pause of this process, later lines may already have extended the deadline.
  clearTimeout(timer);
  timer = setTimeout(checkDeadline).unref();
}

createInterface(process.stdin).on('line', onLine).on('close', kill).on('error', kill);
setInterval(() => hostClockMs() < deadlineMs && descendants?.list(), SCAN_EVERY_MS).unref();
process.stdout.on('error', () => undefined).write('ready\n');
