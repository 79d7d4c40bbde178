// An in-process cluster of real nodes with fake time and in-memory disks and network. Nodes can be
// killed, paused, partitioned, wiped and restarted from their disks.
import { pino } from 'pino';
import { defined } from '../../src/shared/lib/assert.ts';
import { type NodeId, nodeId, revision } from '../../src/shared/lib/ids.ts';
import { RegistryError } from '../../src/shared/model/protocol/registry-error.ts';
import { autopilotWith } from '../../src/core/node/members/autopilot.ts';
import { createNode } from '../../src/core/node/node.ts';
import { planLogLoss } from '../../src/core/ports/lost-log.ts';
import type {
  Hello,
  LostLog,
  Member,
  MemberChange,
  MemberIdentity,
} from '../../src/core/ports/peer-protocol.ts';
import type { Clock } from '../../src/core/ports/ports.ts';
import type {
  AutopilotOptions,
  ConnectResult,
  NodeLimits,
  NodeOptions,
  RaftLimits,
  ReadOptions,
  RegistryNode,
  RetentionLimits,
} from '../../src/core/ports/registry-node.ts';
import type { ApplyResult, CommandBody } from '../../src/core/registry/index.ts';
import { FakeClock, PausableClock } from './fake-clock.ts';
import {
  emptyMemoryLog,
  type MemoryLog,
  type MemoryLogOptions,
  MemoryLogStore,
} from './memory-log-store.ts';
import {
  emptyMemoryState,
  type MemoryState,
  type MemoryStateOptions,
  MemoryStateStore,
} from './memory-state-store.ts';
import { MemoryNetwork, type MemoryTransport } from './memory-transport.ts';
import { type RegisterOptions, registration } from './registration.ts';

export { registration } from './registration.ts';

export interface MemoryClusterOptions {
  /** Default n1, n2, n3. */
  readonly ids?: readonly string[];
  /** Which of them to start; default all. */
  readonly started?: readonly string[];
  readonly limits?: Partial<NodeLimits>;
  readonly retention?: Partial<RetentionLimits>;
  readonly raftLimits?: Partial<RaftLimits>;
  readonly holdCommandLevel?: boolean;
  readonly expiryBrake?: boolean;
  readonly replacesLostCluster?: boolean;
  readonly autopilot?: AutopilotOptions | undefined;
  /** Default 50; the election timeout is six times as long. */
  readonly heartbeatMs?: number;
  readonly seed?: number;
  readonly log?: (id: string) => MemoryLogOptions;
  readonly state?: (id: string) => MemoryStateOptions;
  /** Persists the cluster identity, which is durable once this resolves. Default: at once. */
  readonly identity?: (id: string) => Promise<void>;
  /** Free disk space of a node, in bytes. Default: unknown. */
  readonly freeSpace?: (id: string) => number;
  /** Creates a node's health check prober on the node's clock. Default: no active checks. */
  readonly prober?: (id: string, clock: Clock) => Required<NodeOptions>['prober'];
  readonly engineDns?: (id: string) => NodeOptions['engineDns'];
}

/** The contents of a data directory. */
interface Disk {
  readonly log: MemoryLog;
  readonly state: MemoryState;
  readonly incarnation: string;
  formed: string | undefined;
  /** Set from the loss of the log until the node is a member again with a new log. */
  lost: LostLog | undefined;
  restored: boolean;
}

export interface Running {
  readonly id: NodeId;
  readonly node: RegistryNode;
  readonly clock: PausableClock;
  readonly transport: MemoryTransport;
  readonly logStore: MemoryLogStore;
  readonly stateStore: MemoryStateStore;
}

const LIMITS: NodeLimits = {
  maxInstances: 100_000,
  dedupEntries: 10_000,
  dedupWindowMs: 600_000,
  ringChanges: 10_000,
  maxWatches: 100,
  maxPendingWrites: 1000,
};

