// Keeps the last journal blocks of each namespace after the changes of others have displaced them
// (docs/design/overload.md). All of it follows from the stored blocks, so a node that loads them
// agrees.
import { type BlockHead, NAMESPACE_UNIT } from '../codec/journal-codec.ts';
import type { RecordHash } from '../catalog/record-tracker.ts';

/** All nodes must apply the same limits, so changing any requires a new command level. */
const BLOCKS_PER_NAMESPACE = 32;
const MAX_BLOCKS = 2048;

export interface Block extends BlockHead, RecordHash {
  readonly number: number;
  /** See `JournalBlock`. */
  readonly lacksMaintenance?: boolean;
}

const namespaceOf = (serviceHash: number): number => Math.floor(serviceHash / NAMESPACE_UNIT);

export class ReservedBlocks {
  /** By number, oldest first. */
  readonly blocks = new Map<number, Block>();
  /** The numbers of each namespace's last closed blocks, by its hash, oldest first. */
  readonly #latest = new Map<number, number[]>();

  /**
   * Whether the block is among the last ones of this service's namespace. Other changes in a
   * reserved block must not be read: the next change, which holds their result, may be evicted.
   */
  isKeptFor(number: number, serviceHash: number): boolean {
    return number >= (this.#latest.get(namespaceOf(serviceHash))?.[0] ?? Infinity);
  }

  /** Call for each closed block, in order. Returns the reserved blocks to delete. */
  onClosed({ number, services }: Block): readonly Block[] {
    const released: Block[] = [];
    for (const service of services) {
      const latest = this.#latest.get(namespaceOf(service)) ?? [];
      if (latest.at(-1) === number) continue;
      this.#latest.set(namespaceOf(service), latest);
      if (latest.push(number) <= BLOCKS_PER_NAMESPACE) continue;
      const block = this.blocks.get(latest.shift() ?? -1);
      if (block === undefined || this.#isNeeded(block)) continue;
      this.blocks.delete(block.number);
      released.push(block);
    }
    return released;
  }

  /** Reserves a displaced block if a namespace needs it. Returns the block to delete, if any. */
  onDisplaced(block: Block): Block | undefined {
    if (!this.#isNeeded(block)) return block;
    if (this.blocks.set(block.number, block).size <= MAX_BLOCKS) return undefined;
    const [oldest = block] = this.blocks.values();
    this.blocks.delete(oldest.number);
    return oldest;
  }

  #isNeeded({ number, services }: Block): boolean {
    return services.some((service) => this.isKeptFor(number, service));
  }
}
