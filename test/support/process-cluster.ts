// A cluster of real `rollcall server` processes on loopback, for process tests, the demo and the
// benchmarks. It kills only the processes that it started, by pid.
import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { defined } from '../../src/shared/lib/assert.ts';
import { setClientCertFor } from './client-credentials.ts';
import type { Certificates } from './certificates.ts';
import { type QueriedNode, untilEqualHashes } from './equal-hashes.ts';
import { leaderAmong, untilLeader } from './leader.ts';
import { NO_DNS_QUERIES } from './loopback-only.ts';
import { pollUntil } from './poll.ts';
import { freePorts } from './free-ports.ts';
import { fetchStatus } from './grpc-client.ts';
import { repositoryRoot } from './repository-root.ts';
import { type SocketRelay, startSocketRelay } from './socket-relay.ts';
import type { StatusResponse__Output } from '../../src/shared/schema/gen/rollcall/v1/StatusResponse.ts';

/** A host that is busy with other tests starts three processes slowly. */
const START_MS = 60_000;

export interface ProcessClusterOptions {
  readonly nodes?: number;
  /** Where data and logs go; a temporary directory, removed at stop, by default. */
  readonly directory?: string;
  /** The program to run, such as the build of another commit. Default: this repository's build. */
  readonly main?: string;
  /** The Node.js executable. Default: that of this process. */
  readonly execPath?: string | undefined;
  /** Flags for Node.js. The default enables source maps, which use some memory. */
  readonly nodeFlags?: readonly string[];
  /** Further flags for every server. */
  readonly flags?: readonly string[];
  /** Enables TLS. Clients in this process present a certificate from this CA. */
  readonly certificates?: Certificates;
  /** Further flags for one node. */
  readonly ownFlags?: (nodeId: string) => readonly string[];
  /** Peers reach each node through a relay, which can cut the node off. Default: false. */
  readonly relaysPeers?: boolean;
  /** Further variables for every server. */
  readonly environment?: Readonly<Record<string, string>>;
  /** The timeout for the first election, in milliseconds. Default 60 000. */
  readonly startWithinMs?: number;
  /** A wrapper command such as `['strace', '-f', …]`, which writes its output to `directory`. */
  readonly wrap?: (nodeId: string, directory: string) => readonly string[];
}

/** A server's name, addresses and directory. */
export interface NodeAddresses {
  readonly id: string;
  readonly clientAddress: string;
  readonly peerAddress: string;
  readonly dataDir: string;
  readonly logFile: string;
}

/** Chooses currently free ports on this host for a node. */
export async function allocateAddresses(directory: string, id: string): Promise<NodeAddresses> {
  const [client = 0, peer = 0] = await freePorts(2);
  return {
    id,
    clientAddress: `127.0.0.1:${client}`,
    peerAddress: `127.0.0.1:${peer}`,
    dataDir: join(directory, id),
    logFile: join(directory, `${id}.log`),
  };
}

export interface NodeCommand {
  /** Ends with the server and its flags. */
  readonly command: readonly string[];
  /** The server is a child of the command, so signals go to the process group. Default: false. */
  readonly wrapped?: boolean;
  readonly environment?: Readonly<Record<string, string>>;
}

export class ProcessNode implements NodeAddresses {
  readonly id: string;
  readonly clientAddress: string;
  readonly peerAddress: string;
  readonly dataDir: string;
  readonly logFile: string;
  #child: ChildProcess | undefined;
  readonly #command: readonly string[];
  readonly #wrapped: boolean;
  readonly #environment: Readonly<Record<string, string>>;

  constructor(
    addresses: NodeAddresses,
    { command, wrapped = false, environment = {} }: NodeCommand,
  ) {
    this.id = addresses.id;
    this.clientAddress = addresses.clientAddress;
    this.peerAddress = addresses.peerAddress;
    this.dataDir = addresses.dataDir;
    this.logFile = addresses.logFile;
    this.#command = command;
    this.#wrapped = wrapped;
    this.#environment = environment;
  }

  get running(): boolean {
    const child = this.#child;
    return child !== undefined && child.exitCode === null && child.signalCode === null;
  }

