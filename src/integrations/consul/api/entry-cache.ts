// Caches Consul's view of instance records, so that a change to one instance does not require
// decoding and encoding its whole service again.
import type { HealthEntry } from '../format/entry-types.ts';
import type { InstanceRecord, Registry, View } from '../../../core/registry/index.ts';
import {
  type EntryFormat,
  isOnHiddenNode,
  joinedBytes,
  joinedEntry,
  withoutNodeDetails,
} from './joined-entry.ts';

/** What an entry is made from. A member has no record. */
export type EntrySource = InstanceRecord | HealthEntry;

export interface CachedEntry {
  readonly source: EntrySource;
  readonly entry: HealthEntry;
  /** The entry as JSON, once a response has needed it. */
  json: string | undefined;
  /** The entry for clients that may not read its stored node, once one has needed it. */
  redacted?: CachedEntry;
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

/** The entry as a client with this view may see it. */
export function visibleEntry(item: CachedEntry, view: View | undefined): CachedEntry {
  const { source } = item;
  if (!('encoded' in source) || !isOnHiddenNode(source, view)) return item;
  if (item.redacted !== undefined) return item.redacted;
  const entry = withoutNodeDetails(item.entry);
  item.redacted = entry === item.entry ? item : { source, entry, json: undefined };
  return item.redacted;
}

/** Holds two generations. When the newer one is full, the older one is dropped. */
export class EntryCache {
  readonly #registry: Registry;
  readonly #format: EntryFormat;
  readonly #maxBytes: number;
  #newer = new WeakMap<InstanceRecord, CachedEntry>();
  #older = new WeakMap<InstanceRecord, CachedEntry>();
  #bytes = 0;

  constructor(registry: Registry, format: EntryFormat, maxBytes: number) {
    this.#registry = registry;
    this.#format = format;
    this.#maxBytes = maxBytes;
  }

  /** The returned function adds nothing to the cache. */
  entriesFor(view: View | undefined): (source: EntrySource) => HealthEntry {
    return (source) =>
      'encoded' in source
        ? visibleEntry(this.#newer.get(source) ?? this.uncached(source), view).entry
        : source;
  }

  uncached(record: InstanceRecord): CachedEntry {
    return {
      source: record,
      entry: joinedEntry(this.#registry, record, this.#format),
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
