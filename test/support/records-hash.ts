// Computes the state hash of a complete set of records.
import { stateHasher, type StoredRecord } from '../../src/core/registry/index.ts';
import type { MetaWithoutHash } from '../../src/core/registry/model/state-hash.ts';

export function hashOfRecords(records: Iterable<StoredRecord>, stamp: MetaWithoutHash): string {
  const hasher = stateHasher();
  for (const record of records) hasher.add(record);
  return hasher.hash(stamp);
}
