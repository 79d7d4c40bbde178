// Ensures that no descendant of the program of `run --single` outlives the lease: tracks them,
// keeps the watchdog informed, and reports those that this process may not kill.
import { printable } from '../../../shared/text/printable.ts';
import { containmentGaps } from './containment-gaps.ts';
import { Descendants, SCAN_EVERY_MS } from './descendants.ts';
import { hostClockMs, LeaseWatchdog } from './lease-watchdog.ts';
import { markThisProcess } from './markers.ts';
import { readProcessFile, sendSignal } from './process-table.ts';
import type { Watchdog } from './watchdog.ts';

/** A process that may not be killed is logged again after this time. */
const REPORT_EVERY_MS = 60_000;

/** The containment of one start of the program. */
interface Contained {
  readonly watchdog: Watchdog;
  readonly descendants: Descendants;
  /** The variable that marks the descendants. */
  readonly environment: Readonly<Record<string, string>>;
}

export class Containment {
  readonly #markers = markThisProcess();
  readonly #log: (line: string) => void;
  readonly #watchdog: LeaseWatchdog;
  readonly #reported = new Set<number>();
  #descendants: Descendants | undefined;
  #deadlineMs: number | undefined;
  #reportAtMs = 0;

  /** At most one per process. Logs what it cannot ensure for the program `args`. */
  constructor(args: readonly string[], log: (line: string) => void) {
    this.#log = log;
    for (const gap of containmentGaps(args, this.#markers)) log(`warning: ${gap}`);
    this.#watchdog = new LeaseWatchdog(
      () => ({
        markers: this.#markers,
        lineage: this.#descendants?.lineage,
        deadlineMs: this.#deadlineMs,
      }),
      log,
    );
    // It starts in advance, so that it neither delays a takeover nor misses a deadline.
    this.#watchdog.start();
  }

  /** The watchdog kills the descendants after this time, even if this process is frozen. */
  killIn(remainingMs: () => number): void {
    // A pause between the two readings moves the deadline earlier.
    this.#deadlineMs = hostClockMs() + remainingMs();
    this.#watchdog.update();
  }

  /** Call just before the program starts, so that it is guarded from its first instruction. */
  prepare(): Contained {
    const descendants = new Descendants(this.#markers, () => this.#watchdog.pid);
    this.#descendants = descendants;
    this.#watchdog.update();
    const scans = setInterval(() => this.#inspect(descendants), SCAN_EVERY_MS).unref();
    const watchdog: Watchdog = {
      guard: (pid) => {
        descendants.setProgram(pid);
        this.#watchdog.update();
      },
      dismiss: () => {
        clearInterval(scans);
        this.#reportUncertain(descendants);
        descendants.close();
        this.#descendants = undefined;
        this.#watchdog.update();
      },
    };
    return { watchdog, descendants, environment: { [this.#markers.variable]: '1' } };
  }

  close(): void {
    this.#watchdog.close();
  }

  #reportUncertain({ uncertain }: Descendants): void {
    for (const pid of uncertain.difference(this.#reported)) {
      this.#reported.add(pid);
      this.#log(
        `warning: process ${pid} has the program's timer slack but another control group, so run will not stop it: end it if it belongs to the program`,
      );
    }
  }

  #inspect(descendants: Descendants): void {
    const denied = descendants.list()?.find(({ pid }) => sendSignal(pid, 0) === 'EPERM');
    this.#watchdog.update();
    this.#reportUncertain(descendants);
    if (denied === undefined || performance.now() < this.#reportAtMs) return;
    this.#reportAtMs = performance.now() + REPORT_EVERY_MS;
    const name = printable(readProcessFile(denied.pid, 'comm').trim());
    this.#log(
      `warning: process ${denied.pid} (${name}) belongs to another user and cannot be killed, so the lease is kept until it exits: end it as root, and start run as that user or as root`,
    );
  }
}
