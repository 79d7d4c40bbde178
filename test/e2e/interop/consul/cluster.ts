// A three-node cluster with the Consul-compatible API, and HTTP servers to register in it.
import { execFile } from 'node:child_process';
import { createServer } from 'node:http';
import { promisify } from 'node:util';
import { cliCommand } from '../../../support/deployment/deployment.ts';
import { freeAddress, listenLocally } from '../../../support/free-ports.ts';
import { ProcessCluster } from '../../../support/process-cluster.ts';
import { eventually, TIMEOUT_MS } from '../eventually.ts';

type Addresses = readonly [string, string, string];

interface HealthEntry {
  readonly Service: { readonly ID: string };
  readonly Checks: readonly { readonly Status: string }[];
}

export class Cluster {
  readonly processes: ProcessCluster;
  /** Each node's Consul listener, as `127.0.0.1:PORT`. */
  readonly addresses: Addresses;
  /** Sent by `put`, `get` and `rollcall`. */
  token = '';

  private constructor(processes: ProcessCluster, addresses: Addresses) {
    this.processes = processes;
    this.addresses = addresses;
  }

  static async start(): Promise<Cluster> {
    const addresses = [await freeAddress(), await freeAddress(), await freeAddress()] as const;
    const processes = await ProcessCluster.start({
      nodeFlags: [],
      ownFlags: (id) => ['--listen-consul', addresses[Number(id.slice(1)) - 1] ?? ''],
    });
    const cluster = new Cluster(processes, addresses);
    try {
      for (const address of addresses) await cluster.ready(address);
      // A new cluster reaches the command level of the Consul API shortly after its election.
      const probe = () => cluster.put('agent/maintenance?enable=false').then(() => 'accepted');
      await eventually('the first write', probe, 'accepted');
    } catch (error) {
      await cluster.stop();
      throw error;
    }
    return cluster;
  }

  /** For the clients' files. Removed with the cluster. */
  get directory(): string {
    return this.processes.directory;
  }

  ready(address: string): Promise<void> {
    const read = () => this.get('catalog/services?consistent', address).then(() => 'served');
    return eventually(`a consistent read at ${address}`, read, 'served');
  }

  async put(path: string, body?: object): Promise<void> {
    await this.#send(this.addresses[0], path, {
      method: 'PUT',
      body: JSON.stringify(body) ?? null,
    });
  }

  async get<T>(path: string, address = this.addresses[0]): Promise<T> {
    return JSON.parse(await this.#send(address, path, {})) as T;
  }

  /** Registers an instance on loopback, by default with a passing TTL check that outlasts a test. */
  register(name: string, id: string, port: number, fields: object = {}): Promise<void> {
    const service = { Name: name, ID: id, Address: '127.0.0.1', Port: port };
    const Check = { TTL: '1h', Status: 'passing' };
    return this.put('agent/service/register', { ...service, Check, ...fields });
  }

  /** The worst check status of each instance, by ID. */
  async statuses(service: string): Promise<Record<string, string>> {
    const entries = await this.get<readonly HealthEntry[]>(`health/service/${service}`);
    const worstOf = ({ Checks }: HealthEntry): string =>
      ['critical', 'warning'].find((one) => Checks.some(({ Status }) => Status === one)) ??
      'passing';
    return Object.fromEntries(entries.map((entry) => [entry.Service.ID, worstOf(entry)]));
  }

  /** Runs a command of Rollcall's CLI and returns its standard output. */
  async rollcall(args: string, ...more: readonly string[]): Promise<string> {
    const [file = '', ...rest] = cliCommand(args, ...more);
    const endpoints = this.processes.endpoints.join();
    const env = { ...process.env, ROLLCALL_ENDPOINTS: endpoints, ROLLCALL_TOKEN: this.token };
    return (await promisify(execFile)(file, rest, { env, timeout: TIMEOUT_MS })).stdout;
  }

  stop(): Promise<void> {
    return this.processes.stop('SIGKILL');
  }

  async #send(address: string, path: string, request: RequestInit): Promise<string> {
    const response = await fetch(`http://${address}/v1/${path}`, {
      ...request,
      headers: { 'X-Consul-Token': this.token },
      signal: AbortSignal.timeout(TIMEOUT_MS),
    });
    const text = await response.text();
    if (!response.ok) throw new Error(`${path}: ${response.status} ${text}`);
    return text;
  }
}

export interface Backend extends Disposable {
  readonly port: number;
  /** The status of `/health`. Other paths always return 200. */
  health: number;
}

/** Starts an HTTP server that responds with `body`. */
export async function startBackend(body: string): Promise<Backend> {
  const server = createServer(({ url }, response) => {
    response.writeHead(url === '/health' ? backend.health : 200).end(body);
  });
  const backend: Backend = {
    port: await listenLocally(server),
    health: 200,
    [Symbol.dispose]: () => server.close().closeAllConnections(),
  };
  return backend;
}
