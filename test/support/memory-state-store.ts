// An in-memory StateStore for node tests and the simulator. It passes the conformance suite. Like a
// disk, it loses unwritten data in a crash and unsettled data in a power cut.
import { assert, defined } from '../../src/shared/lib/assert.ts';
import { type LogIndex, logIndex, revision, term as toTerm } from '../../src/shared/lib/ids.ts';
import { OutOfSpace } from '../../src/shared/lib/errors.ts';
import type {
  SnapshotHeader,
  SnapshotStage,
  StateBatch,
  StoredState,
  StateSnapshot,
  StateStore,
} from '../../src/core/ports/ports.ts';
import type { StoredRecord } from '../../src/core/registry/index.ts';
import { markerMismatch } from '../../src/core/storage/state/sealed-marker.ts';
import { verifySnapshot } from '../../src/core/storage/state/state-validation.ts';
import { compareBytewise } from '../../src/core/registry/instance/byte-order.ts';
import { hashOfRecords } from './records-hash.ts';

type Last = Omit<StateBatch, 'records'>;

/** The data that survives a restart. */
export interface MemoryState {
  records: Map<string, Uint8Array>;
  /** undefined until the first batch. */
  last: Last | undefined;
  /** A fully received snapshot that is not installed yet. */
  sealed: SealedState | undefined;
  /** Undo records for the batches that a power cut may still lose, oldest first. */
  readonly unsettled: Undo[];
}

interface SealedState {
  /** Identifies the snapshot, like its marker file on disk. */
  readonly header: SnapshotHeader;
  content: Pick<MemoryState, 'records' | 'last'>;
}

interface Undo {
  readonly before: readonly StoredRecord[];
  readonly last: Last | undefined;
}

/** LevelDB syncs its directory whenever a buffer fills, so older batches are durable. */
const MAX_UNSETTLED = 64;
const MAX_SNAPSHOTS = 5;

/**
 * Installs the sealed snapshot if the log starts right after it, and discards other staged data.
 * Returns the reason if the installed state differs from the sealed one, otherwise undefined.
 */
export function recoverSealed(
  state: MemoryState,
  compactedIndex: number | undefined,
): string | undefined {
  const { sealed } = state;
  state.sealed = undefined;
  if (sealed === undefined) return undefined;
  const { index, term, meta } = sealed.header;
  if (index !== compactedIndex || index <= (state.last?.appliedIndex ?? 0)) return undefined;
  installSealed(state, sealed);
  return markerMismatch({ index, term, hash: meta.hash }, storedOf(state));
}

/** An independent copy, like a file copy: unsettled batches become permanent in it. */
export function copyOf({ records, last, sealed }: MemoryState): MemoryState {
  const content = sealed && { ...sealed.content, records: new Map(sealed.content.records) };
  const staged = content && { ...sealed, content };
  return { records: new Map(records), last, sealed: staged, unsettled: [] };
}

export function emptyMemoryState(): MemoryState {
  return { records: new Map(), last: undefined, sealed: undefined, unsettled: [] };
}

/** Flips a bit in the middle record. */
export function flipBit(records: MemoryState['records']): void {
  const values = [...records.values()];
  const value = defined(values[values.length >> 1], 'there is a record');
  value[value.length >> 1] = (value[value.length >> 1] ?? 0) ^ 1;
}

/** Simulates a power cut that keeps only the first `kept` batches since the last settle(). */
export function loseUnsettled(state: MemoryState, kept: number): void {
  while (state.unsettled.length > kept) {
    const { before, last } = defined(state.unsettled.pop(), 'a batch that can be undone is there');
    put(state.records, before);
    state.last = last;
  }
  state.unsettled.length = 0;
}

/** Applies one batch atomically. */
export function applyBatch(state: MemoryState, { records, ...last }: StateBatch): void {
  const before = records.map(({ key }) => ({ key, value: state.records.get(key) }));
  state.unsettled.push({ before, last: state.last });
  if (state.unsettled.length > MAX_UNSETTLED) state.unsettled.shift();
  put(state.records, records);
  state.last = last;
}

function put(content: Map<string, Uint8Array>, records: readonly StoredRecord[]): void {
  for (const { key, value } of records) {
    if (value === undefined) content.delete(key);
    else content.set(key, value.slice());
  }
}

