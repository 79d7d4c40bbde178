// Maps journal positions to service names, for access control. The in-memory index stores a hash of
// each change's service name. A hash cannot be matched against a prefix, and a change that moved an
// instance between services has none. If a restricted client's view has a prefix or the journal has
// such a move, the node scans all changes once, regardless of the query. A query then never reads
// changes hidden from its client, which avoids a timing side channel.
import {
  BLOCK_CHANGES,
  type Hash64,
  instanceBefore,
  type JournalEntry,
  type Registry,
  canSee,
  type View,
} from '../../registry/index.ts';

type Load = (positions: readonly number[]) => Promise<ReadonlyMap<number, JournalEntry>>;

/** The services before and after a change. Interned, so equal values share one object. */
interface Services {
  readonly namespace: string;
  readonly names: readonly string[];
}

/** Blocks scanned per event loop iteration, which keeps each to a few milliseconds. */
const BLOCKS_PER_STEP = 8;

/** Whether the pattern is a prefix such as `web-*`, which a hash cannot match. */
const isPrefix = (pattern: string): boolean => pattern.length > 1 && pattern.endsWith('*');

export class JournalServices {
  readonly #registry: Pick<Registry, 'journal'>;
  readonly #load: Load;
  /** The services of each full block, by the position of its first change. */
  readonly #blocks = new Map<number, readonly Services[]>();
  readonly #interned = new Map<string, Services>();
  /** The position at which the unscanned blocks begin. */
  #scannedUpTo = 0;
  #catchingUp: Promise<void> | undefined;
  #openBlock: { readonly hash: Hash64; readonly services: readonly Services[] } = {
    hash: { a: 0, b: 0 },
    services: [],
  };

  constructor(registry: Pick<Registry, 'journal'>, load: Load) {
    this.#registry = registry;
    this.#load = load;
  }

  /**
   * Returns a predicate for whether the client may see the change at a position. For a change added
   * after this call it returns true, so the caller must check the entry itself. Returns undefined
   * if the index's hashes suffice for this view.
   */
  async visibleTo(view: View | undefined): Promise<((position: number) => boolean) | undefined> {
    if (view === undefined) return undefined;
    const hasPrefixes = view.scopes.some(
      ({ namespace, service }) => isPrefix(namespace) || isPrefix(service),
    );
    if (!hasPrefixes && !this.#registry.journal.hasMoves()) return undefined;
    this.#catchingUp ??= this.#catchUp().finally(() => {
      this.#catchingUp = undefined;
    });
    await this.#catchingUp;
    const { openFrom } = this.#registry.journal;
    const open = await this.#scanOpenBlock(openFrom);
    const cache = new Map<Services, boolean>();
    return (position) => {
      const first = position - (position % BLOCK_CHANGES);
      const services = (first === openFrom ? open : this.#blocks.get(first))?.[position - first];
      if (services === undefined) return true;
      return cache.getOrInsertComputed(services, () =>
        services.names.some((name) => canSee(view, services.namespace, name)),
      );
    };
  }

  /** Returns the services of the open (not yet full) block, rescanning it if it has changed. */
  async #scanOpenBlock(openFrom: number): Promise<readonly Services[]> {
    const hash = this.#registry.journal.block(openFrom)?.hash;
    if (hash === undefined) return [];
    const { a, b } = this.#openBlock.hash;
    if (hash.a !== a || hash.b !== b) {
      this.#openBlock = {
        hash,
        services: this.#servicesOf(await this.#load([openFrom]), openFrom),
      };
    }
    return this.#openBlock.services;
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
    if (this.#blocks.size === 0 || this.#interned.size > closed.length * BLOCK_CHANGES)
      this.#interned.clear();
    const unread = closed.filter((first) => !this.#blocks.has(first));
    for (let at = 0; at < unread.length; at += BLOCKS_PER_STEP) {
      const starts = unread.slice(at, at + BLOCKS_PER_STEP);
      const entries = await this.#load(starts);
      for (const first of starts) this.#blocks.set(first, this.#servicesOf(entries, first));
    }
  }

  #servicesOf(entries: ReadonlyMap<number, JournalEntry>, first: number): readonly Services[] {
    const services: Services[] = [];
    for (let position = first; position < first + BLOCK_CHANGES; position++) {
      const entry = entries.get(position);
      if (entry === undefined) break;
      services.push(this.#intern(entry));
    }
    return services;
  }

  #intern(entry: JournalEntry): Services {
    const { namespace, serviceName } = entry;
    const former = instanceBefore(entry)?.serviceName ?? '';
    const key = `${namespace}/${serviceName}/${former}`;
    const known = this.#interned.get(key);
    if (known !== undefined) return known;
    const names = [...new Set([serviceName, former])].filter((name) => name !== '');
    const services = { namespace, names };
    this.#interned.set(key, services);
    return services;
  }
}
