// Write-behind persistence of the state machine, after writes are acknowledged. Each synced batch
// holds all changes since the previous one and their applied index. One batch is in flight at a
// time.
//
// The store is never ahead of this node's own log: a quorum can commit an entry that this disk does
// not have yet, and a state ahead of the log would be mistaken for a lost log. The dirty set holds
// each record once, so it is bounded by the registry's size and applying never waits for the store.
import { assert } from '../../../shared/lib/assert.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import type { LogIndex } from '../../../shared/lib/ids.ts';
import { OutOfSpace } from '../../../shared/lib/errors.ts';
import type { StateBatch } from '../../ports/ports.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Applier } from './applier.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';

interface Context extends Pick<Environment, 'clock' | 'registry' | 'stateStore' | 'log' | 'fatal'> {
  readonly applier: Applier;
  readonly core: RaftHandle;
}

/**
 * The interval between batches. Changes to one record in between are coalesced; the log has them
 * all.
 */
const INTERVAL_MS = 1000;
/** With this many dirty records, the shorter interval applies, so that no batch takes long. */
const MANY_RECORDS = 200;
const BUSY_INTERVAL_MS = 100;
/** The retry interval while the disk is full. The log retains everything meanwhile. */
const DISK_FULL_RETRY_MS = 1000;

export class StateFlusher {
  readonly #node: Context;
  #flushedIndex: number;
  #startedMs = Number.NEGATIVE_INFINITY;
  #notBeforeMs = Number.NEGATIVE_INFINITY;
  #outOfSpace = false;
  /** A batch taken from the registry, waiting for the log to be durable up to its index. */
  #staged: StateBatch | undefined;
  /** The batch being written. */
  #inFlight: StateBatch | undefined;
  #writing: Promise<void> | undefined;
  #replacing: Promise<void> | undefined;
  #stopped = false;

  constructor(node: Context) {
    this.#node = node;
    this.#flushedIndex = node.stateStore.atOpen.appliedIndex;
  }

  /** The index up to which the state is on disk. */
  get flushedIndex(): number {
    return this.#flushedIndex;
  }

  get hasBacklog(): boolean {
    return this.#node.registry.dirtyCount >= MANY_RECORDS;
  }

  /** Whether the last batch failed for lack of disk space. It is retried. */
  get outOfSpace(): boolean {
    return this.#outOfSpace;
  }

  /**
   * Returns the values of those `keys` that are in the staged or in-flight batch, and so may not be
   * on disk yet.
   */
  unwritten(keys: ReadonlySet<string>): ReadonlyMap<string, Uint8Array> {
    const found = new Map<string, Uint8Array>();
    for (const batch of [this.#inFlight, this.#staged]) {
      for (const { key, value } of batch?.records ?? []) {
        if (value !== undefined && keys.has(key)) found.set(key, value);
      }
    }
    return found;
  }

  tick(): void {
    if (this.#writing !== undefined || this.#replacing !== undefined || this.#stopped) return;
    if (this.#node.clock.now() < this.#notBeforeMs) return;
    if (this.#staged === undefined && this.#isDue()) this.#stage();
    if (this.#staged !== undefined) void this.#write();
  }

  /** Makes the next batch due now, for a caller that waits for the applied state. */
  flushSoon(): void {
    this.#startedMs = Number.NEGATIVE_INFINITY;
    this.tick();
  }

  /** Writes everything that is applied and in the log. Resolves once it is on disk. */
  async flush(): Promise<void> {
    await this.#writing;
    await this.#replacing;
    for (let round = 0; round < 2 && !this.#stopped; round++) {
      if (this.#replacing !== undefined) return this.#replacing;
      if (this.#staged === undefined) this.#stage();
      await this.#write();
    }
  }

  /**
   * Replaces the store's content with a snapshot at `index`. Nothing is written while `install`
   * runs, and the staged batch is dropped. The registry is replaced before anything is applied
   * again.
   */
  async replace(index: LogIndex, install: () => Promise<void>): Promise<void> {
    assert(index > this.#flushedIndex, 'a snapshot is newer than the state on disk');
    assert(this.#replacing === undefined, 'one snapshot is installed at a time');
    const replaced = Promise.withResolvers<void>();
    this.#replacing = replaced.promise;
    this.#staged = undefined;
    try {
      await this.#writing;
      // A write that failed on a full disk may have staged its batch again.
      this.#staged = undefined;
      if (this.#stopped) return;
      await install();
      this.#flushedIndex = index;
      // The batch that failed for lack of space is obsolete, so nothing is waiting for space.
      this.#outOfSpace = false;
    } finally {
      this.#replacing = undefined;
      replaced.resolve();
    }
  }

  /** Stops all writes after the node has failed. */
  stop(): void {
    this.#stopped = true;
  }

  #isDue(): boolean {
    const intervalMs = this.hasBacklog ? BUSY_INTERVAL_MS : INTERVAL_MS;
    return this.#node.clock.now() >= this.#startedMs + intervalMs;
  }

  #stage(): void {
    const { registry, applier } = this.#node;
    const { index, term, configuration } = applier.point;
    if (index <= this.#flushedIndex) return;
    const records = registry.takeDirty();
    this.#staged = {
      records,
      appliedIndex: index,
      appliedTerm: term,
      configuration,
      meta: registry.meta(),
    };
  }

  async #write(): Promise<void> {
    const batch = this.#staged;
    if (batch === undefined || batch.appliedIndex > this.#node.core.persistedIndex) return;
    assert(batch.appliedIndex > this.#flushedIndex, 'the state on disk only moves forward');
    this.#staged = undefined;
    this.#inFlight = batch;
    this.#startedMs = this.#node.clock.now();
    this.#writing = this.#node.stateStore.write(batch).then(
      () => {
        this.#flushedIndex = batch.appliedIndex;
        if (!this.#outOfSpace) return;
        this.#node.log.info({ event: 'state_written_again' });
        this.#outOfSpace = false;
        // The retried batch is old, so the next one is due already.
        this.#startedMs = Number.NEGATIVE_INFINITY;
      },
      (error: unknown) => {
        if (error instanceof OutOfSpace) return this.#postpone(batch, error);
        this.#stopped = true;
        // After a failed write, the data directory can no longer be trusted.
        this.#node.fatal(EXIT.diskError, 'the state store could not be written', error);
      },
    );
    await this.#writing;
    this.#writing = undefined;
    this.#inFlight = undefined;
  }

  #postpone(batch: StateBatch, error: OutOfSpace): void {
    const { clock, log } = this.#node;
    if (!this.#outOfSpace) {
      log.warn({ event: 'state_not_written', applied_index: batch.appliedIndex, err: error });
    }
    this.#outOfSpace = true;
    this.#staged = batch;
    this.#notBeforeMs = clock.now() + DISK_FULL_RETRY_MS;
  }
}
