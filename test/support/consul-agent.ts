// Installs HashiCorp Consul and runs it on free loopback ports, for the suites and benchmarks that
// compare Rollcall with it or migrate from it.
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { condaInstall } from './conda.ts';
import { freePorts } from './free-ports.ts';
import { SpawnedProgram } from './spawned-program.ts';

export const CONSUL_VERSION = '1.7.3';

/** Returns the program: that on the PATH if it has the pinned version, or else one in .tmp. */
export function installConsul(): string {
  const version = String(spawnSync('consul', ['version']).stdout);
  if (version.includes(`Consul v${CONSUL_VERSION}\n`)) return 'consul';
  return join(condaInstall(`consul=${CONSUL_VERSION}`), 'consul');
}

export interface ConsulOptions {
  readonly binary: string;
  /** The number of servers, each with a data directory. Default: one in-memory dev agent. */
  readonly servers?: number;
  /** Added to the JSON configuration of each agent. */
  readonly config?: Readonly<Record<string, unknown>>;
  /** A directory of further configuration files, which each agent loads. */
  readonly configDir?: string;
}

class ConsulAgent {
  readonly node: string;
  /** The address of the HTTP API, as `127.0.0.1:PORT`. */
  readonly address: string;
  readonly url: string;
  readonly dnsPort: number;
  readonly #command: readonly string[];
  #program: SpawnedProgram;

  constructor(node: string, ports: { http: number; dns: number }, command: readonly string[]) {
    this.node = node;
    this.address = `127.0.0.1:${ports.http}`;
    this.url = `http://${this.address}`;
    this.dnsPort = ports.dns;
    this.#command = command;
    this.#program = new SpawnedProgram(command);
  }

  get pid(): number {
    return this.#program.pid;
  }

  /** Resolves once the cluster has a leader and this agent is in its catalog. */
  ready(): Promise<void> {
    return this.#program.until(`the Consul agent ${this.node}`, async () => {
      const response = await fetch(`${this.url}/v1/health/node/${this.node}?consistent`);
      return (await response.text()).includes('"passing"');
    });
  }

  /** Kills the agent, which therefore does not leave the cluster. A dev agent loses its state. */
  async stop(): Promise<void> {
    this.#program[Symbol.dispose]();
    await this.#program.exited();
  }

  /** Starts a stopped agent on the same ports, without waiting for it. */
  restart(): void {
    this.#program = new SpawnedProgram(this.#command);
  }
}

export interface ConsulCluster extends AsyncDisposable {
  readonly agents: readonly ConsulAgent[];
  /** The HTTP API of the first agent. */
  readonly url: string;
}

/** Resolves once every agent is ready. The nodes are named `consul-1`, `consul-2` and so on. */
export async function startConsul(options: ConsulOptions): Promise<ConsulCluster> {
  const { binary, servers, config, configDir } = options;
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-consul-'));
  const count = servers ?? 1;
  const gossipPorts = await freePorts(count);
  const otherPorts = await freePorts(3 * count);
  const agents = gossipPorts.map((gossip, at) => {
    const [http = 0, dns = 0, server = 0] = otherPorts.slice(3 * at);
    const node = `consul-${at + 1}`;
    const durable = {
      server: true,
      bootstrap_expect: count,
      data_dir: join(directory, node),
      retry_join: gossipPorts.filter((port) => port !== gossip).map((port) => `127.0.0.1:${port}`),
      retry_interval: '1s',
      // Consul's recommended Raft timing for production.
      performance: { raft_multiplier: 1 },
    };
    const settings = {
      node_name: node,
      bind_addr: '127.0.0.1',
      client_addr: '127.0.0.1',
      ports: { http, dns, server, serf_lan: gossip, serf_wan: -1, grpc: -1 },
      disable_update_check: true,
      log_level: 'warn',
      // All clients of a test share one address.
      limits: { http_max_conns_per_client: 20_000, rpc_max_conns_per_client: 20_000 },
      ...(servers === undefined ? {} : durable),
      ...config,
    };
    const file = join(directory, `${node}.json`);
    writeFileSync(file, JSON.stringify(settings));
    const flags = servers === undefined ? ['-dev'] : [];
    if (configDir !== undefined) flags.push('-config-dir', configDir);
    return new ConsulAgent(node, { http, dns }, [binary, 'agent', ...flags, '-config-file', file]);
  });
  const dispose = async (): Promise<void> => {
    await Promise.all(agents.map((agent) => agent.stop()));
    rmSync(directory, { recursive: true, force: true });
  };
  try {
    await Promise.all(agents.map((agent) => agent.ready()));
  } catch (error) {
    await dispose();
    throw error;
  }
  return { agents, url: agents[0]?.url ?? '', [Symbol.asyncDispose]: dispose };
}
