// Controls a program that wraps one client. The program takes its settings from the environment,
// and responds to each line `{op, …}` with a line `{result}` or `{error}`.
import { SpawnedProgram } from '../../../support/spawned-program.ts';
import { eventually } from '../eventually.ts';

export interface Arguments {
  readonly service?: string;
  readonly id?: string;
  readonly ttlMs?: number;
  readonly tags?: readonly string[];
  /** A named port. */
  readonly port?: string;
  /** The host to advertise. */
  readonly host?: string;
  /** Adds an HTTP check of /healthz with this Host header. */
  readonly checkHost?: string;
  readonly restartTimeoutMs?: number;
  /** The caller's own time limit for a `call`. */
  readonly timeoutMs?: number;
  readonly method?: 'GET' | 'POST';
  readonly path?: string;
}

/** The commands and their results. They refer to the latest registration and watch. */
export interface Results {
  /** Registers the program's HTTP server, which takes 20 ms to respond, and waits for that. */
  register: null;
  state: { id: string; generation: number; fenced: boolean };
  setDraining: null;
  /** Whether the drain completed. */
  deregister: boolean;
  watch: null;
  /** The ids, sorted. */
  list: string[];
  /** How often 4000 picks chose each port. */
  sample: Record<string, number>;
  /** Starts a request that lasts until `release`. */
  hold: null;
  release: null;
  /** Sends an HTTP request to an instance, without retries, and returns the body. */
  get: string;
  /** Sends a request to the service through the library's HTTP integration. POST sends "x". */
  call: { status: number; body: string };
  /** Starts a `call` with the default load balancing, and does not wait for its response. */
  start: null;
  /** Watches the service, and waits at most 5 s for an instance. */
  ready: null;
  /** From now on, logs "holding N" whenever the number of held requests changes. */
  reportHeld: null;
  /** Whether the registered instance became healthy. The Node SDK has no such call. */
  waitHealthy: boolean;
  /** Closes the client. */
  close: null;
}

export class Driver implements Disposable {
  readonly name: string;
  readonly program: SpawnedProgram;
  readonly #lines: string[] = [];

  constructor(name: string, command: readonly string[], env: NodeJS.ProcessEnv) {
    this.name = name;
    this.program = new SpawnedProgram(command, { env, onLine: (line) => this.#lines.push(line) });
  }

  async send<Op extends keyof Results>(op: Op, args: Arguments = {}): Promise<Results[Op]> {
    this.program.stdin.write(`${JSON.stringify({ op, ttlMs: 30_000, ...args })}\n`);
    await this.program.until(`${this.name} to ${op}`, () => this.#lines.length > 0);
    const response = JSON.parse(this.#lines.shift() ?? '') as {
      result: Results[Op];
      error?: string;
    };
    if (response.error !== undefined) throw new Error(`${this.name}: ${op}: ${response.error}`);
    return response.result;
  }

  lists(ids: readonly string[]): Promise<void> {
    const read = (): Promise<string[]> => this.send('list');
    return eventually(`the list of ${this.name}`, read, ids.toSorted(), this.program);
  }

  [Symbol.dispose](): void {
    this.program[Symbol.dispose]();
  }
}

/** One driver for each client. */
export class Drivers implements Disposable {
  readonly all: readonly Driver[];
  readonly names: readonly string[];

  constructor(commands: Readonly<Record<string, readonly string[]>>, env: NodeJS.ProcessEnv) {
    this.names = Object.keys(commands).toSorted();
    this.all = this.names.map((name) => new Driver(name, commands[name] ?? [], env));
  }

  each<T>(action: (driver: Driver) => Promise<T>): Promise<T[]> {
    return Promise.all(this.all.map(action));
  }

  send<Op extends keyof Results>(op: Op, args?: Arguments): Promise<Results[Op][]> {
    return this.each((driver) => driver.send(op, args));
  }

  /** Each client registers an instance whose id is the client's name. */
  async register(service: string, ttlMs = 30_000): Promise<void> {
    await this.each((driver) => driver.send('register', { service, id: driver.name, ttlMs }));
  }

  async list(ids: readonly string[]): Promise<void> {
    await this.each((driver) => driver.lists(ids));
  }

  async watch(service: string, ids: readonly string[], filter: Arguments = {}): Promise<void> {
    await this.send('watch', { service, ...filter });
    await this.list(ids);
  }

  [Symbol.dispose](): void {
    for (const driver of this.all) driver[Symbol.dispose]();
  }
}
