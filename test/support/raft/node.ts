// A real Raft core with a simulated host: disk, state machine and network. By default the host does
// its work at once; a test can hold back each stage and advance it by hand.
//
// A write has three stages, each in order: it becomes durable, its messages are released, and it is
// reported to the core. A crash loses the stages that have not happened.
import { assert } from '../../../src/shared/lib/assert.ts';
import type { NodeId } from '../../../src/shared/lib/ids.ts';
import type {
  CompactionPoint,
  Envelope,
  FetchRequest,
  Input,
  LogEntry,
  PersistBatch,
  Raft,
  RaftConfig,
  RaftView,
  Ready,
  RejectReason,
} from '../../../src/core/raft/index.ts';
import { Disk, type DiskContent } from './disk.ts';
import { isConfiguration } from './entries.ts';
import type { Network } from './network.ts';

/** An immutable state of the state machine, which also serves as a snapshot. */
export interface State extends CompactionPoint {
  /** The last applied entry and the state before it. */
  readonly last?: { readonly entry: LogEntry; readonly previous: State };
}

/**
 * `prompt`: writes and reports at once. `unreported`: writes at once and reports on request.
 * `stalled`: writes on request.
 */
export type DiskMode = 'prompt' | 'unreported' | 'stalled';

/** Hooks for checks and traces. Each is called before the host acts. */
export interface Observer {
  /** Must call `run`, which steps the core. */
  step?(input: Input, run: () => void): void;
  /** Called each time the host polls the core, with its Ready if it has one. */
  poll?(ready: Ready | undefined): void;
  write?(batch: PersistBatch): void;
  report?(batch: PersistBatch): void;
  send?(envelope: Envelope, afterPersist: boolean): void;
  apply?(entry: LogEntry): void;
}

export type NodeConfig = Partial<RaftConfig> & Pick<RaftConfig, 'seed'>;

interface Write {
  /** Undefined if only messages or a snapshot wait for the earlier batches. */
  readonly batch: PersistBatch | undefined;
  readonly messages: readonly Envelope[];
  readonly snapshot: State | undefined;
  readonly dueTick: number;
}

export class RaftNode {
  readonly id: NodeId;
  readonly disk: Disk;
  observer: Observer = {};
  /** Undefined while the node is stopped. */
  raft: Raft | undefined;
  /** The number of starts so far. */
  starts = 0;
  /** Survives a restart, unless it is rolled back. */
  state: State;
  diskMode: DiskMode = 'prompt';
  /** The latency of a sync. Writes during a sync share the next one (group commit). */
  syncTicks = 0;
  /** While set, committed entries wait for `applyNext`. */
  slowApply = false;
  /** While set, fetches wait for `nextFetch`. */
  slowFetch = false;
  /** The node that the core wants a snapshot from. */
  pullFrom: NodeId | undefined;
  pending: Write[] = [];
  unreported: PersistBatch[] = [];
  fetches: FetchRequest[] = [];
  /** The results of proposals and reads, by token. */
  readonly appended = new Map<number, number>();
  readonly reads = new Map<number, number>();
  readonly rejected = new Map<number, RejectReason>();
  readonly #network: Network;
  #ticks = 0;
  #unreleased: (readonly Envelope[])[] = [];
  #toApply: LogEntry[] = [];
  /** The last snapshot received. It is durable, but may not be installed yet. */
  #staged: State | undefined;
  #toInstall: State | undefined;

  constructor(id: NodeId, network: Network, content: DiskContent) {
    this.id = id;
    this.#network = network;
    this.disk = new Disk(content);
    this.state = this.disk.compacted;
  }

  /** The core of a running node. */
  get core(): Raft {
    if (!this.raft) throw new Error(`${this.id} is stopped`);
    return this.raft;
  }

  view(): RaftView {
    return this.core.view();
  }

  /** Starts the core from the durable state. Call `settle` to process its first Ready. */
  start(config: NodeConfig): void {
    this.stop();
    const staged = this.#staged;
    if (staged?.index === this.disk.compacted.index && staged.index > this.state.index) {
      this.state = staged;
    }
    this.#staged = undefined;
    this.starts += 1;
    this.diskMode = 'prompt';
    this.slowApply = false;
    this.raft = this.disk.open({ ...config, id: this.id }, this.state.index);
  }

  /** Crashes the process. */
  stop(): void {
    this.raft = undefined;
    this.pending = [];
    this.unreported = [];
    this.fetches = [];
    this.#unreleased = [];
    this.#toApply = [];
    this.#toInstall = undefined;
  }

  /** Discards the state after `index`, as a crash does with state that was not flushed. */
  rollBack(index: number): void {
    while (this.state.last && this.state.index > index) this.state = this.state.last.previous;
    this.#staged = undefined;
  }

  /** Steps the core without processing its output. */
  input(input: Input): void {
    const { core, observer } = this;
    if (observer.step) observer.step(input, () => core.step(input));
    else core.step(input);
  }

  step(input: Input): void {
    this.input(input);
    this.settle();
  }

  /** Advances the clocks of the disk and the core. */
  tick(): void {
    this.#ticks += 1;
    this.settle();
    this.step({ kind: 'tick' });
  }

