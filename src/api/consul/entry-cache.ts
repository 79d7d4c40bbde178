// Caches Consul's view of instance records, so that a change to one instance does not require
// decoding and encoding its whole service again.
import { recordEntry } from '../../consul/entries.ts';
import type { HealthEntry } from '../../consul/entry-types.ts';
import type { InstanceRecord } from '../../registry/index.ts';

export interface CachedEntry {
  readonly entry: HealthEntry;
  /** The entry as JSON, once a response has needed it. */
  json: string | undefined;
}

/** Estimated memory of an entry and its JSON: a fixed part, and a multiple of the record's size. */
const ENTRY_BYTES = 2048;
const BYTES_PER_RECORD_BYTE = 6;

/** Holds two generations. When the newer one is full, the older one is dropped. */
export class EntryCache {
  readonly #datacenter: string;
  readonly #maxBytes: number;
  #newer = new WeakMap<InstanceRecord, CachedEntry>();
  #older = new WeakMap<InstanceRecord, CachedEntry>();
  #bytes = 0;

  constructor(datacenter: string, maxBytes: number) {
    this.#datacenter = datacenter;
    this.#maxBytes = maxBytes;
  }

  uncached(record: InstanceRecord): CachedEntry {
    return { entry: recordEntry(record, this.#datacenter), json: undefined };
  }

  get(record: InstanceRecord): CachedEntry {
    const known = this.#newer.get(record);
    if (known !== undefined) return known;
    const cached = this.#older.get(record) ?? this.uncached(record);
    this.#bytes += ENTRY_BYTES + BYTES_PER_RECORD_BYTE * record.encoded.length;
    this.#newer.set(record, cached);
    if (this.#bytes > this.#maxBytes / 2) {
      this.#older = this.#newer;
      this.#newer = new WeakMap();
      this.#bytes = 0;
    }
    return cached;
  }
}
