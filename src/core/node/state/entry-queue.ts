// The queue of committed entries waiting to be applied. Only a limited number of bytes stays in
// memory; the rest is read back from the log later. A lagging node can therefore keep accepting
// entries and still count towards the leader's quorum.
import { type LogIndex, logIndex } from '../../../shared/lib/ids.ts';
import type { LogEntry } from '../../raft/index.ts';
import { readFailureCode } from '../runtime/read-failure.ts';
import type { Environment } from '../runtime/environment.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';

interface Context extends Pick<Environment, 'logStore' | 'limits' | 'fatal' | 'crash'> {
  readonly core: RaftHandle;
  readonly loop: { entriesRead(): void };
}

const DEFAULT_MAX_BYTES = 64 << 20;
/** Memory overhead of an entry, excluding its payload. */
const ENTRY_OVERHEAD_BYTES = 200;
/** Bytes per read from the log, capped at a quarter of the memory limit. */
const READ_BYTES = 4 << 20;

export class EntryQueue {
  readonly #node: Context;
  #entries: LogEntry[] = [];
  #next = 0;
  #bytes = 0;
  /**
   * The last index that was queued, and the last committed index. Entries in between are only in
   * the log.
   */
  #lastIndex: LogIndex;
  #committedIndex: LogIndex;
  /** Identifies the log read in flight. The result of any other read is discarded. */
  #read: object | undefined;

  constructor(node: Context, after: LogIndex) {
    this.#node = node;
    this.#lastIndex = after;
    this.#committedIndex = after;
  }

  /** The number of entries in memory. */
  get ready(): number {
    return this.#entries.length - this.#next;
  }

  /** The number of waiting entries, including those only in the log. */
  get size(): number {
    return this.ready + this.#committedIndex - this.#lastIndex;
  }

  /** Queues entries, in order and without gaps, regardless of the memory limit. */
  add(entries: readonly LogEntry[]): void {
    for (const entry of entries) this.#push(entry);
  }

  /** Like `add`, but keeps only the entries that fit within the memory limit. */
  committed(entries: readonly LogEntry[]): void {
    for (const entry of entries) {
      const isNext = this.#lastIndex === this.#committedIndex;
      if (isNext && this.#bytes < this.#maxBytes) this.#push(entry);
      else this.#committedIndex = entry.index;
    }
  }

  peek(): LogEntry | undefined {
    return this.#entries[this.#next];
  }

  take(): LogEntry | undefined {
    const entry = this.peek();
    if (entry === undefined) return undefined;
    this.#next++;
    this.#bytes -= bytesOf(entry);
    // Release taken entries even if the queue never becomes empty.
    if (this.#next >= this.ready) this.#keep(this.#entries.slice(this.#next));
    return entry;
  }

  /** Discards the entries up to and including `index`. */
  skipTo(index: LogIndex): void {
    this.#keep(this.#entries.slice(this.#next).filter((entry) => entry.index > index));
    this.#bytes = this.#entries.reduce((sum, entry) => sum + bytesOf(entry), 0);
    if (this.#lastIndex < index) this.#lastIndex = index;
    if (this.#committedIndex < index) this.#committedIndex = index;
  }

  /**
   * Reads more entries from the log if memory allows. Called in every iteration, because committed
   * entries may not be on the local disk yet.
   */
  refill(): void {
    if (this.#lastIndex === this.#committedIndex || this.#read !== undefined) return;
    if (this.#bytes > this.#maxBytes / 2) return;
    const { logStore, core, loop, fatal, crash } = this.#node;
    const from = logIndex(this.#lastIndex + 1);
    const to = logIndex(Math.min(this.#committedIndex, core.persistedIndex));
    if (to < from) return;
    const read = {};
    this.#read = read;
    logStore
      .read(from, to, Math.min(READ_BYTES, Math.ceil(this.#maxBytes / 4)))
      .then(
        (entries) => {
          if (this.#read !== read) return;
          this.#read = undefined;
          this.add(entries);
          loop.entriesRead();
        },
        (error: unknown) => {
          if (this.#read !== read) return;
          fatal(readFailureCode(error), 'entries of the log could not be read back', error);
        },
      )
      .catch((error: unknown) => crash(error));
  }

  /**
   * Discards the read in flight: a snapshot is about to replace those entries, and the log may drop
   * them at any moment.
   */
  cancelRead(): void {
    this.#read = undefined;
  }

  get #maxBytes(): number {
    return this.#node.limits.maxUnappliedBytes ?? DEFAULT_MAX_BYTES;
  }

  #push(entry: LogEntry): void {
    this.#entries.push(entry);
    this.#bytes += bytesOf(entry);
    this.#lastIndex = entry.index;
    if (entry.index > this.#committedIndex) this.#committedIndex = entry.index;
  }

  #keep(entries: LogEntry[]): void {
    this.#entries = entries;
    this.#next = 0;
  }
}

const bytesOf = ({ payload }: LogEntry): number => payload.byteLength + ENTRY_OVERHEAD_BYTES;