  /** Processes Readys and does all work that is not held back. */
  settle(): void {
    while (this.raft) {
      const ready = this.raft.hasReady() ? this.raft.takeReady() : undefined;
      this.observer.poll?.(ready);
      if (ready) this.#accept(ready);
      if (!this.#runDisk() && !this.#runStateMachine() && !ready) return;
    }
  }

  /** Completes all pending writes, regardless of the disk mode. */
  persist(): void {
    this.completeWrites(this.pending.length);
    this.releaseMessages(this.#unreleased.length);
    this.reportWrites(this.unreported.length);
    this.settle();
  }

  /** Makes the oldest `count` writes durable. */
  completeWrites(count: number): void {
    for (const { batch, messages, snapshot } of this.pending.splice(0, count)) {
      if (batch) {
        this.observer.write?.(batch);
        this.disk.write(batch);
        this.unreported.push(batch);
      }
      this.#unreleased.push(messages);
      this.#toInstall = snapshot ?? this.#toInstall;
    }
  }

  /** Sends the messages of the oldest `count` durable writes. */
  releaseMessages(count: number): void {
    for (const messages of this.#unreleased.splice(0, count)) this.#send(messages, true);
  }

  /** Reports the oldest `count` durable batches to the core in one completion. */
  reportWrites(count: number): void {
    const batches = this.unreported.splice(0, count);
    for (const batch of batches) this.observer.report?.(batch);
    const last = batches.at(-1);
    if (last) this.input({ kind: 'persisted', sequence: last.sequence, term: last.term });
  }

  /** Applies the oldest committed entry. Returns false if there is none. */
  applyNext(): boolean {
    const entry = this.#toApply.shift();
    if (!entry) return false;
    this.observer.apply?.(entry);
    const { index, term, payload } = entry;
    const previous = this.state;
    assert(index === previous.index + 1, 'entries are applied in order');
    const configuration = isConfiguration(entry) ? { index, payload } : previous.configuration;
    this.#advance({ index, term, configuration, last: { entry, previous } });
    return true;
  }

  /** Reads the entries of the oldest fetch. Returns the input for the core, if there are any. */
  nextFetch(): Input | undefined {
    const request = this.fetches.shift();
    if (!request) return undefined;
    const entries = this.disk.read(request);
    return entries.length > 0 ? { kind: 'fetched', ticket: request.ticket, entries } : undefined;
  }

  /** Completes the transfer of a snapshot. */
  receiveSnapshot(snapshot: State): void {
    const { index, term, configuration } = snapshot;
    this.pullFrom = undefined;
    this.#staged = snapshot;
    this.step({ kind: 'snapshotReceived', index, term, configuration });
  }

  #accept(ready: Ready): void {
    const { persist: batch, sendAfterPersist: messages, install } = ready;
    if (batch || install || messages.length > 0) {
      // A batch waits for the sync in progress and then for its own.
      const syncedTick = (this.pending[0]?.dueTick ?? this.#ticks) + (batch ? this.syncTicks : 0);
      const dueTick = Math.max(syncedTick, this.pending.at(-1)?.dueTick ?? 0);
      this.pending.push({ batch, messages, snapshot: install && this.#staged, dueTick });
    }
    this.#send(ready.sendNow, false);
    this.#toApply.push(...ready.committed);
    this.fetches.push(...ready.fetch);
    this.pullFrom = ready.pullSnapshotFrom ?? this.pullFrom;
    for (const { token, index } of ready.appended) this.appended.set(token, index);
    for (const { token, index } of ready.reads) this.reads.set(token, index);
    for (const { token, reason } of ready.rejected) this.rejected.set(token, reason);
  }

  #send(envelopes: readonly Envelope[], afterPersist: boolean): void {
    for (const envelope of envelopes) {
      this.observer.send?.(envelope, afterPersist);
      this.#network.send({ from: this.id, to: envelope.to, message: envelope.message });
    }
  }

  /** Returns false if there was nothing to do. */
  #runDisk(): boolean {
    if (this.diskMode === 'stalled') return false;
    const due = this.pending.findLastIndex(({ dueTick }) => dueTick <= this.#ticks) + 1;
    const reports = this.diskMode === 'prompt';
    if (due + this.#unreleased.length + (reports ? this.unreported.length : 0) === 0) return false;
    this.completeWrites(due);
    this.releaseMessages(this.#unreleased.length);
    if (reports) this.reportWrites(this.unreported.length);
    return true;
  }

  /** Applies an entry, installs a snapshot or serves a fetch. Returns false if there is none. */
  #runStateMachine(): boolean {
    if (!this.slowApply && this.applyNext()) return true;
    const snapshot = this.#toInstall;
    this.#toInstall = undefined;
    if (snapshot) {
      this.#advance(snapshot);
      return true;
    }
    if (this.slowFetch || this.fetches.length === 0) return false;
    const fetched = this.nextFetch();
    if (fetched) this.input(fetched);
    return true;
  }

  #advance(state: State): void {
    this.state = state;
    this.input({ kind: 'applied', index: state.index });
  }
}
