// Supervises the process of one development node. Restarts it with exponential backoff, unless its
// exit code requires operator action.
import { type ChildProcess, spawn } from 'node:child_process';
import type { Readable, Writable } from 'node:stream';
import { createInterface } from 'node:readline';
import { messageOf } from '../../../shared/lib/errors.ts';
import { isReadyNotice } from '../../server/child-channel.ts';
import { describeExit, NEEDS_OPERATOR } from '../../../shared/lib/exit-codes.ts';
import type { PlannedNode } from './plan.ts';

interface NodeProcessEvents {
  onReady(pid: number): void;
  /** The process exited unexpectedly. `restartMs` is undefined if it will not be restarted. */
  onDied(cause: string, exitCode: number | undefined, restartMs: number | undefined): void;
  /** The node has logged why it exits. */
  onFatal?(reason: string): void;
  /** Called for each line of output. */
  onLine?(line: string): void;
}

interface NodeProcessOptions {
  readonly plan: PlannedNode;
  /** The executable and leading arguments that start `rollcall`. */
  readonly command: readonly [program: string, ...rest: string[]];
  readonly environment: NodeJS.ProcessEnv;
  readonly log: Writable;
  readonly events: NodeProcessEvents;
}

const FIRST_RESTART_MS = 500;
const MAX_RESTART_MS = 10_000;
/** Uptime after which the restart backoff is reset. */
const BACKOFF_RESET_MS = 10_000;

/** The message of a log line in JSON, if its event is `fatal`. */
function fatalReason(line: string): string | undefined {
  if (!line.includes('"event":"fatal"')) return undefined;
  try {
    return (JSON.parse(line) as { readonly msg?: string }).msg;
  } catch {
    return undefined;
  }
}

export class NodeProcess {
  readonly plan: PlannedNode;
  readonly #options: NodeProcessOptions;
  #child: ChildProcess | undefined;
  #restart: NodeJS.Timeout | undefined;
  #restartMs = FIRST_RESTART_MS;
  #stopping = false;
  #wasReady = false;

  constructor(options: NodeProcessOptions) {
    this.plan = options.plan;
    this.#options = options;
  }

  /** True if the node has been ready at least once. */
  get wasReady(): boolean {
    return this.#wasReady;
  }

  /** True while the process is running or a restart is scheduled. */
  get alive(): boolean {
    return this.#child !== undefined || this.#restart !== undefined;
  }

  start(): void {
    this.#restart = undefined;
    const { command, environment, plan, log, events } = this.#options;
    const [program, ...rest] = command;
    const startedAt = performance.now();
    // Use a separate process group, so that Ctrl-C reaches only the parent, which then stops the
    // nodes gracefully.
    let child: ChildProcess;
    try {
      child = spawn(program, [...rest, ...plan.arguments], {
        env: environment,
        stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
        detached: true,
      });
    } catch (error) {
      // `spawn` throws some errors synchronously and emits the others as events.
      this.#handleDeath(messageOf(error), undefined, startedAt);
      return;
    }
    this.#child = child;
    // The streams are missing if `spawn` ran out of file descriptors.
    const outputs: readonly (Readable | null | undefined)[] = [child.stdout, child.stderr];
    for (const output of outputs) {
      output?.pipe(log, { end: false });
      if (output === null || output === undefined) continue;
      createInterface({ input: output }).on('line', (line) => {
        events.onLine?.(line);
        const reason = fatalReason(line);
        if (reason !== undefined) events.onFatal?.(reason);
      });
    }
    child.on('message', (message) => {
      if (!isReadyNotice(message)) return;
      this.#wasReady = true;
      events.onReady(child.pid ?? 0);
    });
    child.once('error', (error) => this.#onExit(error.message, undefined, startedAt));
    child.once('exit', (code, signal) => {
      const cause =
        code === null ? `killed by ${signal}` : `exit code ${code}, ${describeExit(code)}`;
      this.#onExit(cause, code ?? undefined, startedAt);
    });
  }

  /**
   * Sends SIGTERM, then SIGKILL after `graceMs`. Resolves to the exit code. It is 0 if the process
   * was not running, or if SIGTERM ended it during startup, before it had installed signal handlers
   * or opened anything.
   */
  async stop(graceMs: number): Promise<number | 'killed'> {
    this.#stopping = true;
    clearTimeout(this.#restart);
    this.#restart = undefined;
    const child = this.#child;
    if (child === undefined) return 0;
    const ended = new Promise<number | 'killed'>((resolve) => {
      child.once('exit', (code, signal) => {
        resolve(code ?? (signal === 'SIGTERM' ? 0 : 'killed'));
      });
    });
    child.kill('SIGTERM');
    const killTimer = setTimeout(() => child.kill('SIGKILL'), graceMs);
    const code = await ended;
    clearTimeout(killTimer);
    return code;
  }

  kill(): void {
    this.#stopping = true;
    this.#child?.kill('SIGKILL');
  }

  #onExit(cause: string, exitCode: number | undefined, startedAt: number): void {
    if (this.#child === undefined) return;
    this.#child = undefined;
    this.#handleDeath(cause, exitCode, startedAt);
  }

  #handleDeath(cause: string, exitCode: number | undefined, startedAt: number): void {
    if (this.#stopping) return;
    if (performance.now() - startedAt > BACKOFF_RESET_MS) this.#restartMs = FIRST_RESTART_MS;
    const restartMs = this.#restartMs;
    const staysDown = exitCode !== undefined && NEEDS_OPERATOR.has(exitCode);
    if (!staysDown) {
      this.#restart = setTimeout(() => this.start(), restartMs);
      this.#restartMs = Math.min(2 * restartMs, MAX_RESTART_MS);
    }
    this.#options.events.onDied(cause, exitCode, staysDown ? undefined : restartMs);
  }
}
