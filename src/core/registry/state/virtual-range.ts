// Maps indexes to the usable addresses of a range. Network and broadcast addresses are excluded:
// those ending in .0 or .255, and the first and last of the range.
import { type Ipv4Range, rangeSize } from '../../../shared/net/address/ipv4.ts';

/** A /24 block without its first and last address. */
const USABLE_PER_BLOCK = 254;
const BLOCK = 256;

/** Number of usable addresses. */
export function capacityOf(range: Ipv4Range): number {
  const size = rangeSize(range);
  return size < BLOCK ? Math.max(0, size - 2) : (size / BLOCK) * USABLE_PER_BLOCK;
}

/** `slot` is an index below the capacity. */
export function addressAt({ first }: Ipv4Range, slot: number): number {
  const block = Math.floor(slot / USABLE_PER_BLOCK);
  return first + block * BLOCK + 1 + (slot % USABLE_PER_BLOCK);
}
