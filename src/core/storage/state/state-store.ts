// The persisted state machine on LevelDB (docs/design/storage.md). It saves replaying the whole log
// at startup, and preserves the effect of entries that were compacted away. Contents that fail
// verification are never used.
import type { Logger } from 'pino';
import { assert, InvariantError } from '../../../shared/lib/assert.ts';
import { type LogIndex, logIndex } from '../../../shared/lib/ids.ts';
import { messageOf, OutOfSpace } from '../../../shared/lib/errors.ts';
import { UnknownFormatError } from '../../../shared/lib/unknown-format.ts';
import type {
  SnapshotHeader,
  SnapshotStage,
  StateBatch,
  StoredState,
  StateSnapshot,
  StateStore,
} from '../../ports/ports.ts';
import type { StateHasher, RegistryLoader } from '../../registry/index.ts';
import { DataDirError, DiskError, isShortage } from '../errors.ts';
import { decodeMeta, encodeMeta, metaKey, recordKey } from './keys.ts';
import { discardStaged, type LevelStage, openStage, type StageContext } from './snapshot-stage.ts';
import { listQuarantined, dropQuarantined } from './quarantine.ts';
import { type Database, databaseAt } from './state-database.ts';
import { bytesUnder, stateFiles, type StateFiles, statePaths } from './state-files.ts';
import { detectCrash as detectCrashInChild } from './state-probe.ts';
import { openRecovered, type RecoveredState } from './state-recovery.ts';
import { openSnapshot } from './state-snapshot.ts';
import { retryOnFileLimit } from '../wal/wal-files.ts';

export interface StateStoreOptions {
  /**
   * The order-independent hash over all records, the revision and the registry time
   * (src/core/registry).
   */
  readonly stateHasher: () => StateHasher;
  /** If set, the stored state contains the loaded registry instead of raw records. */
  readonly createLoader?: () => RegistryLoader;
  /** The node's incarnation. Another node's state is not used. Default ''. */
  readonly owner?: string;
  /**
   * The compaction point of the log on disk. A snapshot received for this index but not yet
   * installed is installed on open. Default 0.
   */
  readonly compactedIndex?: LogIndex;
  readonly log?: Logger;
  /** Defaults to the real file system. */
  readonly files?: StateFiles;
  /**
   * Checks whether reading the directory crashes a process. By default, spawns a child to find out.
   */
  readonly detectCrash?: (directory: string) => Promise<string | undefined>;
}

// Each open snapshot keeps LevelDB from dropping overwritten values.
const maxSnapshots = 5;

/**
 * Opens the state in `directory`, or an empty one if verification fails. The failed state is
 * removed if the log can rebuild it, and quarantined otherwise (quarantine.ts).
 * @throws DataDirError (exit code 11) if too many states are already quarantined.
 * @throws DiskError if even an empty store cannot be created.
 * @throws UnknownFormatError, without changing anything, if a later version wrote it.
 */
export async function openStateStore(
  directory: string,
  options: StateStoreOptions,
): Promise<StateStore> {
  const { owner = '', compactedIndex = logIndex(0), files = stateFiles, log } = options;
  const { stateHasher, createLoader, detectCrash = detectCrashInChild } = options;
  const paths = statePaths(directory);
  const base = { owner, files, stateHasher, paths, detectCrash };
  try {
    await files.makeDirectory(paths.parent);
    const found = await openRecovered(paths, { ...base, createLoader, compactedIndex, log });
    return new LevelStateStore(base, found);
  } catch (error) {
    const isKnown = error instanceof UnknownFormatError || error instanceof DataDirError;
    if (error instanceof InvariantError || isKnown) throw error;
    throw new DiskError('Opening the state store', error);
  }
}

function outOfSpace(action: string, cause: unknown): OutOfSpace {
  return new OutOfSpace(`${action} is postponed: ${messageOf(cause)}`, { cause });
}

type StoreContext = Pick<StageContext, 'paths' | 'files' | 'owner' | 'stateHasher'>;

class LevelStateStore implements StateStore {
  readonly atOpen: StoredState;
  readonly discarded: string | undefined;
  readonly #base: StoreContext;
  #database: Database;
  /** The applied index of the last written batch. */
  #appliedIndex: LogIndex;
  #writing = false;
  #installing: Promise<void> | undefined;
  #syncing: Promise<void> | undefined;
  #stage: LevelStage | undefined;
  /** The database must be reopened before the next write. */
  #needsReopen = false;
  #snapshots = 0;
  /** Incremented when the database is reopened or replaced, which invalidates open snapshots. */
  #generation = 0;
  #failure: DiskError | undefined;
  #quarantineReason: string | undefined;

  constructor(
    base: StoreContext,
    { database, atOpen, discarded, quarantineReason }: RecoveredState,
  ) {
    this.#base = base;
    this.#database = database;
    this.#appliedIndex = atOpen.appliedIndex;
    this.#quarantineReason = quarantineReason;
    this.atOpen = atOpen;
    this.discarded = discarded;
  }

  get quarantineReason(): string | undefined {
    return this.#quarantineReason;
  }

