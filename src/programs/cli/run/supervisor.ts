// Runs a program and sequences its graceful shutdown: deregister, drain, stop signal and finally
// SIGKILL.
import type { ClientError } from '../../../client/index.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import type { CliContext } from '../context.ts';
import {
  type HandledSignal,
  isStopSignal,
  type RunningProgram,
  type StartOptions,
} from './program-host.ts';
import type { ServiceLifecycle } from './service.ts';

export type SupervisedService = Pick<ServiceLifecycle, 'start' | 'handOver' | 'deregister'>;

export interface StopOptions {
  readonly drainMs: number;
  readonly minDrainMs: number;
  /** How long the last instance of a protected service waits for another. If set, none is a failure. */
  readonly successorMs: number | undefined;
  /** Default: the signal that this process received, or SIGTERM. */
  readonly stopSignal: NodeJS.Signals | undefined;
  /** Delay between the stop signal and SIGKILL. Default: see `DEFAULT_KILL_MS`. */
  readonly killAfterMs: number | undefined;
}

/**
 * A signal within this time of the first is ignored as a duplicate: npm forwards a signal that the
 * terminal has already sent to the whole process group.
 */
const REPEAT_WINDOW_MS = 500;
/**
 * Default delay before SIGKILL when this process decides to stop the program. A stop requested by a
 * signal has no default timeout, because the signal's sender can follow up with SIGKILL.
 */
export const DEFAULT_KILL_MS = 10_000;

export class Supervisor {
  readonly #service: SupervisedService;
  readonly #options: StopOptions;
  readonly #context: CliContext;
  readonly #log: (line: string) => void;
  /** Aborted by a second signal, and when the program has ended. */
  readonly #skipDrain = new AbortController();
  readonly #ended = new AbortController();
  #program: Promise<RunningProgram | undefined> = Promise.resolve(undefined);
  #shutdown: Promise<void> | undefined;
  #signalAtMs: number | undefined;
  #lacksSuccessor = false;

  constructor(
    service: SupervisedService,
    options: StopOptions,
    context: CliContext,
    log: (line: string) => void,
  ) {
    this.#service = service;
    this.#options = options;
    this.#context = context;
    this.#log = log;
  }

  /** Resolves with the program's exit code. Rejects if the registry rejects the registration. */
  async run(
    args: readonly string[],
    clientName?: string,
    start: StartOptions = {},
  ): Promise<number> {
    const { host } = this.#context;
    const starting = host.start(
      args,
      {
        ...start,
        warn: this.#log,
        onOrphans: (exitCode) => {
          if (this.#shutdown !== undefined) return;
          this.#log(`the program exited with code ${exitCode}; stopping its remaining processes`);
          this.#shutdown = this.#drainAndStop(undefined, exitReason(exitCode));
        },
      },
      clientName,
    );
    this.#program = starting.catch(() => undefined);
    const program = await starting;
    let rejection: ClientError | undefined;
    this.#service.start((error) => {
      rejection = error;
      this.#log('the registration was rejected, stopping the program');
      this.stop();
    });
    const exitCode = await program.ended;
    this.#ended.abort();
    this.#skipDrain.abort();
    await this.#shutdown;
    await this.#service.deregister({ reason: exitReason(exitCode) });
    if (rejection !== undefined) throw rejection;
    return this.#lacksSuccessor ? EXIT.failed : exitCode;
  }

  /** Stops the program without a drain, unless its shutdown has begun. */
  stop(): void {
    this.#shutdown ??= this.#stop(undefined);
  }

  async kill(reason: string): Promise<void> {
    this.#log(`${reason}; sending SIGKILL`);
    await this.#kill('SIGKILL', 'all');
  }

  onSignal(signal: HandledSignal): void {
    if (!isStopSignal(signal)) return void this.#kill(signal, 'program');
    const nowMs = this.#context.runtime.now();
    this.#signalAtMs ??= nowMs;
    if (this.#shutdown === undefined) this.#shutdown = this.#drainAndStop(signal, '');
    else if (nowMs > this.#signalAtMs + REPEAT_WINDOW_MS) {
      this.#skipDrain.abort();
      void this.#stop(signal);
    }
  }

  async #drainAndStop(received: HandledSignal | undefined, reason: string): Promise<void> {
    const { drainMs, minDrainMs, successorMs } = this.#options;
    const cancel = this.#skipDrain.signal;
    // Without a signal, the program has exited, and cannot serve until a successor arrives.
    const waitMs = received === undefined ? undefined : successorMs;
    const options = { drainMs, minDrainMs, cancel, reason };
    const hasSuccessor = await this.#service.handOver(options, waitMs);
    if (cancel.aborted) return;
    this.#lacksSuccessor = waitMs !== undefined && !hasSuccessor;
    await this.#stop(received);
  }

  /** `received` is undefined if this process has decided to stop the program. */
  async #stop(received: HandledSignal | undefined): Promise<void> {
    const { stopSignal = received ?? 'SIGTERM' } = this.#options;
    const { killAfterMs = received === undefined ? DEFAULT_KILL_MS : undefined } = this.#options;
    const { host, runtime } = this.#context;
    // If the program had been started directly, the terminal would have sent Ctrl-C to the whole
    // process group.
    const isCtrlC = received === 'SIGINT' && stopSignal === 'SIGINT' && host.isInForeground();
    await this.#kill(stopSignal, isCtrlC ? 'all' : 'tree');
    if (killAfterMs === undefined) return;
    await runtime.sleep(killAfterMs, this.#ended.signal);
    if (this.#ended.signal.aborted) return;
    await this.kill(`still running ${killAfterMs} ms after ${stopSignal}`);
  }

  async #kill(...[signal, scope]: Parameters<RunningProgram['kill']>): Promise<void> {
    if ((await this.#program)?.kill(signal, scope) === false) {
      this.#log(`${signal} cannot be forwarded to a program of another user`);
    }
  }
}

const exitReason = (exitCode: number): string => `the program exited with code ${exitCode}`;
