// A new namespace for one test of `rollcall agent --docker`, and the programs that use it.
import { join } from 'node:path';
import type { RegistryClient } from '../../../src/client/index.ts';
import type { Instance__Output } from '../../../src/shared/schema/gen/rollcall/v1/Instance.ts';
import { clientFor } from '../client-for.ts';
import { pollUntil } from '../poll.ts';
import { repositoryRoot } from '../repository-root.ts';
import { SpawnedProgram } from '../spawned-program.ts';

let count = 0;

export class Catalogue {
  readonly namespace: string;
  readonly client: RegistryClient;
  readonly #programs: SpawnedProgram[] = [];

  constructor(endpoints: readonly string[], namespace = `test-${++count}`) {
    this.namespace = namespace;
    this.client = clientFor(endpoints);
  }

  /** Runs a command in this namespace, until the catalogue is disposed. */
  rollcall(args: readonly string[], variables: NodeJS.ProcessEnv = {}): SpawnedProgram {
    const main = join(repositoryRoot(), 'dist/cli/rollcall.cjs');
    const env = { ROLLCALL_ENDPOINTS: this.client.endpoints.join(), ...variables };
    const command = [process.execPath, main, ...args, `--namespace=${this.namespace}`];
    const program = new SpawnedProgram(command, { env });
    this.#programs.push(program);
    return program;
  }

  async instances(...services: string[]): Promise<readonly Instance__Output[]> {
    const selector = { namespace: this.namespace, services };
    return (await this.client.listInstances({ selector, page_size: 1000 })).instances;
  }

  async addresses(service: string): Promise<readonly string[]> {
    return (await this.instances(service)).map(({ host, port }) => `${host}:${port}`);
  }

  /** Waits until the service's instances have exactly these statuses. */
  becomes(service: string, ...statuses: readonly string[]): Promise<void> {
    return pollUntil(
      async () =>
        (await this.instances(service)).map(({ status }) => status).join() === statuses.join(),
      {
        what: `${service} to be "${statuses.join()}"`,
        everyMs: 20,
        explain: () => this.#programs.map(({ output }) => output).join(''),
      },
    );
  }

  /** The journal of the namespace, as JSON. */
  async journal(service_name = ''): Promise<string> {
    return JSON.stringify(
      (await this.client.history({ namespace: this.namespace, service_name })).entries,
    );
  }

  [Symbol.dispose](): void {
    for (const program of this.#programs) program[Symbol.dispose]();
    this.client.close();
  }
}
