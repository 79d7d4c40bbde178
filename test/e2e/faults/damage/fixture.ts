// The test cluster shared by many cells: its processes, its single writer, its watchers and earlier
// copies of the data directories.
import { readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { clusterClient, registryClient, rpc } from '../../../support/grpc-client.ts';
import { pollUntil } from '../../../support/poll.ts';
import { ProcessCluster, type ProcessNode } from '../../../support/process-cluster.ts';
import { checkKnown } from './file-classes.ts';
import { Watcher, readAll } from './readers.ts';
import { Writer } from './writer.ts';
import { readTree, type StoredTree } from './stored-file.ts';
import { ExpectedState } from './expected-state.ts';

/**
 * `uncompacted`: logs are never compacted, so a lost state is rebuilt from the log. `compacted`:
 * logs are compacted constantly, so it must come from another node.
 */
export const logKinds = ['uncompacted', 'compacted'] as const;
export type LogKind = (typeof logKinds)[number];

/** The entries kept in a compacted log; the smallest allowed value. */
export const trimmedEntries = 100;

const environment: Record<LogKind, Readonly<Record<string, string>>> = {
  uncompacted: {},
  compacted: {
    ROLLCALL_LIMIT_LOG_ENTRIES: String(trimmedEntries),
    // Many small chunks, so that a node can be killed in mid-transfer.
    ROLLCALL_LIMIT_SNAPSHOT_CHUNK_BYTES: '4096',
    ROLLCALL_LIMIT_SNAPSHOT_IDLE_MS: '2000',
  },
};

const firstWrites = 200;

/** One line of a node's log. */
export interface LogLine {
  readonly event?: string;
  readonly msg?: string;
  readonly reason?: string;
  readonly exit_code?: number;
  readonly applied_index?: number;
  readonly err?: { readonly message?: string };
}

export class DamageFixture {
  readonly logs: LogKind;
  readonly cluster: ProcessCluster;
  readonly model: ExpectedState;
  readonly writer: Writer;
  readonly timeoutMs: number;
  readonly #watchers: readonly Watcher[];
  readonly #oldCopies = new Map<string, StoredTree>();

  private constructor(
    logs: LogKind,
    cluster: ProcessCluster,
    model: ExpectedState,
    timeoutMs: number,
  ) {
    this.logs = logs;
    this.cluster = cluster;
    this.model = model;
    this.timeoutMs = timeoutMs;
    this.writer = new Writer(cluster.endpoints, model, timeoutMs);
    this.#watchers = cluster.nodes.map(
      (node, position) => new Watcher(`started at ${node.id}`, cluster.endpoints, position, model),
    );
  }

  static async start(logs: LogKind, timeoutMs: number): Promise<DamageFixture> {
    const cluster = await ProcessCluster.start({
      environment: { ...environment[logs], ROLLCALL_LOG_LEVEL: 'info' },
      // Three processes start at once and must first find each other.
      startWithinMs: 2 * timeoutMs,
    });
    const fixture = new DamageFixture(logs, cluster, new ExpectedState(0, new Map()), timeoutMs);
    // Enough that every kind of file has something to lose.
    await fixture.writer.bulk(firstWrites);
    return fixture;
  }

  others(node: ProcessNode): readonly ProcessNode[] {
    return this.cluster.nodes.filter((other) => other !== node);
  }

  /** The contents of the node's directory when it was last down. */
  oldCopy(node: ProcessNode): StoredTree | undefined {
    return this.#oldCopies.get(node.id);
  }

  /** Kills the process and returns its directory's contents. An unknown file name is an error. */
  async kill(node: ProcessNode): Promise<StoredTree> {
    await node.kill('SIGKILL');
    // A node keeps at most three foreign states. Remove those of earlier cells, as an operator does.
    for (const name of readdirSync(node.dataDir)) {
      if (name.startsWith('state.foreign')) rmSync(join(node.dataDir, name), { recursive: true });
    }
    const tree = readTree(node.dataDir);
    checkKnown([...tree.keys()]);
    return tree;
  }

  saveCopy(node: ProcessNode, tree: StoredTree): void {
    this.#oldCopies.set(node.id, tree);
  }

  /** Starts the node and returns the offset at which its new log output begins. */
  start(node: ProcessNode): number {
    const { size } = statSync(node.logFile);
    node.start();
    return size;
  }

  logSince(node: ProcessNode, from: number): readonly LogLine[] {
    const text = readFileSync(node.logFile).subarray(from).toString('utf8');
    return text.split('\n').flatMap((line): LogLine[] => {
      try {
        const parsed: unknown = JSON.parse(line);
        return typeof parsed === 'object' && parsed !== null ? [parsed] : [];
      } catch {
        // Output that bypasses the logger, such as LevelDB assertion messages.
        return line === '' ? [] : [{ msg: line }];
      }
    });
  }

  until(condition: () => boolean | Promise<boolean>, what: string): Promise<void> {
    return pollUntil(condition, {
      what,
      timeoutMs: this.timeoutMs,
      explain: () => this.cluster.logTails(6),
    });
  }

  /** Requests leadership transfers until this node leads. */
  async makeLeader(node: ProcessNode): Promise<void> {
    await this.until(async () => {
      const leader = await this.cluster.leader();
      if (leader === node) return true;
      if (leader === undefined) return false;
      const client = clusterClient(leader.clientAddress);
      try {
        await rpc(client, 'transferLeadership', { node_id: node.id }, 2000);
      } finally {
        client.close();
      }
      return (await this.cluster.leader()) === node;
    }, `${node.id} to lead`);
  }

  /** Whether the node serves a linearizable list. */
  async serves(node: ProcessNode): Promise<boolean> {
    using client = registryClient(node.clientAddress);
    try {
      const { model } = this;
      await readAll(client, { node: node.id, level: 'LINEARIZABLE', model, timeoutMs: 1000 });
      return true;
    } catch {
      return false;
    }
  }

  /**
   * Waits until all nodes run, have equal hashes, report no problems and list the expected state.
   */
  async untilHealthy(): Promise<void> {
    const { nodes } = this.cluster;
    await this.cluster.waitForEqualHashes(nodes, this.timeoutMs);
    await this.until(async () => {
      const statuses = await Promise.all(nodes.map((node) => node.status()));
      const problem = statuses.flatMap(({ problems }) => problems)[0];
      if (problem !== undefined) throw new Error(problem);
      return statuses.every(({ members }) => members.every(({ learner }) => !learner));
    }, 'all nodes to report no problems');
    for (const node of nodes) {
      await this.until(() => this.serves(node), `${node.id} to serve reads`);
    }
    await this.until(
      () => this.#watchers.every(({ revision }) => revision >= this.model.head),
      'every watcher to receive every write (G6)',
    );
  }

  /**
   * Verifies that this node votes: with the third node paused, it and one other elect and commit.
   */
  async expectVoter(node: ProcessNode): Promise<void> {
    const [second, third] = this.others(node);
    if (second === undefined || third === undefined) throw new Error('there are three nodes');
    await this.makeLeader(node);
    third.signal('SIGSTOP');
    try {
      // The new leader needs the other node's vote.
      await this.makeLeader(second);
      await this.writer.write(1, { next: () => 1, integer: (from) => from });
    } finally {
      third.signal('SIGCONT');
    }
    await delay(0);
  }

  async close(): Promise<void> {
    for (const watcher of this.#watchers) watcher.close();
    this.writer.close();
    await this.cluster.stop('SIGKILL');
  }
}
