// The operating system interface of `rollcall run`, implemented by process-host.ts.
import type { Containment } from './containment.ts';

/** Termination signals. The program is deregistered before it receives them. */
export const STOP_SIGNALS = ['SIGTERM', 'SIGINT', 'SIGQUIT'] as const;
/** Signals that are only forwarded to the program. */
export const FORWARDED_SIGNALS = ['SIGHUP', 'SIGUSR1', 'SIGUSR2', 'SIGWINCH'] as const;
export type HandledSignal = (typeof STOP_SIGNALS)[number] | (typeof FORWARDED_SIGNALS)[number];

export const isStopSignal = (signal: NodeJS.Signals): boolean =>
  STOP_SIGNALS.some((known) => known === signal);

/**
 * `program`: the program alone. `tree`: the program, and each descendant once it is an orphan.
 * `all`: its whole process group at once.
 */
type SignalScope = 'program' | 'tree' | 'all';

export interface RunningProgram {
  /**
   * Resolves when the program and its descendants have exited: with its exit code, or with 128 plus
   * the number of the signal that killed it, as in a shell.
   */
  readonly ended: Promise<number>;
  /**
   * The default scope is `tree` for STOP_SIGNALS, else `program`. Returns false if this process
   * lacks the permission. Does nothing once the program and its descendants have exited.
   */
  kill(signal: NodeJS.Signals, scope?: SignalScope): boolean;
}

export interface StartOptions {
  /** Added to the environment of this process. */
  readonly environment?: Readonly<Record<string, string>>;
  /** Without it, only the processes in the program's POSIX session count as descendants. */
  readonly containment?: Containment;
  /** The program has exited, and processes that it started are still running. */
  readonly onOrphans?: (exitCode: number) => void;
  readonly warn?: (line: string) => void;
}

export type PortState = 'open' | 'closed' | 'unknown';

export interface ProgramHost {
  /**
   * Starts a program that inherits the standard streams. The program is killed if this process
   * dies. Rejects with CommandFailed if it cannot be started. `clientName` is its default for
   * ROLLCALL_CLIENT_NAME.
   */
  start(
    args: readonly string[],
    options?: StartOptions,
    clientName?: string,
  ): Promise<RunningProgram>;
  /** True if this process is in the foreground of a terminal, where Ctrl-C reaches it. */
  isInForeground(): boolean;
  /**
   * Passes STOP_SIGNALS and FORWARDED_SIGNALS to the listener instead of letting them terminate
   * this process.
   */
  onSignal(listener: (signal: HandledSignal) => void): void;
  /**
   * `closed`: an address of this host refuses connections. `unknown`: the result says nothing about
   * the program, as with a firewall, address translation or a UDP port.
   */
  probePort(host: string, port: number): Promise<PortState>;
}