  get pid(): number {
    return defined(this.#child?.pid, `${this.id} is running`);
  }

  /** undefined while it runs or when a signal ended it. */
  get exitCode(): number | undefined {
    return this.#child?.exitCode ?? undefined;
  }

  start(): void {
    if (this.running) return;
    const log = openSync(this.logFile, 'a');
    const [program, ...rest] = this.#command;
    this.#child = spawn(defined(program, 'a command has a program'), rest, {
      stdio: ['ignore', log, log],
      detached: this.#wrapped,
      env: {
        ...process.env,
        ...NO_DNS_QUERIES,
        // The same variables as in the container image.
        UV_THREADPOOL_SIZE: '8',
        MALLOC_ARENA_MAX: '1',
        ...this.#environment,
      },
    });
    closeSync(log);
  }

  signal(signal: NodeJS.Signals): void {
    if (this.running) process.kill(this.#wrapped ? -this.pid : this.pid, signal);
  }

  /** Sends the signal and waits for the process to be gone. */
  async kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    this.signal(signal);
    await pollUntil(() => !this.running, {
      what: `${this.id} to end after ${signal}`,
      timeoutMs: 15_000,
      everyMs: 2,
    });
  }

  status(timeoutMs = 5000): Promise<StatusResponse__Output> {
    return fetchStatus(this.clientAddress, timeoutMs);
  }
}

/** The command line that starts a server of this or another build at `addresses`. */
export function serverCommand(
  { id, clientAddress, peerAddress, dataDir }: Omit<NodeAddresses, 'logFile'>,
  main = join(repositoryRoot(), 'dist', 'cli', 'main.js'),
  nodeFlags: readonly string[] = ['--enable-source-maps'],
  execPath = process.execPath,
): readonly string[] {
  const program = [execPath, ...nodeFlags, main, 'server'];
  const listeners = ['--listen-client', clientAddress, '--listen-peer', peerAddress];
  return [...program, '--node-id', id, '--data-dir', dataDir, ...listeners];
}

const isStarting = ({ running, logFile }: ProcessNode): boolean =>
  running && !readFileSync(logFile, 'utf8').includes('"event":"ready"');

export class ProcessCluster {
  readonly directory: string;
  readonly #nodes: ProcessNode[];
  /** Every node that ever belonged to the cluster, so that none outlives it. */
  readonly #all: Set<ProcessNode>;
  readonly #temporary: boolean;
  #relays: ReadonlyMap<string, SocketRelay> = new Map();

  private constructor(nodes: readonly ProcessNode[], directory: string, temporary: boolean) {
    this.#nodes = [...nodes];
    this.#all = new Set(nodes);
    this.directory = directory;
    this.#temporary = temporary;
  }

  /** Starts all nodes and waits until one leads and every node knows it. */
  static async start(options: ProcessClusterOptions = {}): Promise<ProcessCluster> {
    const count = options.nodes ?? 3;
    const temporary = options.directory === undefined;
    const directory = options.directory ?? mkdtempSync(join(tmpdir(), 'rollcall-'));
    mkdirSync(directory, { recursive: true });
    const ports = await freePorts(2 * count);
    const ids = Array.from({ length: count }, (_, position) => `n${position + 1}`);
    const address = (position: number): string => `127.0.0.1:${ports[position] ?? 0}`;
    const relays = new Map<string, SocketRelay>();
    for (const [position, id] of options.relaysPeers === true ? ids.entries() : [])
      relays.set(id, await startSocketRelay(address(count + position)));
    const members = ids
      .map((id, position) => `${id}=${relays.get(id)?.address ?? address(count + position)}`)
      .join(',');
    const { main, nodeFlags, execPath, flags = [], environment = {}, certificates } = options;
    const nodes = ids.map((id, position) => {
      const addresses = {
        id,
        clientAddress: address(position),
        peerAddress: address(count + position),
        dataDir: join(directory, id),
        logFile: join(directory, `${id}.log`),
      };
      const wrap = options.wrap?.(id, directory) ?? [];
      const tls = certificates?.serverFlags(id) ?? [];
      const own = options.ownFlags?.(id) ?? [];
      const relay = relays.get(id);
      const advertised = relay === undefined ? [] : ['--advertise-peer', relay.address];
      const args = ['--initial-members', members, ...advertised, ...tls, ...flags, ...own];
      const server = [...serverCommand(addresses, main, nodeFlags, execPath), ...args];
      const command = [...wrap, ...server];
      return new ProcessNode(addresses, { command, wrapped: wrap.length > 0, environment });
    });
    const cluster = new ProcessCluster(nodes, directory, temporary);
    cluster.#relays = relays;
    if (certificates !== undefined) {
      certificates.issue('caller', { kind: 'client' });
      setClientCertFor(cluster.endpoints, certificates.directory, 'caller');
    }
    for (const node of nodes) node.start();
    try {
      await cluster.#untilReady(options.startWithinMs ?? START_MS);
    } catch (error) {
      await cluster.stop('SIGKILL');
      throw error;
    }
    return cluster;
  }

