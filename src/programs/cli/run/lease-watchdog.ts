// Keeps the watchdog of `run --single` (lease-watchdog-main.ts) running, and up to date.
import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { uptime } from 'node:os';
import { join } from 'node:path';
import { bundleDirectory } from '../../../shared/package/bundle-directory.ts';
import type { Lineage } from './descendants.ts';
import type { Markers } from './markers.ts';

/** One line of JSON on the watchdog's input, which replaces the previous one. */
export interface WatchdogState {
  /** Absent without `--single`. */
  readonly markers: Markers | undefined;
  /** Absent while no program runs. */
  readonly lineage: Lineage | undefined;
  /** On `hostClockMs`. */
  readonly deadlineMs: number | undefined;
}

const MIN_BACKOFF_MS = 100;
const MAX_BACKOFF_MS = 5000;
const MAX_UNREAD_BYTES = 1 << 20;

/**
 * A clock that all processes share, and that counts a suspend of the host. Without /proc, the
 * uptime has only whole seconds.
 */
export const hostClockMs = (): number =>
  existsSync('/proc/uptime') ? uptime() * 1000 : Number(process.hrtime.bigint()) / 1e6;

export class LeaseWatchdog {
  readonly #state: () => WatchdogState;
  readonly #log: (line: string) => void;
  #child: ChildProcess | undefined;
  #backoffMs = 0;
  #restart: NodeJS.Timeout | undefined;

  constructor(state: () => WatchdogState, log: (line: string) => void) {
    this.#state = state;
    this.#log = log;
  }

  get pid(): number | undefined {
    return this.#child?.pid;
  }

  start(): void {
    const env = { ...process.env, NODE_OPTIONS: '' };
    try {
      const args = [join(bundleDirectory(), 'lease-watchdog.js')];
      const child = spawn(process.execPath, args, {
        stdio: ['pipe', 'pipe', 'ignore'],
        detached: true,
        env,
      });
      this.#child = child;
      const onEnd = (cause: string): void => {
        if (this.#child === child) this.#replace(cause);
      };
      child.on('error', ({ message }) => onEnd(message));
      child.on('exit', (code, signal) => onEnd(signal ?? `exit code ${code}`));
      child.stdin?.on('error', () => undefined);
      // It writes once it is ready.
      child.stdout?.on('data', () => {
        this.#backoffMs = 0;
      });
      this.update();
    } catch (error) {
      this.#replace((error as Error).message);
    }
  }

  update(): void {
    const input = this.#child?.stdin;
    input?.write(`${JSON.stringify(this.#state())}\n`);
    // It has stopped reading.
    if ((input?.writableLength ?? 0) > MAX_UNREAD_BYTES) this.#child?.kill('SIGKILL');
  }

  /** If a program is still running, the watchdog kills it first. */
  close(): void {
    const child = this.#child;
    this.#child = undefined;
    clearTimeout(this.#restart);
    if (this.#state().lineage === undefined) child?.kill('SIGKILL');
    child?.stdin?.end();
    child?.stdout?.destroy();
    child?.unref();
  }

  #replace(cause: string): void {
    const waitMs = this.#backoffMs;
    this.#child = undefined;
    this.#backoffMs = Math.min(MAX_BACKOFF_MS, Math.max(MIN_BACKOFF_MS, 2 * waitMs));
    this.#log(
      waitMs === 0
        ? `the watchdog has ended (${cause}); starting another`
        : `the watchdog cannot start (${cause}), so the program would outlive a killed run; retrying in ${waitMs} ms: check the installation, and the limits on memory and processes`,
    );
    this.#restart = setTimeout(() => this.start(), waitMs);
  }
}
