// Secondary indexes of a namespace's instances: by machine, and by one field of a selector. Each is
// built in steps on first use and then kept up to date, so an unused one costs nothing. They differ
// between nodes, and `apply` never reads them.
import { INSTANCE_FIELD as FIELD } from '../../../shared/model/instance/instance-fields.ts';
import type { Steps } from '../../../shared/scheduling/time-slicing.ts';
import { hashField, sameBytes, scanBody, type Visit } from '../instance/body-scan.ts';
import { machineNamesOf } from '../instance/machine-names.ts';
import type { InstanceRecord } from '../instance/types.ts';
import { compileSelector, type Selector } from '../model/selector.ts';
import { add, type EntryTable, find, remove } from './entry-table.ts';

/** The indexes of one namespace. A further one replaces the least recently used. */
const MAX_INDEXES = 8;
/** The conditions of one selector that may use an index. */
const MAX_LOOKUPS = 3;
/** A query sorts its candidates in one step. With more of them, it scans instead. */
export const MAX_CANDIDATES = 2048;
const MAX_HASHED_BYTES = 64;
const INSTANCES_PER_STEP = 256;

type Key = string | number;

interface Indexed {
  readonly record: InstanceRecord;
}

/** What an index files instances under. */
interface Dimension {
  readonly name: string;
  /** An instance has one or two keys, so the index is small enough for any reader to request. */
  readonly isCompact: boolean;
  readonly keysOf: (record: InstanceRecord) => readonly Key[];
}

/** A necessary condition of a selector: an instance has one of the keys, which may be hashes. */
interface IndexLookup {
  readonly dimension: Dimension;
  readonly keys: readonly Key[];
}

export interface FieldIndex<Entry> {
  readonly dimension: Dimension;
  readonly table: EntryTable<Key, Entry>;
  /** The entries that may not be in the table yet; undefined once it is complete. */
  unread: Iterator<Entry, undefined> | undefined;
}

interface IndexedNamespace<Entry> {
  readonly instances: ReadonlyMap<string, Entry>;
  /** By the name of their dimension, least recently used first. */
  readonly fieldIndexes: Map<string, FieldIndex<Entry>>;
}

export const BY_MACHINE: Dimension = { name: 'machine', isCompact: true, keysOf: machineNamesOf };

/** Hashes only the end of a long value, because every write of a record updates the indexes. */
const keyOf = (field: number, bytes: Uint8Array, start: number, end: number): Key =>
  hashField(field, bytes, Math.max(start, end - MAX_HASHED_BYTES), end);

/** The values of a field that begin with `prefix`. */
function byField(field: number, prefix: Uint8Array): Dimension {
  const keysOf = (record: InstanceRecord): readonly Key[] => {
    const { encoded } = record;
    const keys: Key[] = [];
    const visit: Visit = (at, start, end) => {
      if (at === field && sameBytes(encoded, start, start + prefix.length, prefix))
        keys.push(keyOf(field, encoded, start, end));
      return at <= field;
    };
    scanBody(record, visit, field);
    return keys;
  };
  return { name: `${field}/${prefix.join()}`, isCompact: field !== FIELD.tags, keysOf };
}

/** The lookups that can narrow a search, of which any one finds all matches. */
export function lookupsOf(selector: Selector): readonly IndexLookup[] {
  if (selector.hosts !== undefined) return [{ dimension: BY_MACHINE, keys: selector.hosts }];
  return compileSelector(selector)
    .slice(0, MAX_LOOKUPS)
    .map(({ field, content }) => {
      // Each metadata key has its own index. A pair begins with a tag, a length and the key.
      const prefixLength = field === FIELD.metadata ? 2 + Math.min(content[1] ?? 0, 0x7f) : 0;
      const dimension = byField(field, content.subarray(0, prefixLength));
      return { dimension, keys: [keyOf(field, content, 0, content.length)] };
    });
}

/** Adds the entry under the keys of `record`, or removes it. */
export function indexFields<Entry>(
  { fieldIndexes }: IndexedNamespace<Entry>,
  entry: Entry,
  record: InstanceRecord,
  difference: 1 | -1,
): void {
  if (fieldIndexes.size === 0) return;
  for (const { dimension, table } of fieldIndexes.values())
    for (const key of dimension.keysOf(record)) (difference > 0 ? add : remove)(table, key, entry);
}

/** The namespace may change between steps. Continues a build that another query has begun. */
export function* buildIndex<Entry extends Indexed>(
  { instances, fieldIndexes }: IndexedNamespace<Entry>,
  dimension: Dimension,
): Steps<FieldIndex<Entry>> {
  const index: FieldIndex<Entry> = fieldIndexes.get(dimension.name) ?? {
    dimension,
    table: new Map(),
    unread: instances.values(),
  };
  fieldIndexes.delete(dimension.name);
  const [oldest = ''] = fieldIndexes.keys();
  if (fieldIndexes.size === MAX_INDEXES) fieldIndexes.delete(oldest);
  fieldIndexes.set(dimension.name, index);
  for (let read = 1; index.unread !== undefined; read++) {
    const entry = index.unread.next().value;
    if (entry === undefined) index.unread = undefined;
    else for (const key of dimension.keysOf(entry.record)) add(index.table, key, entry);
    // Also at the end, because a query may index many small namespaces.
    if (read % INSTANCES_PER_STEP === 0 || entry === undefined)
      yield ((read - 1) % INSTANCES_PER_STEP) + 1;
  }
  return index;
}

/** Unordered. Undefined without a complete index, or with more than MAX_CANDIDATES. */
export function candidatesOf<Entry extends Indexed>(
  { fieldIndexes }: IndexedNamespace<Entry>,
  { dimension, keys }: IndexLookup,
): readonly Entry[] | undefined {
  const index = fieldIndexes.get(dimension.name);
  if (index === undefined || index.unread !== undefined) return undefined;
  const groups = keys.map((key) => find(index.table, key));
  if (groups.reduce((count, { size }) => count + size, 0) > MAX_CANDIDATES) return undefined;
  return [...new Set(groups.flatMap((group) => [...group]))];
}