export class MemoryCluster {
  readonly clock = new FakeClock();
  readonly network = new MemoryNetwork({ clock: this.clock });
  readonly fatals: { readonly id: string; readonly code: number; readonly reason: string }[] = [];
  /** Nodes whose log is unreadable beyond its first entry after a restart. */
  readonly corruptLogs = new Set<string>();
  /** Nodes that identify as an earlier release, with its command level. */
  readonly releases = new Map<string, number>();
  /** Overrides what a TCP connection to an address gets. By default, a stopped node refuses it. */
  readonly ports = new Map<string, ConnectResult>();
  /** Nodes that start with --replica. */
  readonly replicas = new Set<string>();
  readonly #options: MemoryClusterOptions;
  readonly #ids: readonly NodeId[];
  readonly #disks = new Map<string, Disk>();
  readonly #running = new Map<string, Running>();
  #starts = 0;

  private constructor(options: MemoryClusterOptions) {
    this.#options = options;
    this.#ids = (options.ids ?? ['n1', 'n2', 'n3']).map(nodeId);
  }

  /** Starts the nodes; `elected` waits until every one of them knows a leader and is caught up. */
  static async start(options: MemoryClusterOptions = {}): Promise<MemoryCluster> {
    const cluster = new MemoryCluster(options);
    for (const id of options.started ?? cluster.#ids) await cluster.startNode(id);
    return cluster;
  }

  static async elected(options: MemoryClusterOptions = {}): Promise<MemoryCluster> {
    const cluster = await MemoryCluster.start(options);
    await cluster.settled();
    return cluster;
  }

  /**
   * With `join`, a node with an empty disk asks to join the cluster, as with --join. With `listed`,
   * it also has --initial-members.
   */
  async startNode(
    id: string,
    how: { readonly join?: boolean; readonly listed?: boolean } = {},
  ): Promise<RegistryNode> {
    const disk = this.disk(id);
    const clock = new PausableClock(this.clock);
    const name = nodeId(id);
    const transport = this.network.transport(name, clock);
    const start = transport.start.bind(transport);
    transport.start = (handlers) =>
      start({ ...handlers, hello: () => this.#asVersion(id, handlers.hello()) });
    const logStore = new MemoryLogStore(disk.log, this.#options.log?.(id));
    if (this.corruptLogs.has(id)) {
      const read = logStore.read.bind(logStore);
      logStore.read = (from, to, maxBytes) =>
        from > 1 ? Promise.reject(new Error('rot')) : read(from, to, maxBytes);
    }
    const stateStore = new MemoryStateStore(disk.state, {
      ...this.#options.state?.(id),
      compactedIndex: disk.log.compacted.index,
    });
    const { identity = () => Promise.resolve(), heartbeatMs = 50, prober } = this.#options;
    const node = await createNode({
      self: {
        nodeId: name,
        incarnation: disk.incarnation,
        peerAddress: transport.address,
        clientAddress: `client:${id}`,
        ...(this.replicas.has(id) && { replica: true }),
      },
      clusterId: 'test',
      softwareVersion: '0.0.0',
      initialMembers: (how.join === true && how.listed !== true ? [] : this.#ids).map((member) => ({
        nodeId: member,
        peerAddress: `memory:${member}`,
      })),
      ...(how.join === true ? { join: (self) => this.#requestJoin(self) } : {}),
      logStore,
      stateStore,
      transport,
      async markFormed(uuid) {
        await identity(id);
        disk.formed = uuid;
        disk.lost = undefined;
      },
      ...(disk.lost === undefined ? {} : { replaces: disk.lost }),
      restored: () => {
        disk.restored = true;
      },
      ...this.#freeSpaceOption(id),
      tryConnect: async (address) => this.#connectTo(address),
      ...(prober === undefined ? {} : { prober: prober(id, clock) }),
      engineDns: this.#options.engineDns?.(id),
      clock,
      log: pino({ level: process.env['TEST_LOG'] ?? 'silent', name: id }),
      fatal: (code, reason) => this.fatals.push({ id, code, reason }),
      seed: (this.#options.seed ?? 1) * 1000 + ++this.#starts,
      heartbeatMs,
      electionMs: 6 * heartbeatMs,
      limits: { ...LIMITS, ...this.#options.limits },
      retention: this.#options.retention ?? {},
      holdCommandLevel: this.releases.has(id) || this.#options.holdCommandLevel === true,
      expiryBrake: this.#options.expiryBrake ?? true,
      replacesLostCluster: this.#options.replacesLostCluster ?? false,
      autopilot: this.#options.autopilot && autopilotWith(this.#options.autopilot),
      raftLimits: this.#options.raftLimits ?? {},
    });
    this.#running.set(id, { id: name, node, clock, transport, logStore, stateStore });
    return node;
  }

  #connectTo(address: string): ConnectResult {
    const isRunning = this.#running.has(address.slice(address.indexOf(':') + 1));
    return this.ports.get(address) ?? (isRunning ? 'accepted' : 'refused');
  }

  #asVersion(id: string, hello: Hello): Hello {
    const commandLevel = this.releases.get(id);
    return commandLevel === undefined ? hello : { ...hello, commandLevel, newestFrame: 35 };
  }

  #freeSpaceOption(id: string): Pick<NodeOptions, 'freeSpace'> {
    const { freeSpace } = this.#options;
    return freeSpace === undefined ? {} : { freeSpace: async () => freeSpace(id) };
  }

  async #requestJoin(self: MemberIdentity): Promise<readonly Member[]> {
    let failure: unknown = new Error('no node is running');
    for (const { id, node } of this.#running.values()) {
      if (id === self.nodeId) continue;
      try {
        return await node.changeMembers({ kind: 'add', member: { ...self, learner: true } }, {});
      } catch (error) {
        failure = error;
      }
    }
    throw failure;
  }

  /** Changes the membership through node `at`, advancing time until it completes. */
  async change(at: string, change: MemberChange): Promise<readonly string[]> {
    const members = await this.finish(this.node(at).changeMembers(change, {}));
    return names(members);
  }

  /** Starts an empty node and waits until it has caught up with the leader. */
  async join(id: string): Promise<RegistryNode> {
    const node = await this.startNode(id, { join: true });
    await this.waitForSync();
    return node;
  }

  /** Waits until every running node has applied the leader's commit index. */
  async waitForSync(limitMs = 20_000): Promise<void> {
    await this.settled(limitMs);
    const committed = this.node(defined(this.leader(), 'there is a leader')).status().commitIndex;
    const synced = (): boolean =>
      this.ids.every((id) => this.node(id).status().appliedIndex >= committed);
    await this.clock.until(synced, 'all nodes caught up', limitMs, () => this.describe());
  }

  /** The members as `at` knows them: `n1 n2 n3 n4?`, learners with a question mark. */
  members(at: string): string {
    return names(this.node(at).status().members).join(' ');
  }

  disk(id: string): Disk {
    let disk = this.#disks.get(id);
    if (disk === undefined) {
      disk = this.#newDisk(this.#newIncarnation(id), undefined);
      this.#disks.set(id, disk);
    }
    return disk;
  }

  #newIncarnation(id: string): string {
    return `${id}-life-${++this.#starts}`.padEnd(32, '0');
  }

  #newDisk(incarnation: string, lost: LostLog | undefined): Disk {
    const empty = { log: emptyMemoryLog(), state: emptyMemoryState() };
    return { ...empty, incarnation, formed: undefined, lost, restored: false };
  }

