// Finds the registered instances at a host and port. The keys are hashes, which need no memory of
// their own, so callers must compare the addresses.
import type { InstanceRecord } from './types.ts';

export type AddressIndex<Entry> = Map<number, Entry | Set<Entry>>;

type Body = Pick<InstanceRecord, 'encoded' | 'bodyLength'>;

/** Field numbers in rollcall.v1.Instance. */
const HOST = 4;
const PORT = 5;
const FNV_PRIME = 0x01_00_01_93;

/** Hot path: runs for every registration. Relies on fields up to 15 having one-byte keys. */
function addressHash({ encoded, bodyLength }: Body): number {
  let hash = 0;
  for (let at = 0; at < bodyLength; ) {
    const key = encoded[at++] ?? 0;
    if (key >>> 3 > PORT) break;
    let content = 0;
    for (let shift = 0, byte = 0x80; byte >= 0x80; shift += 7) {
      byte = encoded[at++] ?? 0;
      content |= (byte & 0x7f) << shift;
    }
    if (key >>> 3 === PORT) return Math.imul(hash ^ content, FNV_PRIME) >> 1;
    const end = Math.min(bodyLength, at + Math.max(0, content));
    if (key >>> 3 === HOST)
      while (at < end) hash = Math.imul(hash ^ (encoded[at++] ?? 0), FNV_PRIME);
    at = end;
  }
  return hash >> 1;
}

export function indexAddress<Entry extends object>(
  index: AddressIndex<Entry>,
  entry: Entry,
  record: InstanceRecord,
): void {
  const hash = addressHash(record);
  const found = index.get(hash);
  if (found instanceof Set) found.add(entry);
  else index.set(hash, found === undefined ? entry : new Set([found, entry]));
}

export function unindexAddress<Entry extends object>(
  index: AddressIndex<Entry>,
  entry: Entry,
  record: InstanceRecord,
): void {
  const hash = addressHash(record);
  const found = index.get(hash);
  if (found instanceof Set) found.delete(entry);
  if (found === entry || (found instanceof Set && found.size === 0)) index.delete(hash);
}

/** The order differs between nodes. */
export function entriesAt<Entry extends object>(
  index: AddressIndex<Entry>,
  record: Body,
): ReadonlySet<Entry> {
  const found = index.get(addressHash(record));
  return found instanceof Set ? found : new Set(found && [found]);
}
