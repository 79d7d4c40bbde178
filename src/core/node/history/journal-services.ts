// Maps journal positions to service names, for access control. The in-memory index stores a hash of
// each change's service name. A hash cannot be matched against a prefix, and a change that moved an
// instance between services has none. If a restricted client's view has a prefix or the journal has
// such a move, the node scans all changes once, regardless of the query. A query then never reads
// changes hidden from its client, which avoids a timing side channel.
import {
  BLOCK_CHANGES,
  instanceBefore,
  type JournalEntry,
  type Registry,
  canSee,
  type View,
} from '../../registry/index.ts';
import { BlockSummaries, type Load } from './block-summaries.ts';

/** The services before and after a change. Interned, so equal values share one object. */
interface Services {
  readonly namespace: string;
  readonly names: readonly string[];
}

/** Whether the pattern is a prefix such as `web-*`, which a hash cannot match. */
const isPrefix = (pattern: string): boolean => pattern.length > 1 && pattern.endsWith('*');

export class JournalServices {
  readonly #registry: Pick<Registry, 'journal'>;
  readonly #blocks: BlockSummaries<readonly Services[]>;
  readonly #interned = new Map<string, Services>();

  constructor(registry: Pick<Registry, 'journal'>, load: Load) {
    this.#registry = registry;
    this.#blocks = new BlockSummaries(registry, load, (entries) => {
      if (this.#interned.size > (this.#blocks.size + 1) * BLOCK_CHANGES) this.#interned.clear();
      return entries.map((entry) => this.#intern(entry));
    });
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
    const { closed, open, openFrom } = await this.#blocks.current();
    const cache = new Map<Services, boolean>();
    return (position) => {
      const first = position - (position % BLOCK_CHANGES);
      const services = (first === openFrom ? open : closed.get(first))?.[position - first];
      if (services === undefined) return true;
      return cache.getOrInsertComputed(services, () =>
        services.names.some((name) => canSee(view, services.namespace, name)),
      );
    };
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