  /** Simulates a stopped node's corrupt log. `known`: the members that it can still contact. */
  loseLog(id: string, known: readonly string[] = this.#ids): void {
    const { incarnation, formed: clusterUuid = '', lost: replaces } = this.disk(id);
    const others = known.filter((other) => other !== id).map(nodeId);
    const members = others.map((other) => ({ nodeId: other, peerAddress: `memory:${other}` }));
    const damage = { found: 'the log is damaged: 1.wal, byte 512', members };
    const loss = planLogLoss(
      { incarnation, clusterUuid, replaces },
      damage,
      this.#newIncarnation(id),
    );
    if (loss.kind === 'cannotRejoin') throw new Error(loss.reason);
    this.#disks.set(id, this.#newDisk(loss.incarnation, loss.lost));
  }

  running(id: string): Running {
    return defined(this.#running.get(id), `${id} runs`);
  }

  node(id: string): RegistryNode {
    return this.running(id).node;
  }

  get ids(): readonly string[] {
    return [...this.#running.keys()];
  }

  /** Simulates kill -9: all work in flight is lost. */
  async crash(id: string): Promise<void> {
    const { clock, transport, logStore, stateStore } = this.running(id);
    this.#running.delete(id);
    clock.pause();
    logStore.crash();
    void stateStore.close();
    await transport.stop();
  }

  /** Replaces the node's disk with an empty one. */
  wipe(id: string): void {
    this.#disks.delete(id);
  }

  /** Restores a disk that the node had earlier. */
  restoreDisk(id: string, disk: Disk): void {
    this.#disks.set(id, disk);
  }

  /** The leader that all running nodes agree on, once it has applied its no-op entry. */
  leader(): string | undefined {
    const leaders = this.ids.filter((id) => this.node(id).status().role === 'leader');
    const [only] = leaders;
    return leaders.length === 1 ? only : undefined;
  }

  followers(): readonly string[] {
    return this.ids.filter((id) => id !== this.leader());
  }

  /** Waits until every running node knows the same leader and has caught up. */
  async settled(limitMs = 20_000): Promise<void> {
    const healthy = (): boolean => {
      const all = this.ids.map((id) => this.node(id).status());
      const [leader, ...others] = all.filter(({ role }) => role === 'leader');
      return (
        leader !== undefined &&
        others.length === 0 &&
        all.every(({ leaderId, caughtUp }) => leaderId === leader.nodeId && caughtUp)
      );
    };
    await this.clock.until(healthy, 'one leader known to all', limitMs, () => this.describe());
  }

  describe(): string {
    return JSON.stringify({
      nodes: this.ids.map((id) => ({ id, ...this.node(id).status(), members: undefined })),
      fatals: this.fatals,
    });
  }

  /** Advances time until the promise settles. */
  async finish<T>(promise: Promise<T>, limitMs = 20_000): Promise<T> {
    const outcome = await this.outcome(promise, limitMs);
    if ('error' in outcome) throw outcome.error;
    return outcome.value;
  }

  /** Returns the value or the RegistryError, and the elapsed milliseconds. */
  async outcome<T>(
    promise: Promise<T>,
    limitMs = 20_000,
  ): Promise<
    | { readonly value: T; readonly afterMs: number }
    | { readonly error: RegistryError; readonly afterMs: number }
  > {
    const startMs = this.clock.now();
    const box: { result?: { value: T } | { error: RegistryError } } = {};
    promise.then(
      (value) => {
        box.result = { value };
      },
      (error: unknown) => {
        if (!(error instanceof RegistryError)) throw error;
        box.result = { error };
      },
    );
    await this.clock.until(
      () => box.result !== undefined,
      'an outcome',
      limitMs,
      () => this.describe(),
    );
    return { ...defined(box.result, 'it is settled'), afterMs: this.clock.now() - startMs };
  }

  write(at: string, body: CommandBody, requestId = ''): Promise<ApplyResult> {
    return this.node(at).writes.execute(body, { requestId, actor: '', from: '' });
  }

  /** Registers an instance and waits for the result. Throws if the write fails. */
  async register(at: string, instanceId: string, more: RegisterOptions = {}): Promise<ApplyResult> {
    return this.finish(this.write(at, registration(instanceId, more), more.requestId));
  }

  async read(at: string, options: Partial<ReadOptions> = {}): Promise<number> {
    const { ageMs } = await this.finish(this.node(at).read({ ...LINEARIZABLE, ...options }));
    return ageMs;
  }

  async stop(): Promise<void> {
    const stopping = [...this.#running.values()].map(({ node }) => node.stop({ graceMs: 0 }));
    await this.finish(Promise.all(stopping));
  }
}

function names(members: readonly Member[]): readonly string[] {
  return members.map(({ nodeId: id, learner }) => `${id}${learner ? '?' : ''}`);
}

export const LINEARIZABLE: ReadOptions = {
  consistency: 'linearizable',
  minRevision: revision(0),
  maxStalenessMs: 1000,
};