function installSealed(state: MemoryState, sealed: SealedState): void {
  state.records = sealed.content.records;
  state.last = sealed.content.last;
  state.sealed = undefined;
  state.unsettled.length = 0;
}

function storedOf({ last, records }: MemoryState): StoredState {
  const empty = { revision: revision(0), registryTimeMs: 0, hash: '' };
  return {
    appliedIndex: last?.appliedIndex ?? logIndex(0),
    appliedTerm: last?.appliedTerm ?? 0,
    configuration: last?.configuration,
    meta: last?.meta ?? empty,
    records: [...records].map(([key, value]) => ({ key, value: value.slice() })),
  };
}

function bytesOf(records: ReadonlyMap<string, Uint8Array>): number {
  let sum = 0;
  for (const [key, value] of records) sum += key.length + value.length;
  return sum;
}

/** `sorted` is in LevelDB's key order. */
function partOf(
  sorted: readonly { readonly key: string; readonly value: Uint8Array }[],
  after: string,
  maxBytes: number,
): Awaited<ReturnType<StateSnapshot['read']>> {
  let begin = 0;
  for (let beyond = sorted.length; begin < beyond;) {
    const middle = (begin + beyond) >> 1;
    if (compareBytewise(sorted[middle]?.key ?? '', after) > 0) beyond = middle;
    else begin = middle + 1;
  }
  const records: StoredRecord[] = [];
  let bytes = 0;
  for (let at = begin; at < sorted.length && (at === begin || bytes < maxBytes); at++) {
    const record = defined(sorted[at], 'it is below the length');
    bytes += record.key.length + record.value.length;
    records.push(record);
  }
  return { records, done: begin + records.length === sorted.length };
}

function verify(
  { meta }: SnapshotHeader,
  content: ReadonlyMap<string, Uint8Array>,
  options: MemoryStateOptions,
): void {
  const records = [...content].map(([key, value]) => ({ key, value }));
  const hashOf = options.hashOfRecords ?? hashOfRecords;
  verifySnapshot({ hash: (...at) => hashOf(records, ...at) }, records.length, meta);
}

/** Disk operations other than batches. */
export type DiskStep = 'settle' | 'stage' | 'add' | 'seal' | 'install';

export interface MemoryStateOptions {
  /**
   * Called for each batch; it becomes durable when this resolves, or never if it rejects. Default:
   * in a microtask.
   */
  readonly beforeDurable?: (batch: StateBatch) => Promise<void>;
  /**
   * Called before every other disk operation, which runs when this resolves. If it rejects, the
   * store fails. Default: in a microtask.
   */
  readonly beforeStep?: (step: DiskStep) => Promise<void>;
  /** Called before each read from a view. Its errors reach the reader. */
  readonly beforeRead?: () => void;
  /** Called for each read by key, which returns when this resolves. Default: in a microtask. */
  readonly afterLookup?: () => Promise<void>;
  /**
   * The log's compaction point. A sealed snapshot at this index is installed on open. Default 0.
   */
  readonly compactedIndex?: LogIndex;
  /** Default: the registry's. */
  readonly hashOfRecords?: typeof hashOfRecords;
}

export class MemoryStateStore implements StateStore {
  readonly atOpen: StoredState;
  readonly discarded: string | undefined;
  /** This store keeps no other copy of the state. */
  readonly quarantineReason = undefined;
  readonly #state: MemoryState;
  readonly #options: MemoryStateOptions;
  #writing = false;
  #ended: Error | undefined;
  #snapshots = 0;
  /** Incremented by each installed snapshot, which invalidates earlier views. */
  #contentVersion = 0;
  #stage: object | undefined;

  constructor(
    state: MemoryState = emptyMemoryState(),
    options: MemoryStateOptions = {},
    discarded?: string,
  ) {
    recoverSealed(state, options.compactedIndex);
    this.#state = state;
    this.#options = options;
    this.discarded = discarded;
    this.atOpen = storedOf(state);
  }

