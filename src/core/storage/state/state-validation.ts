// Validates a state read from disk: it must belong to this node and contain exactly the records
// that its metadata describes. Independent of LevelDB, so that the simulator's store uses the same
// checks.
import { assert } from '../../../shared/lib/assert.ts';
import { logIndex, revision } from '../../../shared/lib/ids.ts';
import { SnapshotMismatch } from '../../../shared/lib/errors.ts';
import type { StoredState } from '../../ports/ports.ts';
import type {
  StateHasher,
  RegistryLoader,
  RegistryMeta,
  StoredRecord,
} from '../../registry/index.ts';
import type { StateMeta } from './keys.ts';

export interface ContentOptions {
  readonly stateHasher: () => StateHasher;
  /**
   * Builds the registry while reading, so the data is read, hashed and held in memory only once. By
   * default the stored state contains the raw records.
   */
  readonly createLoader?: (() => RegistryLoader) | undefined;
}

/** Accumulates records and finally checks them against the metadata. */
export interface ContentBuilder {
  add(records: StoredRecord[]): void;
  finish(meta: RegistryMeta): Pick<StoredState, 'records' | 'loaded'> | string;
}

export function contentBuilder({ createLoader, stateHasher }: ContentOptions): ContentBuilder {
  return createLoader === undefined
    ? recordCollector(stateHasher())
    : registryBuilder(createLoader());
}

function recordCollector(hasher: StateHasher): ContentBuilder {
  const kept: StoredRecord[] = [];
  return {
    add(records) {
      for (const record of records) {
        hasher.add(record);
        kept.push(record);
      }
    },
    finish(meta) {
      const hash = hasher.hash(meta);
      const { hash: expected } = meta;
      if (hash === expected) return { records: consumeOnce(kept) };
      return `its ${kept.length} records have the hash ${hash} instead of ${expected}`;
    },
  };
}

/** The loader sees unverified bytes, so its exceptions indicate corruption, not a bug. */
function registryBuilder(loader: RegistryLoader): ContentBuilder {
  let count = 0;
  let problem: string | undefined;
  const guarded = <T>(run: () => T): T | undefined => {
    try {
      return problem === undefined ? run() : undefined;
    } catch (error) {
      problem = `one of its records cannot be read: ${describeError(error)}`;
      return undefined;
    }
  };
  return {
    add(records) {
      count += records.length;
      guarded(() => loader.add(records));
    },
    finish(meta) {
      const loaded = guarded(() => loader.finish(meta));
      if (loaded !== undefined) return { records: [], loaded };
      return problem ?? `its ${count} records do not have the hash ${meta.hash}`;
    },
  };
}

export interface FoundState {
  /** Undefined if the store is empty. */
  readonly state: StateMeta | undefined;
  readonly content: ContentBuilder;
}

export const FOREIGN_REASON = 'it was written by another node';

/**
 * Returns the stored state, or the reason it is unusable.
 *
 * If LevelDB drops a corrupt or missing log tail or log file, the result is an older state that
 * still passes verification, because each batch carries the metadata for exactly its records. This
 * is safe: appliedIndex is older too, and the Raft log, which keeps every entry not covered by a
 * synced batch, replays the rest. A batch lost in the middle is detected, because the records no
 * longer match the hash in a later batch's metadata.
 */
export function validateState(
  { state, content }: FoundState,
  { owner, stateHasher }: Pick<ContentOptions, 'stateHasher'> & { readonly owner: string },
): StoredState | string {
  if (state === undefined) {
    const hash = stateHasher().hash({ revision: revision(0), registryTimeMs: 0 });
    const meta = { revision: revision(0), registryTimeMs: 0, hash };
    const nothing = { appliedIndex: logIndex(0), appliedTerm: 0, configuration: undefined };
    return { ...nothing, meta, records: [] };
  }
  if (state.owner !== owner) return FOREIGN_REASON;
  const { appliedIndex, appliedTerm, configuration, meta } = state;
  const verified = content.finish(meta);
  if (typeof verified === 'string') return verified;
  return { appliedIndex, appliedTerm, configuration, meta, ...verified };
}

/** @throws SnapshotMismatch if a snapshot's records do not match its hash. */
export function verifySnapshot(
  hasher: Pick<StateHasher, 'hash'>,
  count: number,
  meta: RegistryMeta,
): void {
  const hash = hasher.hash(meta);
  if (hash === meta.hash) return;
  throw new SnapshotMismatch(
    `the ${count} records of a snapshot have the hash ${hash} instead of ${meta.hash}`,
  );
}

/**
 * Yields each record once and releases it, so that records are not held twice while the catalog is
 * built.
 */
function consumeOnce(records: StoredRecord[]): Iterable<StoredRecord> {
  let taken = false;
  return {
    *[Symbol.iterator]() {
      assert(!taken, 'the stored state can be read only once');
      taken = true;
      records.reverse();
      for (let record = records.pop(); record !== undefined; record = records.pop()) yield record;
    },
  };
}

/** Formats an error with its code and causes. */
export function describeError(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const code = 'code' in error ? `${String(error.code)} ` : '';
  const cause = error.cause === undefined ? '' : ` (${describeError(error.cause)})`;
  return `${code}${error.message}${cause}`;
}
