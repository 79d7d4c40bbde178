// Detects a cluster that is local to one machine, such as `rollcall dev` creates. Its instances are
// on loopback too, so health checks may target loopback addresses.
import { splitAddress } from '../../../shared/net/address/address.ts';
import { isLoopback } from '../../../shared/net/address/address-range.ts';
import type { Member } from '../../ports/peer-protocol.ts';
import type { Clock } from '../../ports/ports.ts';

const CACHE_MS = 1000;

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

/**
 * Evaluates `areOnLoopback` again periodically, because the membership changes and a member announces
 * its addresses only once it is connected.
 */
export function loopbackTest(clock: Clock, members: () => readonly Member[]): () => boolean {
  let cached = { value: false, untilMs: Number.NEGATIVE_INFINITY };
  return () => {
    if (clock.now() >= cached.untilMs)
      cached = { value: areOnLoopback(members()), untilMs: clock.now() + CACHE_MS };
    return cached.value;
  };
}
