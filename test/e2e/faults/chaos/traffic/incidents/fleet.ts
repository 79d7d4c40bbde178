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
}

export interface Instance {
  readonly id: string;
  /** The flags of `rollcall run`, other than the id and the address. */
  readonly flags: string;
  readonly program: SpawnedProgram;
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
    return Promise.all(Array.from({ length: count }, () => this.#start(flags)));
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

  async #start(flags: string): Promise<Instance> {
    const workspace = this.#workspace;
    const id = `payment-${++this.#started}`;
    const port = String(FIRST_PORT + this.#started);
    const args = `run --id ${id} --host ${CLIENT_HOST} --port ${port} ${flags} --`;
    const server = [process.execPath, PROGRAM, id, CLIENT_HOST, port, workspace.path('health')];
    const program = workspace.spawn(id, workspace.rollcall(args, ...server), this.#environment);
    const instance = { id, flags, program };
    this.instances = [...this.instances, instance];
    await program.until(`${id} to register`, () => program.count(`registered ${id} `) > 0);
    workspace.note(`${id} is registered`);
    return instance;
  }
}