  async write(batch: StateBatch): Promise<void> {
    this.#assertAlive();
    assert(!this.#writing, 'one state batch is written at a time');
    this.#writing = true;
    try {
      await this.#options.beforeDurable?.(batch);
      this.#assertAlive();
      applyBatch(this.#state, batch);
    } catch (error) {
      // A full disk does not fail the store.
      if (error instanceof OutOfSpace) throw error;
      throw this.#fail(error);
    } finally {
      this.#writing = false;
    }
  }

  async read(keys: readonly string[]): Promise<readonly (Uint8Array | undefined)[]> {
    this.#assertAlive();
    this.#options.beforeRead?.();
    const values = keys.map((key) => this.#state.records.get(key));
    await this.#options.afterLookup?.();
    return values;
  }

  async sync(): Promise<LogIndex> {
    this.#assertAlive();
    const settled = this.#state.last?.appliedIndex ?? logIndex(0);
    const { unsettled } = this.#state;
    const newest = unsettled.at(-1);
    await this.#step('settle');
    if (newest !== undefined) unsettled.splice(0, unsettled.indexOf(newest) + 1);
    return settled;
  }

  async bytes(): Promise<number> {
    const sealed = this.#state.sealed?.content.records ?? new Map<string, Uint8Array>();
    return bytesOf(this.#state.records) + bytesOf(sealed);
  }

  async snapshot(): Promise<StateSnapshot> {
    this.#assertAlive();
    if (this.#snapshots >= MAX_SNAPSHOTS) {
      throw new Error(`no more than ${MAX_SNAPSHOTS} state snapshots may be open at a time`);
    }
    const { last, records: content } = this.#state;
    if (last === undefined) throw new Error('the state store is still empty');
    const { appliedIndex, appliedTerm, configuration, meta } = last;
    const records = [...content].map(([key, value]) => ({ key, value }));
    records.sort((left, right) => compareBytewise(left.key, right.key));
    this.#snapshots += 1;
    let open = true;
    const opened = this.#contentVersion;
    const ended = (): boolean => opened !== this.#contentVersion;
    return {
      get ended() {
        return ended();
      },
      header: { index: appliedIndex, term: toTerm(appliedTerm), configuration, meta },
      read: async (after, maxBytes) => {
        this.#assertAlive();
        this.#options.beforeRead?.();
        if (!open) throw new Error('the snapshot is closed');
        if (ended()) throw new Error('the state was replaced by a snapshot');
        return partOf(records, after, maxBytes);
      },
      close: async () => {
        if (open) this.#snapshots -= 1;
        open = false;
      },
    };
  }

  async stage(header: SnapshotHeader): Promise<SnapshotStage> {
    await this.#step('stage');
    this.#state.sealed = undefined;
    const records = new Map<string, Uint8Array>();
    const stage: SnapshotStage = {
      add: async (added) => {
        assertCurrent();
        assert(this.#state.sealed === undefined, 'a sealed snapshot takes no more records');
        await this.#step('add');
        put(records, added);
      },
      seal: async () => {
        assertCurrent();
        verify(header, records, this.#options);
        await this.#step('seal');
        const { index, term, configuration, meta } = header;
        const last = { appliedIndex: index, appliedTerm: term, configuration, meta };
        this.#state.sealed = { header, content: { records, last } };
      },
      install: async () => {
        assertCurrent();
        const { sealed } = this.#state;
        assert(sealed !== undefined, 'a snapshot is sealed before it is installed');
        assert(!this.#writing, 'nothing is written while a snapshot is installed');
        this.#contentVersion += 1;
        await this.#step('install');
        installSealed(this.#state, sealed);
        this.#stage = undefined;
      },
      discard: async () => {
        if (this.#stage !== stage) return;
        this.#state.sealed = undefined;
        this.#stage = undefined;
      },
    };
    const assertCurrent = (): void => {
      this.#assertAlive();
      assert(this.#stage === stage, 'one snapshot is staged at a time, and once');
    };
    this.#stage = stage;
    return stage;
  }

  /** The step is skipped if the process crashed while it was pending. */
  async #step(step: DiskStep): Promise<void> {
    this.#assertAlive();
    try {
      await this.#options.beforeStep?.(step);
    } catch (error) {
      if (error instanceof OutOfSpace) throw error;
      throw this.#fail(error);
    }
    this.#assertAlive();
  }

  #fail(error: unknown): Error {
    this.#ended ??= error instanceof Error ? error : new Error(String(error));
    return this.#ended;
  }

  #assertAlive(): void {
    if (this.#ended !== undefined) throw this.#ended;
  }

  async close(): Promise<void> {
    this.#ended ??= new Error('the state store is closed');
  }
}
