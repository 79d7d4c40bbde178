// A child process with its output and exit status. By default it has its own process group.
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { get } from 'node:http';
import { createInterface } from 'node:readline';
import type { Writable } from 'node:stream';
import { defined } from '../../src/shared/lib/assert.ts';
import { pollUntil } from './poll.ts';
import { childrenOf } from './process-state.ts';

const TIMEOUT_MS = 60_000;

/** The exit code or the fatal signal. */
export type ExitStatus = number | string | undefined;

export interface SpawnOptions {
  /** Added to the environment of this process. */
  readonly env?: NodeJS.ProcessEnv;
  readonly cwd?: string;
  /** Receives standard output line by line, instead of `output`. */
  readonly onLine?: ((line: string) => void) | undefined;
  /** Stays in this process's group, so that Ctrl-C reaches it. End it with `killTree`. */
  readonly sharesGroup?: boolean;
}

export class SpawnedProgram {
  /** Standard output and standard error. */
  output = '';
  readonly #child: ChildProcessWithoutNullStreams;
  #status: ExitStatus;

  constructor([file = '', ...args]: readonly string[], options: SpawnOptions = {}) {
    const { env, cwd, onLine, sharesGroup = false } = options;
    this.#child = spawn(file, args, {
      env: { ...process.env, ...env },
      cwd,
      detached: !sharesGroup,
    });
    const { stdin, stdout, stderr } = this.#child;
    // A write fails if the program has exited, which its status reports.
    stdin.on('error', () => undefined);
    if (onLine) createInterface(stdout).on('line', onLine);
    for (const stream of onLine ? [stderr] : [stdout, stderr]) {
      stream.on('data', (text) => {
        this.output += String(text);
      });
    }
    this.#child.once('close', (code, signal) => {
      this.#status = code ?? signal ?? undefined;
    });
  }

  get pid(): number {
    return defined(this.#child.pid, 'the program has started');
  }

  get stdin(): Writable {
    return this.#child.stdin;
  }

  /** How often the output contains the text. */
  count(text: string): number {
    return this.output.split(text).length - 1;
  }

  prints(text: string, times = 1): Promise<void> {
    return this.until(`"${text}"`, () => this.count(text) >= times);
  }

  until(
    what: string,
    condition: () => boolean | Promise<boolean>,
    timeoutMs = TIMEOUT_MS,
  ): Promise<void> {
    return pollUntil(condition, { what, timeoutMs, explain: () => this.output });
  }

  /** Resolves once every process that shares the output has ended. */
  async exited(timeoutMs = TIMEOUT_MS): Promise<ExitStatus> {
    await this.until('the program to exit', () => this.#status !== undefined, timeoutMs);
    return this.#status;
  }

  kill(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
  }

  /** Signals the process group, as a terminal does. */
  killGroup(signal: NodeJS.Signals): void {
    process.kill(-this.pid, signal);
  }

  /** Kills the program and, on Linux, its descendants. */
  killTree(): void {
    if (this.#child.exitCode === null && this.#child.signalCode === null) killTree(this.pid);
  }

  [Symbol.dispose](): void {
    try {
      if (this.#status === undefined) this.killGroup('SIGKILL');
    } catch {
      // The group has just ended.
    }
  }
}

export function killTree(pid: number): void {
  try {
    // A stopped process cannot start another child before it is killed.
    process.kill(pid, 'SIGSTOP');
    for (const child of childrenOf(pid)) killTree(child);
    process.kill(pid, 'SIGKILL');
  } catch {
    // The process has just ended.
  }
}

/** Sends a GET on a new connection. Resolves with the whole body, or with the error's code. */
export function bodyOf(port: number, path: string): Promise<string> {
  return new Promise((resolve) => {
    const failed = (error: NodeJS.ErrnoException): void => resolve(error.code ?? error.message);
    get({ host: '127.0.0.1', port, path, agent: false }, (response) => {
      let body = '';
      response.on('data', (text) => {
        body += String(text);
      });
      response.once('end', () => resolve(body)).once('error', failed);
    }).once('error', failed);
  });
}
