// A program in a process group of its own, with its output and exit status, for shutdown tests.
import { type ChildProcess, spawn } from 'node:child_process';
import { get } from 'node:http';
import { present } from '../../src/lib/assert.ts';
import { pollUntil } from './poll.ts';

const TIMEOUT_MS = 60_000;

export interface SpawnOptions {
  /** Added to the environment of this process. */
  readonly env?: NodeJS.ProcessEnv;
  readonly cwd?: string;
}

export class SpawnedProgram {
  /** Standard output and standard error. */
  output = '';
  readonly #child: ChildProcess;
  #status: number | string | undefined;

  constructor([file = '', ...args]: readonly string[], { env, cwd }: SpawnOptions = {}) {
    this.#child = spawn(file, args, { env: { ...process.env, ...env }, cwd, detached: true });
    for (const stream of [this.#child.stdout, this.#child.stderr]) {
      stream?.on('data', (text) => {
        this.output += String(text);
      });
    }
    this.#child.once('close', (code, signal) => {
      this.#status = code ?? signal ?? undefined;
    });
  }

  get pid(): number {
    return present(this.#child.pid, 'the program has started');
  }

  /** How often the output contains the text. */
  count(text: string): number {
    return this.output.split(text).length - 1;
  }

  prints(text: string, times = 1): Promise<void> {
    return this.until(`"${text}"`, () => this.count(text) >= times);
  }

  until(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
    return pollUntil(condition, { what, timeoutMs: TIMEOUT_MS, explain: () => this.output });
  }

  /** The exit code or the fatal signal, once every process that shares the output has ended. */
  async exited(): Promise<number | string | undefined> {
    await this.until('the program to exit', () => this.#status !== undefined);
    return this.#status;
  }

  kill(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
  }

  /** Signals the process group, as a terminal does. */
  killGroup(signal: NodeJS.Signals): void {
    process.kill(-this.pid, signal);
  }

  [Symbol.dispose](): void {
    try {
      if (this.#status === undefined) this.killGroup('SIGKILL');
    } catch {
      // The group has just ended.
    }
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
