// Starts the xDS clients, each configured by `rollcall xds bootstrap`, and makes calls through them.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { SpawnedProgram } from '../../../support/spawned-program.ts';
import { eventually, TIMEOUT_MS } from '../eventually.ts';
import { isIsolated } from '../tools/namespaces.ts';
import { CLUSTER_NAME, type Cluster } from './cluster.ts';
import { Envoy } from './envoy.ts';
import { CALL_TIMEOUT_MS } from './grpc-caller.ts';
import type { Installation } from './installation.ts';
import type { XdsClient } from './xds-client.ts';

export interface ClientOptions {
  /** The xDS names that the test calls. */
  readonly targets: readonly string[];
  /** The token may not read one of them. */
  readonly hasHiddenTarget?: boolean;
  /** For `rollcall xds bootstrap`. */
  readonly flags?: readonly string[];
  /** Lets gRPC clients retry, and omits wildcard CDS. */
  readonly withCallPolicy?: boolean;
  readonly withoutNode?: boolean;
  /** Adds Python and Node clients that list the nodes in the `ipv4:` form. */
  readonly withAddressList?: boolean;
}

/** Runs one of the programs that make a call for each line of their input. */
export class GrpcClient implements XdsClient {
  readonly name: string;
  readonly program: SpawnedProgram;
  readonly #pending = new Map<string, (outcome: string) => void>();
  #lastId = 0;
  isReady = false;

  constructor(name: string, command: readonly string[], env: NodeJS.ProcessEnv) {
    this.name = name;
    const onLine = (line: string): void => {
      const [id = '', ...outcome] = line.split(' ');
      this.isReady ||= id === 'ready';
      this.#pending.get(id)?.(outcome.join(' '));
    };
    this.program = new SpawnedProgram(command, { env, onLine });
  }

  call(target: string): Promise<string> {
    const id = String(++this.#lastId);
    return new Promise((resolve) => {
      const finish = (outcome: string): void => {
        clearTimeout(timer);
        this.#pending.delete(id);
        resolve(outcome);
      };
      const timer = setTimeout(finish, 3 * CALL_TIMEOUT_MS, 'error: the client did not respond');
      this.#pending.set(id, finish);
      this.program.stdin.write(`${id} xds:///${target}\n`);
    });
  }
}

export class Clients implements Disposable {
  readonly all: XdsClient[] = [];
  readonly envoys: Envoy[] = [];
  readonly #cluster: Cluster;
  readonly #options: ClientOptions;

  constructor(cluster: Cluster, options: ClientOptions) {
    this.#cluster = cluster;
    this.#options = options;
  }

  async start({ python, go, java, node, envoy }: Installation): Promise<void> {
    const { endpoints, port } = this.#cluster;
    const { withoutNode = false, withAddressList = false, withCallPolicy = false } = this.#options;
    // Without the host name, a client of one node cannot be expected to survive the node's failure.
    if (isIsolated || !withAddressList) {
      const server = isIsolated ? `${CLUSTER_NAME}:${port}` : (endpoints[0] ?? '');
      const commands = { python, go, java, node: withoutNode ? undefined : node };
      await this.#startGrpc('', commands, ['--endpoints', server]);
    }
    if (withAddressList) {
      await this.#startGrpc('-ipv4', { python, node }, [
        '--server-uri',
        `ipv4:${endpoints.join()}`,
      ]);
    }
    if (envoy === undefined) return;
    for (const targets of [this.#options.targets, ...(withCallPolicy ? [] : [undefined])]) {
      const proxy = await Envoy.start(envoy, targets, (name, flags) =>
        this.#bootstrap(name, flags),
      );
      this.envoys.push(proxy);
      this.all.push(...proxy.clients);
      await proxy.untilLive(targets !== undefined && this.#options.hasHiddenTarget === true);
    }
  }

  /** Runs a check on all clients at once, and reports every client that fails it. */
  async each(check: (client: XdsClient) => Promise<void>): Promise<void> {
    const results = await Promise.allSettled(this.all.map(check));
    const failures = results.flatMap((result, at) =>
      result.status === 'rejected' ? [`${this.all[at]?.name}: ${String(result.reason)}`] : [],
    );
    if (failures.length > 0) throw new Error(failures.join('\n'));
  }

  /** Waits until the calls of every client reach exactly these backends, and none fails. */
  reach(target: string, ...names: readonly string[]): Promise<void> {
    return this.each(async (client) => {
      const read = async () =>
        [...(await sample(client, target, 20 * names.length)).keys()].toSorted();
      await eventually(`the outcomes of calls to ${target}`, read, names, client.program);
    });
  }

  get names(): string {
    return this.all.map(({ name }) => name).join(', ');
  }

  [Symbol.dispose](): void {
    for (const envoy of this.envoys) envoy.close();
    for (const { program } of this.all) program[Symbol.dispose]();
  }

  async #startGrpc(
    suffix: string,
    commands: Readonly<Record<string, readonly string[] | undefined>>,
    flags: readonly string[],
  ): Promise<void> {
    for (const [language, command] of Object.entries(commands)) {
      if (command === undefined) continue;
      const name = language + suffix;
      const env = {
        GRPC_XDS_BOOTSTRAP: await this.#bootstrap(name, flags),
        ...(this.#options.withCallPolicy && { RETRIES: '1' }),
      };
      const client = new GrpcClient(name, command, env);
      this.all.push(client);
      await client.program.until(`${name} to start`, () => client.isReady, TIMEOUT_MS);
    }
  }

  /** Returns the path of the file. */
  async #bootstrap(name: string, flags: readonly string[]): Promise<string> {
    const file = join(this.#cluster.directory, `${name}.json`);
    const args = ['--node-id', name, ...flags, ...(this.#options.flags ?? [])];
    writeFileSync(file, await this.#cluster.rollcall('xds bootstrap', ...args));
    return file;
  }
}

/** Makes calls, ten at a time, and counts their outcomes. */
export async function sample(
  client: XdsClient,
  target: string,
  calls: number,
): Promise<ReadonlyMap<string, number>> {
  const counts = new Map<string, number>();
  for (let made = 0; made < calls; made += 10) {
    for (const outcome of await Promise.all(
      Array.from({ length: 10 }, () => client.call(target)),
    )) {
      counts.set(outcome, (counts.get(outcome) ?? 0) + 1);
    }
  }
  return counts;
}
