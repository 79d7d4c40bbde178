// The stored records of the virtual addresses: loading them, and listing them for the scrubber.
import type { Revision } from '../../../shared/lib/ids.ts';
import {
  loadRange,
  loadVirtualService,
  RANGE_KEY,
  storeRange,
  storeVirtualService,
} from '../codec/record-codec.ts';
import {
  hashLoadedRecord,
  type RecordHash,
  type RecordTracker,
} from '../catalog/record-tracker.ts';
import { allocationOf, isVacant, pack, type PackedAllocation, unpackRecord } from './allocation.ts';
import {
  type AddressState,
  countTaken,
  queueServices,
  takeAddress,
  type VirtualAddresses,
} from './virtual-addresses.ts';

/** Yields every virtual address record, for the scrubber. */
export function* addressRecords({ range, inUse, vacant }: VirtualAddresses): Generator<{
  readonly key: string;
  readonly hash: RecordHash;
  stored: Uint8Array;
}> {
  if (range !== undefined) {
    yield { key: RANGE_KEY, hash: range, stored: storeRange(range.value) };
  }
  for (const alloc of inUse.values()) {
    yield { key: alloc.key, hash: alloc, stored: storeVirtualService(alloc) };
  }
  for (const [key, packed] of vacant) yield { key, ...unpackRecord(packed) };
}

/** Loads records from a state store or snapshot, in any order. Call `finish` after the last one. */
export function addressesLoader(addresses: VirtualAddresses, tracker: RecordTracker) {
  const emptied: { key: string; emptyAt: Revision; packed: PackedAllocation }[] = [];
  return {
    addRange(value: Uint8Array): void {
      addresses.range = { value: loadRange(value), ...hashLoadedRecord(tracker, RANGE_KEY, value) };
    },
    add(key: string, value: Uint8Array): void {
      const hash = hashLoadedRecord(tracker, key, value);
      const service = loadVirtualService(value);
      if (isVacant(service))
        emptied.push({ key, emptyAt: service.emptyAt, packed: pack(hash, value) });
      else addresses.inUse.set(key, allocationOf(key, service, hash));
      takeAddress(addresses, key, service.address);
    },
    finish(state: AddressState): void {
      emptied.sort((one, other) => one.emptyAt - other.emptyAt);
      for (const { key, packed } of emptied.splice(0)) addresses.vacant.set(key, packed);
      countTaken(addresses);
      queueServices(state);
    },
  };
}
