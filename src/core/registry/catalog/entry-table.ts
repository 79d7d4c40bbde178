// A multimap for indexes in which most keys have one entry, which then needs no set of its own.

export type EntryTable<Key, Entry> = Map<Key, Entry | Set<Entry>>;

export function add<Key, Entry>(table: EntryTable<Key, Entry>, key: Key, entry: Entry): void {
  const found = table.get(key);
  if (found instanceof Set) found.add(entry);
  else table.set(key, found === undefined ? entry : new Set([found, entry]));
}

export function remove<Key, Entry>(table: EntryTable<Key, Entry>, key: Key, entry: Entry): void {
  const found = table.get(key);
  if (found instanceof Set) found.delete(entry);
  if (found === entry || (found instanceof Set && found.size === 0)) table.delete(key);
}

export function find<Key, Entry extends object>(
  table: EntryTable<Key, Entry>,
  key: Key,
): ReadonlySet<Entry> {
  const found = table.get(key);
  return found instanceof Set ? found : new Set(found && [found]);
}
