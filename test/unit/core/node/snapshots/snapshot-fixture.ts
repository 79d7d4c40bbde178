// A snapshot source and a receiver, with a link that a test can cut, corrupt and slow down.
import { logIndex, nodeId, term } from '../../../../../src/shared/lib/ids.ts';
import type {
  PeerFrame,
  SnapshotChunk,
  SnapshotRequest,
} from '../../../../../src/core/ports/peer-protocol.ts';
import type { Configuration } from '../../../../../src/core/raft/index.ts';
import { SnapshotPull } from '../../../../../src/core/node/snapshots/snapshot-pull.ts';
import { SnapshotSource } from '../../../../../src/core/node/snapshots/snapshot-source.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import {
  emptyMemoryState,
  type MemoryStateOptions,
  MemoryStateStore,
} from '../../../../support/memory-state-store.ts';
import { type Catalogue, createCatalogue } from '../catalogue.ts';
import { nodeOf } from '../node-of.ts';

export const SOURCE = nodeId('n1');
export const OTHER = nodeId('n3');
const RECEIVER = nodeId('n2');
const CLUSTER = { clusterId: 'test', clusterUuid: '0123456789abcdef0123456789abcdef' };
const configuration: Configuration = { index: logIndex(1), payload: new Uint8Array([1, 2, 3]) };
const quiet = { info: () => undefined, warn: () => undefined };
const eventOf = (fields: object): string => ('event' in fields ? String(fields.event) : '');

/** Transforms a chunk in transit. Returning undefined drops it. */
export type Mangle = (chunk: SnapshotChunk) => SnapshotChunk | undefined;

export class SourceNode {
  readonly catalogue: Catalogue = createCatalogue();
  readonly state = emptyMemoryState();
  readonly store = new MemoryStateStore(this.state);
  source: SnapshotSource;
  readonly failures: unknown[] = [];
  compacted = logIndex(0);
  #index = 0;
  readonly #clock: FakeClock;

  constructor(clock: FakeClock, firstId = 1000) {
    this.#clock = clock;
    this.source = this.newSource(firstId);
  }

  /** Creates the source as it would be after a restart. */
  newSource(firstId: number): SnapshotSource {
    const compacted = () => this.compacted;
    const node = nodeOf({
      clock: this.#clock,
      stateStore: this.store,
      options: CLUSTER,
      peers: CLUSTER,
      core: {
        get compactedIndex() {
          return compacted();
        },
      },
      firstId,
      log: quiet,
      fatal: (_code, reason, cause) => void this.failures.push(cause ?? reason),
    });
    return new SnapshotSource(node, { chunkBytes: 1000, idleSnapshotMs: 30_000 });
  }

  /** Registers `count` instances and writes the state at an index ten higher than before. */
  async fill(count: number, prefix = 'i'): Promise<void> {
    for (let i = 0; i < count; i++) this.catalogue.register({ id: `${prefix}-${i}`, padding: 100 });
    this.#index += 10;
    const { registry } = this.catalogue;
    await this.store.write({
      records: registry.takeDirty(),
      appliedIndex: logIndex(this.#index),
      appliedTerm: 2,
      configuration,
      meta: registry.meta(),
    });
  }
}

export class TransferFixture {
  readonly clock = new FakeClock();
  readonly nodes = new Map([
    [SOURCE, new SourceNode(this.clock)],
    [OTHER, new SourceNode(this.clock, 900_000)],
  ]);
  readonly target: MemoryStateStore;
  readonly requests: SnapshotRequest[] = [];
  readonly pull: SnapshotPull;
  readonly state = emptyMemoryState();
  /** The receiver's log events. */
  readonly events: string[] = [];
  appliedIndex = logIndex(0);
  mangle: Mangle = (chunk) => chunk;
  /** Drops all frames in both directions. */
  cut = false;
  clusterUuid = CLUSTER.clusterUuid;

  constructor(options: MemoryStateOptions = {}) {
    this.target = new MemoryStateStore(this.state, options);
    const clusterUuid = () => this.clusterUuid;
    const appliedIndex = () => this.appliedIndex;
    const note = (fields: object): void => void this.events.push(eventOf(fields));
    this.pull = new SnapshotPull(
      nodeOf({
        clock: this.clock,
        stateStore: this.target,
        options: CLUSTER,
        peers: {
          connectedPeers: [],
          get clusterUuid() {
            return clusterUuid();
          },
        },
        outbox: { add: (to, frame) => this.#send(to, frame) },
        applier: {
          get index() {
            return appliedIndex();
          },
        },
        core: { wake: () => undefined },
        firstId: 50,
        log: { info: note, warn: note },
      }),
    );
  }

  node(id = SOURCE): SourceNode {
    const node = this.nodes.get(id);
    if (node === undefined) throw new Error(`no ${id}`);
    return node;
  }

  /** Advances time tick by tick, with the core repeatedly requesting a snapshot. */
  async run(ms: number, from = SOURCE): Promise<void> {
    for (let passed = 0; passed < ms; passed += 10) {
      if (this.pull.offer() !== undefined) {
        this.offered = true;
        return;
      }
      if (passed % 100 === 0) this.pull.onNeeded(from);
      this.pull.tick(this.clock.now());
      for (const { source } of this.nodes.values()) source.tick(this.clock.now());
      await this.clock.advance(10);
    }
  }

  offered = false;

  /** Installs a complete snapshot as the core and the engine would. */
  async install(): Promise<void> {
    const index = logIndex(this.state.sealed?.header.index ?? 0);
    this.pull.onAccepted({ index, term: term(2) });
    const pulled = this.pull.installing;
    if (pulled === undefined) throw new Error('nothing was pulled');
    await pulled.stage.install();
    this.pull.onInstalled();
  }

  #send(to: typeof SOURCE, frame: PeerFrame): void {
    if (frame.kind !== 'snapshotRequest') throw new Error('unexpected frame');
    this.requests.push(frame);
    if (this.cut) return;
    this.node(to).source.serve(RECEIVER, frame, (chunk) => {
      const arrived = this.cut ? undefined : this.mangle(chunk);
      if (arrived !== undefined) this.clock.defer(() => this.pull.onChunk(to, arrived));
    });
  }
}
