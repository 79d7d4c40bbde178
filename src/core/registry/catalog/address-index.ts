// Finds the registered instances at a host and port. The keys are hashes, which need no memory of
// their own, so callers must compare the addresses.
import { INSTANCE_FIELD as FIELD } from '../../../shared/model/instance/instance-fields.ts';
import { allPortsOf, type Body, hasNamedPorts } from '../instance/body-scan.ts';
import { add, type EntryTable, find, remove } from './entry-table.ts';

/** Named ports are apart, because commands below level 21 count only the main ones. */
export interface AddressIndex<Entry> {
  readonly main: EntryTable<number, Entry>;
  readonly named: EntryTable<number, Entry>;
}

const FNV_PRIME = 0x01_00_01_93;

/**
 * `port` replaces the main port. Hot path: runs for every registration. Relies on fields up to 15
 * having one-byte keys.
 */
function addressHash({ encoded, bodyLength }: Body, port?: number): number {
  let hash = 0;
  for (let at = 0; at < bodyLength;) {
    const key = encoded[at++] ?? 0;
    if (key >>> 3 > FIELD.port) break;
    let content = 0;
    for (let shift = 0, byte = 0x80; byte >= 0x80; shift += 7) {
      byte = encoded[at++] ?? 0;
      content |= (byte & 0x7f) << shift;
    }
    if (key >>> 3 === FIELD.port) return Math.imul(hash ^ (port ?? content), FNV_PRIME) >> 1;
    const end = Math.min(bodyLength, at + Math.max(0, content));
    if (key >>> 3 === FIELD.host)
      while (at < end) hash = Math.imul(hash ^ (encoded[at++] ?? 0), FNV_PRIME);
    at = end;
  }
  return (port === undefined ? hash : Math.imul(hash ^ port, FNV_PRIME)) >> 1;
}

const NONE: readonly number[] = [];

const namedHashes = (body: Body): readonly number[] =>
  hasNamedPorts(body)
    ? allPortsOf(body)
        .slice(1)
        .map((port) => addressHash(body, port))
    : NONE;

/** Adds the entry under the addresses of `body`, or removes it. */
export function indexAddress<Entry extends object>(
  { main, named }: AddressIndex<Entry>,
  entry: Entry,
  body: Body,
  difference: 1 | -1,
): void {
  const update = difference > 0 ? add : remove;
  update(main, addressHash(body), entry);
  for (const hash of namedHashes(body)) update(named, hash, entry);
}

/** The entries with the same main port. The order differs between nodes. */
export const entriesAt = <Entry extends object>(
  { main }: AddressIndex<Entry>,
  body: Body,
): ReadonlySet<Entry> => find(main, addressHash(body));

/** For each port of `body`, the entries that have it as their main port, and as a named one. */
export function entriesAtAnyPort<Entry extends object>(
  { main, named }: AddressIndex<Entry>,
  body: Body,
): ReadonlySet<Entry>[] {
  const groups: ReadonlySet<Entry>[] = [];
  for (const hash of [addressHash(body), ...namedHashes(body)])
    for (const table of [main, named]) if (table.has(hash)) groups.push(find(table, hash));
  return groups;
}