  async write(batch: StateBatch): Promise<void> {
    assert(!this.#writing, 'one state batch is written at a time');
    assert(this.#installing === undefined, 'a write must not overlap a snapshot install');
    this.#writing = true;
    try {
      const { appliedIndex, appliedTerm, configuration, meta } = batch;
      const { owner } = this.#base;
      const encodedMeta = encodeMeta({ appliedIndex, appliedTerm, owner, configuration, meta });
      await this.#onDisk('Writing the state store', async () => {
        if (this.#needsReopen) await this.#recover();
        // Use a chained batch: with an array of operations, each one costs five times as much and
        // has its own V8 hidden class.
        const writeBatch = this.#database.batch();
        for (const { key, value } of batch.records) {
          if (value === undefined) writeBatch.del(recordKey(key));
          else writeBatch.put(recordKey(key), value);
        }
        await writeBatch.put(metaKey, encodedMeta).write({ sync: true });
      });
      this.#appliedIndex = appliedIndex;
    } catch (error) {
      this.#needsReopen = true;
      throw error;
    } finally {
      this.#writing = false;
    }
  }

  /**
   * Reopens LevelDB after a failed write. A partial write leaves a torn record at the end of
   * LevelDB's own log, and a failed LevelDB compaction makes it reject further writes. Reopening
   * clears both, and must not lose any acknowledged write.
   */
  async #recover(): Promise<void> {
    this.#generation += 1;
    await this.#database.close();
    this.#database = databaseAt(this.#base.paths.current);
    await this.#database.open();
    const value = await this.#database.get(metaKey);
    const found = value === undefined ? undefined : decodeMeta(value);
    if ((found?.appliedIndex ?? 0) < this.#appliedIndex) {
      throw new Error(
        `after a full disk, the reopened store no longer reaches entry ${this.#appliedIndex}`,
      );
    }
    this.#needsReopen = false;
  }

  async read(keys: readonly string[]): Promise<readonly (Uint8Array | undefined)[]> {
    for (;;) {
      while (this.#installing !== undefined) await this.#installing;
      if (this.#failure !== undefined) throw this.#failure;
      const generation = this.#generation;
      try {
        return await retryOnFileLimit(() => this.#database.getMany(keys.map(recordKey)));
      } catch (error) {
        // Retry if the database was closed concurrently, to reopen it or to install a snapshot.
        if (generation === this.#generation) throw new DiskError('Reading the state store', error);
      }
    }
  }

  // Syncs the directory. LevelDB syncs its log file, but syncs the directory only when it starts a
  // new manifest, so a power failure could lose a whole file of synced batches.
  async sync(): Promise<LogIndex> {
    while (this.#installing !== undefined) await this.#installing;
    const syncedIndex = this.#appliedIndex;
    const { files, paths } = this.#base;
    this.#syncing = this.#onDisk('Syncing the state store', () =>
      files.syncDirectory(paths.current),
    );
    await this.#syncing;
    return syncedIndex;
  }

  async bytes(): Promise<number> {
    const { files, paths } = this.#base;
    const { current, incoming, old } = paths;
    const unverified = await listQuarantined(files, paths, 'doubted');
    const foreign = await listQuarantined(files, paths, 'foreign');
    const all = [current, incoming, old, ...unverified, ...foreign];
    const sizes = await Promise.all(all.map(bytesUnder));
    return sizes.reduce((sum, size) => sum + size, 0);
  }

  async snapshot(): Promise<StateSnapshot> {
    while (this.#installing !== undefined) await this.#installing;
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#snapshots >= maxSnapshots) {
      throw new Error(`no more than ${maxSnapshots} state snapshots may be open at a time`);
    }
    this.#snapshots += 1;
    let counted = true;
    const release = (): void => {
      if (counted) this.#snapshots -= 1;
      counted = false;
    };
    try {
      const generation = this.#generation;
      const ended = (): boolean => generation !== this.#generation;
      const view = await openSnapshot(this.#database);
      return {
        header: view.header,
        get ended() {
          return ended();
        },
        read: (after, maxBytes) => view.read(after, maxBytes),
        close: () => view.close().finally(release),
      };
    } catch (error) {
      release();
      throw error;
    }
  }

  async stage(header: SnapshotHeader): Promise<SnapshotStage> {
    while (this.#installing !== undefined) await this.#installing;
    await this.#stage?.close();
    const { files, paths } = this.#base;
    await this.#onDisk('Removing a snapshot', () => discardStaged(files, paths));
    const stage = await openStage(
      {
        ...this.#base,
        onDisk: (action, run) => this.#onDisk(action, run),
        reopen: (swap, installed) => this.#reopen(swap, installed),
      },
      header,
    );
    this.#stage = stage;
    return stage;
  }

  async #reopen(swap: () => Promise<void>, { index }: SnapshotHeader): Promise<void> {
    assert(!this.#writing, 'a write must not overlap a snapshot install');
    this.#installing = this.#onDisk('Installing a snapshot', async () => {
      await this.#syncing;
      // Closing also invalidates open snapshots of the old state.
      this.#generation += 1;
      await this.#database.close();
      // The leader's snapshot supersedes every quarantined state.
      await dropQuarantined(this.#base.files, this.#base.paths);
      this.#quarantineReason = undefined;
      await swap();
      this.#database = databaseAt(this.#base.paths.current);
      this.#appliedIndex = index;
      // Opening needs disk space. On a shortage, the installed files stay and the open is retried
      // later.
      this.#needsReopen = await this.#database.open().then(
        () => false,
        (error: unknown) => {
          if (isShortage(error)) return true;
          throw error;
        },
      );
    });
    await this.#installing;
    this.#installing = undefined;
  }

  /**
   * Runs a disk operation. A failure makes the store permanently unusable, because the disk
   * contents are then unknown. A resource shortage such as a full disk does not count as a failure.
   */
  async #onDisk<T>(action: string, run: () => Promise<T>): Promise<T> {
    if (this.#failure !== undefined) throw this.#failure;
    try {
      return await run();
    } catch (error) {
      if (isShortage(error)) throw outOfSpace(action, error);
      this.#failure ??= new DiskError(action, error);
      throw this.#failure;
    }
  }

  async close(): Promise<void> {
    await this.#installing?.catch(() => undefined);
    await this.#stage?.close();
    // Ends open snapshots, so that a backup in progress does not report a disk error.
    this.#generation += 1;
    await this.#database.close();
  }
}
