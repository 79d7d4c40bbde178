// The deployment fixture: the instances of a service, the clients that call them, and any other
// programs. Disposing of it kills them all.
import { join } from 'node:path';
import { defined } from '../../../src/shared/lib/assert.ts';
import type { WatchMessageRecord } from '../checkers/history.ts';
import { freePorts } from '../free-ports.ts';
import { repositoryRoot } from '../repository-root.ts';
import { type ExitStatus, SpawnedProgram } from '../spawned-program.ts';
import { type Call, isFailure } from './calls.ts';
import type { CallerLine, CallerOptions, ServiceOptions } from './protocol.ts';

/** Allows for a very busy machine. */
export const TIMEOUT_MS = 60_000;

type Command = readonly string[];

function programCommand(name: string, options: object): Command {
  const file = join(repositoryRoot(), 'build/test/support/deployment/programs', `${name}.js`);
  return [process.execPath, file, JSON.stringify(options)];
}

export const serviceCommand = (options: ServiceOptions): Command =>
  programCommand('service', options);

/** `args` are separated by spaces; `more` are passed as they are. */
export const cliCommand = (args: string, ...more: Command): Command => [
  process.execPath,
  join(repositoryRoot(), 'dist/cli/main.js'),
  ...args.split(' '),
  ...more,
];

export interface Placement {
  readonly service: string;
  /** `${service}-${number}` */
  readonly id: string;
  readonly number: number;
  readonly host: string;
  readonly port: number;
}

/** Returns the command line of an instance, which writes `registered ID …` to standard error. */
export type Launch = (placement: Placement) => Command;

/** Runs `program` under `rollcall run`. All that the program logs goes to standard output. */
export function underRun(placement: Placement, flags: string, program: Command): Command {
  const { service, id, host, port } = placement;
  const args = `run --service ${service} --id ${id} --host ${host} --port ${port} ${flags} --`;
  return cliCommand(args, 'sh', '-c', 'exec "$@" 2>&1', 'sh', ...program);
}

interface Instance extends Placement {
  readonly program: SpawnedProgram;
}

interface DeploymentOptions {
  /** Default: the default endpoints of the CLI and the SDK. */
  readonly endpoints?: readonly string[];
  /** Default: payment. */
  readonly service?: string;
  /** The address of the instances. Default: 127.0.0.1. */
  readonly host?: string;
  /** Further variables for every program. */
  readonly environment?: Readonly<Record<string, string>>;
  /** How an instance may exit after SIGTERM. Default: only with code 0. */
  readonly exitStatuses?: readonly ExitStatus[];
}

export class Deployment {
  /** The completed calls of all clients. */
  readonly calls: Call[] = [];
  /** The messages that `watch` clients received. */
  readonly watched: WatchMessageRecord[] = [];
  /** The standard output of the instances. */
  readonly logged: string[] = [];
  disposed = false;
  readonly #options: DeploymentOptions;
  readonly #programs: SpawnedProgram[] = [];
  readonly #callers: SpawnedProgram[] = [];
  readonly #instances: Instance[] = [];
  readonly #settled = new Set<SpawnedProgram>();
  readonly #startMs = performance.now();
  #started = 0;

  constructor(options: DeploymentOptions = {}) {
    this.#options = options;
  }

  /** Starts a program that ends with the deployment. */
  spawn(command: Command, onLine?: (line: string) => void): SpawnedProgram {
    const { endpoints, environment } = this.#options;
    const env = { ...environment, ...(endpoints && { ROLLCALL_ENDPOINTS: endpoints.join(',') }) };
    const program = new SpawnedProgram(command, { env, onLine, sharesGroup: true });
    this.#programs.push(program);
    return program;
  }

  /** Callers are numbered from 0. One exits when its standard input ends. */
  addCaller(options: CallerOptions): SpawnedProgram {
    const command = [...programCommand('caller', options), String(this.#callers.length)];
    const caller: SpawnedProgram = this.spawn(command, (text) => {
      const line = JSON.parse(text) as CallerLine;
      if (line.kind === 'call') this.calls.push(line.call);
      else if (line.kind === 'watched') this.watched.push(line.message);
      else this.#settled.add(caller);
    });
    this.#callers.push(caller);
    return caller;
  }

  /** Starts an instance and resolves with its id once it is registered. */
  async add(launch: Launch): Promise<string> {
    const { service = 'payment', host = '127.0.0.1' } = this.#options;
    const number = ++this.#started;
    const [port = 0] = await freePorts(1);
    const placement = { service, id: `${service}-${number}`, number, host, port };
    const program = this.spawn(launch(placement), (line) => this.logged.push(line));
    this.#instances.push({ ...placement, program });
    await program.prints(`registered ${placement.id} `);
    return placement.id;
  }

  get oldest(): Instance {
    return defined(this.#instances[0], 'an instance runs');
  }

  /**
   * Terminates the oldest instance, as a supervisor does, and runs `meanwhile` during its shutdown.
   * Resolves with its last line on standard error.
   */
  async removeOldest(meanwhile?: (id: string) => Promise<void>): Promise<string> {
    const { id, program } = this.oldest;
    const { exitStatuses = [0] } = this.#options;
    this.#instances.shift();
    program.kill('SIGTERM');
    await meanwhile?.(id);
    const status = await program.exited(2 * TIMEOUT_MS);
    if (!exitStatuses.includes(status))
      throw new Error(`${id} exited with ${status}:\n${program.output}`);
    return program.output.trimEnd().split('\n').at(-1) ?? '';
  }

  /** Kills the oldest instance, as if its host had lost power. */
  async killOldest(): Promise<void> {
    const { program } = this.oldest;
    this.#instances.shift();
    program.killTree();
    await program.exited();
  }

  get failures(): readonly Call[] {
    return this.calls.filter(isFailure);
  }

  /** Waits until the calls now in flight have completed and are in `calls`. */
  async settle(): Promise<void> {
    this.#settled.clear();
    for (const caller of this.#callers) caller.stdin.write('settle\n');
    for (const caller of this.#callers) {
      await caller.until('the calls in flight', () => this.#settled.has(caller));
    }
  }

  /** Stops the clients, waits for their calls and returns a summary. */
  async finish(): Promise<string> {
    const seconds = (performance.now() - this.#startMs) / 1000;
    for (const caller of this.#callers) caller.stdin.end();
    for (const caller of this.#callers) {
      if ((await caller.exited()) !== 0) throw new Error(`a client crashed:\n${caller.output}`);
    }
    const { length } = this.calls;
    return `${length} calls, ${(length / seconds).toFixed(0)} a second, ${this.failures.length} failed`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.disposed = true;
    for (const program of this.#programs) program.killTree();
    await Promise.all(this.#programs.map((program) => program.exited()));
  }
}
