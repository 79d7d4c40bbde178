// What a command sees of the world. main.ts builds it from the process; tests build it from strings.
import type { ClientRuntime } from '../client/index.ts';
import type { ProgramHost } from './run/program-host.ts';
import type { Screen, ScreenEvents } from './top/screen.ts';

export interface CliContext {
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly runtime: ClientRuntime;
  /** True when standard output is a terminal. */
  readonly isTerminal: boolean;
  /** What starts this program in any folder, as a shell reads it. */
  readonly command: string;
  /** For programs that are started here. */
  readonly host: ProgramHost;
  /** The whole terminal, until it is closed; undefined where there is none, or nobody can press a key. */
  openScreen(events: ScreenEvents): Screen | undefined;
  /** One line (or a block of lines) to standard output. */
  print(text: string): void;
  /** One line to standard error. */
  warn(text: string): void;
  /** `-` is standard input. Throws when it cannot be read, or is no text that could be saved as UTF-8. */
  readText(path: string): string;
  /** Asks the operator and resolves with the line of the answer; '' where nobody can answer. */
  ask(question: string): Promise<string>;
  /** Lower-case hexadecimal digits of so many random bytes. */
  randomHex(bytes: number): string;
  /** Aborted once nobody reads standard output any more, for commands that would wait with nothing to write. */
  readerLeft(): AbortSignal;
  /** From now on the command does its work whether or not anybody reads what it prints; else it ends at the next line. */
  outliveReader(): void;
  /** Aborted at the first SIGINT or SIGTERM once asked for; a second signal ends the process at once. */
  interruption(): AbortSignal;
  /** From now on SIGHUP calls the listener instead of terminating the process. */
  onHangup(listener: () => void): void;
}

/** A command that cannot do what was asked: one line for people and the exit code. */
export class CommandFailed extends Error {
  override readonly name = 'CommandFailed';
  readonly exitCode: number;

  constructor(message: string, exitCode: number) {
    super(message);
    this.exitCode = exitCode;
  }
}
