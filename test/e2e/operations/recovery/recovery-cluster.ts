// The recovery fixture: three server processes whose machines can be lost, and helpers to run the
// documented runbooks on them.
import { cpSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { defined } from '../../../../src/shared/lib/assert.ts';
import {
  commandsOf,
  localize,
  nodeOf,
  type RunbookNode,
  runCommands,
} from '../../../support/harness/runbook.ts';
import { pollUntil } from '../../../support/poll.ts';
import {
  allocateAddresses,
  type NodeAddresses,
  ProcessCluster,
  ProcessNode,
  serverCommand,
} from '../../../support/process-cluster.ts';

const documentedBackup = '/backup/registry.backup';
/** Allows for a very busy machine. */
const timeoutMs = 120_000;

export interface StepOptions {
  /** The node on whose host the commands run. Default: n1. */
  readonly host?: string;
  /** What the operator types. */
  readonly typed?: string;
  /** The commands are documented for n1 only and are adapted for each host. */
  readonly adaptHost?: true;
}

/** Adapts the commands documented for n1 to another host. */
const forHost = (commands: string, id: string): string =>
  commands.replaceAll(/\bn1\b/g, id).replaceAll('10.0.0.1', `10.0.0.${id.slice(1)}`);

/** Waits until the node reports this text. */
export function untilLogged(node: ProcessNode, text: string): Promise<void> {
  return pollUntil(
    async () => (await node.status()).problems.some((problem) => problem.includes(text)),
    { what: `${node.id} to report "${text}"`, timeoutMs, everyMs: 50 },
  );
}

export class RecoveryCluster {
  readonly cluster: ProcessCluster;
  readonly backup: string;
  /** Nodes outside the cluster, which must be stopped separately. */
  readonly #outsiders: ProcessNode[] = [];
  #prepared: readonly RunbookNode[] = [];

  private constructor(cluster: ProcessCluster) {
    this.cluster = cluster;
    this.backup = join(cluster.directory, 'registry.backup');
  }

  static async start(): Promise<RecoveryCluster> {
    return new RecoveryCluster(await ProcessCluster.start({ startWithinMs: timeoutMs }));
  }

  node(id: string): ProcessNode {
    const found = this.cluster.nodes.find((node) => node.id === id);
    return defined(found, `${id} is one of the nodes`);
  }

  get hosts(): readonly RunbookNode[] {
    return [...this.cluster.nodes.map(runbookNode), ...this.#prepared];
  }

  /** Prepares a host for a node that a runbook will add. */
  async prepare(id: string): Promise<void> {
    this.#prepared = [runbookNode(await allocateAddresses(this.cluster.directory, id))];
  }

  /** Runs commands that are not part of a runbook. */
  run(commands: string): Promise<string> {
    return runCommands(commands, this.cluster.endpoints);
  }

  /** Runs one part of a runbook verbatim. */
  runStep(book: string, part: string, options: StepOptions = {}): Promise<string> {
    const { host = 'n1', typed, adaptHost } = options;
    const target = this.#hostOf(host);
    const stdin = typed === undefined ? '' : `exec <<< '${typed}'\n`;
    const commands = this.#commands(book, part, target, adaptHost);
    return runCommands(stdin + commands, [target.clientAddress]);
  }

  /** Starts the server of a runbook part, replacing the node with that name. */
  startServer(
    book: string,
    part: string,
    id: string,
    { adaptHost }: StepOptions = {},
  ): ProcessNode {
    const target = this.#hostOf(id);
    return this.#start(this.#commands(book, part, target, adaptHost), target);
  }

  #start(commands: string, target: RunbookNode): ProcessNode {
    const node = nodeOf(commands, target, join(this.cluster.directory, `${target.id}-next.log`));
    this.cluster.adopt(node);
    this.#prepared = [];
    node.start();
    return node;
  }

  /** Simulates a lost disk, but keeps a copy as on a machine that is only believed to be lost. */
  async lose(id: string): Promise<string> {
    const node = this.node(id);
    await node.kill('SIGKILL');
    const copy = join(this.cluster.directory, `${id}-elsewhere`);
    cpSync(node.dataDir, copy, {
      recursive: true,
      filter: (path) => !basename(path).endsWith('.sock'),
    });
    rmSync(node.dataDir, { recursive: true });
    return copy;
  }

  /** Empties the disk of a stopped node. */
  empty(id: string): void {
    rmSync(this.node(id).dataDir, { recursive: true });
  }

  /** Starts the lost machine again with its old name and data, at new addresses. */
  async revive(id: string, dataDir: string): Promise<ProcessNode> {
    const target = {
      ...(await allocateAddresses(this.cluster.directory, `${id}-found`)),
      id,
      dataDir,
    };
    const node = new ProcessNode(target, { command: serverCommand(target) });
    this.#outsiders.push(node);
    node.start();
    return node;
  }

  /**
   * Runs the last steps of docs/operations/recovery.md: n1 serves alone, and the other nodes are
   * added with empty directories.
   */
  async completeCluster(): Promise<void> {
    await this.run('rollcall status --wait 60\n');
    for (const id of ['n2', 'n3']) await this.addNode(id);
    await this.expectHealthy();
  }

  /** Follows the steps that replace n2, without the removal. */
  async addNode(id: string): Promise<ProcessNode> {
    const host = this.#hostOf(id);
    const step = (part: string): string => {
      const commands = commandsOf('replace', part)
        .replace(/.*member remove.*\n/, '')
        .replace(/(--join [^,]+)\S+/, '$1')
        .replaceAll(/(\bn|10\.0\.0\.)2/g, (_, prefix: string) => prefix + id.slice(1));
      return localize(commands, this.hosts, host);
    };
    await this.run(step("on a member's host"));
    const node = this.#start(step('start the new server'), host);
    await this.run(step('promote the new node'));
    return node;
  }

  /** Verifies that all three nodes are voters with the same state. */
  async expectHealthy(): Promise<void> {
    await this.cluster.waitForLeader(timeoutMs);
    await this.cluster.waitForEqualHashes(this.cluster.nodes, timeoutMs);
    const { members } = await this.node('n1').status();
    const voters = members.filter(({ learner }) => !learner).map(({ node_id: id }) => id);
    if (voters.join() !== 'n1,n2,n3') throw new Error(`the voters are ${voters.join()}`);
  }

  #hostOf(wanted: string): RunbookNode {
    return defined(
      this.hosts.find(({ id }) => id === wanted),
      `${wanted} is a known host`,
    );
  }

  #commands(book: string, part: string, host: RunbookNode, adaptHost?: true): string {
    const documented = commandsOf(book, part);
    const typed = adaptHost === true ? forHost(documented, host.id) : documented;
    const local = localize(typed, this.hosts, host).replaceAll(documentedBackup, this.backup);
    // Relative paths resolve in the operator's directory.
    return `cd '${this.cluster.directory}'\n${local}`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#outsiders.map((node) => node.kill('SIGKILL')));
    await this.cluster[Symbol.asyncDispose]();
  }
}

function runbookNode({ id, clientAddress, peerAddress, dataDir }: NodeAddresses): RunbookNode {
  return { documented: id, id, clientAddress, peerAddress, dataDir };
}
