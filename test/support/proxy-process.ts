// Runs `rollcall proxy` as a child process, for tests and benchmarks.
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { defined } from '../../src/shared/lib/assert.ts';
import { pollUntil } from './poll.ts';
import { repositoryRoot } from './repository-root.ts';

/** What --json prints. */
interface Line {
  readonly event: string;
  readonly msg: string;
  readonly address?: string;
}

const START_MS = 60_000;

export class ProxyProcess {
  readonly #child: ChildProcess;
  readonly lines: readonly Line[];

  private constructor(child: ChildProcess, lines: readonly Line[]) {
    this.#child = child;
    this.lines = lines;
  }

  /** Resolves once it is ready. `checkout` must be built. */
  static async start(
    endpoints: readonly string[],
    options: readonly string[],
    checkout = repositoryRoot(),
  ): Promise<ProxyProcess> {
    const main = join(checkout, 'dist', 'cli', 'main.js');
    const args = [main, 'proxy', '--json', '--endpoints', endpoints.join(','), ...options];
    const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'pipe'] });
    const lines: Line[] = [];
    const errors: string[] = [];
    createInterface(defined(child.stdout, 'it is a pipe')).on('line', (line) => {
      lines.push(JSON.parse(line) as Line);
    });
    createInterface(defined(child.stderr, 'it is a pipe')).on('line', (line) => errors.push(line));
    const proxy = new ProxyProcess(child, lines);
    try {
      await pollUntil(() => lines.some(({ event }) => event === 'ready'), {
        what: 'the proxy to be ready',
        timeoutMs: START_MS,
        explain: () => [...lines.map(({ msg }) => msg), ...errors].join('\n'),
      });
    } catch (error) {
      child.kill('SIGKILL');
      throw error;
    }
    return proxy;
  }

  get pid(): number {
    return defined(this.#child.pid, 'it runs');
  }

  /** The listen addresses, in the order of `--listen`. */
  get addresses(): readonly string[] {
    return this.lines.flatMap(({ event, address }) =>
      event === 'listening' && address !== undefined ? address : [],
    );
  }

  /** Resolves with its exit code, or undefined where the signal ended it. */
  async end(signal: NodeJS.Signals = 'SIGTERM'): Promise<number | undefined> {
    const { exitCode, signalCode } = this.#child;
    if (exitCode === null && signalCode === null) {
      const ended = once(this.#child, 'exit');
      this.#child.kill(signal);
      await ended;
    }
    return this.#child.exitCode ?? undefined;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.end('SIGKILL');
  }
}
