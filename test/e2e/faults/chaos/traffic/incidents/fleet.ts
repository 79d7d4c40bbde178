// The instances of the service, each under `rollcall run`.
import { renameSync } from 'node:fs';
import { compiled } from '../../../../../support/repository-root.ts';
import type { SpawnedProgram } from '../../../../../support/spawned-program.ts';
import { CLIENT_HOST } from './hosts.ts';
import { TIMEOUT_MS } from './production-cluster.ts';
import type { Workspace } from './workspace.ts';

const PROGRAM = compiled('test/e2e/faults/chaos/traffic/incidents/programs/instance.ts');
const FIRST_PORT = 9000;

/** The response of every instance's `/healthz`. */
export interface Health {
  readonly status: number;
  /** Other addresses get 200. */
  readonly onlyTo?: string;
  /** The id of an instance that returns 200. */
  readonly except?: string;
}

export interface Server {
  /** The body of its responses. */
  readonly id: string;
  readonly port: number;
  readonly program: SpawnedProgram;
}

export interface Instance extends Server {
  /** The flags of `rollcall run`, other than the id and the address. */
  readonly flags: string;
}

interface Placement {
  readonly port?: number;
  /** The variables for another cluster. */
  readonly environment?: NodeJS.ProcessEnv;
}

export class Fleet {
  /** Oldest first, without those that are stopping. */
  instances: readonly Instance[] = [];
  readonly #workspace: Workspace;
  readonly #environment: NodeJS.ProcessEnv;
  #started = 0;

  constructor(workspace: Workspace, environment: NodeJS.ProcessEnv) {
    this.#workspace = workspace;
    this.#environment = environment;
    this.setHealth({ status: 200 });
  }

  setHealth(health: Health): void {
    const workspace = this.#workspace;
    workspace.note(`/healthz: ${JSON.stringify(health)}`);
    renameSync(workspace.write('health.new', JSON.stringify(health)), workspace.path('health'));
  }

  /** Resolves once the new instances are registered. */
  add(flags: string, count: number): Promise<readonly Instance[]> {
    return Promise.all(Array.from({ length: count }, () => this.start(flags)));
  }

  /** Sends SIGTERM, as a supervisor does, and resolves once the instances have exited. */
  async stop(instances: readonly Instance[]): Promise<void> {
    this.instances = this.instances.filter((one) => !instances.includes(one));
    const stop = async ({ id, program }: Instance): Promise<void> => {
      this.#workspace.note(`SIGTERM to ${id}`);
      program.kill('SIGTERM');
      this.#workspace.note(`${id} exited with ${await program.exited(TIMEOUT_MS)}`);
    };
    await Promise.all(instances.map(stop));
  }

  /** Kills the instances and their `rollcall run`, so that they cannot deregister. */
  async crash(instances: readonly Instance[]): Promise<void> {
    this.instances = this.instances.filter((one) => !instances.includes(one));
    for (const { id, program } of instances) {
      this.#workspace.note(`SIGKILL to ${id}`);
      program.killTree();
    }
    await Promise.all(instances.map(({ program }) => program.exited(TIMEOUT_MS)));
  }

  /** Freezes only `rollcall run`, so the instances keep serving. */
  stopHeartbeats(instances: readonly Instance[]): void {
    for (const { id, program } of instances) {
      this.#workspace.note(`${id} stops its heartbeats`);
      program.kill('SIGSTOP');
    }
  }

  /** Resolves once the server listens. */
  async startUnregistered(placement: Placement = {}): Promise<Server> {
    const { id, port, server } = this.#next(placement);
    const program = this.#workspace.spawn(id, server);
    await program.prints('listening');
    this.#workspace.note(`${id} listens on ${port}`);
    return { id, port, program };
  }

  /** Resolves once the instance is registered. */
  async start(flags: string, placement: Placement = {}): Promise<Instance> {
    const workspace = this.#workspace;
    const { environment = this.#environment } = placement;
    const { id, port, server } = this.#next(placement);
    const args = `run --id ${id} --host ${CLIENT_HOST} --port ${port} ${flags} --`;
    const program = workspace.spawn(id, workspace.rollcall(args, ...server), environment);
    const instance = { id, port, flags, program };
    this.instances = [...this.instances, instance];
    await program.until(`${id} to register`, () => program.count(`registered ${id} `) > 0);
    workspace.note(`${id} is registered`);
    return instance;
  }

  #next(placement: Placement) {
    const id = `payment-${++this.#started}`;
    const { port = FIRST_PORT + this.#started } = placement;
    const health = this.#workspace.path('health');
    return { id, port, server: [process.execPath, PROGRAM, id, CLIENT_HOST, String(port), health] };
  }
}
