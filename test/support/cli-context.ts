// An in-memory CliContext with captured output and fake time that advances on sleep.
import { createReadStream } from 'node:fs';
import { Readable } from 'node:stream';
import type { ClientRuntime } from '../../src/client/index.ts';
import type { CliContext } from '../../src/programs/cli/context.ts';
import type {
  HandledSignal,
  ProgramHost,
  RunningProgram,
} from '../../src/programs/cli/run/program-host.ts';
import type { Screen, ScreenEvents } from '../../src/programs/cli/top/screen.ts';

/** Monotonic time moves only by sleeping; wall time is real, because gRPC deadlines are. */
export class FakeRuntime implements ClientRuntime {
  #nowMs = 0;
  readonly slept: number[] = [];

  now(): number {
    return this.#nowMs;
  }

  unixNow(): number {
    return Date.now();
  }

  random(): number {
    return 0.5;
  }

  async sleep(delayMs: number, signal?: AbortSignal): Promise<void> {
    this.slept.push(delayMs);
    // A long sleep runs alongside the command's work and lasts until it is aborted.
    if (delayMs >= 60_000 && signal?.aborted === false) {
      return new Promise((resolve) =>
        signal.addEventListener('abort', () => resolve(), { once: true }),
      );
    }
    if (signal?.aborted !== true) this.#nowMs += delayMs;
    await new Promise((resolve) => setImmediate(resolve));
  }
}

/** A fake host on which the test decides when a child program exits. */
class FakeHost implements ProgramHost {
  readonly started: (readonly string[])[] = [];
  /** The signals sent to the program. */
  readonly killed: NodeJS.Signals[] = [];
  listens = true;
  readonly #exit = Promise.withResolvers<number>();
  #listener: (signal: HandledSignal) => void = () => undefined;

  start(args: readonly string[]): Promise<RunningProgram> {
    this.started.push(args);
    const kill = (signal: NodeJS.Signals): boolean => {
      this.killed.push(signal);
      return true;
    };
    return Promise.resolve({ ended: this.#exit.promise, kill });
  }

  onSignal(listener: (signal: HandledSignal) => void): void {
    this.#listener = listener;
  }

  isInForeground(): boolean {
    return false;
  }

  probePort(): Promise<'open' | 'closed'> {
    return Promise.resolve(this.listens ? 'open' : 'closed');
  }

  /** Simulates a signal to this process. */
  signal(signal: HandledSignal): void {
    this.#listener(signal);
  }

  end(exitCode: number): void {
    this.#exit.resolve(exitCode);
  }
}

export class FakeContext implements CliContext {
  readonly environment: Record<string, string> = {};
  platform: NodeJS.Platform = 'linux';
  readonly runtime = new FakeRuntime();
  readonly host = new FakeHost();
  isTerminal = false;
  readonly command = 'rollcall';
  readonly files = new Map<string, string>();
  /** The printed lines, without line endings. */
  readonly out: string[] = [];
  readonly err: string[] = [];
  readonly #interruption = new AbortController();
  #randomCalls = 0;

  /** The frames drawn on the terminal, and its key listeners. */
  readonly frames: (readonly string[])[] = [];
  keys: ScreenEvents | undefined;

  openScreen(events: ScreenEvents): Screen | undefined {
    if (!this.isTerminal) return undefined;
    this.keys = events;
    return {
      columns: 80,
      rows: 24,
      draw: (lines) => void this.frames.push(lines),
      close: () => (this.keys = undefined),
    };
  }

  print(text: string): void {
    this.out.push(text);
  }

  /** The binary standard output, and the binary standard input. */
  readonly written: Uint8Array[] = [];
  readonly input: Uint8Array[] = [];

  writeBytes(bytes: Uint8Array): Promise<void> {
    if (this.reader.signal.aborted) return Promise.reject(new Error('write EPIPE'));
    this.written.push(bytes);
    return Promise.resolve();
  }

  streamBytes(path: string): AsyncIterable<Uint8Array> {
    return path === '-' ? Readable.from(this.input) : createReadStream(path);
  }

  warn(text: string): void {
    this.err.push(text);
  }

  /** Each text that a progress line could have shown. */
  readonly steps: string[] = [];

  progress(label: string): ReturnType<CliContext['progress']> {
    this.steps.push(label);
    return {
      update: (detail) => void this.steps.push(`${label}: ${detail}`),
      [Symbol.dispose]: () => undefined,
    };
  }

  readText(path: string): string {
    const text = this.files.get(path);
    if (text === undefined) throw new Error('ENOENT: no such file');
    return text;
  }

  /** The operator's replies to prompts, in order. Further prompts get no reply. */
  readonly answers: string[] = [];
  readonly questions: string[] = [];

  prompt(question: string): Promise<string> {
    this.questions.push(question);
    return Promise.resolve(this.answers.shift() ?? '');
  }

  /** The addresses of a host name, or the error code of its lookup. Default: ENOTFOUND. */
  readonly hosts = new Map<string, readonly string[] | string>();

  lookupHost(name: string): Promise<readonly string[]> {
    const found = this.hosts.get(name) ?? 'ENOTFOUND';
    if (typeof found !== 'string') return Promise.resolve(found);
    return Promise.reject(Object.assign(new Error(found), { code: found }));
  }

  /** Returns distinct values: 00000001, 00000002, … */
  randomHex(bytes: number): string {
    this.#randomCalls++;
    return this.#randomCalls.toString(16).padStart(2 * bytes, '0');
  }

  /** A test aborts this to simulate a closed output pipe. */
  readonly reader = new AbortController();

  outputClosed(): AbortSignal {
    return this.reader.signal;
  }

  ignoreClosedOutput(): void {
    // The fake output never ends a command.
  }

  interruption(): AbortSignal {
    return this.#interruption.signal;
  }

  onHangup(): void {
    // Tests of SIGHUP use real processes.
  }

  /** Simulates an interrupt signal. */
  interrupt(): void {
    this.#interruption.abort();
  }
}
