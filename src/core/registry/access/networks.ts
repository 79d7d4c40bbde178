// Authentication by source address: longest-prefix match over the network grants. An expired grant
// gives no more access than a revoked one.
import { rangeMatcher, parseAddressRange } from '../../../shared/net/address/address-range.ts';
import type { GrantTable } from '../catalog/contract.ts';
import { type Grant, isDnsOnly, isExpired, mayRead } from '../model/grant.ts';

interface Network {
  readonly bits: number;
  readonly contains: (address: string) => boolean;
  readonly grant: Grant;
}

/**
 * Parsed ranges, cached per grant list, longest prefix first. IPv4 and IPv6 ranges never match the
 * same address, so they share one list.
 */
const cache = new WeakMap<readonly Grant[], readonly Network[]>();

/**
 * Returns the unexpired grant with the longest matching prefix, otherwise a matching expired grant,
 * otherwise undefined.
 */
export function networkGrant(
  grants: GrantTable,
  address: string,
  unixMs: number,
): Grant | undefined {
  const list = grants.networks;
  if (list.length === 0) return undefined;
  const networks = cache.getOrInsertComputed(list, () => parseNetworks(list));
  const valid = networks.find(
    ({ contains, grant }) => !isExpired(grant, unixMs) && contains(address),
  );
  return (valid ?? networks.find(({ contains }) => contains(address)))?.grant;
}

const rankOf = (grant: Grant): number => Number(!mayRead(grant)) + Number(isDnsOnly(grant));

function parseNetworks(grants: readonly Grant[]): readonly Network[] {
  // Grants without `read` sort last, so that they do not shadow another grant with the same range.
  return grants
    .toSorted((one, other) => rankOf(one) - rankOf(other))
    .flatMap((grant) => {
      const ranges = grant.credential.kind === 'network' ? grant.credential.ranges : [];
      return ranges
        .flatMap((text) => parseAddressRange(text) ?? [])
        .map((range) => ({ bits: range.bits, contains: rangeMatcher([range]), grant }));
    })
    .toSorted((one, other) => other.bits - one.bits);
}
