// A point-in-time view of the state store (StateSnapshot), built on LevelDB's explicit snapshots.
// Each read is a separate scan, so reads are repeatable.
import { term } from '../../../shared/lib/ids.ts';
import type { StateSnapshot } from '../../ports/ports.ts';
import type { StoredRecord } from '../../registry/index.ts';
import { DiskError } from '../errors.ts';
import { decodeMeta, metaKey, recordKey, recordsEnd, registryKey, type StateMeta } from './keys.ts';
import type { Database } from './state-database.ts';
import { retryOnFileLimit } from '../wal/wal-files.ts';

/** A smaller row counts as this size, which bounds the rows of a chunk. */
const minRowBytes = 128;
/**
 * classic-level allocates a buffer for each row of a read, all in one callback. While V8 is marking
 * the heap, each allocation can run a marking step: 2,000 rows blocked the event loop for 130 ms.
 */
const rowsPerRead = 128;

type View = ReturnType<Database['snapshot']>;

/**
 * Rejects if nothing has been written since the store was created or upgraded from format 1, which
 * has no configuration.
 * @throws DiskError if the metadata is unreadable or corrupt
 */
export async function openSnapshot(database: Database): Promise<Omit<StateSnapshot, 'ended'>> {
  const view = database.snapshot();
  try {
    const state = await readMeta(database, view);
    if (state?.configuration === undefined) {
      throw new Error('the state store is still empty, so no snapshot can be taken');
    }
    const { appliedIndex: index, appliedTerm, configuration, meta } = state;
    return {
      header: { index, term: term(appliedTerm), configuration, meta },
      // Retry the whole read, because an iterator is unusable after an error.
      read: (after, maxBytes) =>
        retryOnFileLimit(() => readChunk(database, { view, after, maxBytes })),
      close: () => view.close(),
    };
  } catch (error) {
    await view.close();
    throw error;
  }
}

async function readChunk(
  database: Database,
  {
    view,
    after,
    maxBytes,
  }: { readonly view: View; readonly after: string; readonly maxBytes: number },
): Promise<{ readonly records: StoredRecord[]; readonly done: boolean }> {
  const iterator = database.iterator({
    gt: recordKey(after),
    lt: recordsEnd,
    snapshot: view,
    highWaterMarkBytes: maxBytes,
    // A full scan would evict LevelDB's block cache.
    fillCache: false,
  });
  try {
    const records: StoredRecord[] = [];
    for (let bytes = 0; ;) {
      // Once the chunk is full, one more row shows whether it is the last.
      const rows = await iterator.nextv(bytes < maxBytes ? rowsPerRead : 1);
      if (rows.length === 0) return { records, done: true };
      for (const [key, value] of rows) {
        if (bytes >= maxBytes && records.length > 0) return { records, done: false };
        records.push({ key: registryKey(key) ?? key, value });
        bytes += Math.max(minRowBytes, key.length + value.length);
      }
    }
  } finally {
    await iterator.close();
  }
}

async function readMeta(database: Database, snapshot: View): Promise<StateMeta | undefined> {
  try {
    const value = await retryOnFileLimit(() => database.get(metaKey, { snapshot }));
    if (value === undefined) return undefined;
    const state = decodeMeta(value);
    if (state === undefined) throw new Error('it does not match its checksum');
    return state;
  } catch (error) {
    // The database was closed concurrently, to reopen it or to install a snapshot.
    if (database.status !== 'open') throw error;
    throw new DiskError('Reading the metadata of the state', error);
  }
}
