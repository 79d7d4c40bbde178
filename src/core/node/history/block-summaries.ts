// An index of the journal by something that its in-memory hashes lack. It holds a summary of each
// block, and reads a block once: when the index is first used after the block was written.
import {
  BLOCK_CHANGES,
  type Hash64,
  type JournalEntry,
  type Registry,
} from '../../registry/index.ts';

export type Load = (positions: readonly number[]) => Promise<ReadonlyMap<number, JournalEntry>>;

/** Blocks scanned per event loop iteration, which keeps each to a few milliseconds. */
const BLOCKS_PER_STEP = 8;

interface Summaries<T> {
  /** By the position of each block's first change. */
  readonly closed: ReadonlyMap<number, T>;
  /** The block that was being filled, and its position. */
  readonly open: T | undefined;
  readonly openFrom: number;
}

export class BlockSummaries<T> {
  readonly #registry: Pick<Registry, 'journal'>;
  readonly #load: Load;
  readonly #summarize: (entries: readonly JournalEntry[]) => T;
  readonly #blocks = new Map<number, T>();
  /** The position at which the unscanned blocks begin. */
  #scannedUpTo = 0;
  #catchingUp: Promise<void> | undefined;
  #openBlock: { readonly hash: Hash64; readonly summary: T } | undefined;

  constructor(
    registry: Pick<Registry, 'journal'>,
    load: Load,
    summarize: (entries: readonly JournalEntry[]) => T,
  ) {
    this.#registry = registry;
    this.#load = load;
    this.#summarize = summarize;
  }

  /** The number of closed blocks that have a summary. */
  get size(): number {
    return this.#blocks.size;
  }

  /** Covers at least the retained changes that were made before the call. */
  async current(): Promise<Summaries<T>> {
    this.#catchingUp ??= this.#catchUp().finally(() => {
      this.#catchingUp = undefined;
    });
    await this.#catchingUp;
    const openFrom = this.#scannedUpTo;
    return { closed: this.#blocks, open: await this.#scanOpenBlock(openFrom), openFrom };
  }

  /** Rescans the open (not yet full) block if it has changed. */
  async #scanOpenBlock(openFrom: number): Promise<T | undefined> {
    const hash = this.#registry.journal.block(openFrom)?.hash;
    if (hash === undefined) return undefined;
    if (hash.a !== this.#openBlock?.hash.a || hash.b !== this.#openBlock.hash.b)
      this.#openBlock = { hash, summary: this.#summaryOf(await this.#load([openFrom]), openFrom) };
    return this.#openBlock.summary;
  }

  async #catchUp(): Promise<void> {
    const { journal } = this.#registry;
    // A snapshot has replaced the journal since the last scan.
    if (journal.openFrom < this.#scannedUpTo) this.#blocks.clear();
    else if (journal.openFrom === this.#scannedUpTo) return;
    do {
      const { openFrom } = journal;
      await this.#scan(journal.closedBlocks());
      this.#scannedUpTo = openFrom;
    } while (this.#scannedUpTo < journal.openFrom);
  }

  /** Forgets the evicted blocks, and reads the new ones. */
  async #scan(closed: readonly number[]): Promise<void> {
    const retained = new Set(closed);
    for (const first of this.#blocks.keys()) if (!retained.has(first)) this.#blocks.delete(first);
    const unread = closed.filter((first) => !this.#blocks.has(first));
    for (let at = 0; at < unread.length; at += BLOCKS_PER_STEP) {
      const starts = unread.slice(at, at + BLOCKS_PER_STEP);
      const entries = await this.#load(starts);
      for (const first of starts) this.#blocks.set(first, this.#summaryOf(entries, first));
    }
  }

  #summaryOf(entries: ReadonlyMap<number, JournalEntry>, first: number): T {
    const block: JournalEntry[] = [];
    for (let position = first; position < first + BLOCK_CHANGES; position++) {
      const entry = entries.get(position);
      if (entry === undefined) break;
      block.push(entry);
    }
    return this.#summarize(block);
  }
}
