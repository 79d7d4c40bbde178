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
import type { Row } from './json-body.ts';

/** What an entry is made from. A member has no record. */
export type EntrySource = InstanceRecord | HealthEntry;

/** An entry as `health/service` lists it, with what that route selects by. */
interface HealthRow extends Row {
  readonly isPassing: boolean;
  readonly tags: readonly string[];
}

/** Estimated memory of an entry: a fixed part, and a multiple of the record's size. */
const ENTRY_BYTES = 1536;
const BYTES_PER_RECORD_BYTE = 4;
/** Estimated memory of a row besides its JSON. */
const ROW_OVERHEAD_BYTES = 320;
const TYPICAL_ROW_BYTES = 1280;
/** A longer list would only evict the other entries, and slow down garbage collection. */
const MAX_LISTED_ENTRIES = 5000;

const entryBytes = (record: InstanceRecord): number =>
  ENTRY_BYTES + BYTES_PER_RECORD_BYTE * joinedBytes(record);

/** Consul orders by node, then by id, ignoring case. Ids that differ only in case stay distinct. */
export const sortKey = (node: string, id: string): string =>
  `${`${node}\0${id}`.toLowerCase()}\0${id}`;

const healthRow = (entry: HealthEntry): HealthRow => ({
  key: sortKey(entry.Node.Node, entry.Service.ID),
  json: JSON.stringify(entry),
  isPassing: entry.Checks.every(({ Status: status }) => status === 'passing'),
  tags: entry.Service.Tags,
});

const emptyGeneration = () => ({
  entries: new WeakMap<InstanceRecord, HealthEntry>(),
  rows: new WeakMap<InstanceRecord, HealthRow>(),
  /** For clients that may not read the record's stored node. */
  redactedRows: new WeakMap<InstanceRecord, HealthRow>(),
});

/** Presents records to one client. */
export interface Presenter {
  readonly entryOf: (source: EntrySource) => HealthEntry;
  /** `entry` is `entryOf(source)`, if the caller has it. */
  readonly rowOf: (source: EntrySource, entry?: HealthEntry) => HealthRow;
}

/** Holds two generations. When the newer one is full, the older one is dropped. */
export class EntryCache {
  readonly #registry: Registry;
  readonly #format: EntryFormat;
  readonly #maxBytes: number;
  #newer = emptyGeneration();
  #older = emptyGeneration();
  #bytes = 0;

  constructor(registry: Registry, format: EntryFormat, maxBytes: number) {
    this.#registry = registry;
    this.#format = format;
    this.#maxBytes = maxBytes;
  }

  /** It adds to the cache only what fits for a list of `count` records. */
  presenter(view: View | undefined, count: number): Presenter {
    const keepsEntries = count <= MAX_LISTED_ENTRIES;
    const keepsRows = count * TYPICAL_ROW_BYTES <= this.#maxBytes / 2;
    return {
      entryOf: (source) => ('encoded' in source ? this.#entry(source, view, keepsEntries) : source),
      rowOf: (source, entry) =>
        'encoded' in source ? this.#row(source, entry, view, keepsRows) : healthRow(source),
    };
  }

  /** The watch ring keeps a removed record alive, and would keep its entry too. */
  delete(record: InstanceRecord): void {
    for (const { entries, rows, redactedRows } of [this.#newer, this.#older]) {
      entries.delete(record);
      rows.delete(record);
      redactedRows.delete(record);
    }
  }

  #entry(record: InstanceRecord, view: View | undefined, keeps: boolean): HealthEntry {
    let entry = this.#newer.entries.get(record);
    if (entry === undefined) {
      entry = this.#older.entries.get(record) ?? joinedEntry(this.#registry, record, this.#format);
      if (keeps) this.#keep(this.#newer.entries, record, entry, entryBytes(record));
    }
    return isOnHiddenNode(this.#registry, record, view) ? withoutNodeDetails(entry) : entry;
  }

  #row(
    record: InstanceRecord,
    entry: HealthEntry | undefined,
    view: View | undefined,
    keeps: boolean,
  ): HealthRow {
    const table = isOnHiddenNode(this.#registry, record, view) ? 'redactedRows' : 'rows';
    const known = this.#newer[table].get(record);
    if (known !== undefined) return known;
    const row =
      this.#older[table].get(record) ?? healthRow(entry ?? this.#entry(record, view, false));
    // The JSON can be far larger than the record, if many checks repeat long tags.
    if (keeps && row.json.length <= 2 * entryBytes(record))
      this.#keep(this.#newer[table], record, row, ROW_OVERHEAD_BYTES + row.json.length);
    return row;
  }

  #keep<T>(
    table: WeakMap<InstanceRecord, T>,
    record: InstanceRecord,
    value: T,
    bytes: number,
  ): void {
    table.set(record, value);
    this.#bytes += bytes;
    if (this.#bytes <= this.#maxBytes / 2) return;
    this.#older = this.#newer;
    this.#newer = emptyGeneration();
    this.#bytes = 0;
  }
}
