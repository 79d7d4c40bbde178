// The environment and I/O available to a command. main.ts builds it from the process; tests build
// it from strings.
import type { ClientRuntime } from '../../client/index.ts';
import type { Progress } from './output/progress.ts';
import type { ProgramHost } from './run/program-host.ts';
import type { Screen, ScreenEvents } from './top/screen.ts';

export interface CliContext {
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly platform: NodeJS.Platform;
  readonly runtime: ClientRuntime;
  /** True when standard output is a terminal. */
  readonly isTerminal: boolean;
  /** Shell command that starts this program from any directory. */
  readonly command: string;
  /** Starts and supervises child programs. */
  readonly host: ProgramHost;
  /** Opens a full-screen view. Returns undefined unless stdin and stdout are terminals. */
  openScreen(events: ScreenEvents): Screen | undefined;
  /** Writes one or more lines to standard output. */
  print(text: string): void;
  /** Writes binary data to standard output, with backpressure. Rejects if the write fails. */
  writeBytes(bytes: Uint8Array): Promise<void>;
  /** Streams a binary file, or standard input for `-`. */
  streamBytes(path: string): AsyncIterable<Uint8Array>;
  /** Writes one line to standard error. */
  warn(text: string): void;
  /** Begins a step that may take long. It is shown only if standard error is a terminal. */
  progress(label: string): Progress;
  /** Reads a file, or standard input for `-`. Throws if it is unreadable or not valid text. */
  readText(path: string): string;
  /** Prompts the operator and resolves with the line entered, or '' if stdin is closed. */
  prompt(question: string): Promise<string>;
  /** Resolves a host name as other programs on this host do. Rejects if it has no address. */
  lookupHost(name: string): Promise<readonly string[]>;
  /** Returns `bytes` random bytes as lower-case hex. */
  randomHex(bytes: number): string;
  /**
   * Aborted when the reader of stdout closes the pipe. For commands that may write nothing for a
   * long time, and so would not get EPIPE.
   */
  outputClosed(): AbortSignal;
  /** Keeps the command running after stdout is closed. By default it exits on the next write. */
  ignoreClosedOutput(): void;
  /**
   * Installs signal handlers. Aborted on the first SIGINT or SIGTERM; a second signal exits
   * immediately.
   */
  interruption(): AbortSignal;
  /** From now on SIGHUP calls the listener instead of terminating the process. */
  onHangup(listener: () => void): void;
}

/** Returns a context in which `overrides` replace the members of `context`. */
export function overrideContext(context: CliContext, overrides: Partial<CliContext>): CliContext {
  return new Proxy(context, {
    get(target, name) {
      const owner = name in overrides ? overrides : target;
      const member: unknown = Reflect.get(owner, name);
      return typeof member === 'function' ? member.bind(owner) : member;
    },
  });
}

/** A command failure, with a one-line message and an exit code. */
export class CommandFailed extends Error {
  override readonly name = 'CommandFailed';
  readonly exitCode: number;

  constructor(message: string, exitCode: number, cause?: unknown) {
    super(message, { cause });
    this.exitCode = exitCode;
  }
}
