// Caches Consul's view of instance records, so that a change to one instance does not require
// decoding and encoding its whole service again.
import type { HealthEntry } from '../format/entry-types.ts';
import type { InstanceRecord, Registry } from '../../../core/registry/index.ts';
import { joinedBytes, joinedEntry } from './joined-entry.ts';

/** What an entry is made from. A member has no record. */
export type EntrySource = InstanceRecord | HealthEntry;

export interface CachedEntry {
  readonly source: EntrySource;
  readonly entry: HealthEntry;
  /** The entry as JSON, once a response has needed it. */
  json: string | undefined;
}

/** Estimated memory of an entry and its JSON: a fixed part, and a multiple of the record's size. */
const ENTRY_BYTES = 2048;
const BYTES_PER_RECORD_BYTE = 6;

const estimatedBytes = (source: EntrySource): number =>
  ENTRY_BYTES + ('encoded' in source ? BYTES_PER_RECORD_BYTE * joinedBytes(source) : 0);

/** Keeps the JSON unless it exceeds the estimate, as it can when many checks repeat long tags. */
export function jsonOf(item: CachedEntry): string {
  const json = item.json ?? JSON.stringify(item.entry);
  if (json.length <= estimatedBytes(item.source)) item.json = json;
  return json;
}

/** Holds two generations. When the newer one is full, the older one is dropped. */
export class EntryCache {
  readonly #registry: Registry;
  readonly #datacenter: string;
  readonly #maxBytes: number;
  #newer = new WeakMap<InstanceRecord, CachedEntry>();
  #older = new WeakMap<InstanceRecord, CachedEntry>();
  #bytes = 0;

  constructor(registry: Registry, datacenter: string, maxBytes: number) {
    this.#registry = registry;
    this.#datacenter = datacenter;
    this.#maxBytes = maxBytes;
  }

  /** Adds nothing to the cache. */
  readonly entryOf = (source: EntrySource): HealthEntry =>
    'encoded' in source ? (this.#newer.get(source) ?? this.uncached(source)).entry : source;

  uncached(record: InstanceRecord): CachedEntry {
    return {
      source: record,
      entry: joinedEntry(this.#registry, record, this.#datacenter),
      json: undefined,
    };
  }

  /** The watch ring keeps a removed record alive, and would keep its entry too. */
  delete(record: InstanceRecord): void {
    this.#newer.delete(record);
    this.#older.delete(record);
  }

  get(record: InstanceRecord): CachedEntry {
    const known = this.#newer.get(record);
    if (known !== undefined) return known;
    const cached = this.#older.get(record) ?? this.uncached(record);
    this.#bytes += estimatedBytes(record);
    this.#newer.set(record, cached);
    if (this.#bytes > this.#maxBytes / 2) {
      this.#older = this.#newer;
      this.#newer = new WeakMap();
      this.#bytes = 0;
    }
    return cached;
  }
}