  /** A node may lead and serve gRPC before its other listeners are open. */
  async #untilReady(timeoutMs: number): Promise<void> {
    const explain = (): string => this.logTails();
    await pollUntil(() => !this.nodes.some(isStarting), { what: 'listeners', timeoutMs, explain });
    await this.waitForLeader(timeoutMs);
  }

  /**
   * Starts the nodes that do not run, and waits until each is current. A leader proves less, because
   * it needs only a majority, and a client stops retrying a closed port after 2 s.
   */
  async startStopped(): Promise<void> {
    for (const node of this.nodes) node.start();
    const explain = (): string => this.logTails();
    for (const node of this.nodes) {
      const isCurrent = async (): Promise<boolean> => (await node.status()).current;
      await pollUntil(isCurrent, { what: `${node.id} to serve`, timeoutMs: START_MS, explain });
    }
  }

  get nodes(): readonly ProcessNode[] {
    return this.#nodes;
  }

  /** The relay that carries all peer traffic to the node. */
  relayTo({ id }: ProcessNode): SocketRelay {
    return defined(this.#relays.get(id), 'the cluster was started with relaysPeers');
  }

  /** Adds the node, replacing any node with the same name. */
  adopt(node: ProcessNode): void {
    const position = this.#nodes.findIndex(({ id }) => id === node.id);
    if (position < 0) this.#nodes.push(node);
    else this.#nodes[position] = node;
    this.#all.add(node);
  }

  /** Removes the node from the list without stopping it. */
  forget(node: ProcessNode): void {
    const position = this.#nodes.indexOf(node);
    if (position >= 0) this.#nodes.splice(position, 1);
  }

  get endpoints(): readonly string[] {
    return this.nodes.map((node) => node.clientAddress);
  }

  pids(): readonly number[] {
    return this.nodes.filter((node) => node.running).map((node) => node.pid);
  }

  /** The leader as reported by a majority of the running nodes; undefined while they disagree. */
  leader(): Promise<ProcessNode | undefined> {
    return leaderAmong(this.nodes);
  }

  waitForLeader(timeoutMs = 20_000): Promise<ProcessNode> {
    return untilLeader(
      () => this.nodes,
      timeoutMs,
      () => this.logTails(),
    );
  }

  /** Waits until these nodes have applied the same index with the same hash; returns the hash. */
  waitForEqualHashes(
    nodes: readonly QueriedNode[] = this.nodes,
    timeoutMs = 20_000,
  ): Promise<string> {
    return untilEqualHashes(nodes, timeoutMs, () => this.logTails());
  }

  /** The last lines of every node's log, for a failing test. */
  logTails(lines = 15): string {
    return this.nodes
      .map((node) => {
        let text = '';
        try {
          text = readFileSync(node.logFile, 'utf8').trimEnd().split('\n').slice(-lines).join('\n');
        } catch {
          text = '(no log)';
        }
        return `--- ${node.id} exit ${node.exitCode ?? 'none'}\n${text}`;
      })
      .join('\n');
  }

  /** Stops every node, SIGTERM by default, and removes a temporary directory. */
  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    for (const node of this.#all) node.signal('SIGCONT');
    await Promise.all([...this.#all].map((node) => node.kill(signal)));
    for (const relay of this.#relays.values()) await relay[Symbol.asyncDispose]();
    if (this.#temporary) rmSync(this.directory, { recursive: true, force: true, maxRetries: 5 });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop('SIGKILL');
  }
}
