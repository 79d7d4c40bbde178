// A CliContext made of strings, and of time that passes when somebody sleeps.
import type { ClientRuntime } from '../../src/client/index.ts';
import type { CliContext } from '../../src/cli/context.ts';
import type { HandledSignal, ProgramHost, RunningProgram } from '../../src/cli/run/program-host.ts';
import type { Screen, ScreenEvents } from '../../src/cli/top/screen.ts';
import { deferred } from '../../src/lib/deferred.ts';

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
    // Whoever rests for so long does so beside the work of the command, and until that is over.
    if (delayMs >= 60_000 && signal?.aborted === false) {
      return new Promise((resolve) =>
        signal.addEventListener('abort', () => resolve(), { once: true }),
      );
    }
    if (signal?.aborted !== true) this.#nowMs += delayMs;
    await new Promise((resolve) => setImmediate(resolve));
  }
}

/** A machine on which a program ends when a test says so. */
class FakeHost implements ProgramHost {
  readonly started: (readonly string[])[] = [];
  /** What the program was sent. */
  readonly killed: NodeJS.Signals[] = [];
  listens = true;
  readonly #exit = deferred<number>();
  #listener: (signal: HandledSignal) => void = () => undefined;

  start(words: readonly string[]): Promise<RunningProgram> {
    this.started.push(words);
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

  accepts(): Promise<boolean> {
    return Promise.resolve(this.listens);
  }

  /** As if this process had got the signal. */
  signal(signal: HandledSignal): void {
    this.#listener(signal);
  }

  end(exitCode: number): void {
    this.#exit.resolve(exitCode);
  }
}

export class FakeContext implements CliContext {
  readonly environment: Record<string, string> = {};
  readonly runtime = new FakeRuntime();
  readonly host = new FakeHost();
  isTerminal = false;
  readonly command = 'rollcall';
  readonly files = new Map<string, string>();
  /** What was printed, without the line ends. */
  readonly out: string[] = [];
  readonly err: string[] = [];
  readonly #interruption = new AbortController();
  #drawn = 0;

  /** Of a terminal: what is drawn there, and who hears its keys. */
  readonly drawn: (readonly string[])[] = [];
  keys: ScreenEvents | undefined;

  openScreen(events: ScreenEvents): Screen | undefined {
    if (!this.isTerminal) return undefined;
    this.keys = events;
    return {
      columns: 80,
      rows: 24,
      draw: (lines) => void this.drawn.push(lines),
      close: () => (this.keys = undefined),
    };
  }

  print(text: string): void {
    this.out.push(text);
  }

  warn(text: string): void {
    this.err.push(text);
  }

  readText(path: string): string {
    const text = this.files.get(path);
    if (text === undefined) throw new Error('ENOENT: no such file');
    return text;
  }

  /** What the operator answers, one after the other; then nobody answers. */
  readonly answers: string[] = [];
  readonly questions: string[] = [];

  ask(question: string): Promise<string> {
    this.questions.push(question);
    return Promise.resolve(this.answers.shift() ?? '');
  }

  /** 00000001, 00000002, …: distinct, as random bytes are. */
  randomHex(bytes: number): string {
    this.#drawn++;
    return this.#drawn.toString(16).padStart(2 * bytes, '0');
  }

  /** Aborted by a test that plays a reader who leaves. */
  readonly reader = new AbortController();

  readerLeft(): AbortSignal {
    return this.reader.signal;
  }

  outliveReader(): void {
    // Nothing here ends a command for want of a reader.
  }

  interruption(): AbortSignal {
    return this.#interruption.signal;
  }

  onHangup(): void {
    // Tests of SIGHUP use real processes.
  }

  /** As if a signal had come. */
  interrupt(): void {
    this.#interruption.abort();
  }
}
