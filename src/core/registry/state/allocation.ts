// An allocated virtual address, and the packed form in which it outlives its service by a day.
import type { Writable } from '../../../shared/lib/writable.ts';
import { loadVirtualService, type VirtualService } from '../codec/record-codec.ts';
import type { RecordHash } from '../catalog/record-tracker.ts';

/** The decoded fields of the record. Its stored form is encoded on demand. */
export interface Allocation extends RecordHash, Writable<VirtualService> {
  readonly key: string;
}

/**
 * The record's hash and stored form as one Latin-1 string. That takes a third of the memory of an
 * Allocation, and less than an empty Uint8Array.
 */
export type PackedAllocation = string;

const HASH_BYTES = 8;

export const isVacant = ({ emptyAt }: VirtualService): boolean => emptyAt !== 0;

export function allocationOf(
  key: string,
  { address, port, ports, emptyMs, emptyAt, lastInstance, isRetired }: VirtualService,
  { hashA, hashB }: RecordHash,
): Allocation {
  return { key, address, port, ports, emptyMs, emptyAt, lastInstance, isRetired, hashA, hashB };
}

export function pack({ hashA, hashB }: RecordHash, stored: Uint8Array): PackedAllocation {
  const bytes = Buffer.allocUnsafe(HASH_BYTES + stored.length);
  bytes.writeInt32LE(hashA, 0);
  bytes.writeInt32LE(hashB, 4);
  bytes.set(stored, HASH_BYTES);
  return bytes.toString('latin1');
}

export function unpackRecord(packed: PackedAllocation): { hash: RecordHash; stored: Uint8Array } {
  const bytes = Buffer.from(packed, 'latin1');
  const hash = { hashA: bytes.readInt32LE(0), hashB: bytes.readInt32LE(4) };
  return { hash, stored: bytes.subarray(HASH_BYTES) };
}

export function unpack(key: string, packed: PackedAllocation): Allocation {
  const { hash, stored } = unpackRecord(packed);
  return allocationOf(key, loadVirtualService(stored), hash);
}
