// Detects a cluster that is local to one machine, such as `rollcall dev` creates. Its instances are
// on loopback too, so health checks may target loopback addresses.
import { splitAddress } from '../../../shared/net/address/address.ts';
import { isLoopback } from '../../../shared/net/address/address-range.ts';
import type { Member } from '../../ports/peer-protocol.ts';

/**
 * True only if every listener of every member is on loopback: a remote client that can register
 * must not reach loopback services through checks (SSRF).
 */
export function areOnLoopback(members: readonly Member[]): boolean {
  const addresses = members.flatMap(({ peerAddress, clientAddress, httpAddress }) => [
    peerAddress,
    clientAddress,
    ...(httpAddress === undefined ? [] : [httpAddress]),
  ]);
  return (
    addresses.length > 0 && addresses.every((address) => isLoopback(splitAddress(address).host))
  );
}
