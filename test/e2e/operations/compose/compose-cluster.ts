// Controls the cluster of docker-compose.cluster.yml under a separate project name: its containers,
// their host pids and external faults. Used by the compose suite and by chaos in containers.
import { execFile, spawnSync } from 'node:child_process';
import { createServer } from 'node:net';
import { promisify } from 'node:util';
import { defined } from '../../../../src/shared/lib/assert.ts';
import type { StatusResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/StatusResponse.ts';
import { runCommands } from '../../../support/harness/runbook.ts';
import { untilEqualHashes } from '../../../support/equal-hashes.ts';
import { fetchStatus } from '../../../support/grpc-client.ts';
import { untilLeader } from '../../../support/leader.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { type Engine, shellFunctions } from './engine.ts';

const composeFile = 'docker-compose.cluster.yml';

export interface ComposeOptions {
  readonly engine: Engine;
  /**
   * The name for containers, volumes and network. It is separate, to protect the user's cluster.
   */
  readonly project?: string;
  /** The nodes' image (ROLLCALL_IMAGE). It is built from the checkout if it does not exist. */
  readonly image: string;
  /** Absolute paths of compose override files. */
  readonly overrides?: readonly string[];
}

/**
 * One container of the cluster. Its process is identified by host pid, which may change at any
 * time.
 */
export class ComposeNode {
  readonly id: string;
  /** As published on the host. */
  readonly clientAddress: string;
  readonly httpAddress: string;
  readonly #cluster: ComposeCluster;

  constructor(position: number, cluster: ComposeCluster) {
    this.id = `n${position + 1}`;
    this.clientAddress = `127.0.0.1:${7400 + 10 * position}`;
    this.httpAddress = `127.0.0.1:${7402 + 10 * position}`;
    this.#cluster = cluster;
  }

  status(timeoutMs = 1000): Promise<StatusResponse__Output> {
    return fetchStatus(this.clientAddress, timeoutMs);
  }

  /** Looks up the labels that both compose versions set, because compose itself takes a second. */
  async container(): Promise<string> {
    const labels = [`project=${this.#cluster.project}`, `service=${this.id}`, 'oneoff=False'];
    const filters = labels.flatMap((label) => ['--filter', `label=com.docker.compose.${label}`]);
    const id = (await this.#cluster.docker('ps', '-aq', ...filters)).trim();
    return defined(id === '' ? undefined : id, `${this.id} has a container`);
  }

  /** Runs `docker inspect` with a Go template such as `{{.State.Pid}}`. */
  async inspect(template: string): Promise<string> {
    return (await this.#cluster.docker('inspect', '-f', template, await this.container())).trim();
  }

  /** The host pid of the node's process. Throws if it is not running. */
  async pid(): Promise<number> {
    const pid = Number(await this.inspect('{{.State.Pid}}'));
    return defined(pid > 0 ? pid : undefined, `${this.id} has a process`);
  }

  /** Signals the process directly, so the engine does not treat it as a manual stop. Needs root. */
  async signal(signal: NodeJS.Signals): Promise<void> {
    process.kill(await this.pid(), signal);
  }

  /** SIGTERM, and SIGKILL after the grace period; it stays stopped until `start`. */
  async stop(): Promise<void> {
    await this.#cluster.compose('stop', this.id);
  }

  async start(): Promise<void> {
    await this.#cluster.compose('start', this.id);
  }

  /** Disconnects the container from its network, cutting it off from both peers and clients. */
  async disconnect(): Promise<void> {
    await this.#cluster.docker(
      'network',
      'disconnect',
      this.#cluster.network,
      await this.container(),
    );
  }

  /** Reconnects the container. Its address may change; its name does not. */
  async connect(): Promise<void> {
    const args = ['connect', '--alias', this.id, this.#cluster.network, await this.container()];
    await this.#cluster.docker('network', ...args);
  }
}

export class ComposeCluster {
  readonly nodes: readonly ComposeNode[];
  readonly project: string;
  readonly network: string;
  readonly #engine: Engine;
  #image: string;
  readonly #files: readonly string[];
  readonly #interruption = new AbortController();

  constructor({ engine, project = 'rollcall-test', image, overrides = [] }: ComposeOptions) {
    this.#engine = engine;
    this.project = project;
    this.network = `${project}_default`;
    this.#image = image;
    this.#files = [composeFile, ...overrides].flatMap((file) => ['-f', file]);
    this.nodes = [0, 1, 2].map((position) => new ComposeNode(position, this));
  }

  get endpoints(): readonly string[] {
    return this.nodes.map((node) => node.clientAddress);
  }

  /** Sets the image for later `up` commands. */
  useImage(image: string): void {
    this.#image = image;
  }

  #environment(): Readonly<Record<string, string>> {
    return {
      COMPOSE_PROJECT_NAME: this.project,
      ROLLCALL_IMAGE: this.#image,
      ROLLCALL_PROXY_IMAGE: this.#image,
      ROLLCALL_NETWORK: this.project,
    };
  }

  async #execute(
    args: readonly string[],
    signal: AbortSignal | undefined,
    timeoutMs = 300_000,
  ): Promise<string> {
    const [program = '', ...rest] = args;
    const { stdout } = await promisify(execFile)(program, rest, {
      cwd: repositoryRoot(),
      env: { ...process.env, ...this.#environment() },
      maxBuffer: 64 << 20,
      timeout: timeoutMs,
      signal,
    });
    return stdout;
  }

  docker(...args: string[]): Promise<string> {
    return this.#execute(['docker', ...args], this.#interruption.signal);
  }

  /**
   * Runs compose on the cluster's file. Resolves with its output; rejects with its error message.
   */
  compose(...args: string[]): Promise<string> {
    const all = [...this.#engine.compose, ...this.#files, ...args];
    return this.#execute(all, this.#interruption.signal);
  }

  /** Runs documented commands verbatim, in a shell set up for this project and image. */
  run(commands: string): Promise<string> {
    return runCommands(commands, this.endpoints, {
      environment: this.#environment(),
      functions: shellFunctions(this.#engine),
      signal: this.#interruption.signal,
      timeoutMs: 300_000,
    });
  }

  /**
   * Kills any running command and removes all of the project's containers, volumes and networks.
   */
  async remove(): Promise<void> {
    this.#interruption.abort(new Error('the cluster is being removed'));
    const down = ['--profile', 'demo', 'down', '-v', '--remove-orphans', '--timeout', '5'];
    const args = [...this.#engine.compose, '-f', composeFile, ...down];
    for (let attempt = 1; ; attempt++) {
      try {
        await this.#execute(args, undefined, 60_000);
      } catch (error) {
        if (attempt === 3) throw error;
      }
      // An interrupted command may have created another container.
      const filter = `label=com.docker.compose.project=${this.project}`;
      const left = await this.#execute(['docker', 'ps', '-aq', '--filter', filter], undefined);
      if (left.trim() === '') return;
      if (attempt === 3) throw new Error(`containers of ${this.project} are left: ${left}`);
    }
  }

  waitForLeader(timeoutMs = 60_000): Promise<ComposeNode> {
    return untilLeader(() => this.nodes, timeoutMs, this.logTails);
  }

  readonly waitForEqualHashes = (
    nodes: readonly Pick<ComposeNode, 'status'>[] = this.nodes,
    timeoutMs = 60_000,
  ): Promise<string> => untilEqualHashes(nodes, timeoutMs, this.logTails);

  /** The last lines of every container's log, for a failing test. */
  readonly logTails = (lines = 15): string => {
    const [program, ...rest] = this.#engine.compose;
    const args = [...rest, '-f', composeFile, 'logs', '--no-color', '--tail', String(lines)];
    const { stdout } = spawnSync(program, args, {
      cwd: repositoryRoot(),
      env: { ...process.env, ...this.#environment() },
      encoding: 'utf8',
      timeout: 20_000,
    });
    return stdout;
  };
}

/** Returns the host addresses that the containers need but that are already in use. */
export async function addressesInUse(addresses: readonly string[]): Promise<readonly string[]> {
  const inUse = await Promise.all(
    addresses.map(
      (address) =>
        new Promise<boolean>((resolve) => {
          const [host = '', port = ''] = address.split(':');
          const server = createServer();
          server.once('error', () => resolve(true));
          server.listen(Number(port), host, () => server.close(() => resolve(false)));
        }),
    ),
  );
  return addresses.filter((_, position) => inUse[position] === true);
}
