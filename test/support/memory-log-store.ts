// An in-memory LogStore for node tests and the simulator. It passes the conformance suite.
import { assert } from '../../src/shared/lib/assert.ts';
import { logIndex, type LogIndex, term } from '../../src/shared/lib/ids.ts';
import type { StoredLog, LogStore } from '../../src/core/ports/ports.ts';
import {
  type Configuration,
  type HardState,
  type LogEntry,
  type CompactionPoint,
  type PersistBatch,
  UNCOMPACTED,
} from '../../src/core/raft/index.ts';
import { runsOf } from './raft/entries.ts';

/** The data that survives a restart. */
export interface MemoryLog {
  hardState: HardState;
  compacted: CompactionPoint;
  /** The entries after the compaction point. */
  readonly entries: LogEntry[];
}

export function emptyMemoryLog(): MemoryLog {
  return {
    hardState: { term: term(0), votedFor: undefined, commitIndex: logIndex(0) },
    compacted: UNCOMPACTED,
    entries: [],
  };
}

export interface MemoryLogOptions {
  /**
   * Called for each batch; it becomes durable when this resolves, or never if it rejects. Default:
   * in a microtask.
   */
  readonly beforeDurable?: (batch: PersistBatch) => Promise<void>;
}

interface Queued {
  readonly batch: PersistBatch;
  readonly done: PromiseWithResolvers<void>;
}

/** Use one store per process lifetime. After a crash, open a new one on the same MemoryLog. */
export class MemoryLogStore implements LogStore {
  readonly atOpen: StoredLog;
  readonly #log: MemoryLog;
  /** Only reported. To block appends as well, a test makes `beforeDurable` wait. */
  outOfSpace: LogStore['outOfSpace'] = 'no';
  /** The number of requests to retry. */
  resumes = 0;
  readonly #beforeDurable: (batch: PersistBatch) => Promise<void>;
  readonly #queue: Queued[] = [];
  #running: Promise<void> | undefined;
  #ended: Error | undefined;

  constructor(log: MemoryLog = emptyMemoryLog(), options: MemoryLogOptions = {}) {
    this.#log = log;
    this.#beforeDurable = options.beforeDurable ?? (() => Promise.resolve());
    this.atOpen = {
      hardState: log.hardState,
      compacted: log.compacted,
      configurations: configurationsOf(log.entries),
      runs: runsOf(log.entries),
      lastIndex: lastIndexOf(log),
    };
  }

  get bytes(): number {
    return this.#log.entries.reduce((sum, { payload }) => sum + payload.length, 0);
  }

  get sealedBytes(): number {
    return this.bytes;
  }

  resume(): void {
    this.resumes++;
  }

  append(batch: PersistBatch): Promise<void> {
    if (this.#ended !== undefined) return Promise.reject(this.#ended);
    const done = Promise.withResolvers<void>();
    this.#queue.push({ batch, done });
    this.#running ??= this.#run();
    return done.promise;
  }

  async read(from: LogIndex, to: LogIndex, maxBytes: number): Promise<readonly LogEntry[]> {
    const { entries, compacted } = this.#log;
    assert(
      from > compacted.index && from <= to && to <= lastIndexOf(this.#log),
      'the range is in the log and not compacted',
    );
    const found: LogEntry[] = [];
    let bytes = 0;
    for (const entry of entries.slice(from - compacted.index - 1, to - compacted.index)) {
      bytes += entry.payload.length;
      if (found.length > 0 && bytes > maxBytes) break;
      found.push({ ...entry, payload: entry.payload.slice() });
    }
    return found;
  }

  async close(): Promise<void> {
    this.#ended ??= new Error('the log is closed');
    await this.#running;
  }

  /** Simulates a crash: pending writes are lost and never settle. */
  crash(): void {
    this.#ended = new Error('the process died');
    this.#queue.length = 0;
  }

  async #run(): Promise<void> {
    for (let next = this.#queue[0]; next !== undefined; next = this.#queue[0]) {
      try {
        await this.#beforeDurable(next.batch);
        if (this.#queue[0] !== next) break;
        this.#apply(next.batch);
        this.#queue.shift();
        next.done.resolve();
      } catch (error) {
        this.#ended = error instanceof Error ? error : new Error(String(error));
        for (const queued of this.#queue.splice(0)) queued.done.reject(this.#ended);
      }
    }
    this.#running = undefined;
  }

  #apply({ hardState, truncateAfter, compacted, entries }: PersistBatch): void {
    const log = this.#log;
    if (truncateAfter !== undefined) {
      const kept = truncateAfter - log.compacted.index;
      assert(kept >= 0 && kept <= log.entries.length, 'truncation is within the log');
      log.entries.length = kept;
    }
    if (compacted !== undefined) {
      assert(compacted.index >= log.compacted.index, 'compaction never moves back');
      assert(compacted.index <= hardState.commitIndex, 'compacted <= committed');
      log.entries.splice(
        0,
        hasPoint(log, compacted) ? compacted.index - log.compacted.index : Infinity,
      );
      log.compacted = compacted;
    }
    for (const entry of entries) {
      assert(entry.index === lastIndexOf(log) + 1, 'entries follow each other');
      log.entries.push({ ...entry, payload: entry.payload.slice() });
    }
    log.hardState = hardState;
  }
}

const lastIndexOf = ({ compacted, entries }: MemoryLog): LogIndex =>
  logIndex(compacted.index + entries.length);

function hasPoint(log: MemoryLog, { index, term: pointTerm }: CompactionPoint): boolean {
  const point =
    index === log.compacted.index ? log.compacted : log.entries[index - log.compacted.index - 1];
  return point?.term === pointTerm;
}

function configurationsOf(entries: readonly LogEntry[]): readonly Configuration[] {
  return entries
    .filter(({ kind }) => kind === 'bootstrap' || kind === 'membership')
    .map(({ index, payload }) => ({ index, payload: payload.slice() }));
}
