// Stages a snapshot received from a peer (SnapshotStage). It is written to a separate LevelDB
// directory, sealed with a marker file once complete and durable, and swapped in by renames.
import { join } from 'node:path';
import { assert } from '../../../shared/lib/assert.ts';
import type { SnapshotHeader, SnapshotStage } from '../../ports/ports.ts';
import type { StateHasher, StoredRecord } from '../../registry/index.ts';
import { encodeMeta, metaKey, recordKey } from './keys.ts';
import { removeMarker, writeMarker } from './sealed-marker.ts';
import { databaseAt, type Database } from './state-database.ts';
import type { StateFiles, StatePaths } from './state-files.ts';
import { verifySnapshot } from './state-validation.ts';

export interface StageContext {
  readonly paths: StatePaths;
  readonly files: StateFiles;
  /** This node's incarnation. */
  readonly owner: string;
  readonly stateHasher: () => StateHasher;
  /**
   * Runs a disk operation. An error counts as a disk failure, after which the store is not trusted.
   */
  readonly onDisk: <T>(action: string, run: () => Promise<T>) => Promise<T>;
  /** Closes the database, runs `swap` and reopens it. */
  readonly reopen: (swap: () => Promise<void>, header: SnapshotHeader) => Promise<void>;
}

/**
 * Removes the staged snapshot. The marker is removed first, so that it never describes a different
 * or partial snapshot.
 */
export async function discardStaged(files: StateFiles, paths: StatePaths): Promise<void> {
  await removeMarker(files, paths);
  await files.remove(paths.incoming);
}

/**
 * Replaces the current state with the sealed snapshot. The next open completes an interrupted swap:
 * while the marker exists, the snapshot is at `incoming` or `current`.
 */
export async function swapStates(files: StateFiles, paths: StatePaths): Promise<void> {
  await files.remove(paths.old);
  await files.rename(paths.current, paths.old);
  await files.syncDirectory(paths.parent);
  await files.rename(paths.incoming, paths.current);
  await files.syncDirectory(paths.parent);
  await removeMarker(files, paths);
  await files.remove(paths.old);
}

/** Starts receiving a snapshot. Any previously staged one must have been discarded. */
export async function openStage(
  context: StageContext,
  header: SnapshotHeader,
): Promise<LevelStage> {
  const database = databaseAt(context.paths.incoming);
  await context.onDisk('Preparing the snapshot directory', async () => {
    await context.files.makeDirectory(context.paths.incoming);
    await database.open();
  });
  return new LevelStage(context, header, database);
}

export class LevelStage implements SnapshotStage {
  readonly #context: StageContext;
  readonly #header: SnapshotHeader;
  readonly #database: Database;
  readonly #hasher: StateHasher;
  #count = 0;
  #phase: 'open' | 'busy' | 'sealed' | 'ended' = 'open';
  /** The operation in flight, awaited before the database is closed. */
  #running: Promise<void> = Promise.resolve();

  constructor(context: StageContext, header: SnapshotHeader, database: Database) {
    this.#context = context;
    this.#header = header;
    this.#database = database;
    this.#hasher = context.stateHasher();
  }

  add(records: readonly StoredRecord[]): Promise<void> {
    return this.#run('open', 'open', async () => {
      // Use a chained batch: an array of operations costs twice as much, mostly in the native
      // binding. Nothing is synced before the seal.
      const batch = this.#database.batch();
      for (const record of records) {
        assert(record.value !== undefined, 'a snapshot must not contain deletions');
        batch.put(recordKey(record.key), record.value);
        this.#hasher.add(record);
      }
      this.#count += records.length;
      await this.#context.onDisk('Staging a snapshot', () => batch.write());
    });
  }

  seal(): Promise<void> {
    return this.#run('open', 'sealed', async () => {
      const { index, term, configuration, meta } = this.#header;
      verifySnapshot(this.#hasher, this.#count, meta);
      const { files, paths, owner, onDisk } = this.#context;
      await onDisk('Sealing a snapshot', async () => {
        const state = { appliedIndex: index, appliedTerm: term, owner, configuration, meta };
        await this.#database.put(metaKey, encodeMeta(state));
        await this.#database.close();
        // Sync every file: LevelDB syncs only some, and the sealed snapshot must be entirely on
        // disk.
        for (const name of await files.list(paths.incoming)) {
          await files.syncFile(join(paths.incoming, name));
        }
        await files.syncDirectory(paths.incoming);
        await writeMarker(files, paths, { index, term, hash: meta.hash, owner });
      });
    });
  }

  install(): Promise<void> {
    const { files, paths, reopen } = this.#context;
    return this.#run('sealed', 'ended', () => reopen(() => swapStates(files, paths), this.#header));
  }

  async discard(): Promise<void> {
    if (!(await this.close())) return;
    const { files, paths, onDisk } = this.#context;
    await onDisk('Removing a snapshot', () => discardStaged(files, paths));
  }

  /**
   * Closes the database without removing files; the next open decides what to keep. Returns false
   * if the stage has already ended.
   */
  async close(): Promise<boolean> {
    await this.#running.catch(() => undefined);
    if (this.#phase === 'ended') return false;
    this.#phase = 'ended';
    await this.#database.close();
    return true;
  }

  /**
   * Runs `step` as the transition from phase `from` to phase `to`. If it fails, as on a snapshot
   * mismatch, the phase stays `from`. A disk error also fails the whole store.
   */
  async #run(
    from: 'open' | 'sealed',
    to: 'open' | 'sealed' | 'ended',
    step: () => Promise<void>,
  ): Promise<void> {
    assert(this.#phase === from, `snapshot stage is ${this.#phase}, expected ${from}`);
    this.#phase = 'busy';
    this.#running = step();
    let next: 'open' | 'sealed' | 'ended' = from;
    try {
      await this.#running;
      next = to;
    } finally {
      this.#phase = next;
    }
  }
}
